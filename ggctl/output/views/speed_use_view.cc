// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/speed_use_view.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"
#include "proto/json/speed_use_json.h"

namespace gg {

namespace v1 = gossipgrad::v1;

const v1::SpeedUse* ShownSpeedUse(const v1::Job& job) {
  const v1::JobProgress& progress = job.progress();
  if (progress.has_speed_use()) return &progress.speed_use();
  return progress.has_total_speed_use() ? &progress.total_speed_use() : nullptr;
}

std::vector<std::pair<std::string, std::string>> SpeedUseRows(const v1::Job& job) {
  const v1::SpeedUse* const use = ShownSpeedUse(job);
  if (use == nullptr) return {};
  const v1::JobProgress& progress = job.progress();
  std::string text = absl::StrCat(progress.has_speed_use() ? "uses " : "used ",
                                  Percent(use->used_ratio(), 0), " of its machines' summed speed");
  if (progress.has_speed_use() && progress.has_total_speed_use())
    absl::StrAppend(&text, "; ", Percent(progress.total_speed_use().used_ratio(), 0), " so far");
  std::vector<std::pair<std::string, std::string>> rows = {{"speed", std::move(text)}};
  if (const std::string reason = HeldBackBy(*use); !reason.empty())
    rows.emplace_back("held back", Printable(reason));
  return rows;
}

std::vector<std::string> MachineCells(const v1::SpeedUse& use, absl::string_view worker_id) {
  const auto machine = std::ranges::find_if(
      use.machines(), [&](const auto& each) { return each.worker_id() == worker_id; });
  if (machine == use.machines().end()) return {"", "", ""};
  // A mean over the job may have a fraction, which matters where the samples are few.
  const double samples = machine->samples();
  return {samples < 100 ? absl::StrFormat("%.3g", samples) : absl::StrFormat("%.0f", samples),
          Percent(machine->relative_speed(), 0), Percent(machine->used_ratio(), 0)};
}

}  // namespace gg
