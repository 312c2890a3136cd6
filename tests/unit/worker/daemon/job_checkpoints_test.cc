// SPDX-License-Identifier: Apache-2.0
//
// Jobs that write checkpoints and are gone on with: by every method with the very same result, by other numbers of workers, after damage,
// and after all workers were told to end.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <ostream>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/unit/worker/daemon/checkpoints_fixture.h"
#include "tests/unit/worker/daemon/job_worker.h"
#include "worker/checkpoint/store.h"

namespace gg {
namespace {

namespace fs = std::filesystem;
using gossipgrad::v1::Finished;
using gossipgrad::v1::WorkerMessage;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

// The metric as it must be after what the worker has said of its checkpoints.
std::string Counted(const std::string& result, const Told& told) {
  const auto count =
      std::count_if(told.checkpoints.begin(), told.checkpoints.end(),
                    [&](const auto& one) { return one.error().empty() == (result == "written"); });
  return absl::StrCat("gossipgrad_checkpoints_total{result=\"", result,
                      "\",train_job=\"small\",worker=\"", told.worker, "\"} ", count, "\n");
}

struct Method {
  std::string name;
  std::function<void(JobSpec&)> set;
};
void PrintTo(const Method& method, std::ostream* out) {
  *out << method.name;
}

std::vector<Method> Methods() {
  std::vector<Method> methods = {
      {"gossip", [](JobSpec&) {}},
      {"gossip_overlap_step", [](JobSpec& spec) { spec.exchange.overlap = "step"; }},
      {"easgd", [](JobSpec& spec) {
         spec.exchange.algorithm = "easgd";
         spec.exchange.asynchronous = false;
       }}};
  for (const char* name : {"allreduce", "allreduce-layerwise", "reduce-scatter", "periodic-average",
                           "local-sgd", "cocod", "sign-mean", "d-psgd", "sgp"}) {
    methods.push_back({name, [name](JobSpec& spec) { spec.exchange.algorithm = name; }});
  }
  return methods;
}

class ResumedRun : public Checkpoints, public ::testing::WithParamInterface<Method> {};

TEST_P(ResumedRun, EndsWithTheSameBitsAsTheOneThatWentOn) {
  GetParam().set(spec_);
  spec_.exchange.period = 3;
  spec_.train.epochs = 6;
  for (const char* optimizer : {"sgd", "adam"}) {
    spec_.optimizer.name = optimizer;
    if (spec_.optimizer.name == "adam") spec_.learning_rate.base = 0.001;
    for (const int size : {1, 2, 3}) {
      const std::string name = absl::StrCat(optimizer, "-", size);
      spec_.checkpoint.resume_from = "";
      const std::vector<Told> whole = Run(spec_, size, name);
      // In the middle of an epoch, or at the end of one. After the last step nobody meets.
      std::vector<StoredCheckpoint> written = ListCheckpoints(RunFolder(name));
      std::erase_if(written, [&](const StoredCheckpoint& checkpoint) {
        return checkpoint.replicas.size() < whole.size() ||
               CheckReplica(checkpoint, 0)->state.step == whole[0].finished.steps();
      });
      ASSERT_FALSE(written.empty());
      for (const size_t which : std::set{size_t{0}, written.size() - 1}) {
        SCOPED_TRACE(absl::StrCat(name, " from ", NameOf(written[which].id)));
        spec_.checkpoint.resume_from = written[which].folder;
        const std::vector<Told> resumed = Run(spec_, size, absl::StrCat(name, "-from-", which), 7);
        for (size_t rank = 0; rank < whole.size(); ++rank) {
          ASSERT_TRUE(whole[rank].end.has_finished()) << whole[rank].end.ShortDebugString();
          ASSERT_TRUE(resumed[rank].end.has_finished()) << resumed[rank].end.ShortDebugString();
          const Finished &a = whole[rank].finished, &b = resumed[rank].finished;
          EXPECT_EQ(a.model_checksum(), b.model_checksum());
          EXPECT_EQ(a.replica_accuracy(), b.replica_accuracy());
          EXPECT_EQ(a.samples(), b.samples());
          EXPECT_EQ(whole[rank].epochs, resumed[rank].epochs);
        }
      }
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Methods, ResumedRun, ::testing::ValuesIn(Methods()),
                         [](const auto& method) {
                           std::string name = method.param.name;
                           std::replace(name.begin(), name.end(), '-', '_');
                           return name;
                         });

TEST_F(Checkpoints, OtherNumbersOfWorkersReadWhatIsLeft) {
  // Three workers take 24 samples a step: after two steps half of the 96 are left.
  spec_.checkpoint.every_steps = 2;
  Run(spec_, 3, "three");
  spec_.checkpoint.resume_from = FirstOf("three");
  // Each has read 16; then its part of what is left, and of two whole epochs.
  for (const auto& [size, samples] : {std::pair(2, 16 + 24 + 96), std::pair(4, 16 + 16 + 48)}) {
    SCOPED_TRACE(size);
    const std::vector<Told> told = Run(spec_, size, absl::StrCat("with-", size));
    for (const Told& worker : told) {
      ASSERT_TRUE(worker.end.has_finished()) << worker.end.ShortDebugString();
      EXPECT_EQ(worker.finished.samples(), static_cast<uint64_t>(samples));
    }
    ASSERT_FALSE(told[0].incidents.empty());
    EXPECT_EQ(told[0].incidents[0].reason(), "resized");
    EXPECT_THAT(told[0].incidents[0].detail(), HasSubstr("of 3 workers"));
  }
}

TEST_F(Checkpoints, ADamagedOneGivesWayToTheOneBefore) {
  spec_.train.epochs = 300;
  const std::vector<Told> whole = Run(spec_, 2, "whole");
  const std::vector<StoredCheckpoint> all = ListCheckpoints(RunFolder("whole"));
  ASSERT_GT(all.size(), 3u);
  fs::resize_file(fs::path(all[0].folder) / "replica-0001.safetensors", 100);
  fs::remove(fs::path(all[1].folder) / "replica-0000.json");
  spec_.checkpoint.resume_from = RunFolder("whole");
  const std::vector<Told> resumed = Run(spec_, 2, "resumed");
  ASSERT_FALSE(resumed[0].incidents.empty());
  EXPECT_THAT(resumed[0].incidents[0].detail(), HasSubstr(NameOf(all[2].id)));
  ASSERT_FALSE(resumed[1].incidents.empty());
  EXPECT_EQ(resumed[1].incidents[0].reason(), "checkpoint");
  EXPECT_THAT(resumed[1].incidents[0].detail(),
              AllOf(HasSubstr(NameOf(all[0].id)), HasSubstr("has 100 bytes")));
  EXPECT_EQ(resumed[0].finished.model_checksum(), whole[0].finished.model_checksum());
}

TEST_F(Checkpoints, AResumedRunWhoseFirstOneIsNotWholeBeginsWithTheOldOneAgain) {
  const std::vector<Told> whole = Run(spec_, 2, "whole");
  spec_.checkpoint.resume_from = FirstOf("whole");
  // One that nobody has finished, and one that only one of the two has.
  fs::create_directories(fs::path(RunFolder("again")) / NameOf({9, 7}));
  const fs::path half = fs::path(RunFolder("again")) / NameOf({8, 7});
  fs::create_directories(half);
  for (const char* end : {".json", ".safetensors", ".optimizer.safetensors"}) {
    const std::string file = absl::StrCat("replica-0000", end);
    fs::copy(fs::path(FirstOf("whole")) / file, half / file);
  }
  const std::vector<Told> again = Run(spec_, 2, "again", 8);
  ASSERT_TRUE(again[0].end.has_finished()) << again[0].end.ShortDebugString();
  ASSERT_FALSE(again[0].incidents.empty());
  EXPECT_THAT(again[0].incidents[0].detail(), HasSubstr(NameOf({1, 1})));
  EXPECT_EQ(again[0].finished.model_checksum(), whole[0].finished.model_checksum());
}

TEST_F(Checkpoints, AWorkerWithoutOneGetsTheModelFromTheOthers) {
  Run(spec_, 3, "whole");
  // Folders of their own: two of the three workers come back, each with its own part.
  const fs::path checkpoint = FirstOf("whole");
  const fs::path own[3] = {folder_ / "a", folder_ / "b", folder_ / "c"};
  for (int i = 0; i < 2; ++i) {
    fs::create_directories(own[i] / checkpoint.filename());
    for (const char* end : {".json", ".safetensors", ".optimizer.safetensors"}) {
      const std::string file = absl::StrCat("replica-000", i, end);
      fs::copy(checkpoint / file, own[i] / checkpoint.filename() / file);
    }
  }
  const auto wire = MakeInprocNetwork();
  const auto workers = Workers(*wire, 3);
  const View view = ViewOf(workers, 1);
  spec_.checkpoint.folder = "";
  for (size_t rank = 0; rank < 3; ++rank) {
    spec_.checkpoint.resume_from = own[rank].string();
    workers[rank]->orders().Assign(Assignment(spec_, view, static_cast<Rank>(rank)));
  }
  for (const auto& worker : workers) ASSERT_TRUE(worker->Next().has_prepared());
  for (const auto& worker : workers) worker->orders().Begin(BeginOf("job-1", 1));
  for (const auto& worker : workers) {
    Told told;
    Listen(*worker, told);
    ASSERT_TRUE(told.end.has_finished()) << told.end.ShortDebugString();
    EXPECT_EQ(told.finished.steps(), 12u);
  }
  for (const auto& worker : workers) worker->orders().Stop(StopOf("job-1"));
}

TEST_F(Checkpoints, WorkersThatAreToldToEndLeaveWhatOthersGoOnFrom) {
  for (const char* method : {"gossip-grad", "allreduce", "gosgd"}) {
    SCOPED_TRACE(method);
    spec_.exchange.algorithm = method;
    spec_.exchange.deadline_seconds = 5;
    spec_.train.epochs = 100000;
    spec_.checkpoint.every_steps = 0;
    spec_.checkpoint.every_epochs = 0;
    uint64_t step = 0;
    {
      const auto wire = MakeInprocNetwork();
      const auto workers = Workers(*wire, 2);
      Assign(workers, spec_, method, 1);
      for (const auto& worker : workers) ASSERT_TRUE(worker->Next().has_prepared());
      for (const auto& worker : workers) worker->orders().Begin(BeginOf(method, 1));
      for (const auto& worker : workers) ASSERT_TRUE(worker->Next().has_epoch());
      std::vector<std::thread> ends;
      for (const auto& worker : workers) {
        EXPECT_TRUE(worker->orders().keeps_state());
        ends.emplace_back([&] {
          EXPECT_TRUE(worker->runner().Shutdown("signal 15", RealClock().Now() + absl::Minutes(1)));
        });
      }
      for (std::thread& end : ends) end.join();
      for (const auto& worker : workers) {
        const WorkerMessage last = worker->NextBut(
            [](const WorkerMessage& m) { return m.has_epoch() || m.has_incident(); });
        ASSERT_TRUE(last.has_checkpointed()) << last.ShortDebugString();
        EXPECT_EQ(last.checkpointed().error(), "");
        step = last.checkpointed().step();
      }
    }
    ASSERT_GT(step, 0u);
    // The same job on other processes.
    spec_.train.epochs = static_cast<int64_t>(step / 6 + 2);
    const std::vector<Told> told = Run(spec_, 2, method, 2);
    ASSERT_TRUE(told[0].end.has_finished()) << told[0].end.ShortDebugString();
    ASSERT_FALSE(told[0].incidents.empty());
    EXPECT_THAT(told[0].incidents[0].detail(),
                AllOf(HasSubstr("resumes from checkpoint-"), HasSubstr("-view-1")));
    EXPECT_GT(told[0].incidents[0].step(), 0u);
  }
}

// To score this network on so many samples takes minutes.
TEST_F(Checkpoints, AWorkerThatIsToldToEndLeavesItsEvaluation) {
  spec_.model.hidden = {1024, 256};
  spec_.data.test_samples = 1'000'000;
  spec_.checkpoint.every_steps = 0;
  spec_.checkpoint.every_epochs = 0;
  const auto wire = MakeInprocNetwork();
  const auto workers = Workers(*wire, 1);
  TestWorker& worker = *workers[0];
  Assign(workers, spec_, "long", 1);
  ASSERT_TRUE(worker.Next().has_prepared());
  worker.orders().Begin(BeginOf("long", 1));
  const absl::Time deadline = RealClock().Now() + absl::Minutes(1);
  const std::string last_step = "gossipgrad_steps_total{train_job=\"small\",worker=\"w0\"} 12\n";
  while (!absl::StrContains(worker.Metrics(), last_step)) {
    ASSERT_LT(RealClock().Now(), deadline) << worker.Metrics();
  }
  EXPECT_TRUE(worker.runner().Shutdown("signal 15", RealClock().Now() + absl::Seconds(20)));
  const WorkerMessage last = worker.Next();
  ASSERT_TRUE(last.has_checkpointed()) << last.ShortDebugString();
  EXPECT_EQ(last.checkpointed().error(), "");
}

TEST_F(Checkpoints, OfOtherDataOrAnotherModelAreRefused) {
  Run(spec_, 1, "whole");
  spec_.checkpoint.resume_from = RunFolder("whole");
  JobSpec other = spec_;
  Told told;
  for (const bool by_seed : {true, false}) {
    other = spec_;
    by_seed ? other.train.seed = 99 : other.data.test_samples = 31;
    told = Run(other, 1, "other-data").front();
    ASSERT_TRUE(told.end.has_failed()) << told.end.ShortDebugString();
    EXPECT_THAT(told.end.failed().message(), AllOf(HasSubstr("trained on different data"),
                                                   HasSubstr("depend on spec.train.seed"),
                                                   HasSubstr("including the test set's")));
  }
  other = spec_;
  other.model.hidden = {9};
  told = Run(other, 1, "other-model").front();
  ASSERT_TRUE(told.end.has_failed()) << told.end.ShortDebugString();
  EXPECT_THAT(told.end.failed().message(), HasSubstr("with a different shape"));
}

TEST_F(Checkpoints, MoreTrainingThanTheJobAsksForIsRefused) {
  Run(spec_, 2, "whole");  // 3 epochs of 6 steps
  spec_.checkpoint.resume_from = RunFolder("whole");
  EXPECT_TRUE(Run(spec_, 2, "as-many").front().end.has_finished());
  for (const bool by_steps : {false, true}) {
    JobSpec fewer = spec_;
    by_steps ? fewer.train.max_steps = 6 : fewer.train.epochs = 1;
    const Told told = Run(fewer, 2, absl::StrCat("fewer-", by_steps)).front();
    ASSERT_TRUE(told.end.has_failed()) << told.end.ShortDebugString();
    EXPECT_THAT(told.end.failed().message(),
                AllOf(HasSubstr("trained for 3 epochs, and this job ends after 1: raise"),
                      HasSubstr(RunFolder("whole"))));
  }
}

TEST_F(Checkpoints, NothingToBeginWithIsAnError) {
  spec_.checkpoint.resume_from = (folder_ / "nowhere").string();
  Told told = Run(spec_, 2, "a").front();
  ASSERT_TRUE(told.end.has_failed()) << told.end.ShortDebugString();
  EXPECT_THAT(told.end.failed().message(), HasSubstr("no worker has a valid checkpoint"));
  spec_.checkpoint.resume_from = "";
  Run(spec_, 1, "b");
  spec_.checkpoint.resume_from = folder_.string();  // a level too high
  told = Run(spec_, 1, "c").front();
  ASSERT_TRUE(told.end.has_failed()) << told.end.ShortDebugString();
  EXPECT_THAT(told.end.failed().message(), HasSubstr("name one of the runs in it"));
}

// Every file of this process ends at its first byte, as on a full disk.
class FullDisk {
 public:
  FullDisk() {
    getrlimit(RLIMIT_FSIZE, &before_);
    const rlimit none = {0, before_.rlim_max};
    setrlimit(RLIMIT_FSIZE, &none);
  }
  ~FullDisk() {
    setrlimit(RLIMIT_FSIZE, &before_);
    signal(SIGXFSZ, handler_);
  }

 private:
  sighandler_t handler_ = signal(SIGXFSZ, SIG_IGN);
  rlimit before_ = {};
};

TEST_F(Checkpoints, AFullDiskCostsThemAndNotTheJob) {
  const FullDisk full;
  const std::vector<Told> told = Run(spec_, 2, "full");
  for (const Told& worker : told) {
    ASSERT_TRUE(worker.end.has_finished()) << worker.end.ShortDebugString();
    ASSERT_FALSE(worker.incidents.empty());
    EXPECT_EQ(worker.incidents[0].reason(), "checkpoint");
    EXPECT_THAT(worker.incidents[0].detail(), HasSubstr("has no room for 1 bytes"));
    ASSERT_FALSE(worker.checkpoints.empty());
    for (const auto& checkpoint : worker.checkpoints) EXPECT_NE(checkpoint.error(), "");
    EXPECT_THAT(worker.metrics, HasSubstr(Counted("failed", worker)));
    EXPECT_THAT(worker.metrics, Not(HasSubstr("checkpoint_last_success_timestamp_seconds{")));
  }
}

TEST_F(Checkpoints, AFolderThatMayNotBeWrittenIsRefusedAtTheStart) {
  std::ofstream(folder_ / "file") << "in the way";
  spec_.checkpoint.folder = (folder_ / "file").string();
  const Told told = Run(spec_, 1, "a").front();
  ASSERT_TRUE(told.end.has_failed()) << told.end.ShortDebugString();
  EXPECT_THAT(told.end.failed().message(), HasSubstr("spec.checkpoint.folder: "));
}

TEST_F(Checkpoints, MethodsWithoutMeetingsWriteInPassing) {
  spec_.exchange.algorithm = "gosgd";
  const std::vector<Told> told = Run(spec_, 2, "whole");
  ASSERT_TRUE(told[0].end.has_finished()) << told[0].end.ShortDebugString();
  ASSERT_FALSE(told[0].checkpoints.empty());
  EXPECT_THAT(told[0].metrics, HasSubstr(Counted("written", told[0])));
  EXPECT_THAT(told[0].metrics, HasSubstr("gossipgrad_checkpoint_last_success_timestamp_seconds{"));
  spec_.checkpoint.resume_from = FirstOf("whole");
  EXPECT_TRUE(Run(spec_, 2, "resumed")[1].end.has_finished());
}

}  // namespace
}  // namespace gg
