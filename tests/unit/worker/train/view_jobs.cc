// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/worker/train/view_jobs.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <latch>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/host_view.h"
#include "kernels/reference/reference_device.h"
#include "worker/elastic/muster.h"

namespace gg {
namespace {

constexpr absl::Duration kPatience = absl::Seconds(60);  // only a failure waits for so long

// Calls back after so many steps.
class StepAlarm final : public MetricSink {
 public:
  StepAlarm(uint64_t after, std::function<void()> ring) : after_(after), ring_(std::move(ring)) {}
  void Add(CounterId id, double, LabelValues) override {
    if (id == CounterId::kSteps && ++steps_ == after_) ring_();
  }
  void Set(GaugeId id, double value, LabelValues) override {
    if (id == GaugeId::kGossipPartnerDistance && distance_ < 0) distance_ = value;
  }
  void Observe(HistogramId, double, LabelValues) override {}
  double distance() const { return distance_; }  // the first

 private:
  const uint64_t after_;
  const std::function<void()> ring_;
  uint64_t steps_ = 0;
  double distance_ = -1;
};

// The trainers of one view that can be told to leave it.
class Present {
 public:
  void Add(Trainer* trainer) {
    MutexLock lock(&mu_);
    trainers_.push_back(trainer);
  }
  void Remove(Trainer* trainer) {
    MutexLock lock(&mu_);
    std::erase(trainers_, trainer);
  }
  void LeaveView() {
    MutexLock lock(&mu_);
    for (Trainer* trainer : trainers_) trainer->LeaveView();
  }

