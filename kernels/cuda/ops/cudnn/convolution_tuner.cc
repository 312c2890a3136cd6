// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/cudnn/convolution_tuner.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "core/status.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/base/memory.h"

namespace gg::cuda {
namespace {

constexpr const char* kPassNames[] = {"y", "dx", "dw"};
// cuDNN has at most 8 algorithms for a pass, some of them with several math types.
constexpr int kMaxListed = 32;
constexpr size_t kPreferredWorkspaceBytes = size_t{1} << 30;
// Longer than another worker needs to time one pass. After that, this one times for itself.
constexpr absl::Duration kChoiceLockTimeout = absl::Seconds(15);

// One entry of a list by cuDNN, for any pass.
struct ListedAlgorithm {
  ConvolutionAlgorithm algorithm;
  absl::Status status;
  bool deterministic;
};

template <typename Perf, typename Function, typename... Arguments>
absl::StatusOr<std::vector<ListedAlgorithm>> ListBy(Function function, Arguments... arguments) {
  std::vector<Perf> found(kMaxListed);
  int count = 0;
  GG_RETURN_IF_ERROR(
      StatusOf(function(arguments..., kMaxListed, &count, found.data()), "listing algorithms"));
  found.resize(static_cast<size_t>(count));
  std::vector<ListedAlgorithm> listed;
  for (const Perf& each : found) {
    const int id = static_cast<int>(each.algo);
    listed.push_back({{.id = id, .math = each.mathType, .workspace_bytes = each.memory},
                      StatusOf(each.status, absl::StrCat("algorithm ", id).c_str()),
                      each.determinism == CUDNN_DETERMINISTIC});
  }
  return listed;
}

bool RoundsMore(ConvolutionPass pass, int id) {
  constexpr int kIds[3][3] = {
      {CUDNN_CONVOLUTION_FWD_ALGO_FFT, CUDNN_CONVOLUTION_FWD_ALGO_FFT_TILING,
       CUDNN_CONVOLUTION_FWD_ALGO_WINOGRAD_NONFUSED},
      {CUDNN_CONVOLUTION_BWD_DATA_ALGO_FFT, CUDNN_CONVOLUTION_BWD_DATA_ALGO_FFT_TILING,
       CUDNN_CONVOLUTION_BWD_DATA_ALGO_WINOGRAD_NONFUSED},
      {CUDNN_CONVOLUTION_BWD_FILTER_ALGO_FFT, CUDNN_CONVOLUTION_BWD_FILTER_ALGO_FFT_TILING,
       CUDNN_CONVOLUTION_BWD_FILTER_ALGO_WINOGRAD_NONFUSED}};
  return std::count(std::begin(kIds[pass]), std::end(kIds[pass]), id) > 0;
}

// An algorithm as the choice file has it. Both parts are constants of cuDNN's interface.
size_t ChoiceNumber(const ConvolutionAlgorithm& algorithm) {
  return static_cast<size_t>(algorithm.id) * 10 + static_cast<size_t>(algorithm.math);
}

// The search for the algorithm of one pass. Trials overwrite that algorithm in `tuned`.
class AlgorithmSearch {
 public:
  AlgorithmSearch(const Libraries& libraries, const Choices& choices, CudaStream& stream,
                  const ConvolutionShape& shape, ConvolutionPass pass, TunedConvolution& tuned)
      : libraries_(libraries),
        choices_(choices),
        stream_(stream),
        shape_(shape),
        pass_(pass),
        tuned_(tuned) {}

