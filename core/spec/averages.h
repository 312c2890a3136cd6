// SPDX-License-Identifier: Apache-2.0
//
// How often the methods average models by spec.exchange.period and average_every, and whether a training is long enough for it.
// What the methods do then: docs/algorithms. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_AVERAGES_H_
#define GOSSIPGRAD_CORE_SPEC_AVERAGES_H_

#include <cstdint>
#include <vector>

#include "core/spec/job_spec.h"
#include "core/spec/validate.h"

namespace gg {

// Steps from one average (of easgd: pull at the centre) to the next among `workers` >= 1: spec.period, or the method's own
// number where that is 0. Of gossip-grad, from one exchange to the next. Of a method without a period 0.
int64_t PeriodOf(const ExchangeSpec& exchange, int64_t workers);

// Warnings of averages that a training of `steps` steps by `workers` workers ends before; none of a worker alone.
std::vector<FieldError> AveragesThatNeverCome(const ExchangeSpec& exchange, int64_t workers,
                                              int64_t steps);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_AVERAGES_H_
