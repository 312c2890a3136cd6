// SPDX-License-Identifier: Apache-2.0
//
// A worker without its daemon, ordered about by a test in the coordinator's place, over the in-process transport; and a job
// that it has done in a moment.
// Thread-safety: TestWorker is thread-safe as its runner is.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_DAEMON_JOB_WORKER_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_DAEMON_JOB_WORKER_H_

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/view_codec.h"
#include "tests/support/inproc/inproc_transport.h"
#include "worker/daemon/workloads.h"
#include "worker/job/job_runner.h"

namespace gg {

inline JobSpec SmallJob(const std::string& name = "small") {
  JobSpec spec;
  spec.name = name;
  spec.model.name = "mlp";
  spec.model.hidden = {8};
  spec.data.format = "synthetic";
  spec.data.shape = {1, 6, 6};
  spec.data.classes = 3;
  spec.data.train_samples = 96;
  spec.data.test_samples = 30;
  spec.train.epochs = 2;
  spec.train.batch_size = 8;
  spec.workers.device = "reference";
  return spec;
}

// One worker without its daemon.
class TestWorker {
 public:
  TestWorker(InprocNetwork& wire, const std::string& id, Placement placement = {})
      : TestWorker(wire.MakeTransport({}), id, std::move(placement)) {}
  TestWorker(std::unique_ptr<Transport> transport, const std::string& id, Placement placement = {},
             Clock& clock = RealClock(),
             decltype(JobParts::make_workload) make_workload = MakeWorkload)
      : id_(id),
        transport_(std::move(transport)),
        metrics_(PrometheusSink::Make(MetricSide::kWorker, id)) {
    LoggerOptions log;
    log.component = id;
    log.write = [this](absl::string_view line) {
      MutexLock lock(&monitor_.mu);
      absl::StrAppend(&logged_, line, "\n");
    };
    log_ = MakeLogger(std::move(log));
    JobParts parts;
    parts.worker_id = id;
    parts.compute.device_name = "reference";
    auto device = MakeDevice("reference", {});
    EXPECT_TRUE(device.ok()) << device.status();
    parts.compute.device = *std::move(device);
    parts.compute.placement = std::move(placement);
    // It stands for both where a test plays its RDMA device.
    parts.transports = {transport_.get(), transport_.get()};
    parts.metrics = metrics_.get();
    parts.log = log_.get();
    parts.clock = &clock;
    parts.make_workload = std::move(make_workload);
    parts.send = [this](gossipgrad::v1::WorkerMessage message) {
      MutexLock lock(&monitor_.mu);
      sent_.push_back(std::move(message));
      monitor_.changed.NotifyAll();
    };
    runner_ = std::make_unique<JobRunner>(std::move(parts));
  }

  Member member() const { return {id_, transport_->local_address()}; }
  JobRunner& runner() { return *runner_; }
  JobOrders& orders() { return runner_->orders(); }
  std::string Metrics() const { return metrics_->Text(); }
  std::string Logged() {
    MutexLock lock(&monitor_.mu);
    return logged_;
  }

  // The next message that is no progress report, and does not say with what a start began.
  gossipgrad::v1::WorkerMessage Next() {
    MutexLock lock(&monitor_.mu);
    gossipgrad::v1::WorkerMessage message;
    const bool came = RealClock().Await(
        monitor_,
        [&] {
          while (!sent_.empty() && (sent_.front().has_progress() || sent_.front().has_origin()))
            sent_.pop_front();
          return !sent_.empty();
        },
        RealClock().Now() + absl::Seconds(60));
    EXPECT_TRUE(came) << id_ << ": nothing was sent";
    if (!came) return message;
    message = sent_.front();
    sent_.pop_front();
    return message;
  }

  // Empty, as from Next(), when nothing more comes.
  gossipgrad::v1::WorkerMessage NextBut(
      std::function<bool(const gossipgrad::v1::WorkerMessage&)> skipped) {
    gossipgrad::v1::WorkerMessage message = Next();
    while (message.ByteSizeLong() > 0 && skipped(message)) message = Next();
    return message;
  }

 private:
  const std::string id_;
  Monitor monitor_;
  std::string logged_;
  std::deque<gossipgrad::v1::WorkerMessage> sent_;
  std::unique_ptr<Transport> transport_;
  std::unique_ptr<PrometheusSink> metrics_;
  std::unique_ptr<Logger> log_;
  std::unique_ptr<JobRunner> runner_;
};

inline gossipgrad::v1::Assign Assignment(const JobSpec& spec, const View& view, Rank rank,
                                         const std::string& job = "job-1") {
  gossipgrad::v1::Assign assign;
  assign.set_job_id(job);
  *assign.mutable_spec() = ToProto(spec);
  *assign.mutable_view() = ToProto(view);
  assign.set_rank(rank);
  return assign;
}

inline gossipgrad::v1::Begin BeginOf(const std::string& job, uint64_t view) {
  gossipgrad::v1::Begin begin;
  begin.set_job_id(job);
  begin.set_view(view);
  return begin;
}

inline gossipgrad::v1::Stop StopOf(const std::string& job) {
  gossipgrad::v1::Stop stop;
  stop.set_job_id(job);
  stop.set_reason("cancelled by a test");
  return stop;
}

inline bool IsEpoch(const gossipgrad::v1::WorkerMessage& m) {
  return m.has_epoch();
}

struct Alone {
  std::unique_ptr<InprocNetwork> wire = MakeInprocNetwork();
  TestWorker worker{*wire, "w0"};
  View view{1, {worker.member()}};
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_DAEMON_JOB_WORKER_H_
