// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/speed.h"

#include <memory>
#include <utility>
#include <vector>

#include "core/status.h"
#include "kernels/host_view.h"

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

}  // namespace gg