  // `file` may be null.
  absl::StatusOr<ConvolutionAlgorithm> Run(ChoiceFile* file, const std::string& key,
                                           bool is_urgent) {
    GG_RETURN_IF_ERROR(ListCandidates());
    const auto preferred = std::stable_partition(
        candidates_.begin(), candidates_.end(),
        [limit = WorkspaceLimit()](const auto& each) { return each.workspace_bytes <= limit; });
    std::stable_sort(preferred, candidates_.end(), [](const auto& a, const auto& b) {
      return a.workspace_bytes < b.workspace_bytes;
    });
    const auto count = static_cast<size_t>(preferred - candidates_.begin());
    if (choices_.deterministic || is_urgent || count == 1) return FirstAccepted();

    // Workers that start together take turns, and all use what the first one has found.
    const bool locked =
        file != nullptr && !file->Find(key).has_value() && file->Lock(kChoiceLockTimeout).ok();
    const auto unlock = absl::MakeCleanup([&] {
      if (locked) file->Unlock();
    });
    const std::optional<size_t> kept = file == nullptr ? std::nullopt : file->Find(key);
    for (const ConvolutionAlgorithm& candidate : candidates_) {
      if (ChoiceNumber(candidate) != kept) continue;
      GG_ASSIGN_OR_RETURN(const bool accepted, Try(candidate));
      if (accepted) return tuned_.algorithms[pass_];
    }
    GG_RETURN_IF_ERROR(SortByTime(count));
    GG_ASSIGN_OR_RETURN(ConvolutionAlgorithm chosen, FirstAccepted());
    if (locked) {
      file->Add(key, ChoiceNumber(chosen));
    } else if (kept.has_value() && file->Lock(kChoiceLockTimeout).ok()) {
      file->Add(key, ChoiceNumber(chosen));  // replaces an entry that cannot be used
      file->Unlock();
    }
    return chosen;
  }

 private:
  // fp32 keeps all bits of its factors unless TF32 is asked for.
  bool plain_fp32() const { return shape_.type == DataType::kFloat32 && !choices_.tf32; }

  absl::StatusOr<Descriptor<cudnnConvolutionDescriptor_t>> Describe(cudnnMathType_t math) const {
    const CudnnTable& cudnn = libraries_.cudnn;
    GG_ASSIGN_OR_RETURN(auto descriptor, Descriptor<cudnnConvolutionDescriptor_t>::Make(
                                             cudnn.cudnnCreateConvolutionDescriptor,
                                             cudnn.cudnnDestroyConvolutionDescriptor));
    const cudnnConvolutionDescriptor_t raw = descriptor.get();
    // Cross-correlation is what networks call convolution. Sums are fp32 whatever the type.
    GG_CUDA_CALL(cudnn.cudnnSetConvolution2dDescriptor, raw, static_cast<int>(shape_.pad[0]),
                 static_cast<int>(shape_.pad[1]), static_cast<int>(shape_.stride[0]),
                 static_cast<int>(shape_.stride[1]), static_cast<int>(shape_.dilation[0]),
                 static_cast<int>(shape_.dilation[1]), CUDNN_CROSS_CORRELATION, CUDNN_DATA_FLOAT);
    GG_CUDA_CALL(cudnn.cudnnSetConvolutionGroupCount, raw, static_cast<int>(shape_.groups));
    GG_CUDA_CALL(cudnn.cudnnSetConvolutionMathType, raw, math);
    return descriptor;
  }

  // The fastest first: by timing, or as the heuristics expect.
  absl::StatusOr<std::vector<ListedAlgorithm>> List(bool timed) const {
    const CudnnTable& cudnn = libraries_.cudnn;
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream_.cudnn());
    GG_ASSIGN_OR_RETURN(const auto asked,
                        Describe(plain_fp32() ? CUDNN_FMA_MATH : CUDNN_TENSOR_OP_MATH));
    const cudnnTensorDescriptor_t x = tuned_.x.get(), y = tuned_.y.get();
    const cudnnFilterDescriptor_t w = tuned_.w.get();
    if (pass_ == kPassY) {
      return ListBy<cudnnConvolutionFwdAlgoPerf_t>(
          timed ? cudnn.cudnnFindConvolutionForwardAlgorithm
                : cudnn.cudnnGetConvolutionForwardAlgorithm_v7,
          handle, x, w, asked.get(), y);
    }
    if (pass_ == kPassDx) {
      return ListBy<cudnnConvolutionBwdDataAlgoPerf_t>(
          timed ? cudnn.cudnnFindConvolutionBackwardDataAlgorithm
                : cudnn.cudnnGetConvolutionBackwardDataAlgorithm_v7,
          handle, w, y, asked.get(), x);
    }
    return ListBy<cudnnConvolutionBwdFilterAlgoPerf_t>(
        timed ? cudnn.cudnnFindConvolutionBackwardFilterAlgorithm
              : cudnn.cudnnGetConvolutionBackwardFilterAlgorithm_v7,
        handle, x, y, asked.get(), w);
  }

