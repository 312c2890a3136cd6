// SPDX-License-Identifier: Apache-2.0
#include "worker/script/samples/loop_end.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

std::optional<uint64_t> OwnLoopEnd(ScriptView& shared, SampleLedger& ledger, uint64_t epoch) {
  const nlohmann::json room = shared.script.request().keys.value("room", nlohmann::json());
  if (!room.is_array() || room.size() != 3 ||
      !std::ranges::all_of(room, &nlohmann::json::is_number_unsigned) || room[2] == 0)
    return std::nullopt;
  const uint64_t last_epoch = std::min(room[0].get<uint64_t>(), shared.declared.epochs - 1);
  const auto batch_size = room[2].get<uint64_t>();
  uint64_t batches = 0;
  for (uint64_t steps = 0; epoch <= last_epoch; ++epoch) {
    const EpochDeal& deal = ledger.DealOf(epoch);
    for (uint64_t step = 0; step < deal.steps(); ++step, ++steps) {
      batches += (deal.StepOf(shared.view.rank, step).own + batch_size - 1) / batch_size;
      if (batches > room[1].get<uint64_t>()) return steps;
    }
  }
  return std::nullopt;
}

}  // namespace

absl::StatusOr<std::optional<uint64_t>> AgreeOnLoopEnd(ScriptView& shared, SampleLedger& ledger,
                                                       uint64_t epoch) {
  std::optional<uint64_t> end = OwnLoopEnd(shared, ledger, epoch);
  GG_ASSIGN_OR_RETURN(const std::vector<std::string> all,
                      shared.meetings->GatherAtOnce(end.has_value() ? absl::StrCat(*end) : "",
                                                    shared.step_timeout()));
  for (const std::string& text : all) {
    if (uint64_t steps = 0; absl::SimpleAtoi(text, &steps))
      end = std::min(steps, end.value_or(steps));
  }
  return end;
}

}  // namespace gg
