// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/evaluate.h"

#include <algorithm>
#include <vector>

#include "core/fail_points.h"
#include "core/status.h"
#include "worker/engine/assess.h"

namespace gg {

Score& Score::operator+=(const Score& other) {
  samples += other.samples;
  correct += other.correct;
  top5 += other.top5;
  loss_sum += other.loss_sum;
  assessment += other.assessment;
  return *this;
}

TestFigures Score::figures() const {
  return {.accuracy = HasClasses(assessment) ? std::optional(accuracy()) : std::nullopt,
          .loss = loss_sum / static_cast<double>(std::max<int64_t>(samples, 1))};
}

absl::StatusOr<Score> Evaluate(Network& network, const Dataset& data, ShardRange range,
                               const SampleLoaderOptions& load,
                               absl::FunctionRef<absl::Status()> may_continue, bool has_labels) {
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<SampleLoader> loader,
                      SampleLoader::Make(data, Split::kTest, load));
  const size_t floats = loader->shape().bytes(), outputs = static_cast<size_t>(data.targets);
  // Small samples go in pieces of several batches, large ones batch by batch.
  constexpr int64_t kPiece = 256;
  constexpr size_t kMaxSmallSampleFloats = 1 << 13;
  const int64_t piece =
      std::min(range.count, floats <= kMaxSmallSampleFloats ? kPiece : network.full_batch_size());
  std::vector<float> x(static_cast<size_t>(piece) * floats),
      targets(static_cast<size_t>(piece) * outputs);
  std::vector<int32_t> labels(static_cast<size_t>(piece));
  const auto first_rows = [&](size_t count) {
    return SampleRows{
        {x.data(), count * floats}, {labels.data(), count}, {targets.data(), count * outputs}};
  };
  Score score;
  Assessor assessor(data, load.spec, has_labels);
  std::vector<float> predicted;
  for (int64_t done = 0; done < range.count; done += piece) {
    GG_RETURN_IF_ERROR(FailAt(FailPoint::kEvaluate));
    GG_RETURN_IF_ERROR(may_continue());
    const auto wanted = static_cast<size_t>(std::min(piece, range.count - done));
    GG_ASSIGN_OR_RETURN(const size_t count,
                        loader->LoadGood(range.first + done, first_rows(wanted)));
    if (count == 0) continue;
    const SampleRows rows = first_rows(count);
    predicted.clear();
    GG_ASSIGN_OR_RETURN(const LossResult result,
                        network.Predict(rows.x, Targets(rows.labels, rows.targets), predicted));
    assessor.Add(rows, predicted);
    score.samples += static_cast<int64_t>(count);
    score.correct += result.correct;
    score.top5 += result.top5;
    score.loss_sum += result.loss_sum;
  }
  score.assessment = assessor.assessment();
  score.loss_sum = assessor.unscaled_loss_sum().value_or(score.loss_sum);
  return score;
}

absl::StatusOr<Score> Scorer::ScoreOn(ShardRange range) {
  return Evaluate(*parts_.network, *parts_.test, range, parts_.load, parts_.may_continue,
                  parts_.has_labels);
}

absl::StatusOr<Score> Scorer::ScoreSlice() {
  return ScoreOn(parts_.slice);
}

absl::Status Scorer::WithWeights(ConstFlat model, absl::FunctionRef<absl::Status()> use) {
  if (model.empty()) return use();
  Stream& stream = parts_.network->stream();
  const Flat weights = parts_.network->arena().weights();
  const auto put = [&](ConstFlat from, Flat to) -> absl::Status {
    GG_RETURN_IF_ERROR(parts_.device->Copy(stream, from, to));
    return stream.Synchronize();
  };
  if (replica_ == nullptr) {
    GG_ASSIGN_OR_RETURN(replica_, parts_.device->Allocate(weights.size() * sizeof(float)));
  }
  const Flat replica = replica_->floats().subspan(0, weights.size());
  GG_RETURN_IF_ERROR(put(weights, replica));
  GG_RETURN_IF_ERROR(put(model, weights));
  absl::Status used = use();
  GG_RETURN_IF_ERROR(put(replica, weights));
  return used;
}

}  // namespace gg
