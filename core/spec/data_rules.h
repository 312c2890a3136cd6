// SPDX-License-Identifier: Apache-2.0
//
// What `spec.data` asks of itself and of the number of workers: the rules that span fields. Whether files exist is found out by
// the workers. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_DATA_RULES_H_
#define GOSSIPGRAD_CORE_SPEC_DATA_RULES_H_

#include <vector>

#include "core/spec/job_spec.h"
#include "core/spec/validate.h"

namespace gg {

// The job cannot work.
std::vector<FieldError> DataErrors(const JobSpec& spec);
// Fields that have no effect.
std::vector<FieldError> DataWarnings(const JobSpec& spec);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_DATA_RULES_H_
