// SPDX-License-Identifier: Apache-2.0
//
// How much an upload may slow the training beside it. It goes by the steps' time, so it does not
// matter whether link, disk or CPU is short.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_FILES_UPLOAD_BUDGET_H_
#define GOSSIPGRAD_FILES_UPLOAD_BUDGET_H_

#include <algorithm>

namespace gg {

class UploadBudget {
 public:
  // So many steps have taken `seconds` each, with their waiting.
  void Observe(double steps, double seconds, bool uploading) {
    if (steps <= 0) return;
    if (usual_ == 0) usual_ = seconds;
    if (uploading && !is_spent()) {
      credit_ -= steps * (seconds - usual_);
    } else {
      usual_ += std::min(0.5, steps * seconds / kMemorySeconds) * (seconds - usual_);
    }
    credit_ = std::min(kMaxCredit, credit_ + kShare * steps * seconds);
  }

  // Then the upload must yield.
  bool is_spent() const { return credit_ < 0; }

 private:
  static constexpr double kShare = 0.03;  // of the training's time; yielding costs some too
  static constexpr double kMaxCredit = 0.5;
  static constexpr double kMemorySeconds = 5;

  double usual_ = 0;            // seconds of an undisturbed step
  double credit_ = kMaxCredit;  // seconds
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_UPLOAD_BUDGET_H_
