// SPDX-License-Identifier: Apache-2.0
#include "core/schedule/rotated_schedule.h"

#include <numeric>
#include <utility>

#include "absl/types/span.h"
#include "core/rng.h"

namespace gg {
namespace {

int RoundsPerRotation(const ScheduleOptions& options, int stages, int round_length) {
  if (options.size < RotatedSchedule::kHeldFromSize) return 1;
  return (RotatedSchedule::kHeldExchanges * stages + round_length - 1) / round_length;
}

}  // namespace

RotatedSchedule::RotatedSchedule(absl::string_view name, const ScheduleOptions& options,
                                 std::vector<Stage> stages, int round_length)
    : name_(name),
      size_(options.size),
      seed_(options.seed),
      rotate_(options.rotate),
      stages_(std::move(stages)),
      round_length_(round_length),
      rounds_per_rotation_(
          RoundsPerRotation(options, static_cast<int>(stages_.size()), round_length)) {}

std::unique_ptr<RotatedSchedule> RotatedSchedule::Of(const PartnerTopology& topology,
                                                     const ScheduleOptions& options) {
  const int size = options.size;
  if (size == 1) {
    return std::make_unique<RotatedSchedule>(topology.name, options, std::vector<Stage>(), 0);
  }
  std::vector<Stage> stages(topology.stages(size));
  for (int k = 0; k < static_cast<int>(stages.size()); ++k) {
    for (int v = 0; v < size; ++v) {
      stages[k].push_back({topology.send_to(v, k, size), topology.recv_from(v, k, size)});
    }
  }
  return std::make_unique<RotatedSchedule>(topology.name, options, std::move(stages),
                                           topology.round_length(size));
}

uint64_t RotatedSchedule::RotationIndex(uint64_t step) const {
  const uint64_t round = rotate_ && round_length_ > 0 ? step / round_length_ : 0;
  // The identity is not held: every checkpoint starts with it, so some jobs would never rotate.
  return round == 0 ? 0 : 1 + (round - 1) / rounds_per_rotation_;
}

std::vector<Rank> RotatedSchedule::Rotation(uint64_t step) const {
  std::vector<Rank> ranks(size_);
  std::iota(ranks.begin(), ranks.end(), 0);
  const uint64_t index = RotationIndex(step);
  if (index == 0) return ranks;
  // Each permutation has a stream of its own, so any step can be asked first.
  Rng(seed_, "rotation", index).Shuffle(absl::MakeSpan(ranks));
  return ranks;
}

std::vector<Partners> RotatedSchedule::Table(uint64_t step) const {
  std::vector<Partners> table(size_);
  if (stages_.empty()) return table;
  const std::vector<Rank> ranks = Rotation(step);
  const auto rank_at = [&](int position) { return position < 0 ? -1 : ranks[position]; };
  const Stage& stage = StageOf(step);
  for (int v = 0; v < size_; ++v) {
    table[ranks[v]] = {rank_at(stage[v].send_to), rank_at(stage[v].recv_from)};
  }
  return table;
}

Partners RotatedSchedule::At(Rank self, uint64_t step) const {
  if (stages_.empty()) return {};
  const uint64_t index = RotationIndex(step);
  MutexLock lock(&mu_);
  Permutation& now = recent_[index % 2];
  if (now.ranks.empty() || now.index != index) {
    now.index = index;
    now.ranks = Rotation(step);
    now.positions.resize(now.ranks.size());
    for (int v = 0; v < size_; ++v) now.positions[now.ranks[v]] = v;
  }
  const auto rank_at = [&now](int position) { return position < 0 ? -1 : now.ranks[position]; };
  const Partners& positions = StageOf(step)[now.positions[self]];
  return {rank_at(positions.send_to), rank_at(positions.recv_from)};
}

}  // namespace gg
