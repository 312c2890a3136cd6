// SPDX-License-Identifier: Apache-2.0
//
// The keys of a job file that are no fields, but say which fields count as set
// (docs/formats/job.md#fields-that-you-set).
// Thread-safety: pure functions over immutable data.
#ifndef GOSSIPGRAD_GGCTL_JOBFILE_CHOICE_KEYS_H_
#define GOSSIPGRAD_GGCTL_JOBFILE_CHOICE_KEYS_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "core/spec/schema.h"

namespace gg {

struct ChoiceKey {
  Field field;               // Only its path and its type are filled in.
  absl::string_view target;  // The field of a switch; what precedes each name of a list.
};

// Takes any spelling of the path. Returns null if it names no such key.
const ChoiceKey* FindChoiceKey(absl::string_view path);

// Changes the record of `spec` (core/spec/choices.h). `value` has the key's type.
// kInvalidArgument, with a message that completes "spec.x: ": a list has a name that it may not have.
absl::Status ApplyChoiceKey(const ChoiceKey& key, const FieldValue& value, JobSpec* spec);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_JOBFILE_CHOICE_KEYS_H_
