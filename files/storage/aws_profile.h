// SPDX-License-Identifier: Apache-2.0
//
// The settings that AWS's tools take from their variables, ~/.aws/config and ~/.aws/credentials.
// Thread-safety: thread-compatible. Errors: kFailedPrecondition. They quote no line of a file.
#ifndef GOSSIPGRAD_FILES_STORAGE_AWS_PROFILE_H_
#define GOSSIPGRAD_FILES_STORAGE_AWS_PROFILE_H_

#include <initializer_list>
#include <string>

#include "absl/status/statusor.h"
#include "files/storage/s3_signature.h"

namespace gg::s3 {

// Returns the first of these variables that is not empty, without white space around it.
std::string Variable(std::initializer_list<const char*> names);

// Returns the settings of AWS_PROFILE or the default profile, with those of its `services` section.
// A nested one has a name such as "s3.endpoint_url".
absl::StatusOr<Fields> ReadProfile();

}  // namespace gg::s3

#endif  // GOSSIPGRAD_FILES_STORAGE_AWS_PROFILE_H_