 private:
  Mutex mu_;
  std::vector<Trainer*> trainers_ ABSL_GUARDED_BY(mu_);
};

struct ViewRun {
  const ViewJob& job;
  const View view;
  const std::vector<int>& members;  // their numbers, by rank
  const MemberChange* change;       // null: the last view
  Present present;
  std::latch begun;
};

void RunMember(ViewRun& run, Rank rank, ViewWorker& worker) {
  const ViewJob& job = run.job;
  const int number = run.members[static_cast<size_t>(rank)];
  worker.group = worker.transport->Join("job", run.view, rank).value();
  BorrowedEngine engine(job.spec, *worker.device, *worker.network, job.data.train, job.data.test);
  TrainerContext context;
  context.view.spec = job.spec;
  context.view.size = run.view.size();
  context.view.rank = rank;
  context.view.batches = job.batches;
  context.workload = &engine;
  context.view.group = worker.group.get();
  context.view.clock = &RealClock();
  context.view.reporter = &worker.recorder;
  if (run.view.number > 1) {
    context.view.tuning = job.changes[run.view.number - 2].tuning;
    Muster muster(*worker.group, RealClock(), job.data.train->size());
    auto standing = muster.Run(worker.carried.standing, RealClock().Now() + kPatience);
    EXPECT_TRUE(standing.ok()) << standing.status();
    worker.carried.standing.epoch = std::min(worker.carried.standing.epoch, muster.first_epoch());
    if (standing.ok()) context.view.standing = *std::move(standing);
    context.carried = std::move(worker.carried);
  }
  const bool dies = run.change != nullptr && run.change->dies == number;
  const bool sickens = run.change != nullptr && run.change->sickens == number;
  const bool somebody_else =
      run.change != nullptr && (run.change->dies >= 0 || run.change->sickens >= 0);
  // Nobody tells it that the others have left.
  const bool alone = run.change != nullptr && run.change->misses == number && run.change->alone > 0;
  const bool calls =
      dies || sickens || alone || (run.change != nullptr && !somebody_else && rank == 0);
  Trainer* to_stop = nullptr;
  StepAlarm alarm(calls ? run.change->after_steps + (alone ? run.change->alone : 0) : 0, [&] {
    if (alone) return to_stop->LeaveView();
    if (dies) return to_stop->Stop(absl::CancelledError("killed"));
    if (sickens) {
      const Flat weights = worker.network->arena().weights();
      return std::fill(weights.begin(), weights.end(), std::nanf(""));
    }
    run.present.LeaveView();
  });
  context.view.metrics = &alarm;
  std::unique_ptr<Trainer> trainer;
  auto made = Trainer::Make(std::move(context));
  EXPECT_TRUE(made.ok()) << made.status();
  if (made.ok()) {
    trainer = *std::move(made);
    to_stop = trainer.get();
    if (!dies && !alone) run.present.Add(trainer.get());
    worker.stays.push_back({run.view.number, trainer->plan().steps_per_epoch,
                            job.seen ? job.seen(*worker.network) : 0});
  }
  run.begun.arrive_and_wait();
  if (trainer == nullptr) return;
  auto outcome = trainer->Run();
  run.present.Remove(trainer.get());
  worker.stays.back().distance = alarm.distance();
  worker.status = outcome.ok() ? outcome->cause : outcome.status();
  worker.finished = outcome.ok() && outcome->kind == TrainingOutcome::Kind::kFinished;
  if (worker.finished) {
    worker.result = outcome->result;
    auto& arena = worker.network->arena();
    worker.weights =
        HostView::Of(*worker.device, worker.network->stream(), arena.weights()).value().Take();
    return;  // its links stay open until all have what it sent
  }
  EXPECT_EQ(outcome.ok(), !dies) << "worker " << number << ": " << worker.status;
  if (outcome.ok()) {
    EXPECT_EQ(outcome->kind == TrainingOutcome::Kind::kDiverged, IsDiverged(outcome->cause));
    worker.carried = std::move(outcome->state);
    worker.carried.standing.Leave(run.view.number);
    worker.stays.back().samples = worker.carried.samples;
  }
  trainer.reset();
  worker.group = nullptr;
  if (dies || sickens) run.present.LeaveView();
}

}  // namespace

std::vector<std::unique_ptr<ViewWorker>> RunViews(const ViewJob& job) {
  const std::unique_ptr<InprocNetwork> network = MakeInprocNetwork();
  std::vector<std::unique_ptr<ViewWorker>> workers;
  std::vector<int> members;
  const auto add = [&] {
    const auto number = workers.size();
    auto worker = std::make_unique<ViewWorker>();
    worker->device = MakeReferenceDevice();
    const int64_t batch =
        number < job.batches.size() ? job.batches[number] : job.spec.train.batch_size;
    worker->network = job.make_network(*worker->device, static_cast<int>(number), batch);
    worker->transport = network->MakeTransport({});
    worker->carried.standing = Standing::OfNewcomer(batch);
    workers.push_back(std::move(worker));
    members.push_back(static_cast<int>(number));
  };
  for (int i = 0; i < job.size; ++i) add();
  for (size_t v = 0; v <= job.changes.size(); ++v) {
    View view{.number = v + 1, .members = {}};
    for (const int number : members) {
      Transport& transport = *workers[static_cast<size_t>(number)]->transport;
      view.members.push_back({absl::StrCat("w", number), transport.local_address()});
      view.members.back().topology = {{"host", absl::StrCat(number / 2)}};
    }
    const MemberChange* const change = v < job.changes.size() ? &job.changes[v] : nullptr;
    ViewRun run{.job = job,
                .view = view,
                .members = members,
                .change = change,
                .present = {},
                .begun = std::latch(static_cast<std::ptrdiff_t>(members.size()))};
    std::vector<std::thread> threads;
    for (size_t rank = 0; rank < members.size(); ++rank) {
      ViewWorker& worker = *workers[static_cast<size_t>(members[rank])];
      threads.emplace_back(
          [&run, rank, &worker] { RunMember(run, static_cast<Rank>(rank), worker); });
    }
    for (std::thread& thread : threads) thread.join();
    if (::testing::Test::HasFailure() || change == nullptr) break;
    std::erase(members, change->dies);
    if (v > 0 && job.changes[v - 1].misses >= 0) members.push_back(job.changes[v - 1].misses);
    std::erase(members, change->misses);
    for (int i = 0; i < change->joins; ++i) add();
  }
  for (const auto& worker : workers) worker->group = nullptr;
  for (const auto& worker : workers) worker->transport = nullptr;
  return workers;
}

}  // namespace gg
