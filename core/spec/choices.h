// SPDX-License-Identifier: Apache-2.0
//
// A job's record of the fields that its author set (docs/formats/job.md#fields-that-you-set). It
// covers only the fields where that can matter at the default value, so naming another default leaves
// the spec equal. Paths are those of core/spec/schema.h.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_CHOICES_H_
#define GOSSIPGRAD_CORE_SPEC_CHOICES_H_

#include <array>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"

namespace gg {

// The fields of spec.exchange that `tune` changes unless they are chosen.
inline constexpr std::array<absl::string_view, 6> kTunableFields = {
    "algorithm", "overlap", "encoding", "fragments", "period", "payload"};

// Adds the field to the record, or removes it. A path that the record does not cover is ignored.
void SetChosen(absl::string_view path, bool is_chosen, JobSpec* spec);
bool IsChosen(const JobSpec& spec, absl::string_view path);

// Returns the paths in the record, sorted and without "spec.".
std::vector<std::string> ChosenFields(const JobSpec& spec);

// Adds every field whose value is not this job's default.
void ChooseChangedFields(JobSpec* spec);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_CHOICES_H_
