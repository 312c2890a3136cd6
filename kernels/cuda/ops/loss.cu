// SPDX-License-Identifier: Apache-2.0
//
// The formulae are those of kernels/reference/ops/loss.cc: exponentials in float, sums and differences in double.
#include "kernels/cuda/ops/loss.h"

#include <algorithm>
#include <cmath>

#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/base/stream.h"
#include "kernels/cuda/ops/cuda_kernel.h"
#include "kernels/kernel_checks.h"
#include "model/graph.h"

namespace gg::cuda {

using LossKind = model::Loss::Kind;

// `classes` logits of each sample, its target, and what the gradient is multiplied by: factor, times the scale where there is one.
template <typename T>
struct Samples {
  int64_t classes;
  const T* logits;
  const int32_t* labels;
  const float* values;  // float targets; null: the labels are the targets
  double factor;
  const float* scale;
  T* gradient;    // null: not wanted
  Pair* results;  // loss, and how many classes come before the label (ResultOf)

  GG_KERNEL double Factor() const { return scale == nullptr ? factor : *scale * factor; }
  // `label` is the sample's, which the caller reads once: it lies in host memory.
  GG_KERNEL double Target(int64_t sample, int64_t label, int64_t c) const {
    if (values != nullptr) return values[sample * classes + c];
    return c == label ? 1 : 0;
  }
};

struct LossTotals {
  double loss, correct, top5;
};

// Of equal logits the first wins. Float targets, and a loss that is NaN, have no prediction.
template <typename T>
GG_KERNEL Pair ResultOf(const Team& team, const Samples<T>& s, int64_t sample, double loss) {
  const T* x = s.logits + sample * s.classes;
  if (s.values != nullptr) return {loss, HUGE_VAL};
  const int64_t label = s.labels[sample];
  const float own = ToFloat(x[label]);
  const double ahead = team.Sum(s.classes, [&](int64_t c) -> double {
    const float other = ToFloat(x[c]);
    return other > own || (other == own && c < label) ? 1 : 0;
  });
  return {loss, loss == loss ? ahead : HUGE_VAL};
}

// - sum of target log softmax(logits), target = (1 - smoothing) one-hot + smoothing / classes.
template <typename T>
absl::Status SoftmaxCrossEntropy(cudaStream_t stream, const Samples<T>& samples, int64_t count,
                                 double smoothing) {
  const Samples<T> s = samples;
  return ForTeams(stream, count, s.classes, [=] GG_KERNEL(const Team& team, int64_t sample) {
    const T* x = s.logits + sample * s.classes;
    const int64_t label = s.labels[sample];
    const auto at = [&](int64_t c) -> double { return ToFloat(x[c]); };
    const double top = team.Max(s.classes, at);
    const Pair sums = team.SumTwo(s.classes, [&](int64_t c) -> Pair {
      return {std::exp(static_cast<float>(at(c) - top)), at(c)};
    });
    const double n = static_cast<double>(s.classes), log_sum = std::log(sums.first) + top;
    const double loss = log_sum - (1 - smoothing) * at(label) - smoothing * (sums.second / n);
    const Pair result = ResultOf(team, s, sample, loss);
    team.Each(1, [&](int64_t) { s.results[sample] = result; });
    if (s.gradient == nullptr) return;
    const double factor = s.Factor();
    team.Each(s.classes, [&](int64_t c) {
      const double target = smoothing / n + (c == label ? 1 - smoothing : 0);
      const double slope = std::exp(static_cast<float>(at(c) - log_sum)) - target;
      FromFloat(static_cast<float>(factor * slope), s.gradient[sample * s.classes + c]);
    });
  });
}

template <typename T>
absl::Status MeanSquared(cudaStream_t stream, const Samples<T>& samples, int64_t count) {
  const Samples<T> s = samples;
  return ForTeams(stream, count, s.classes, [=] GG_KERNEL(const Team& team, int64_t sample) {
    const T* x = s.logits + sample * s.classes;
    const int64_t label = s.labels[sample];
    const double n = static_cast<double>(s.classes);
    const auto difference = [&](int64_t c) -> double {
      return ToFloat(x[c]) - s.Target(sample, label, c);
    };
    const double sum =
        team.Sum(s.classes, [&](int64_t c) -> double { return difference(c) * difference(c); });
    const Pair result = ResultOf(team, s, sample, sum / n);
    team.Each(1, [&](int64_t) { s.results[sample] = result; });
    if (s.gradient == nullptr) return;
    const double factor = s.Factor();
    team.Each(s.classes, [&](int64_t c) {
      FromFloat(static_cast<float>(factor * 2 * difference(c) / n),
                s.gradient[sample * s.classes + c]);
    });
  });
}

// log(1 + e^x) - target x, without overflow.
template <typename T>
absl::Status BinaryCrossEntropy(cudaStream_t stream, const Samples<T>& samples, int64_t count) {
  const Samples<T> s = samples;
  return ForTeams(stream, count, s.classes, [=] GG_KERNEL(const Team& team, int64_t sample) {
    const T* logits = s.logits + sample * s.classes;
    const int64_t label = s.labels[sample];
    const double n = static_cast<double>(s.classes);
    const double sum = team.Sum(s.classes, [&](int64_t c) -> double {
      const float x = ToFloat(logits[c]);
      const float above = x < 0 ? 0 : x;  // NaN passes
      return static_cast<double>(above) + std::log1p(std::exp(-std::abs(x))) -
             s.Target(sample, label, c) * x;
    });
    const Pair result = ResultOf(team, s, sample, sum / n);
    team.Each(1, [&](int64_t) { s.results[sample] = result; });
    if (s.gradient == nullptr) return;
    const double factor = s.Factor();
    team.Each(s.classes, [&](int64_t c) {
      const float sigmoid = 1 / (1 + std::exp(-ToFloat(logits[c])));
      const double slope = sigmoid - s.Target(sample, label, c);
      FromFloat(static_cast<float>(factor * slope / n), s.gradient[sample * s.classes + c]);
    });
  });
}

inline absl::Status SumResults(cudaStream_t stream, int64_t count, const Pair* results,
                               LossTotals* total) {
  return ForTeams(stream, 1, count, [=] GG_KERNEL(const Team& team, int64_t) {
    const double loss = team.Sum(count, [&](int64_t i) -> double { return results[i].first; });
    const Pair hits = team.SumTwo(count, [&](int64_t i) -> Pair {
      return {results[i].second == 0 ? 1.0 : 0.0, results[i].second < 5 ? 1.0 : 0.0};
    });
    team.Each(1, [&](int64_t) { *total = {loss, hits.first, hits.second}; });
  });
}

template <typename T>
absl::Status FillZero(cudaStream_t stream, int64_t n, T* y) {
  return ForEach(stream, n, [=] GG_KERNEL(int64_t i) { FromFloat(0.0f, y[i]); });
}

template <typename T>
class CudaLoss final : public LossKernel {
 public:
  explicit CudaLoss(const LossRequest& request)
      : request_(request), samples_(request.logits.shape[0]) {
    logits_ = {.shape = request.logits.shape, .type = kTypeOf<T>};
    scratch_bytes_ = static_cast<size_t>(samples_) * sizeof(Pair);
  }

