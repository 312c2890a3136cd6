// SPDX-License-Identifier: Apache-2.0
#include "ggctl/simulator/fabric.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <utility>

#include "core/status.h"
#include "worker/collective/plan.h"
#include "worker/wire/encoding.h"

namespace gg::simulator {
namespace {

constexpr double kPieceValues = (1 << 20) / sizeof(float);  // as in the workers' Averager

CollectiveOp PlannedOp(Collective::Op op) {
  if (op == Collective::kAllReduce) return CollectiveOp::kAllReduce;
  return op == Collective::kAllGather ? CollectiveOp::kAllGather : CollectiveOp::kReduceScatter;
}

int MemberOf(const Collective& collective, Rank rank) {
  return rank / collective.stride % collective.members;
}

// The rank of `member` in the group of `rank`.
Rank PeerOf(const Collective& collective, Rank rank, int member) {
  return rank + (member - MemberOf(collective, rank)) * collective.stride;
}

int AtMost(int64_t count, int workers) {
  return count > 0 && count < workers ? static_cast<int>(count) : workers;
}

}  // namespace

double EncodedBytes(const std::string& encoding, double topk_share, int64_t values) {
  return static_cast<double>(WireBytes(*ParseWireFormat(encoding, topk_share, /*seed=*/0), values));
}

// Finds the fullest link from the messages of each rank in turn, in constant memory.
class Fabric::LinkLoad {
 public:
  explicit LinkLoad(const Fabric& fabric) : fabric_(fabric) {}

  // Messages between `rank` and the `count` ranks from `first` on, in one direction.
  void Add(Rank rank, Rank first, int count) {
    const auto outside = [&](int size) {
      const int begin = rank / size * size;
      return count - std::max(0, std::min(first + count, begin + size) - std::max(first, begin));
    };
    if (rank / fabric_.per_host_ != host_) host_messages_ = 0;
    if (rank / fabric_.per_rack_ != rack_) rack_messages_ = 0;
    host_ = rank / fabric_.per_host_;
    rack_ = rank / fabric_.per_rack_;
    host_messages_ += outside(fabric_.per_host_);
    rack_messages_ += outside(fabric_.per_rack_);
    const int inside =
        count - outside(fabric_.per_host_) - (first <= rank && rank < first + count ? 1 : 0);
    seconds_per_byte_ =
        std::max({seconds_per_byte_, inside * fabric_.inside_host_,
                  host_messages_ * fabric_.host_link_, rack_messages_ * fabric_.uplink_});
  }

  double seconds_per_byte() const { return seconds_per_byte_; }

