// SPDX-License-Identifier: Apache-2.0
//
// Runs small jobs that write checkpoints, on workers in this process, and keeps what each worker says.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_DAEMON_CHECKPOINTS_FIXTURE_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_DAEMON_CHECKPOINTS_FIXTURE_H_

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/test_files.h"
#include "tests/unit/worker/daemon/job_worker.h"
#include "worker/checkpoint/store.h"

namespace gg {

// What one worker has said of a job, to its end.
struct Told {
  gossipgrad::v1::Finished finished;
  gossipgrad::v1::WorkerMessage end;  // the message itself, where it has not finished
  std::vector<gossipgrad::v1::Incident> incidents;
  std::vector<gossipgrad::v1::Checkpointed> checkpoints;
  std::vector<uint32_t> epochs;
  std::string worker, metrics;  // its name; its page at the end
};

class Checkpoints : public ::testing::Test {
 protected:
  Checkpoints() {
    spec_.train.epochs = 3;
    spec_.exchange.deadline_seconds = 60;  // never reached: what is late would not be deterministic
    spec_.checkpoint.folder = folder_.string();
    spec_.checkpoint.every_steps = 4;
    spec_.checkpoint.keep = 100;
  }

  static View ViewOf(const std::vector<std::unique_ptr<TestWorker>>& workers, uint64_t number) {
    View view{number, {}};
    for (const auto& worker : workers) view.members.push_back(worker->member());
    return view;
  }

  static std::vector<std::unique_ptr<TestWorker>> Workers(InprocNetwork& wire, int size) {
    std::vector<std::unique_ptr<TestWorker>> workers;
    for (int i = 0; i < size; ++i)
      workers.push_back(std::make_unique<TestWorker>(wire, absl::StrCat("w", i)));
    return workers;
  }

  static void Assign(const std::vector<std::unique_ptr<TestWorker>>& workers, const JobSpec& spec,
                     const std::string& job, uint64_t number) {
    const View view = ViewOf(workers, number);
    for (size_t rank = 0; rank < workers.size(); ++rank)
      workers[rank]->orders().Assign(Assignment(spec, view, static_cast<Rank>(rank), job));
  }

  // A job on new workers, which begins in view `number`.
  static std::vector<Told> Run(const JobSpec& spec, int size, const std::string& job,
                               uint64_t number = 1) {
    const auto wire = MakeInprocNetwork();
    const auto workers = Workers(*wire, size);
    Assign(workers, spec, job, number);
    std::vector<Told> told(workers.size());
    bool prepared = true;
    for (size_t i = 0; i < workers.size(); ++i) {
      Listen(*workers[i], told[i]);
      prepared = prepared && told[i].end.has_prepared();
    }
    if (!prepared) return told;
    for (const auto& worker : workers) worker->orders().Begin(BeginOf(job, number));
    for (size_t i = 0; i < workers.size(); ++i) Listen(*workers[i], told[i]);
    for (size_t i = 0; i < workers.size(); ++i) {
      told[i].worker = workers[i]->member().worker_id;
      told[i].metrics = workers[i]->Metrics();
    }
    for (const auto& worker : workers) worker->orders().Stop(StopOf(job));
    return told;
  }

  static void Listen(TestWorker& worker, Told& told) {
    for (;;) {
      told.end = worker.Next();
      if (told.end.has_incident()) {
        told.incidents.push_back(told.end.incident());
      } else if (told.end.has_checkpointed()) {
        told.checkpoints.push_back(told.end.checkpointed());
      } else if (told.end.has_epoch()) {
        told.epochs.push_back(told.end.epoch().epoch());
      } else {
        break;
      }
    }
    if (told.end.has_finished()) told.finished = told.end.finished();
  }

  std::string RunFolder(const std::string& job) const {
    return (folder_ / absl::StrCat("small-", job)).string();
  }
  // The first one of a run is always there; later ones as far as the disk kept pace with these small jobs.
  std::string FirstOf(const std::string& job) const {
    const std::vector<StoredCheckpoint> all = ListCheckpoints(RunFolder(job));
    EXPECT_FALSE(all.empty()) << RunFolder(job);
    return all.empty() ? "" : all.back().folder;
  }

  const TestFolder temporary_;
  const std::filesystem::path folder_ = temporary_.path();
  JobSpec spec_ = SmallJob();
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_DAEMON_CHECKPOINTS_FIXTURE_H_
