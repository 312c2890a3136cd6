// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/probe_desk.h"

#include <grpcpp/alarm.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "coordinator/service/probe_plan.h"
#include "coordinator/service/wire.h"
#include "proto/codec/view_codec.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

// For the way of orders and answers, beside what the connections take.
constexpr absl::Duration kWay = absl::Seconds(2);
constexpr char kCannotAsk[] = "the coordinator is not serving, or overloaded";

// A worker's wall clock against this one, of the four moments of a question and its answer: as NTP does it.
void SetClock(absl::Time asked, const v1::Probed& probed, absl::Time back, v1::ProbedWorker* out) {
  const absl::Time received = FromProto(probed.received()), answered = FromProto(probed.answered());
  const absl::Duration way = (back - asked) - (answered - received);
  out->set_clock_ahead_seconds(absl::ToDoubleSeconds(((received - asked) + (answered - back)) / 2));
  out->set_clock_error_seconds(absl::ToDoubleSeconds(std::max(way, absl::ZeroDuration()) / 2));
}

}  // namespace

// Lives until gRPC is done with it.
class ProbeCall final : public grpc::ServerUnaryReactor,
                        public std::enable_shared_from_this<ProbeCall> {
 public:
  ProbeCall(ProbeDesk* desk, uint64_t number, absl::Duration patience, uint64_t seed,
            v1::ProbeWorkersResponse* response)
      : desk_(desk), number_(number), patience_(patience), seed_(seed), response_(response) {}

  // Once the desk knows of it. On the loop's thread.
  void Ask(const ClusterState& state, CoordinatorLoop* loop) {
    std::vector<CoordinatorLoop::Letter> letters;
    bool nobody = false;
    {
      MutexLock lock(&mu_);
      if (ended_) return;
      std::vector<int> present;  // an absent one would cost everybody the whole of the patience
      for (v1::WorkerStatus& status : WorkersToWire(state)) {
        const Worker& worker = state.workers.at(status.worker_id());
        if (worker.session != 0) present.push_back(response_->workers_size());
        v1::ProbedWorker* const out = response_->add_workers();
        out->set_software_version(worker.info.software_version);
        *out->mutable_status() = std::move(status);
      }
      const auto plan = PlanProbes(present.size(), ProbeDesk::kMostPeers, seed_);
      response_->set_peers_each(plan.empty() ? 0 : static_cast<uint32_t>(plan[0].size()));
      for (size_t i = 0; i < present.size(); ++i) {
        const std::string& id = response_->workers(present[i]).status().worker_id();
        Awaited& awaited = awaited_[id];
        awaited.place = present[i];
        v1::CoordinatorMessage message;
        v1::Probe* const probe = message.mutable_probe();
        probe->set_number(number_);
        probe->set_patience_seconds(absl::ToDoubleSeconds(patience_));
        for (const size_t peer : plan[i]) {
          const v1::WorkerStatus& status = response_->workers(present[peer]).status();
          awaited.peers.push_back(status.worker_id());
          probe->add_addresses(status.address());
        }
        letters.push_back({state.workers.at(id).session, std::move(message)});
      }
      nobody = letters.empty();
      asked_ = absl::Now();
      // The alarm must not keep the call that it belongs to.
      alarm_.Set(absl::ToChronoTime(asked_ + patience_ + kWay), [weak = weak_from_this()](bool) {
        if (const auto call = weak.lock()) call->End(absl::OkStatus());
      });
    }
    if (nobody) {
      End(absl::OkStatus());
    } else if (!loop->Send(std::move(letters))) {
      End(absl::UnavailableError(kCannotAsk));
    }
  }

  void Take(const std::string& worker_id, const v1::Probed& probed) {
    const absl::Time now = absl::Now();
    {
      MutexLock lock(&mu_);
      const auto found = awaited_.find(worker_id);
      if (ended_ || probed.number() != number_ || found == awaited_.end()) return;
      const Awaited& awaited = found->second;
      v1::ProbedWorker* const out = response_->mutable_workers(awaited.place);
      out->set_answered(true);
      SetClock(asked_, probed, now, out);
      if (probed.has_identity()) *out->mutable_identity() = probed.identity();
      const size_t count =
          std::min(awaited.peers.size(), static_cast<size_t>(probed.reaches_size()));
      for (size_t i = 0; i < count; ++i) {
        v1::ProbedPeer* const peer = out->add_peers();
        peer->set_worker_id(awaited.peers[i]);
        *peer->mutable_reach() = probed.reaches(static_cast<int>(i));
      }
      awaited_.erase(found);
      if (!awaited_.empty()) return;
    }
    End(absl::OkStatus());
  }

  void End(const absl::Status& status) {
    {
      MutexLock lock(&mu_);
      if (std::exchange(ended_, true)) return;  // the response is gRPC's from now on
    }
    Finish(ToGrpc(status));
  }

  void OnCancel() override { End(absl::CancelledError("the client disconnected")); }
  void OnDone() override { desk_->Closed(); }

 private:
  struct Awaited {
    int place = 0;                   // in the response
    std::vector<std::string> peers;  // worker ids, in the order of the addresses it was sent
  };

  ProbeDesk* const desk_;
  const uint64_t number_;
  const absl::Duration patience_;
  const uint64_t seed_;
  Mutex mu_;
  v1::ProbeWorkersResponse* const response_ ABSL_PT_GUARDED_BY(mu_);
  absl::Time asked_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, Awaited> awaited_ ABSL_GUARDED_BY(mu_);  // who has not answered
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  grpc::Alarm alarm_;
};

grpc::ServerUnaryReactor* ProbeDesk::Open(grpc::CallbackServerContext* context,
                                          const v1::ProbeWorkersRequest& request,
                                          v1::ProbeWorkersResponse* response) {
  // Written so that "not a number" gives the shortest.
  const double seconds = request.patience_seconds() > 0.1 ? request.patience_seconds() : 0.1;
  // Unlike that of any other call: an answer may wait in a worker until the coordinator has been restarted.
  const auto number = static_cast<uint64_t>(absl::ToUnixNanos(absl::Now()));
  std::shared_ptr<ProbeCall> call;
  {
    MutexLock lock(&mu_);
    if (call_ == nullptr) {
      call_ = call = std::make_shared<ProbeCall>(
          this, number, absl::Seconds(std::min(seconds, 30.0)), request.seed(), response);
    }
  }
  if (call == nullptr) {
    grpc::ServerUnaryReactor* const refusal = context->DefaultReactor();
    refusal->Finish(ToGrpc(absl::ResourceExhaustedError(
        "another connectivity check is running: try again in a few seconds")));
    return refusal;
  }
  if (!loop_->Ask([call, loop = loop_](const ClusterState& state) { call->Ask(state, loop); })) {
    call->End(absl::UnavailableError(kCannotAsk));
  }
  return call.get();
}

void ProbeDesk::Answer(const std::string& worker_id, const v1::Probed& probed) {
  std::shared_ptr<ProbeCall> call;
  {
    MutexLock lock(&mu_);
    call = call_;
  }
  if (call != nullptr) call->Take(worker_id, probed);
}

void ProbeDesk::Closed() {
  std::shared_ptr<ProbeCall> call;
  MutexLock lock(&mu_);
  call.swap(call_);
}

}  // namespace gg
