// SPDX-License-Identifier: Apache-2.0
//
// Which of several ways to compute is the fastest here: timed once for each description, and kept
// for the life of the device, or in a file for every process after it. Runs take turns and the least time of each counts, so that a busy
// machine slows all of them alike and decides nothing.
// Thread-safety: thread-safe; timings wait for each other.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_CHOICES_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_CHOICES_H_

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "core/sync.h"
#include "kernels/choice_file.h"
#include "kernels/kernel_trial.h"
#include "kernels/onednn/ops/environment.h"

namespace gg::onednn {

using Part = KernelTrial::Part;
using KernelMaker = std::function<PreparedKernel()>;

// Names a request: everything that its time may depend on.
struct ChoiceKey {
  std::string exact;
  std::string any_batch;  // without the batch size, and the layouts that may follow from it

  ChoiceKey With(const std::string& suffix) const { return {exact + suffix, any_batch + suffix}; }
};
ChoiceKey KeyOf(const KernelRequest& request);

class Choices {
 public:
  // `deterministic`: the first way that is possible, untimed. `file`: where choices are kept; null:
  // nowhere.
  Choices(bool deterministic, std::unique_ptr<ChoiceFile> file)
      : deterministic_(deterministic), file_(deterministic ? nullptr : std::move(file)) {}

  // Index of the maker whose kernel does its part fastest for this request, by the name `key`. A
  // maker that fails or throws dnnl::error does not compete. The error of the first when all fail.
  // An urgent request gets the choice for another batch size, if that maker works for it.
  absl::StatusOr<size_t> Fastest(const Context& context, const ChoiceKey& key,
                                 const Request& request, Part part,
                                 absl::Span<const KernelMaker> makers);
  // The answer to `key`, unless there is one already.
  void Remember(const std::string& key, size_t choice);

  // Says whether a kernel could be made with what was answered since the last call. Where it could not and the file had a part in it, the
  // file is taken for damaged and not read any more: true, the kernel is worth another try, for which ways are timed anew.
  bool Blames(bool made);

 private:
  // As Fastest, for this very batch size.
  absl::StatusOr<size_t> Timed(const Context& context, const std::string& key,
                               const Request& request, Part part,
                               absl::Span<const KernelMaker> makers);
  std::optional<size_t> OfAnotherBatch(const std::string& any_batch);
  // What is known, where it is one of `ways`.
  std::optional<size_t> Known(const std::string& key, size_t ways);

  const bool deterministic_;
  const std::unique_ptr<ChoiceFile> file_;
  Mutex timing_;  // makers may ask for choices of their own: not held while they make
  Mutex mu_;
  std::map<std::string, size_t> known_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, size_t> of_any_batch_ ABSL_GUARDED_BY(mu_);  // the newest choice
  bool untried_ ABSL_GUARDED_BY(mu_) = false;  // the file has answered since the last kernel
  bool distrusted_ ABSL_GUARDED_BY(mu_) = false;
};

// Which of an op's ways computes each pass; none: the pass is left out of the kernel.
struct Ways {
  std::optional<size_t> forward, data, parameters;
  bool Has(size_t way) const { return forward == way || data == way || parameters == way; }
};

// The fastest of `count` ways for each pass that the request needs, timed in kernels of that pass alone.
absl::StatusOr<Ways> FastestWays(const Environment& environment, const ChoiceKey& key,
                                 const Request& request, size_t count,
                                 absl::FunctionRef<PreparedKernel(const Ways&)> build);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_CHOICES_H_
