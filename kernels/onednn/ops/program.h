// SPDX-License-Identifier: Apache-2.0
//
// What a kernel of this device does, as a list of steps made once: primitives of oneDNN whose
// arguments are places in the kernel's memory, and loops of our own. A run looks the places up,
// tells oneDNN of those that have moved, and allocates nothing.
// Thread-safety: thread-compatible. Making a step throws dnnl::error.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_PROGRAM_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_PROGRAM_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kernels/kernel.h"
#include "kernels/kernel_checks.h"
#include "kernels/onednn/base/context.h"

namespace gg::onednn {

// Somewhere in KernelMemory: the tensor or vector number `at`, or `at` bytes into the piece.
struct Place {
  enum Region {
    kInput,
    kOutput,
    kParameter,
    kBuffer,
    kOutputGradient,
    kInputGradient,
    kParameterGradient,
    kPacked,
    kState,
    kScratch
  } region;
  size_t at = 0;
};

// The first input, output and parameter of an op, and their gradients; kDb is that of the bias.
inline constexpr Place kX{Place::kInput, 0}, kY{Place::kOutput, 0}, kW{Place::kParameter, 0},
    kDx{Place::kInputGradient, 0}, kDy{Place::kOutputGradient, 0},
    kDw{Place::kParameterGradient, 0}, kDb{Place::kParameterGradient, 1};

// Null where the memory has nothing there.
void* Find(const KernelMemory& memory, Place place);
template <typename T>
T* Find(const KernelMemory& memory, Place place) {
  return static_cast<T*>(Find(memory, place));
}

// Lays pieces one after another, each on a cache line.
class Pieces {
 public:
  explicit Pieces(Place::Region region) : region_(region) {}
  Place Add(size_t bytes);
  size_t bytes() const { return bytes_; }

 private:
  const Place::Region region_;
  size_t bytes_ = 0;
};

struct Argument {
  int kind;  // DNNL_ARG_...
  Desc desc;
  Place place;
};

class Program {
 public:
  using Loop = std::function<absl::Status(const KernelMemory&)>;
  using PadLoop = std::function<void(const KernelMemory&, float* pad)>;

  Program(const Context& context, std::string name)
      : context_(context),
        name_(std::move(name)),
        stream_(context.engine),
        scratch_(Place::kScratch) {}

  // Memory of one run.
  Place Scratch(size_t bytes) { return scratch_.Add(bytes); }

  // A step is left out of a run in which `result` is not wanted (null).
  void Add(const dnnl::primitive& primitive, const Desc& scratchpad,
           std::vector<Argument> arguments, std::optional<Place> result = std::nullopt);
  void Add(Loop loop, std::optional<Place> result = std::nullopt);
  // A loop with `bytes` of memory for as long as it runs: the same that primitives work in.
  void AddWithPad(size_t bytes, PadLoop loop, std::optional<Place> result = std::nullopt);

  // Copies from one layout or type to another.
  void Reorder(const Desc& from, Place source, const Desc& to, Place destination,
               std::optional<Place> result = std::nullopt);
  // Where the tensor lies in layout `to`: at `source`, or in scratch after a copy.
  Place Wanted(const Desc& from, Place source, const Desc& to,
               std::optional<Place> result = std::nullopt);

  size_t scratch_bytes() const { return scratch_.bytes() + pad_bytes_; }
  // Where oneDNN's own scratch is; by default behind that of this program.
  void set_pad(Place place) { pad_ = place; }
  bool empty() const { return steps_.empty(); }
  absl::Status Run(const KernelMemory& memory);

 private:
  struct Bound {
    dnnl::memory memory;
    Place place;
    bool pad;              // oneDNN's own scratch
    void* last = nullptr;  // told to oneDNN already
  };
  struct Step {
    dnnl::primitive primitive;
    std::vector<Bound> bound;
    std::vector<dnnl_exec_arg_t> arguments;
    Loop loop;
    PadLoop pad_loop;
    std::optional<Place> result;
  };

  Place pad() const { return pad_.value_or(Place{Place::kScratch, scratch_.bytes()}); }
  absl::Status Bind(const KernelMemory& memory, Step& step);

  const Context& context_;
  const std::string name_;
  dnnl::stream stream_;
  Pieces scratch_;
  size_t pad_bytes_ = 0;  // shared by all primitives: they run one after another
  std::optional<Place> pad_;
  std::vector<Step> steps_;
};

// A kernel that is four programs. `infer` empty: inference is the forward program.
class ProgramKernel final : public Kernel {
 public:
  ProgramKernel(const Context& context, const KernelRequest& request, const model::OpDesc& desc);

  KernelTraits& edit_traits() { return traits_; }
  bool training() const { return training_; }
  // To be called when all is added: fills in the sizes of memory.
  void Seal();

  absl::Status Load(Stream&, const KernelMemory& memory) override;
  absl::Status Forward(Stream&, const KernelMemory& memory) override;
  absl::Status Backward(Stream&, const KernelMemory& memory) override;
  absl::Status Infer(Stream&, const KernelMemory& memory) override;

  Program load, forward, backward, infer;
  Pieces packed{Place::kPacked}, state{Place::kState};

 private:
  absl::Status Check(Pass pass, const KernelMemory& memory) const;

  const std::string name_;
  const bool training_;
  const model::OpDesc desc_;
};

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_PROGRAM_H_
