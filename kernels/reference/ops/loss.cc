// SPDX-License-Identifier: Apache-2.0
//
// Losses of a head over the batch, row by row, with sums in double.
#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <numeric>
#include <vector>

#include "core/status.h"
#include "kernels/clones.h"
#include "kernels/kernel_checks.h"
#include "kernels/reference/ops/ops.h"
#include "model/graph.h"

namespace gg::reference {
namespace {

using Options = model::Loss;

// Of one sample: float targets or, where `values` is null, a class number.
struct RowTarget {
  int64_t label;
  const float* values;

  double At(int64_t c) const {
    if (values != nullptr) return values[c];
    return c == label ? 1 : 0;
  }
};

// One sample: `n` logits against its target. Writes factor * d(loss)/d(logits) unless `gradient` is null.
using RowLoss = double (*)(int64_t n, const float* logits, RowTarget target, const Options& loss,
                           double factor, float* gradient);

// A fixed number of partial results: vectorises, and the order of additions is the same for every vector width.
constexpr int64_t kLossLanes = 16;

// NaN is passed over.
GG_VECTOR_CLONES
float Largest(int64_t n, const float* x) {
  float top = -std::numeric_limits<float>::infinity();
#pragma omp simd reduction(max : top)
  for (int64_t i = 0; i < n; ++i) top = x[i] > top ? x[i] : top;
  return top;
}

// e^x for x <= 0, and 0 below the normal numbers. std::exp is a call for each element, which shows in a
// step with ten thousand classes. x = k ln 2 + r, where ln 2 is taken in two parts (Cody, Waite), and e^r by its series.
[[gnu::always_inline]] inline float Exponential(float x) {
  constexpr float kLeast = -87.0f, kRounder = 0x1.8p23f;
  const float shifted = x * 1.44269504f + kRounder, k = shifted - kRounder;
  const float r = (x - k * 0.693359375f) + k * 2.12194440e-4f;
  const float tail = 1.0f / 24 + r * (1.0f / 120 + r * (1.0f / 720 + r * (1.0f / 5040)));
  const float series = 1 + (r + r * r * (0.5f + r * (1.0f / 6 + r * tail)));
  const float power = std::bit_cast<float>((std::bit_cast<uint32_t>(shifted) + 127) << 23);
  return std::bit_cast<float>(std::bit_cast<uint32_t>(series * power) &
                              -static_cast<uint32_t>(!(x < kLeast)));
}

// Of e^(x - top), which go to `each` unless it is null.
GG_VECTOR_CLONES
double SumOfExponentials(int64_t n, const float* x, float top, float* each) {
  double sums[kLossLanes] = {};
  float some[kLossLanes];
  for (int64_t first = 0; first < n; first += kLossLanes) {
    const int64_t count = std::min(kLossLanes, n - first);
    float* const to = each == nullptr ? some : each + first;
#pragma omp simd
    for (int64_t i = 0; i < count; ++i) {
      to[i] = Exponential(x[first + i] - top);
      sums[i] += to[i];
    }
  }
  return std::accumulate(sums, sums + kLossLanes, 0.0);
}

// - sum of target log softmax(logits), target = (1 - smoothing) one-hot + smoothing / n.
double SoftmaxCrossEntropy(int64_t n, const float* logits, RowTarget target, const Options& loss,
                           double factor, float* gradient) {
  const int64_t label = target.label;
  const float top = Largest(n, logits);
  const double exponentials = SumOfExponentials(n, logits, top, gradient);
  const double mean = loss.label_smoothing == 0
                          ? 0
                          : std::accumulate(logits, logits + n, 0.0) / static_cast<double>(n);
  const double log_sum = std::log(exponentials) + top;
  const double share = loss.label_smoothing;
  const double value = log_sum - (1 - share) * logits[label] - share * mean;
  if (gradient != nullptr) {
    const double even = share / static_cast<double>(n), part = 1 / exponentials;
#pragma omp simd
    for (int64_t c = 0; c < n; ++c) {
      gradient[c] = static_cast<float>(factor * (gradient[c] * part - even));
    }
    // Once more and in double for the one that is nearly 1 in a trained network, where little is left of the difference.
    gradient[label] =
        static_cast<float>(factor * (std::exp(logits[label] - log_sum) - even - (1 - share)));
  }
  return value;
}

double MeanSquared(int64_t n, const float* logits, RowTarget target, const Options&, double factor,
                   float* gradient) {
  double sum = 0;
  for (int64_t c = 0; c < n; ++c) {
    const double difference = logits[c] - target.At(c);
    sum += difference * difference;
    if (gradient != nullptr) {
      gradient[c] = static_cast<float>(factor * 2 * difference / static_cast<double>(n));
    }
  }
  return sum / static_cast<double>(n);
}

// log(1 + e^x) - target x, without overflow.
double BinaryCrossEntropy(int64_t n, const float* logits, RowTarget target, const Options&,
                          double factor, float* gradient) {
  double sum = 0;
  for (int64_t c = 0; c < n; ++c) {
    const double x = logits[c], wanted = target.At(c);
    sum += std::max(x, 0.0) + std::log1p(std::exp(-std::abs(x))) - wanted * x;
    if (gradient != nullptr) {
      const double sigmoid = 1 / (1 + std::exp(-x));
      gradient[c] = static_cast<float>(factor * (sigmoid - wanted) / static_cast<double>(n));
    }
  }
  return sum / static_cast<double>(n);
}

// How many classes come before the label in the order of the logits. Of equal ones the first wins.
GG_VECTOR_CLONES
int64_t ClassesAhead(int64_t n, const float* logits, int64_t label) {
  const float own = logits[label];
  int64_t ahead = 0;
#pragma omp simd reduction(+ : ahead)
  for (int64_t c = 0; c < label; ++c) ahead += logits[c] >= own ? 1 : 0;
#pragma omp simd reduction(+ : ahead)
  for (int64_t c = label + 1; c < n; ++c) ahead += logits[c] > own ? 1 : 0;
  return ahead;
}

class DenseLoss final : public LossKernel {
 public:
  DenseLoss(const LossRequest& request, int64_t samples, RowLoss row, const ForItems& for_items)
      : request_(request),
        samples_(samples),
        row_(row),
        for_items_(for_items),
        losses_(static_cast<size_t>(samples)),
        ahead_(static_cast<size_t>(samples)) {
    logits_ = Canonical(request.logits);
  }

