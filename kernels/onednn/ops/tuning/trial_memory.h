// SPDX-License-Identifier: Apache-2.0
//
// Memory under kernels that are timed against each other. They run one after another, and products take as long whatever the numbers
// are: so they share it, and the start of a network needs less memory than its steps.
// Thread-safety: thread-compatible. Ownership: what it lends must not outlive it.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_TRIAL_MEMORY_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_TRIAL_MEMORY_H_

#include <cstddef>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "kernels/device.h"

namespace gg::onednn {

class TrialMemory {
 public:
  // A piece that the kernel at hand has not got yet. The first kernel finds zeros in it, later ones what others have left there.
  // kResourceExhausted: there is none.
  absl::StatusOr<std::unique_ptr<Buffer>> Lend(size_t bytes);
  // The next kernel begins: all pieces are free for it.
  void Next();

 private:
  struct Piece {
    std::unique_ptr<Buffer> buffer;
    bool lent;
  };
  std::vector<Piece> pieces_;
};

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_TRIAL_MEMORY_H_
