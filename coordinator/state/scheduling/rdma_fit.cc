// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/scheduling/rdma_fit.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "core/rdma_offer.h"

namespace gg {
namespace {

absl::string_view LinkOf(const WorkerInfo& worker) {
  return ParseRdmaOffer(worker.rdma).link;
}

std::string WorkerLabel(const WorkerInfo& worker) {
  return absl::StrCat("worker ", worker.worker_id, " (host ", worker.host, ")");
}

// Of a worker that has none: "this machine has no RDMA device".
absl::string_view ReasonOf(const WorkerInfo& worker) {
  const absl::string_view why = ParseRdmaOffer(worker.rdma).why_none;
  return why.empty() ? "it was started without RDMA" : why;
}

}  // namespace

bool DemandsRdma(const JobSpec& spec) {
  return spec.workers.transport == "rdma" && spec.workers.max > 1;
}

bool HasRdma(const WorkerInfo& worker) {
  return !LinkOf(worker).empty();
}

absl::Status CheckRdma(const std::vector<WorkerInfo>& members) {
  if (members.size() < 2) return absl::OkStatus();
  constexpr absl::string_view kElse = ", or use transport auto";
  for (const WorkerInfo& member : members) {
    if (!HasRdma(member)) {
      return absl::FailedPreconditionError(
          absl::StrCat(WorkerLabel(member), " has no RDMA: ", ReasonOf(member),
                       "; `ggctl doctor rdma` on its host says more", kElse));
    }
    if (LinkOf(member) != LinkOf(members.front())) {
      return absl::FailedPreconditionError(
          absl::StrCat(WorkerLabel(members.front()), " has RDMA over ", LinkOf(members.front()),
                       ", ", WorkerLabel(member), " over ", LinkOf(member),
                       ": start one of them with another port (gg-worker --rdma)", kElse));
    }
  }
  return absl::OkStatus();
}

std::string WhyNobodyHasRdma(const JobSpec& spec, const std::vector<WorkerInfo>& members) {
  const bool one_host = std::ranges::all_of(
      members, [&](const WorkerInfo& member) { return member.host == members.front().host; });
  if (spec.workers.transport != "auto" || one_host || std::ranges::any_of(members, HasRdma)) {
    return "";
  }
  const auto one =
      std::ranges::find_if(members, [](const WorkerInfo& member) { return !member.rdma.empty(); });
  if (one == members.end()) return "";
  return absl::StrCat("messages go over ", one->transport, ": no worker has RDMA; ",
                      WorkerLabel(*one), ": ", ReasonOf(*one));
}

}  // namespace gg
