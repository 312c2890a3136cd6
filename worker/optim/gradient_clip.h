// SPDX-License-Identifier: Apache-2.0
//
// Bounds on a worker's own gradient, before it is used or exchanged: of each value, then of the
// norm over all layers (Pascanu, Mikolov, Bengio, arXiv 1211.5063).
// worker/README.md#gradient-clipping says why.
// Thread-safety: thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_OPTIM_GRADIENT_CLIP_H_
#define GOSSIPGRAD_WORKER_OPTIM_GRADIENT_CLIP_H_

#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "worker/arena/param_arena.h"
#include "worker/optim/param_ranges.h"

namespace gg {

class GradientClip {
 public:
  // The arguments but the first and the last must outlive this. Gradients of `ranges` with a rate factor of 0 do not count in the
  // norm, as of parameters that are frozen in PyTorch: All() makes them zero.
  GradientClip(const OptimizerSpec& spec, Device& device, Stream& stream, ParamArena& arena,
               std::vector<ParamRange> ranges = {})
      : value_(spec.clip_value),
        norm_(spec.clip_norm),
        device_(device),
        stream_(stream),
        arena_(arena),
        ranges_(std::move(ranges)) {}

  // The gradient of this block has been computed. Errors are the device's.
  absl::Status Block(BlockIndex block);
  // Nothing of a gradient may be used before All().
  bool needs_all() const { return norm_ > 0; }
  // After Block() of every block: g = g min(1, clip_norm / (|g| + 1e-6)), as in PyTorch. DivergedError:
  // the norm is not finite.
  absl::Status All();

 private:
  const double value_, norm_;
  Device& device_;
  Stream& stream_;
  ParamArena& arena_;
  const std::vector<ParamRange> ranges_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_OPTIM_GRADIENT_CLIP_H_
