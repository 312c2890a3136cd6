// SPDX-License-Identifier: Apache-2.0
//
// Signs S3 URLs with AWS Signature Version 4, in the query.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_FILES_STORAGE_S3_SIGNATURE_H_
#define GOSSIPGRAD_FILES_STORAGE_S3_SIGNATURE_H_

#include <map>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"

namespace gg::s3 {

struct Credentials {
  std::string key_id;
  std::string secret;
  std::string session_token = {};
  absl::Time expiry = absl::InfiniteFuture();
};

using Fields = std::map<std::string, std::string>;

struct UnsignedUrl {
  std::string method;
  std::string origin;   // Such as https://HOST:PORT, without a default port.
  std::string path;     // It begins with "/", and is not escaped.
  Fields query = {};    // Not escaped either.
  Fields headers = {};  // The request must have these. Their names are in lower case.
};

std::string SignUrl(UnsignedUrl url, const Credentials& credentials, const std::string& region,
                    absl::Time now, absl::Duration life);

// Returns NAME=VALUE&NAME=VALUE, with the values escaped.
std::string QueryOf(const Fields& fields);

}  // namespace gg::s3

#endif  // GOSSIPGRAD_FILES_STORAGE_S3_SIGNATURE_H_
