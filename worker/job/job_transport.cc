// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_transport.h"

#include "absl/strings/str_cat.h"
#include "worker/transport/verbs/pair_address.h"

namespace gg {

bool DemandsRdma(const JobSpec& spec, const View& view) {
  return spec.workers.transport == "rdma" && view.size() > 1;
}

absl::StatusOr<Transport*> ChooseTransport(const JobTransports& transports, const JobSpec& spec,
                                           const View& view, Rank self) {
  if (DemandsRdma(spec, view)) {
    const std::string& own = view.members[static_cast<size_t>(self)].rdma;
    for (Rank peer = 0; peer < view.size(); ++peer) {
      const Member& other = view.members[static_cast<size_t>(peer)];
      const absl::Status fits = peer == self ? absl::OkStatus() : CheckPair(own, other.rdma);
      if (fits.ok() && transports.rdma != nullptr) continue;
      return absl::FailedPreconditionError(absl::StrCat(
          "spec.workers.transport: no RDMA with worker ", other.worker_id, ": ",
          fits.ok() ? "this worker has none" : fits.message(),
          "; `ggctl doctor rdma` on both hosts says more; transport auto falls back to gRPC"));
    }
  }
  const bool plain = spec.workers.transport == "grpc" || transports.rdma == nullptr;
  return plain ? transports.plain : transports.rdma;
}

}  // namespace gg
