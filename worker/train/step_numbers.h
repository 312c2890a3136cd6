// SPDX-License-Identifier: Apache-2.0
//
// Two ways to count steps. Rates, epochs and the end of a run go by positions: step s is the s-th of a run that always had the present
// number of workers, so that a change of members may skip some. The exchange counts the steps of its view, one by one from 0. In a run
// whose members stay they are the same.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_TRAIN_STEP_NUMBERS_H_
#define GOSSIPGRAD_WORKER_TRAIN_STEP_NUMBERS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace gg {

class StepNumbers {
 public:
  // The next step is at `position`, and those after it follow. Whether that leaves out positions, or goes back.
  bool GoOnAt(uint64_t position) {
    if (PositionOf(done_) == position) return false;
    if (legs_.size() == kMaxLegs) legs_.erase(legs_.begin());
    legs_.push_back({done_, position});
    return true;
  }
  void Done() { ++done_; }
  uint64_t done() const { return done_; }  // steps of this view
  uint64_t PositionOf(uint64_t step) const {
    auto leg = legs_.rbegin();  // a step that is asked for is one of the last few
    while (step < leg->step && leg + 1 != legs_.rend()) ++leg;
    return leg->position + (step - std::min(step, leg->step));
  }

 private:
  static constexpr size_t kMaxLegs = 256;  // older steps all get the oldest position that is known
  struct Leg {
    uint64_t step, position;
  };
  std::vector<Leg> legs_ = {{0, 0}};
  uint64_t done_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_STEP_NUMBERS_H_
