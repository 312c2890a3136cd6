// SPDX-License-Identifier: Apache-2.0
//
// Stages of partners among positions, gone through again and again, under a permutation of ranks that
// changes from round to round. A worker of a large job cannot stay connected to all its peers, so
// there each permutation but the first is held until every stage has had kHeldExchanges steps.
//
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_CORE_SCHEDULE_ROTATED_SCHEDULE_H_
#define GOSSIPGRAD_CORE_SCHEDULE_ROTATED_SCHEDULE_H_

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "core/schedule/schedule.h"
#include "core/schedule/topology.h"
#include "core/sync.h"

namespace gg {

class RotatedSchedule final : public PartnerSchedule {
 public:
  using Stage = std::vector<Partners>;  // by position, in positions

  static constexpr int kHeldFromSize = 18;  // as IsLargeView in worker/transport/link_bound.h
  static constexpr int kHeldExchanges = 16;

  // `name` is a literal. A round of `round_length` steps begins with stage 0 and goes through
  // `stages` as often as it lasts; both are empty for size 1.
  RotatedSchedule(absl::string_view name, const ScheduleOptions& options, std::vector<Stage> stages,
                  int round_length);
  static std::unique_ptr<RotatedSchedule> Of(const PartnerTopology& topology,
                                             const ScheduleOptions& options);

  absl::string_view name() const override { return name_; }
  int size() const override { return size_; }
  int round_length() const override { return round_length_; }
  std::vector<Rank> Rotation(uint64_t step) const override;
  uint64_t RotationIndex(uint64_t step) const override;
  std::vector<Partners> Table(uint64_t step) const override;
  // Constant time, but for one permutation per round.
  Partners At(Rank self, uint64_t step) const override;

 private:
  struct Permutation {
    uint64_t index = 0;
    std::vector<Rank> ranks;     // by position; empty: none yet
    std::vector<int> positions;  // by rank
  };
  const Stage& StageOf(uint64_t step) const {
    return stages_[step % round_length_ % stages_.size()];
  }

  const absl::string_view name_;
  const int size_;
  const uint64_t seed_;
  const bool rotate_;
  const std::vector<Stage> stages_;
  const int round_length_;
  const int rounds_per_rotation_;
  mutable Mutex mu_;
  // Of an even and an odd index, since workers look ahead.
  mutable std::array<Permutation, 2> recent_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SCHEDULE_ROTATED_SCHEDULE_H_