  // The targets are read from pinned memory, where the result is written: nothing is copied.
  absl::StatusOr<LossResult> Run(Stream& any, const void* logits, Targets targets,
                                 const float* scale, void* dlogits, void* scratch) override {
    GG_RETURN_IF_ERROR(CheckTargets(request_, targets));
    const absl::Span<const int32_t> labels = targets.labels;
    const absl::Span<const float> values = targets.values;
    CudaStream& stream = Of(any);
    GG_ASSIGN_OR_RETURN(void* const pinned,
                        stream.staging(sizeof(LossTotals) + labels.size() * sizeof(int32_t) +
                                       values.size() * sizeof(float)));
    LossTotals* const total = static_cast<LossTotals*>(pinned);
    int32_t* const pinned_labels = reinterpret_cast<int32_t*>(total + 1);
    std::copy(labels.begin(), labels.end(), pinned_labels);
    float* const pinned_values = reinterpret_cast<float*>(pinned_labels + labels.size());
    std::copy(values.begin(), values.end(), pinned_values);
    const int64_t count = static_cast<int64_t>(labels.size());
    T* const gradient = static_cast<T*>(dlogits);
    const Samples<T> samples = {.classes = request_.classes,
                                .logits = static_cast<const T*>(logits),
                                .labels = pinned_labels,
                                .values = values.empty() ? nullptr : pinned_values,
                                .factor = request_.weight / static_cast<double>(count),
                                .scale = scale,
                                .gradient = gradient,
                                .results = static_cast<Pair*>(scratch)};
    GG_RETURN_IF_ERROR(Compute(stream.raw(), samples, count));
    GG_RETURN_IF_ERROR(SumResults(stream.raw(), count, samples.results, total));
    if (gradient != nullptr) {
      GG_RETURN_IF_ERROR(FillZero(stream.raw(), (samples_ - count) * request_.classes,
                                  gradient + count * request_.classes));
    }
    GG_RETURN_IF_ERROR(stream.Synchronize());
    return LossResult{.loss_sum = request_.weight * total->loss,
                      .correct = static_cast<int64_t>(total->correct),
                      .top5 = static_cast<int64_t>(total->top5)};
  }

 private:
  absl::Status Compute(cudaStream_t stream, const Samples<T>& samples, int64_t count) const {
    switch (request_.loss.kind) {
      case LossKind::kMeanSquared:
        return MeanSquared(stream, samples, count);
      case LossKind::kBinaryCrossEntropy:
        return BinaryCrossEntropy(stream, samples, count);
      case LossKind::kSoftmaxCrossEntropy:
        break;
    }
    return SoftmaxCrossEntropy(stream, samples, count, request_.loss.label_smoothing);
  }

  const LossRequest request_;
  const int64_t samples_;
};

absl::StatusOr<std::unique_ptr<LossKernel>> MakeLoss(const LossRequest& request) {
  GG_RETURN_IF_ERROR(CheckLossRequest(request));
  switch (request.logits.type) {
    case DataType::kBfloat16:
      return std::make_unique<CudaLoss<Bfloat16>>(request);
    case DataType::kFloat16:
      return std::make_unique<CudaLoss<Float16>>(request);
    case DataType::kFloat32:
      break;
  }
  return std::make_unique<CudaLoss<float>>(request);
}

}  // namespace gg::cuda
