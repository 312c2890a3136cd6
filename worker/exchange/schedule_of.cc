// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/schedule_of.h"

#include <bit>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "core/schedule/by_site.h"
#include "core/schedule/grouping.h"
#include "core/schedule/sites.h"
#include "core/spec/exchange/algorithms.h"
#include "core/spec/exchange_use.h"
#include "core/status.h"
#include "platform/file.h"

namespace gg {
namespace {

constexpr absl::string_view kGraphField = "spec.exchange.graph_file";

}  // namespace

absl::StatusOr<std::unique_ptr<PartnerSchedule>> ScheduleOf(const ExchangeSpec& spec, uint64_t seed,
                                                            int size, const View* view) {
  ScheduleOptions options = {.size = size, .seed = seed, .rotate = spec.rotate};
  if (spec.schedule == "graph") {
    if (spec.graph_file.empty()) {
      return absl::InvalidArgumentError(absl::StrCat("schedule graph needs ", kGraphField));
    }
    const absl::StatusOr<std::string> text =
        platform::ReadFile(spec.graph_file, kLongestScheduleGraph);
    if (!text.ok()) return Annotate(text.status(), kGraphField);
    absl::StatusOr<ScheduleGraph> graph = ParseScheduleGraph(*text, spec.graph_file);
    if (!graph.ok()) return Annotate(graph.status(), kGraphField);
    options.graph = std::make_shared<const ScheduleGraph>(*std::move(graph));
    auto schedule = MakeSchedule(spec.schedule, options);
    if (!schedule.ok()) return Annotate(schedule.status(), kGraphField);
    return schedule;
  }
  if (spec.schedule == "hierarchical" && view != nullptr) {
    GG_ASSIGN_OR_RETURN(options.places, PlacesOf(*view, spec.topology));
  } else if (spec.schedule == "hierarchical" && size == 1) {
    options.places = {""};
  }
  if (view == nullptr) return MakeSchedule(spec.schedule, options);
  return MakeScheduleForSites(spec.schedule, options, SitesOf(*view));
}

ExchangeInView ExchangeOf(const ExchangeSpec& spec, uint64_t seed, int size, const View* view) {
  ExchangeInView in_view{.spec = spec, .note = ""};
  const auto served = IsUsed(spec, "spec.exchange.schedule")
                          ? ScheduleOf(spec, seed, size, view).status()
                          : absl::OkStatus();
  if (absl::IsInvalidArgument(served)) {
    in_view.spec.schedule = "dissemination";
    in_view.note = absl::StrCat("continues with schedule dissemination: ", served.message());
  }
  const bool halves =
      spec.collective == "halving-doubling" && AlgorithmOf(spec.algorithm).shards_optimizer;
  if (halves && !std::has_single_bit(static_cast<unsigned>(size))) {
    in_view.spec.collective = "auto";
    in_view.note =
        absl::StrCat("continues with collective auto: halving-doubling has no reduce-scatter for ",
                     size, " workers");
  }
  return in_view;
}

}  // namespace gg