 private:
  const Fabric& fabric_;
  int host_ = 0, rack_ = 0;
  double host_messages_ = 0, rack_messages_ = 0, seconds_per_byte_ = 0;
};

Fabric::Fabric(const NetworkSpec& network, int workers)
    : network_(network),
      workers_(workers),
      per_host_(AtMost(network.workers_per_host, workers)),
      per_rack_(AtMost(network.workers_per_host * network.hosts_per_rack, workers)),
      inside_host_(1 / network.host_bandwidth),
      host_link_(1 / (network.bandwidth * network.goodput)),
      uplink_(network.uplink_bandwidth > 0 ? 1 / (network.uplink_bandwidth * network.goodput) : 0) {
}

double Fabric::Latency(Rank from, Rank to) const {
  if (from / per_host_ == to / per_host_) return network_.host_latency;
  return network_.latency + (from / per_rack_ == to / per_rack_ ? 0 : network_.uplink_latency);
}

void Fabric::Share(std::vector<Flow>& flows) const {
  const auto inside = [&](const Flow& flow) {
    return flow.to >= 0 && flow.from / per_host_ == flow.to / per_host_;
  };
  std::vector<int> sent_inside(workers_);
  for (const Flow& flow : flows) {
    if (inside(flow)) ++sent_inside[flow.from];
  }
  for (Flow& flow : flows) {
    if (flow.to < 0) continue;
    flow.latency = Latency(flow.from, flow.to);
    flow.seconds_per_byte = inside(flow) ? sent_inside[flow.from] * inside_host_ : 0;
  }
  for (const auto& [size, link] :
       {std::pair(per_host_, host_link_), std::pair(per_rack_, uplink_)}) {
    std::vector<int> out(workers_ / size + 1), in(out.size());
    for (const Flow& flow : flows) {
      if (flow.to < 0 || flow.from / size == flow.to / size) continue;
      ++out[flow.from / size];
      ++in[flow.to / size];
    }
    for (Flow& flow : flows) {
      if (flow.to < 0 || flow.from / size == flow.to / size) continue;
      const int sharing = std::max(out[flow.from / size], in[flow.to / size]);
      flow.seconds_per_byte = std::max(flow.seconds_per_byte, sharing * link);
    }
  }
}

double Fabric::SwitchFactor(int partners, bool paced) const {
  if (per_host_ == workers_) return 1;
  return 1 + (paced ? network_.switch_cost : network_.collision_cost) * (1 - 1.0 / partners);
}

// All phases of a ring load the same links, so one stands for all. A strip passes every link in
// turn, so it sees their mean latency.
Fabric::Phase Fabric::RingPhase(const Collective& collective) const {
  const int members = collective.members;
  Phase phase = {.repeats = (collective.op == Collective::kAllReduce ? 2.0 : 1.0) * (members - 1),
                 .senders = 1,
                 .part = 1.0 / members};
  LinkLoad load(*this);
  for (Rank rank = 0; rank < workers_; ++rank) {
    const Rank next = PeerOf(collective, rank, (MemberOf(collective, rank) + 1) % members);
    load.Add(rank, next, 1);
    phase.latency += Latency(rank, next) / workers_;
  }
  phase.seconds_per_byte = load.seconds_per_byte();
  return phase;
}

absl::StatusOr<std::vector<Fabric::Phase>> Fabric::Phases(const Collective& collective) const {
  if (collective.algorithm == "ring") return std::vector<Phase>{RingPhase(collective)};
  const CollectiveAlgorithm algorithm = collective.algorithm == "halving-doubling"
                                            ? CollectiveAlgorithm::kHalvingDoubling
                                            : CollectiveAlgorithm::kRecursiveDoubling;
  // With this many values, every strip has one.
  const size_t count = std::bit_floor(static_cast<size_t>(collective.members));
  std::vector<Phase> phases;
  std::vector<LinkLoad> loads;
  for (Rank rank = 0; rank < workers_; ++rank) {
    GG_ASSIGN_OR_RETURN(const std::vector<CollectivePhase> plan,
                        PlanCollective(PlannedOp(collective.op), algorithm, collective.members,
                                       MemberOf(collective, rank), count));
    phases.resize(plan.size());
    while (loads.size() < plan.size()) loads.emplace_back(*this);
    for (size_t k = 0; k < plan.size(); ++k) {
      if (plan[k].send_to < 0) continue;
      const Rank peer = PeerOf(collective, rank, plan[k].send_to);
      loads[k].Add(rank, peer, 1);
      phases[k].senders += 1.0 / workers_;
      phases[k].part = static_cast<double>(plan[k].send.size()) / static_cast<double>(count);
      phases[k].seconds_per_byte = loads[k].seconds_per_byte();
      phases[k].latency = std::max(phases[k].latency, Latency(rank, peer));
    }
  }
  // The first and the last phase of a folded plan have one partner.
  const size_t folds = count == static_cast<size_t>(collective.members) ? 0 : 1;
  for (size_t k = folds; k + folds < phases.size(); ++k) {
    phases[k].seconds_per_byte *= SwitchFactor(std::countr_zero(count), /*paced=*/false);
  }
  return phases;
}

absl::StatusOr<CollectiveCost> Fabric::Cost(const Collective& collective) {
  Collective chosen = collective;
  if (chosen.members == 0) chosen.members = workers_;
  CollectiveCost cost;
  if (chosen.members == 1 || chosen.values == 0) return cost;
  const double bytes = EncodedBytes(chosen.encoding, /*topk_share=*/1, chosen.values);
  if (chosen.algorithm == "auto") {
    chosen.algorithm = std::string(CollectiveAlgorithmName(
        ChooseCollective(PlannedOp(chosen.op), chosen.members, static_cast<size_t>(bytes))));
  }
  std::vector<Phase>& phases =
      phases_[{chosen.op, chosen.algorithm, chosen.members, chosen.stride}];
  if (phases.empty()) {
    GG_ASSIGN_OR_RETURN(phases, Phases(chosen));
  }
  for (const Phase& phase : phases) {
    const double values = phase.part * static_cast<double>(chosen.values);
    // Empty strips are not sent.
    const double pieces = values < 1 ? values : std::ceil(values / kPieceValues);
    const double busy =
        phase.part * bytes * phase.seconds_per_byte + pieces * network_.message_overhead;
    // The next phase begins with the first piece, while the others still travel.
    const double hidden = busy * (1 - 1 / std::max(1.0, pieces));
    cost.busy += phase.repeats * busy;
    cost.latency += phase.repeats * std::max(0.0, phase.latency - hidden);
    cost.bytes += phase.repeats * phase.senders * phase.part * bytes;
    cost.messages += phase.repeats * phase.senders * pieces;
  }
  return cost;
}

CollectiveCost Fabric::AllToAll(int members, double bytes) const {
  CollectiveCost cost = {.bytes = (members - 1) * bytes, .messages = members - 1.0};
  LinkLoad load(*this);
  for (Rank rank = 0; rank < workers_; ++rank) {
    const Rank first = rank / members * members;
    load.Add(rank, first, members);
    cost.latency = std::max(cost.latency, Latency(first, rank));
  }
  cost.busy = bytes * load.seconds_per_byte() + cost.messages * network_.message_overhead;
  return cost;
}

}  // namespace gg::simulator
