// SPDX-License-Identifier: Apache-2.0
#include "core/spec/averages.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/exchange_use.h"

namespace gg {
namespace {

FieldError NeverComes(const char* path, int64_t every, bool own, int64_t steps,
                      std::string result) {
  return {path,
          absl::StrCat("of ", every, every == 1 ? " step" : " steps",
                       own ? ", the algorithm's default," : "",
                       " is longer than the whole training run of ", steps, ": ", result),
          absl::StrCat("use at most ", steps)};
}

}  // namespace

std::vector<FieldError> AveragesThatNeverCome(const ExchangeSpec& exchange, int64_t workers,
                                              int64_t steps) {
  std::vector<FieldError> out;
  if (workers < 2) return out;
  // Post-local SGD averages after every step at first.
  const bool from_the_first_step =
      IsUsed(exchange, "spec.exchange.local_from_epoch") && exchange.local_from_epoch > 0;
  const ExchangePlan plan = PlanOf(exchange, workers);
  const int64_t period = std::max<int64_t>(1, plan.period);
  if (period > std::max<int64_t>(steps, 1) && !from_the_first_step) {
    out.push_back(
        NeverComes("spec.exchange.period", period, exchange.period <= 0, steps,
                   exchange.algorithm + (plan.algorithm->has_centre
                                             ? " would end with its initial model"
                                             : " would average only at the end, if at all")));
  } else if ((plan.streams || plan.algorithm->sends_signs) && steps > 0 &&
             exchange.fragments > steps / period) {
    out.push_back({"spec.exchange.fragments",
                   absl::StrCat("the whole training run has only ", steps / period,
                                " exchanges, so some of the ", exchange.fragments,
                                " fragments would never be sent"),
                   absl::StrCat("use at most ", steps / period)});
  }
  const int64_t every = exchange.average_every;
  if (every > steps && IsUsed(exchange, "spec.exchange.average_every")) {
    out.push_back(NeverComes("spec.exchange.average_every", every, /*own=*/false, steps,
                             "no average would be taken during training"));
  }
  return out;
}

}  // namespace gg
