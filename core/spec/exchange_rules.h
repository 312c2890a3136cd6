// SPDX-License-Identifier: Apache-2.0
//
// What a method of exchange asks of the rest of a job: the rules that span fields. Which numbers and words a field takes is
// in the table, which method reads which field in exchange_use.h. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_RULES_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_RULES_H_

#include <vector>

#include "core/spec/job_spec.h"
#include "core/spec/validate.h"

namespace gg {

// The job cannot work. Fields may have values that are not in the table: rules about them hold or say nothing.
std::vector<FieldError> ExchangeErrors(const JobSpec& spec);
// Those of them that hold whatever the rest of the job and the number of workers.
std::vector<FieldError> ExchangeConflicts(const ExchangeSpec& exchange);
// Fields that have no effect, or do harm. `written` as of Warnings().
std::vector<FieldError> ExchangeWarnings(const JobSpec& spec, const FieldPaths& written = {});

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_RULES_H_
