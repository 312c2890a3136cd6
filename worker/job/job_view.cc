// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_view.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/train/training_plan.h"

namespace gg {
namespace {

absl::Status CheckPlace(const View& view, Rank rank, absl::string_view worker_id) {
  if (rank < 0 || rank >= view.size() ||
      view.members[static_cast<size_t>(rank)].worker_id != worker_id) {
    return absl::InvalidArgumentError(absl::StrCat("worker ", worker_id, " does not have rank ",
                                                   rank, " in view ", view.number, " of ",
                                                   view.size()));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<JobView>> EnterView(const JobParts& parts, const std::string& job_id,
                                                   const JobSpec& spec, View view, Rank rank,
                                                   PairWatch& pairs,
                                                   std::function<void()> enforce) {
  GG_RETURN_IF_ERROR(CheckPlace(view, rank, parts.worker_id));
  auto entered = std::make_unique<JobView>();
  std::shared_ptr<PairWays> ways;
  pairs.Forget();
  if (view.size() > 1) {
    GG_ASSIGN_OR_RETURN(Transport* const transport,
                        ChooseTransport(parts.transports, spec, view, rank));
    if (transport == parts.transports.rdma)
      ways = pairs.Watch(job_id, view, DemandsRdma(spec, view));
    auto joined = transport->Join(job_id, view, rank);
    if (!joined.ok()) return Annotate(joined.status(), "joining the view");
    entered->group = *std::move(joined);
    if (parts.clock == &RealClock()) {
      entered->heartbeat = std::make_unique<TransferHeartbeat>(
          *entered->group,
          std::min(kFinalTimeout, absl::Seconds(spec.exchange.collective_seconds)));
    }
  }
  parts.metrics->Set(GaugeId::kRank, rank);
  parts.metrics->Set(GaugeId::kMembershipEpoch, static_cast<double>(view.number));
  entered->reporter = std::make_unique<JobReporter>(
      JobReporterParts{.job_id = job_id,
                       .view = view.number,
                       .transport = std::string(parts.transports.plain->name()),
                       .group = entered->group.get(),
                       .ways = std::move(ways),
                       .enforce = std::move(enforce),
                       .metrics = parts.metrics,
                       .log = parts.log,
                       .send = parts.send});
  if (parts.log_samples)
    entered->samples = std::make_unique<SampleLog>(*parts.log, job_id, view.section);
  entered->view = std::move(view);
  entered->rank = rank;
  return entered;
}

std::map<std::string, absl::Status> LostMembers(PeerGroup& group, Clock& clock) {
  // Nobody sends this message, so that waiting for it ends by itself only where the peer is lost.
  constexpr Tag kNever{Channel::kCollective, kNeverSent, 0};
  constexpr absl::Duration kAnswerWithin = absl::Milliseconds(100);
  struct Answers {
    Monitor monitor;
    std::map<Rank, absl::Status> lost ABSL_GUARDED_BY(monitor.mu);
  };
  const auto answers = std::make_shared<Answers>();
  const int others = group.view().size() - 1;
  for (Rank peer = 0; peer <= others; ++peer) {
    if (peer == group.self()) continue;
    group.Recv(peer, kNever, {}, [answers, peer](const absl::Status& end) {
      if (!absl::IsUnavailable(end)) return;
      MutexLock lock(&answers->monitor.mu);
      answers->lost.emplace(peer, end);
      answers->monitor.changed.NotifyAll();
    });
  }
  std::map<Rank, absl::Status> lost;
  {
    MutexLock lock(&answers->monitor.mu);
    clock.Await(
        answers->monitor,
        [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
          return static_cast<int>(answers->lost.size()) == others;
        },
        clock.Now() + kAnswerWithin);
    lost = answers->lost;
  }
  std::map<std::string, absl::Status> errors;
  for (Rank peer = 0; peer <= others; ++peer) {
    if (lost.contains(peer)) {
      errors[group.view().members[static_cast<size_t>(peer)].worker_id] = lost[peer];
    } else if (peer != group.self()) {
      group.CancelRecv(peer, kNever);
    }
  }
  return errors;
}

}  // namespace gg
