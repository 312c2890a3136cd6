// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/worker/train/trainer_jobs.h"

#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "kernels/host_view.h"
#include "tests/support/inproc_peers.h"
#include "worker/data/formats/open_data.h"

namespace gg {

JobSpec SmallJob() {
  JobSpec spec;
  spec.name = "small";
  spec.model.name = "mlp";
  spec.model.hidden = {16};
  spec.data.format = "synthetic";
  spec.data.shape = {1, 8, 8};
  spec.data.classes = 4;
  spec.data.train_samples = 256;
  spec.data.test_samples = 100;
  spec.learning_rate.base = 0.05;
  spec.train.epochs = 3;
  spec.train.batch_size = 16;
  spec.train.seed = 7;
  spec.exchange.deadline_seconds = 30;  // never reached: what is late would not be deterministic
  return spec;
}

Data Load(const JobSpec& spec) {
  const auto data = OpenData(spec.data, {.seed = spec.train.seed, .cache_dir = ""});
  EXPECT_TRUE(data.ok()) << data.status();
  return {data->train, data->test};
}

std::unique_ptr<Network> Build(Device& device, const JobSpec& spec, Rank rank,
                               const std::vector<int64_t>& batches) {
  NetworkOptions options;
  options.model = spec.model;
  options.input = {spec.data.shape[0], spec.data.shape[1], spec.data.shape[2]};
  options.classes = spec.data.classes;
  options.batch_size = batches.empty() ? spec.train.batch_size : batches[static_cast<size_t>(rank)];
  options.seed = spec.train.seed;
  options.rank = rank;
  // Elsewhere the job is computed in fp32, with all that fp16 needs around it.
  const bool half = spec.train.precision == "fp16" && device.Supports(DataType::kFloat16);
  if (half) options.precision = DataType::kFloat16;
  auto network = MakeNetwork(device, options);
  EXPECT_TRUE(network.ok()) << network.status();
  return *std::move(network);
}

void RunOne(const JobSpec& spec, const Data& data, Rank rank, int size, PeerGroup* group,
            WorkerRun& run, const std::vector<int64_t>& batches,
            const std::vector<int64_t>& shares) {
  if (run.device == nullptr) {
    const std::string& wanted = spec.workers.device;
    auto device = MakeDevice(wanted == "auto" ? run.device_name : wanted,
                             {.threads = run.threads, .deterministic = spec.train.deterministic});
    ASSERT_TRUE(device.ok()) << device.status();
    run.device = *std::move(device);
  }
  auto network = Build(*run.device, spec, rank, batches);
  BorrowedEngine engine(spec, *run.device, *network, data.train, data.test);
  TrainerContext context;
  context.view.spec = spec;
  context.view.size = size;
  context.view.rank = rank;
  context.view.batches = batches;
  context.view.tuning.shares = shares;
  context.workload = &engine;
  context.view.group = group;
  context.view.clock = &RealClock();
  context.view.metrics = run.metrics;
  context.view.reporter = &run.recorder;
  auto trainer = Trainer::Make(context);
  run.status = trainer.status();
  if (!trainer.ok()) return;
  auto result = (*trainer)->Run();
  run.status = result.status();
  if (!result.ok()) return;
  ASSERT_EQ(result->kind, TrainingOutcome::Kind::kFinished) << result->cause;
  run.result = result->result;
  auto weights = HostView::Of(*run.device, network->stream(), network->arena().weights());
  ASSERT_TRUE(weights.ok()) << weights.status();
  run.weights = (*std::move(weights)).Take();
}

std::vector<WorkerRun> RunJob(const JobSpec& spec, int size, const std::vector<int64_t>& batches,
                              const MakeDeviceOf& device_of, const std::vector<int64_t>& shares) {
  std::vector<WorkerRun> runs(static_cast<size_t>(size));
  for (Rank r = 0; device_of != nullptr && r < size; ++r) {
    runs[static_cast<size_t>(r)].device = device_of(r);
  }
  const Data data = Load(spec);
  InprocPeers peers(size);
  peers.Run([&](Rank r) {
    RunOne(spec, data, r, size, &peers.group(r), runs[static_cast<size_t>(r)], batches, shares);
  });
  for (const WorkerRun& run : runs) EXPECT_TRUE(run.status.ok()) << run.status;
  return runs;
}

}  // namespace gg
