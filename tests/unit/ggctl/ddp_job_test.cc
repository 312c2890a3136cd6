// SPDX-License-Identifier: Apache-2.0
//
// What ggctl shows of a DDP job, and how it gets the job's saves.
#include <atomic>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "core/spec/script_rules.h"
#include "ggctl/client/delivery.h"
#include "ggctl/client/program_saves.h"
#include "ggctl/output/progress.h"
#include "ggctl/output/tables.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/codec/job_spec_codec.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg::ddp_job_test {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;
using DdpJobTest = VerbsTest;

v1::Job DdpJob() {
  v1::Job job = RunningJob("run");
  JobSpec spec;
  spec.name = "run";
  spec.script.command = {"python", "train.py"};
  spec.script.ddp = true;
  ApplyScriptDefaults(&spec);
  *job.mutable_spec() = ToProto(spec);
  v1::JobProgress& progress = *job.mutable_progress();
  progress.set_total_steps(0);
  progress.set_eta_seconds(-1);
  progress.set_bits(4);
  progress.set_lost_steps(7);
  for (const uint32_t replicas : {2u, 1u}) {
    v1::Checkpoint& save = *job.add_checkpoints();
    save.set_step(replicas == 2 ? 80 : 100);
    save.set_replicas(replicas);
    save.set_workers(2);
  }
  *job.mutable_last_save() = job.checkpoints(0);
  return job;
}

v1::Job Delivering(v1::Job job) {
  v1::Condition& condition = *job.add_conditions();
  condition.set_type("Delivering");
  condition.set_status("True");
  condition.set_message("box1 uploads");
  return job;
}

TEST_F(DdpJobTest, ViewsShowOnlyWhatIsKnown) {
  fake_.AddJob(DdpJob());
  for (const char* command : {"describe", "top"}) {
    ASSERT_EQ(Ggctl({command, "job/run"}), 0) << err();
    EXPECT_THAT(out(), AllOf(HasSubstr("4 bits"), HasSubstr("last save step 80, "),
                             HasSubstr("steps lost 7"),
                             Not(ContainsRegex("ETA|epoch|partners|sign-mean"))));
  }
  EXPECT_EQ(
      ColumnsOf(JobTable({DdpJob()}, true), {"SCHEDULE", "BITS", "SAVED-STEP", "LOST-STEPS"})[1],
      (std::vector<std::string>{"", "4", "80", "7"}));
}

TEST_F(DdpJobTest, OnlyATrainerHasABar) {
  v1::Job job = DdpJob();
  EXPECT_EQ(RenderFrame(job, {})[1], "step 421");
  job.mutable_progress()->set_total_steps(842);
  job.mutable_progress()->set_eta_seconds(42);
  (*job.mutable_progress()->mutable_logged())["loss"] = 1.5;
  EXPECT_THAT(absl::StrJoin(RenderFrame(job, {.utf8 = false}), "\n"),
              AllOf(HasSubstr(".]   50%  step 421/842\nloss 1.5"), HasSubstr("ETA 42s")));
}

TEST_F(DdpJobTest, ALauncherForOneMachineIsRefused) {
  const auto submit = [&](const std::string& command, const char* workers = "2") {
    const char* const file = GG_TESTDATA "/ddp.yaml";
    return Ggctl({"submit", "--dry-run=client", "-f", file, "--workers", workers, "--set",
                  "script.command=" + command});
  };
  for (const char* command :
       {"torchrun --standalone t.py", "uv run /bin/torchrun -m --nnodes=1:1 t",
        "python -m torch.distributed.run --nproc_per_node 8 --nnodes 1 t.py"}) {
    EXPECT_EQ(submit(command), 2) << command;
    EXPECT_THAT(err(), HasSubstr("would train alone"));
    EXPECT_EQ(submit(command, "1"), 0) << err();
  }
  for (const char* command : {"torchrun --nnodes 1:4 t.py", "torchrun -m t --standalone",
                              "python t.py torchrun --standalone", "torchrun --nnodes"})
    EXPECT_EQ(submit(command), 0) << err();
}

TEST_F(DdpJobTest, CommandsWaitForTheDeliveryAndKnowASharedDisk) {
  v1::Job job = DdpJob();
  job.set_state(v1::JOB_STATE_FAILED);
  std::atomic<int> looks = 0;
  fake_.before_sign_of_life = [&] { fake_.SetJobs({++looks < 7 ? Delivering(job) : job}); };
  EXPECT_EQ(Ggctl({"checkpoint", "pull", "run"}), 5);
  EXPECT_THAT(err(), AllOf(HasSubstr("box1 uploads"), HasSubstr("where its program writes them")));
  looks = 0;
  EXPECT_EQ(Ggctl({"restart", "run"}), 0) << err();
  EXPECT_THAT(err(), HasSubstr("box1 uploads"));
  EXPECT_THAT(out(), HasSubstr("that its program finds"));
}

TEST_F(DdpJobTest, TheWaitForADeliveryEnds) {
  v1::Job job = Delivering(DdpJob());
  fake_.AddJob(job);
  Session session;
  session.server = server_;
  JobClient client = session.Client();
  const absl::Status status = AwaitDelivery(session, client, job, nullptr, absl::Milliseconds(1));
  EXPECT_TRUE(absl::IsAborted(status));
  EXPECT_THAT(status.ToString(), HasSubstr("box1 uploads"));
}

TEST_F(DdpJobTest, AnUnconfirmedSaveIsTakenOnRequestOrForLackOfAWholeOne) {
  std::vector<Artifact> artifacts(2);
  artifacts[0].set_name("checkpoint-000002-view-1.part-1-of-2.unconfirmed");
  artifacts[1].set_name("checkpoint-000001-view-1.part-0-of-1");
  const ChosenSave whole = ChooseSave("run", artifacts, {}).value();
  EXPECT_EQ(whole.name, "checkpoint-000001-view-1");
  EXPECT_THAT(whole.warning, HasSubstr("pull run --unconfirmed"));
  const ChosenSave last = ChooseSave("run", artifacts, {"", true}).value();
  EXPECT_EQ(last.name, "checkpoint-000002-view-1-unconfirmed");
  EXPECT_THAT(last.warning, HasSubstr("1 of 2 workers are missing"));
  EXPECT_THAT(ChooseSave("run", {artifacts[0]}, {}).value().warning, HasSubstr("no whole"));
  EXPECT_FALSE(ChooseSave("run", {artifacts[1]}, {"", true}).ok());
}

TEST_F(DdpJobTest, AResizeSaysWhenTheProgramStops) {
  fake_.AddJob(DdpJob());
  ASSERT_EQ(Ggctl({"scale", "run", "--workers", "3"}), 0) << err();
  EXPECT_THAT(err(), HasSubstr("at its next save, within 30m"));
}

}  // namespace
}  // namespace gg::ddp_job_test