  absl::Status ListCandidates() {
    GG_ASSIGN_OR_RETURN(const auto listed, List(/*timed=*/false));
    bool lacks_determinism = false, lacks_accuracy = false;
    for (const ListedAlgorithm& each : listed) {
      if (!each.status.ok()) continue;
      if (plain_fp32() && RoundsMore(pass_, each.algorithm.id)) {
        lacks_accuracy = true;
      } else if (choices_.deterministic && !each.deterministic) {
        lacks_determinism = true;
      } else {
        ConvolutionAlgorithm& candidate = candidates_.emplace_back(each.algorithm);
        if (plain_fp32()) candidate.math = CUDNN_FMA_MATH;
        // On floats the default math type allows TF32, so it is as good as its tensor-op twin.
        candidate.tensor_cores =
            !plain_fp32() && std::any_of(listed.begin(), listed.end(), [&](const auto& twin) {
              return twin.status.ok() && twin.algorithm.id == candidate.id &&
                     twin.algorithm.math == CUDNN_TENSOR_OP_MATH &&
                     (candidate.math == CUDNN_TENSOR_OP_MATH || shape_.type == DataType::kFloat32);
            });
      }
    }
    if (!candidates_.empty()) return absl::OkStatus();
    if (lacks_determinism) {
      return absl::UnimplementedError(
          "cuDNN has no deterministic algorithm: turn spec.train.deterministic off");
    }
    if (lacks_accuracy) {
      return absl::UnimplementedError(
          "cuDNN has only FFT and Winograd algorithms, which are too inexact for fp32: use tf32");
    }
    return absl::UnimplementedError(
        absl::StrCat("cuDNN supports it with no algorithm on ", libraries_.gpu_name, " (",
                     listed.empty() ? "it lists none" : listed[0].status.message(),
                     "): try another precision or device"));
  }

  size_t WorkspaceLimit() const {
    const auto least =
        std::min_element(candidates_.begin(), candidates_.end(), [](const auto& a, const auto& b) {
          return std::pair(!a.tensor_cores, a.workspace_bytes) <
                 std::pair(!b.tensor_cores, b.workspace_bytes);
        });
    return std::max(kPreferredWorkspaceBytes, least->workspace_bytes);
  }

