// SPDX-License-Identifier: Apache-2.0
//
// The rules of spec.data.transform, mean and stddev that span fields or values. Whether they fit the
// data is found out by whoever opens it. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_TRANSFORM_RULES_H_
#define GOSSIPGRAD_CORE_SPEC_TRANSFORM_RULES_H_

#include <vector>

#include "core/spec/job_spec.h"
#include "core/spec/validate.h"

namespace gg {

// The job cannot work.
std::vector<FieldError> TransformErrors(const JobSpec& spec);
// Fields without effect, or with one that is seldom wanted.
std::vector<FieldError> TransformWarnings(const JobSpec& spec, const FieldPaths& written);

// Whether `resize` and the crops have at most two values each, all in range.
bool SizesAreValid(const TransformSpec& transform);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_TRANSFORM_RULES_H_