  absl::StatusOr<LossResult> Run(Stream&, const void* logits, Targets targets, const float* scale,
                                 void* dlogits, void*) override {
    GG_RETURN_IF_ERROR(CheckTargets(request_, targets));
    const absl::Span<const int32_t> labels = targets.labels;
    const bool classifies = targets.values.empty();
    const int64_t n = request_.classes, samples = static_cast<int64_t>(labels.size());
    const float* from = static_cast<const float*>(logits);
    float* to = static_cast<float*>(dlogits);
    const double factor =
        (scale == nullptr ? 1 : *scale) * request_.weight / static_cast<double>(samples);
    for_items_(labels.size(), static_cast<size_t>(n), [&](size_t begin, size_t end) {
      for (size_t i = begin; i < end; ++i) {
        const int64_t at = static_cast<int64_t>(i) * n;
        if (classifies) ahead_[i] = ClassesAhead(n, from + at, labels[i]);
        const RowTarget target = {labels[i], classifies ? nullptr : targets.values.data() + at};
        losses_[i] =
            row_(n, from + at, target, request_.loss, factor, to == nullptr ? nullptr : to + at);
      }
    });
    LossResult result;  // added in one order, whatever the number of threads
    for (size_t i = 0; i < labels.size(); ++i) {
      result.loss_sum += request_.weight * losses_[i];
      if (!classifies || std::isnan(losses_[i])) continue;
      result.correct += ahead_[i] == 0 ? 1 : 0;
      result.top5 += ahead_[i] < 5 ? 1 : 0;
    }
    if (to != nullptr) std::fill(to + samples * n, to + samples_ * n, 0.0f);
    return result;
  }

 private:
  const LossRequest request_;
  const int64_t samples_;
  const RowLoss row_;
  const ForItems for_items_;
  std::vector<double> losses_;  // of each sample of a run
  std::vector<int64_t> ahead_;
};

RowLoss FunctionOf(Options::Kind kind) {
  switch (kind) {
    case Options::kSoftmaxCrossEntropy:
      return SoftmaxCrossEntropy;
    case Options::kMeanSquared:
      return MeanSquared;
    case Options::kBinaryCrossEntropy:
      return BinaryCrossEntropy;
  }
  return nullptr;
}

}  // namespace

absl::StatusOr<std::unique_ptr<LossKernel>> MakeLoss(const LossRequest& request,
                                                     ForItems for_items) {
  GG_RETURN_IF_ERROR(CheckLossRequest(request));
  return std::make_unique<DenseLoss>(request, request.logits.shape[0],
                                     FunctionOf(request.loss.kind), for_items);
}

}  // namespace gg::reference