  // Orders the first `count` candidates. Those that cuDNN could not time come last among them.
  absl::Status SortByTime(size_t count) {
    auto timed = List(/*timed=*/true);
    if (!timed.ok()) return WithAdvice(timed.status());
    const auto entry = [&](const ConvolutionAlgorithm& candidate) {
      const auto same_id = [&](const ListedAlgorithm& each) {
        return each.algorithm.id == candidate.id;
      };
      const auto exact = std::find_if(timed->begin(), timed->end(), [&](const auto& each) {
        return same_id(each) && each.algorithm.math == candidate.math;
      });
      // cuDNN may report the default math type for what it was asked to time with FMA only.
      return exact == timed->end() && plain_fp32()
                 ? std::find_if(timed->begin(), timed->end(), same_id)
                 : exact;
    };
    const auto last = candidates_.begin() + static_cast<std::ptrdiff_t>(count);
    for (auto candidate = candidates_.begin(); candidate != last; ++candidate) {
      const auto found = entry(*candidate);
      if (found != timed->end() && absl::IsResourceExhausted(found->status)) {
        return WithAdvice(absl::ResourceExhaustedError(
            absl::StrCat("no GPU memory to time algorithm ", candidate->id,
                         " with its workspace of ", candidate->workspace_bytes, " bytes")));
      }
    }
    const auto rank = [&](const ConvolutionAlgorithm& candidate) {
      const auto found = entry(candidate);
      return found != timed->end() && found->status.ok() ? found : timed->end();
    };
    std::stable_sort(candidates_.begin(), last,
                     [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
    return absl::OkStatus();
  }

  absl::StatusOr<ConvolutionAlgorithm> FirstAccepted() {
    for (const ConvolutionAlgorithm& candidate : candidates_) {
      GG_ASSIGN_OR_RETURN(const bool accepted, Try(candidate));
      if (accepted) return tuned_.algorithms[pass_];
    }
    return absl::UnimplementedError(absl::StrCat("cuDNN refused all ", candidates_.size(),
                                                 " algorithms that it had listed (", refusal_,
                                                 "): try another precision or device"));
  }

  // Runs the pass on zeros. False: cuDNN has refused it.
  absl::StatusOr<bool> Try(const ConvolutionAlgorithm& candidate) {
    ConvolutionAlgorithm& algorithm = tuned_.algorithms[pass_] = candidate;
    algorithm.refusal = refusal_;
    GG_ASSIGN_OR_RETURN(algorithm.convolution, Describe(algorithm.math));
    const auto bytes = [&](const std::array<int64_t, 4>& sizes) {
      return static_cast<size_t>(sizes[0] * sizes[1] * sizes[2] * sizes[3]) * SizeOf(shape_.type);
    };
    const size_t x = bytes(shape_.x), w = bytes(shape_.w), y = bytes(shape_.y);
    const size_t operands[3][3] = {{x, w, y}, {w, y, x}, {x, y, w}};
    const auto [a, b, result] = operands[pass_];
    std::vector<std::unique_ptr<Buffer>> memory;
    for (const size_t size : {a, b, algorithm.workspace_bytes, result}) {
      auto buffer = AllocateOnGpu(libraries_.runtime, size);
      if (!buffer.ok()) return WithAdvice(buffer.status());
      memory.push_back(*std::move(buffer));
    }
    const absl::Status status = tuned_.Run(stream_, libraries_.cudnn, pass_, memory[0]->data(),
                                           memory[1]->data(), memory[2]->data(), memory[3]->data());
    // Or a launch that failed inside cuDNN is taken for the next call's.
    if (!status.ok()) (void)libraries_.runtime.cudaGetLastError();
    GG_RETURN_IF_ERROR(stream_.Synchronize());
    if (absl::IsResourceExhausted(status)) return WithAdvice(status);
    if (!status.ok() && refusal_.empty())
      refusal_ = absl::StrCat("algorithm ", algorithm.id, ": ", status.message());
    return status.ok();
  }

  static absl::Status WithAdvice(const absl::Status& status) {
    if (!absl::IsResourceExhausted(status)) return status;
    return absl::ResourceExhaustedError(
        absl::StrCat(status.message(), ": use smaller batches, or free the GPU"));
  }

  const Libraries& libraries_;
  const Choices& choices_;
  CudaStream& stream_;
  const ConvolutionShape& shape_;
  const ConvolutionPass pass_;
  TunedConvolution& tuned_;
  std::vector<ConvolutionAlgorithm> candidates_;
  std::string refusal_;  // the first
};

absl::StatusOr<TunedConvolution> DescribeOperands(const CudnnTable& cudnn,
                                                  const ConvolutionShape& shape) {
  for (const auto& sizes : {shape.x, shape.w, shape.y}) {
    if (FitsCudnn(sizes)) continue;
    return absl::UnimplementedError(
        absl::StrCat("a tensor of ", absl::StrJoin(sizes, "x"),
                     " elements; cuDNN takes less than 2^31: use smaller batches"));
  }
  TunedConvolution tuned;
  GG_ASSIGN_OR_RETURN(tuned.x, DescribeTensor(cudnn, shape.type, shape.x, shape.channels_last));
  GG_ASSIGN_OR_RETURN(tuned.y, DescribeTensor(cudnn, shape.type, shape.y, shape.channels_last));
  GG_ASSIGN_OR_RETURN(
      tuned.w, Descriptor<cudnnFilterDescriptor_t>::Make(cudnn.cudnnCreateFilterDescriptor,
                                                         cudnn.cudnnDestroyFilterDescriptor));
  GG_CUDA_CALL(cudnn.cudnnSetFilter4dDescriptor, tuned.w.get(), CudnnType(shape.type),
               CudnnFormat(shape.channels_last), static_cast<int>(shape.w[0]),
               static_cast<int>(shape.w[1]), static_cast<int>(shape.w[2]),
               static_cast<int>(shape.w[3]));
  return tuned;
}

}  // namespace

absl::Status TunedConvolution::Run(CudaStream& stream, const CudnnTable& cudnn,
                                   ConvolutionPass pass, const void* a, const void* b,
                                   void* workspace, void* result) const {
  GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
  const ConvolutionAlgorithm& by = algorithms[pass];
  if (pass == kPassY) {
    GG_CUDA_CALL(cudnn.cudnnConvolutionForward, handle, &kOne, x.get(), a, w.get(), b,
                 by.convolution.get(), static_cast<cudnnConvolutionFwdAlgo_t>(by.id), workspace,
                 by.workspace_bytes, &kZero, y.get(), result);
  } else if (pass == kPassDx) {
    GG_CUDA_CALL(cudnn.cudnnConvolutionBackwardData, handle, &kOne, w.get(), a, y.get(), b,
                 by.convolution.get(), static_cast<cudnnConvolutionBwdDataAlgo_t>(by.id), workspace,
                 by.workspace_bytes, &kZero, x.get(), result);
  } else {
    GG_CUDA_CALL(cudnn.cudnnConvolutionBackwardFilter, handle, &kOne, x.get(), a, y.get(), b,
                 by.convolution.get(), static_cast<cudnnConvolutionBwdFilterAlgo_t>(by.id),
                 workspace, by.workspace_bytes, &kZero, w.get(), result);
  }
  return absl::OkStatus();
}

ConvolutionTuner::ConvolutionTuner(std::shared_ptr<const Libraries> libraries, Choices choices,
                                   const std::string& choices_file)
    : libraries_(std::move(libraries)), choices_(choices) {
  if (choices_file.empty()) return;
  file_ = std::make_unique<ChoiceFile>(
      choices_file,
      absl::StrCat(libraries_->gpu_name, ", compute capability ", libraries_->compute_capability,
                   ", cuDNN ", libraries_->cudnn_version));
}

absl::StatusOr<TunedConvolution> ConvolutionTuner::Tune(CudaStream& stream,
                                                        const ConvolutionShape& shape,
                                                        bool is_urgent) {
  GG_ASSIGN_OR_RETURN(TunedConvolution tuned, DescribeOperands(libraries_->cudnn, shape));
  const bool tf32 = choices_.tf32 && shape.type == DataType::kFloat32;
  const std::string text = absl::StrCat(
      tf32 ? "tf32" : ToString(shape.type), " ", absl::StrJoin(shape.x, "x"),
      shape.channels_last ? " channels last" : "", " filters ", absl::StrJoin(shape.w, "x"),
      " pad ", absl::StrJoin(shape.pad, "x"), " stride ", absl::StrJoin(shape.stride, "x"),
      " dilation ", absl::StrJoin(shape.dilation, "x"), " groups ", shape.groups);
  std::vector<std::string> ids;
  std::string notes;
  for (const ConvolutionPass pass : {kPassY, kPassDx, kPassDw}) {
    if (!shape.needs[pass]) {
      ids.emplace_back("-");
      continue;
    }
    const std::string key = absl::StrCat(kPassNames[pass], " of ", text);
    ConvolutionAlgorithm& algorithm = tuned.algorithms[pass];
    if (const auto known = known_.find(key); known != known_.end()) {
      algorithm = known->second;
    } else {
      auto found = AlgorithmSearch(*libraries_, choices_, stream, shape, pass, tuned)
                       .Run(file_.get(), key, is_urgent);
      if (!found.ok()) return Annotate(found.status(), key);
      algorithm = *std::move(found);
      if (!is_urgent) known_[key] = algorithm;
    }
    ids.push_back(absl::StrCat(algorithm.id));
    if (shape.channels_last && !algorithm.tensor_cores)
      absl::StrAppend(&notes, ", ", kPassNames[pass], " without tensor cores");
    if (!algorithm.refusal.empty())
      absl::StrAppend(&notes, ", cuDNN refused (", algorithm.refusal, ")");
  }
  tuned.implementation = absl::StrCat("cuDNN ", absl::StrJoin(ids, "/"), notes);
  return tuned;
}

}  // namespace gg::cuda
