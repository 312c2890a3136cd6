// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/batch_shares.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/apportion.h"
#include "core/status.h"
#include "kernels/host_view.h"
#include "worker/data/batch_source.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

constexpr int kWarmUpSteps = 2;  // touch memory, fill caches
constexpr int kLeastSteps = 10;
constexpr absl::Duration kLeastTime = absl::Seconds(1);

struct FirstBatch {
  std::vector<float> x;
  std::vector<int32_t> labels;
  std::vector<float> targets;
};

// A set smaller than a batch is used several times.
absl::StatusOr<FirstBatch> MakeFirstBatch(const Dataset& data, int64_t samples,
                                          const SampleLoaderOptions& load) {
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<SampleLoader> loader,
                      SampleLoader::Make(data, Split::kTrain, load));
  std::vector<SampleId> ids;
  for (int64_t i = 0; i < samples; ++i) ids.push_back(static_cast<SampleId>(i % data.size()));
  FirstBatch batch{std::vector<float>(ids.size() * loader->shape().bytes()),
                   std::vector<int32_t>(ids.size()),
                   std::vector<float>(static_cast<size_t>(samples * data.targets))};
  GG_RETURN_IF_ERROR(loader->LoadAll(
      ids, /*epoch=*/0,
      [&](size_t row, std::vector<uint8_t>& record) { return data.Read(ids[row], record); },
      {absl::MakeSpan(batch.x), absl::MakeSpan(batch.labels), absl::MakeSpan(batch.targets)}));
  return batch;
}

}  // namespace

absl::StatusOr<double> MeasureSpeed(Device& device, Network& network, const Dataset& data,
                                    const SampleLoaderOptions& load, Clock& clock,
                                    absl::FunctionRef<absl::Status()> may_continue) {
  const int64_t samples = network.batch_size();
  GG_ASSIGN_OR_RETURN(const FirstBatch batch, MakeFirstBatch(data, samples, load));
  Stream& stream = network.stream();
  const Flat buffers = network.arena().buffers();
  GG_ASSIGN_OR_RETURN(HostView view, HostView::Of(device, stream, buffers));
  const std::vector<float> saved = std::move(view).Take();
  const auto none = [](BlockIndex) { return absl::OkStatus(); };
  absl::Time start;
  int steps = 0;
  const auto measure = [&]() -> absl::Status {
    for (; steps < kWarmUpSteps + kLeastSteps || clock.Now() - start < kLeastTime; ++steps) {
      GG_RETURN_IF_ERROR(may_continue());
      if (steps <= kWarmUpSteps) start = clock.Now();
      GG_RETURN_IF_ERROR(
          network.Forward(0, batch.x, Targets(batch.labels, batch.targets), none).status());
      GG_RETURN_IF_ERROR(network.Backward(none));
      GG_RETURN_IF_ERROR(stream.Synchronize());
    }
    return absl::OkStatus();
  };
  const absl::Status measured = measure();
  const double seconds = absl::ToDoubleSeconds(clock.Now() - start);
  GG_RETURN_IF_ERROR(
      device.CopyBytes(stream, saved.data(), buffers.data(), saved.size() * sizeof(float)));
  GG_RETURN_IF_ERROR(stream.Synchronize());
  GG_RETURN_IF_ERROR(Annotate(measured, "measuring the speed of this worker"));
  return static_cast<double>((steps - kWarmUpSteps) * samples) / seconds;
}

absl::StatusOr<std::vector<int64_t>> ShareBatches(absl::Span<const float> speeds,
                                                  int64_t batch_size, int64_t least) {
  if (batch_size < least) {
    return absl::InvalidArgumentError(absl::StrCat(
        "batches of ", batch_size, " cannot be shared so that each worker has ", least));
  }
  std::vector<int64_t> weights;
  for (size_t rank = 0; rank < speeds.size(); ++rank) {
    if (std::isnan(speeds[rank])) {
      return absl::InvalidArgumentError(
          absl::StrCat("the speed of rank ", rank, " is not a number"));
    }
    const double samples = std::clamp(static_cast<double>(speeds[rank]), 1e-3, 1e9);
    weights.push_back(std::llround(samples * 1000));
  }
  return Apportion(batch_size * static_cast<int64_t>(speeds.size()), weights, least);
}

absl::StatusOr<std::vector<float>> SpeedTable::Run(double own, absl::Time deadline) {
  const int size = group_.view().size();
  RingState& state = *state_;
  state.count = static_cast<size_t>(size);
  GG_ASSIGN_OR_RETURN(state.values, device_.AllocateShared(state.count * sizeof(float)));
  GG_ASSIGN_OR_RETURN(state.arrival,
                      device_.AllocateShared(RingScratchFloats(state.count, size) * sizeof(float)));
  // The average of one value and zeros, times their number, is the value.
  state.values->floats()[static_cast<size_t>(group_.self())] = static_cast<float>(own);
  const RingOutcome outcome = RingAverage(group_, clock_, kSpeedsAverage, deadline, state_);
  GG_RETURN_IF_ERROR(Annotate(outcome.status, "telling each other the speeds of the workers"));
  std::vector<float> speeds;
  for (const float value : state.values->floats().subspan(0, state.count))
    speeds.push_back(value * static_cast<float>(size));
  return speeds;
}

void SpeedTable::Abort(absl::Status why) {
  MutexLock lock(&state_->monitor.mu);
  if (!state_->aborted.ok() || why.ok()) return;
  state_->aborted = std::move(why);
  state_->monitor.changed.NotifyAll();
}

}  // namespace gg
