// SPDX-License-Identifier: Apache-2.0
#include "ggctl/simulator/timeline.h"

#include <algorithm>
#include <cmath>

#include "core/rng.h"

namespace gg::simulator {
namespace {

// Many workers average their own noise, and need fewer rounds.
constexpr int kMinRounds = 32, kMaxRounds = 512, kWorkerRounds = 1 << 17;

// Each worker's current round.
class Clocks {
 public:
  explicit Clocks(const ComputeTimes& compute)
      : seconds(compute.mean.size()),
        start(seconds.size()),
        end(seconds.size()),
        compute_(compute),
        sigma_(std::sqrt(std::log1p(compute.spread * compute.spread))) {}

  // Draws `seconds`, and lets each worker start where it ended. All methods get the same draws.
  void BeginRound(uint64_t round) {
    seconds = compute_.mean;
    if (sigma_ > 0) {
      Rng rng(compute_.seed, "simulate/compute", round);
      for (double& time : seconds) time *= std::exp(sigma_ * (rng.Normal() - sigma_ / 2));
    }
    for (auto first = seconds.begin(); compute_.group > 1 && first != seconds.end();
         first += compute_.group) {
      std::fill_n(first, compute_.group, *std::max_element(first, first + compute_.group));
    }
    start = end;
  }

  // A wait in the middle of the forward pass delays the end as a later start would.
  void Await(size_t rank, const Window& window, double arrival) {
    start[rank] = std::max(start[rank], arrival - window.after_start * seconds[rank]);
  }

  void Compute() {
    for (size_t rank = 0; rank < end.size(); ++rank) {
      end[rank] = start[rank] + seconds[rank] + compute_.blocked;
    }
  }

  std::vector<double> seconds, start, end;

 private:
  const ComputeTimes& compute_;
  const double sigma_;
};

// The pace of the last worker, after a warm-up. `await` is called between two rounds, with the new
// round begun in `clocks` and the compute times of the one before.
double Play(const ComputeTimes& compute, int cycle,
            const std::function<void(uint64_t round, const std::vector<double>& before,
                                     Clocks& clocks)>& await) {
  int rounds =
      std::clamp(kWorkerRounds / static_cast<int>(compute.mean.size()), kMinRounds, kMaxRounds);
  if (cycle <= rounds) rounds = (rounds + cycle - 1) / cycle * cycle;
  const int warm_up = rounds / 2;
  Clocks clocks(compute);
  double warm = 0;
  for (int round = 0; round <= warm_up + rounds; ++round) {
    const std::vector<double> before = clocks.seconds;
    clocks.BeginRound(round);
    if (round > 0) await(round, before, clocks);
    clocks.Compute();
    if (round == warm_up) warm = std::ranges::max(clocks.end);
  }
  // Few draws may happen to lie below their mean.
  return std::max((std::ranges::max(clocks.end) - warm) / rounds, std::ranges::max(compute.mean));
}

}  // namespace

double PlayCollectives(const ComputeTimes& compute,
                       const std::vector<CollectiveTransfer>& transfers) {
  double link_free = 0;
  return Play(compute, 1, [&](uint64_t, const std::vector<double>& before, Clocks& clocks) {
    double all_done = 0;
    for (const auto& [window, cost, follows] : transfers) {
      double ready = follows ? all_done : 0;
      for (size_t rank = 0; rank < before.size(); ++rank) {
        ready = std::max(ready, clocks.end[rank] - window.before_end * before[rank]);
      }
      link_free = std::max(link_free, ready) + cost.busy;
      // While one collective waits out a latency, others fill the links.
      const double done = std::max(link_free, ready + cost.seconds());
      if (!follows) all_done = std::max(all_done, done);
      for (size_t rank = 0; rank < before.size(); ++rank) clocks.Await(rank, window, done);
    }
  });
}

double PlayPartners(const ComputeTimes& compute, const PartnerPattern& pattern,
                    const std::vector<PartnerTransfer>& transfers) {
  const size_t workers = compute.mean.size();
  std::vector<double> sent, received;  // by partner and rank: when the last byte left, and arrived
  std::vector<double> began(workers);  // when the round that has just ended asked for its messages
  const auto await = [&](uint64_t round, const std::vector<double>& before, Clocks& clocks) {
    const std::vector<Flow> flows = pattern.flows(round);
    sent.resize(flows.size());
    received.resize(flows.size());
    for (size_t i = 0; i < flows.size(); ++i) {
      const Flow& flow = flows[i];
      if (flow.to < 0) continue;
      double& arrival = received[i - flow.from + flow.to];
      const double admitted =
          pattern.paced ? std::max(arrival, began[flow.to]) + flow.latency : arrival - flow.latency;
      double link_free = std::max(sent[i], admitted);
      for (const PartnerTransfer& transfer : transfers) {
        const double ready = clocks.end[flow.from] - transfer.window.before_end * before[flow.from];
        link_free = std::max(link_free, ready) +
                    (transfer.bytes * flow.seconds_per_byte + transfer.overhead);
        clocks.Await(flow.to, transfer.window, link_free + flow.latency);
      }
      sent[i] = link_free;
      arrival = link_free + flow.latency;
    }
    began = clocks.end;
  };
  return Play(compute, pattern.cycle, await);
}

}  // namespace gg::simulator
