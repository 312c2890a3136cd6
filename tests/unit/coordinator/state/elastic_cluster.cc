// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/coordinator/state/elastic_cluster.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "core/checkpoint_id.h"
#include "tests/unit/coordinator/state/worker_model.h"

namespace gg {
namespace {

constexpr uint64_t kTotalSteps = 60;
constexpr uint64_t kStepsToCheckpoint = 10;

}  // namespace

ElasticCluster::ElasticCluster(uint64_t seed, int workers) : rng_(seed, "elastic-cluster") {
  for (int i = 0; i < workers; ++i) peers_.emplace_back().id = absl::StrCat("w", i);
}

void ElasticCluster::Submit(const std::string& name, int64_t min, int64_t max, int64_t restarts) {
  input::SubmitJob in;
  in.job_id = absl::StrCat("j", ++last_job_);
  in.spec.name = name;
  in.spec.workers.min = min;
  in.spec.workers.max = max;
  in.spec.checkpoint.restarts = restarts;
  if (restarts > 0) in.spec.checkpoint.folder = "/shared";
  Ask(in);
}

bool ElasticCluster::AllEnded() const {
  for (const auto& [number, job] : state_.jobs) {
    if (!IsFinal(job.state)) return false;
  }
  return true;
}

void ElasticCluster::Step(bool faults) {
  now_ += absl::Milliseconds(50 + rng_.Below(300));
  if (faults && rng_.Below(100) == 0) full_until_ = now_ + absl::Milliseconds(rng_.Below(5000));
  if (faults && rng_.Below(150) == 0) Restart();
  for (Peer& peer : peers_) {
    if (faults && rng_.Below(60) == 0) Harm(&peer);
    if (now_ >= peer.wakes) Live(&peer);
  }
  for (int i = 0; i < 1000 && Feed(input::Tick{}); ++i) {
  }
}

void ElasticCluster::Harm(Peer* peer) {
  const uint64_t kind = rng_.Below(4);
  if (kind == 0) {  // dies, and another process comes in its place, which may be soon
    BreakStream(peer, /*noticed=*/true);
    *peer = {.id = peer->id, .incarnation = peer->incarnation + 1};
    peer->wakes = now_ + absl::Milliseconds(rng_.Below(8000));
  } else if (kind == 1) {  // frozen
    peer->wakes = now_ + absl::Milliseconds(rng_.Below(8000));
  } else {
    BreakStream(peer, /*noticed=*/rng_.Below(3) != 0);
  }
}

// What was on its way is lost.
void ElasticCluster::BreakStream(Peer* peer, bool noticed) {
  if (peer->session == 0) return;
  const input::Speaker from = {peer->id, peer->session};
  peer->session = 0;
  peer->inbox.clear();
  if (noticed) Feed(input::WorkerDisconnected{from, "closed"});
}

void ElasticCluster::Live(Peer* peer) {
  if (peer->session == 0) {
    if (rng_.Below(3) == 0) return;  // looks for the coordinator with pauses
    input::WorkerRegistered in;
    in.session = peer->session = ++last_session_;
    in.info.worker_id = peer->id;
    in.info.incarnation = peer->incarnation;
    in.info.transport = "grpc";
    in.info.address = kOneMachine;
    in.job_id = peer->job_id;
    in.view = peer->view;
    Feed(in);
    if (peer->prepared) {  // a restarted coordinator does not have it
      Say(input::WorkerPrepared{{}, {peer->job_id, peer->view}, {}}, peer);
    }
  }
  while (!peer->inbox.empty() && rng_.Below(4) == 0) {  // orders may be late
    const Command command = std::move(peer->inbox.front());
    peer->inbox.pop_front();
    Obey(command, peer);
  }
  if (!peer->job_id.empty() && !peer->prepared && rng_.Below(4) == 0) {
    peer->prepared = true;
    Say(input::WorkerPrepared{{}, {peer->job_id, peer->view}, {}}, peer);
  } else if (peer->trains && Meet(*peer)) {
    ProgressReport report;
    report.step = ++peer->step;
    report.epoch = static_cast<double>(report.step) / kTotalSteps;
    report.completing = peer->step >= kTotalSteps;
    const input::About about = {peer->job_id, peer->view};
    Say(input::WorkerProgress{{}, about, report}, peer);
    if (peer->step % kStepsToCheckpoint == 0) {
      CheckpointReport written;
      written.name = NameOf({peer->step / kStepsToCheckpoint, peer->view});
      written.epoch = report.epoch;
      written.workers = peer->workers;
      Say(input::WorkerCheckpointed{{}, about, written}, peer);
    }
    if (peer->step > kTotalSteps) {
      FinishedReport finished;
      finished.steps = kTotalSteps;
      finished.average_samples = finished.average_correct = 1;
      Say(input::WorkerFinished{{}, about, finished}, peer);
      peer->job_id.clear();
      peer->trains = peer->prepared = false;
    }
  }
  if (peer->session == 0) return;
  const input::Speaker from = {peer->id, peer->session};
  Feed(input::WorkerHeartbeat{from});
  while (!peer->outbox.empty() && peer->session != 0) {
    Input input = std::move(peer->outbox.front());
    peer->outbox.pop_front();
    std::visit(
        [&](auto& in) {
          if constexpr (requires { in.from; }) in.from = from;
        },
        input);
    Feed(input);
  }
}

bool ElasticCluster::Meet(const Peer& peer) {
  if (peer.awaited.empty() || met_.contains(peer.view)) return true;
  for (const Peer& other : peers_) {
    const bool awaited =
        std::find(peer.awaited.begin(), peer.awaited.end(), other.id) != peer.awaited.end();
    if (awaited && (other.job_id != peer.job_id || other.view != peer.view)) return false;
  }
  met_.insert(peer.view);
  return true;
}

void ElasticCluster::Say(Input input, Peer* peer) {
  peer->outbox.push_back(std::move(input));
}

void ElasticCluster::Obey(const Command& command, Peer* peer) {
  if (const auto* assign = std::get_if<command::Assign>(&command.body)) {
    peer->job_id = assign->job_id;
    peer->view = assign->view->number;
    peer->prepared = peer->trains = false;
    peer->step = 0;
    peer->workers = static_cast<int>(assign->view->members.size());
    peer->awaited.clear();
  } else if (const auto* begin = std::get_if<command::Begin>(&command.body)) {
    if (peer->job_id == begin->job_id && peer->view == begin->view) peer->trains = true;
  } else if (const auto* next = std::get_if<command::NewView>(&command.body)) {
    if (peer->job_id != next->job_id || next->view->number <= peer->view) return;
    peer->view = next->view->number;
    peer->trains = true;
    peer->workers = static_cast<int>(next->view->members.size());
    peer->awaited.clear();
    for (const Member& member : next->view->members) peer->awaited.push_back(member.worker_id);
  } else if (const auto* stop = std::get_if<command::Stop>(&command.body)) {
    if (peer->job_id != stop->job_id) return;
    peer->job_id.clear();
    peer->trains = peer->prepared = false;
  } else if (const auto* find = std::get_if<command::FindCheckpoint>(&command.body)) {
    Feed(FoundNewest(state_, {peer->id, peer->session}, find->job_id));
  } else if (std::holds_alternative<command::HangUp>(command.body)) {
    peer->session = 0;
    peer->inbox.clear();
  }
}

void ElasticCluster::Restart() {
  ++restarts_;
  unwritten_.clear();
  state_ = ClusterState();
  for (const Event& event : durable_) Apply(event, &state_);
  for (Peer& peer : peers_) {
    peer.session = 0;
    peer.inbox.clear();
  }
  while (Feed(input::Recovered{})) {
  }
}

void ElasticCluster::Ask(const Input& request) {
  full_until_ = absl::InfinitePast();
  Feed(request);
}

bool ElasticCluster::Feed(const Input& input) {
  if (now_ >= full_until_) {
    durable_.insert(durable_.end(), unwritten_.begin(), unwritten_.end());
    unwritten_.clear();
  }
  const Decision decision = Decide(state_, input, now_);
  for (const Event& event : decision.events) {
    if (IsDurable(event)) (now_ < full_until_ ? unwritten_ : durable_).push_back(event);
    Apply(event, &state_);
  }
  for (const Command& command : decision.commands) {
    for (Peer& peer : peers_) {
      if (peer.session == command.session) peer.inbox.push_back(command);
    }
  }
  return !decision.events.empty();
}

}  // namespace gg
