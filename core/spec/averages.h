// SPDX-License-Identifier: Apache-2.0
//
// Whether a training run is long enough for spec.exchange.period and average_every.
// What the methods do then: docs/algorithms. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_AVERAGES_H_
#define GOSSIPGRAD_CORE_SPEC_AVERAGES_H_

#include <cstdint>
#include <vector>

#include "core/spec/job_spec.h"
#include "core/spec/validate.h"

namespace gg {

// Warnings of averages that a training of `steps` steps by `workers` workers ends before; none of a worker alone.
std::vector<FieldError> AveragesThatNeverCome(const ExchangeSpec& exchange, int64_t workers,
                                              int64_t steps);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_AVERAGES_H_
