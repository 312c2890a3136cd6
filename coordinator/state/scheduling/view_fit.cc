// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/scheduling/view_fit.h"

#include "coordinator/state/scheduling/rdma_fit.h"
#include "core/schedule/grouping.h"
#include "core/schedule/schedule.h"
#include "core/spec/exchange_use.h"
#include "core/status.h"

namespace gg {
namespace {

bool HasSchedule(const JobSpec& spec, size_t size) {
  return size > 1 && IsUsed(spec.exchange, "spec.exchange.schedule");
}

ViewFit FormGroups(const JobSpec& spec, const std::vector<WorkerInfo>& members) {
  if (spec.exchange.schedule != "hierarchical" || !HasSchedule(spec, members.size())) return {};
  View view;
  for (const WorkerInfo& member : members) view.members.push_back(MemberOf(member));
  const auto places = PlacesOf(view, spec.exchange.topology);
  if (!places.ok()) return {Annotate(places.status(), "spec.exchange.topology")};
  const auto grouping = GroupByPlace(*places);
  if (!grouping.ok()) return {Annotate(grouping.status(), "spec.exchange.topology")};
  return {absl::OkStatus(), grouping->groups.size() == 1};
}

}  // namespace

ViewFit CheckMembers(const JobSpec& spec, const std::vector<WorkerInfo>& members) {
  ViewFit fit = FormGroups(spec, members);
  if (fit.status.ok() && DemandsRdma(spec)) {
    fit.status = Annotate(CheckRdma(members), "spec.workers.transport");
  }
  return fit;
}

absl::Status CheckNewMembers(const JobSpec& spec, const std::vector<WorkerInfo>& members) {
  GG_RETURN_IF_ERROR(CheckMembers(spec, members).status);
  const std::string& schedule = spec.exchange.schedule;
  if (!HasSchedule(spec, members.size()) || schedule == "hierarchical") return absl::OkStatus();
  if (schedule == "graph") {
    return absl::FailedPreconditionError(
        "spec.exchange.schedule: a graph needs a fixed number of workers");
  }
  return Annotate(MakeSchedule(schedule, {.size = static_cast<int>(members.size())}).status(),
                  "spec.exchange.schedule");
}

}  // namespace gg
