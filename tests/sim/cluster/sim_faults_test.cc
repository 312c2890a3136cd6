// SPDX-License-Identifier: Apache-2.0
//
// Random schedules of faults, in virtual time. GG_SIM_SEEDS=FIRST:COUNT plays others.
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "tests/sim/cluster/sim_job.h"
#include "tests/support/test_files.h"

namespace gg {
namespace {

struct Seeds {
  uint64_t first = 1;
  uint64_t count = 1;
};
Seeds SeedsOr(Seeds otherwise) {
  const char* const wanted = std::getenv("GG_SIM_SEEDS");
  if (wanted == nullptr) return otherwise;
  const std::vector<std::string> parts = absl::StrSplit(wanted, ':');
  EXPECT_TRUE(parts.size() == 2 && absl::SimpleAtoi(parts[0], &otherwise.first) &&
              absl::SimpleAtoi(parts[1], &otherwise.count))
      << "GG_SIM_SEEDS=" << wanted;
  return otherwise;
}

FaultyRun RunOf(uint64_t seed, int workers) {
  FaultyRun run;
  run.seed = seed;
  run.workers = workers;
  run.faults = static_cast<int>(2 + seed % 9);
  run.damaged_share = seed / 8 % 4 == 0 ? 0.0003 : 0;  // with each of the eight methods below
  run.spec = SmallJobForAll(workers);
  run.spec.train.seed = seed;
  run.spec.data.exchange = seed % 3 == 0 ? "ring" : "none";
  constexpr const char* kMethods[] = {"gossip-grad", "gossip-grad", "gossip-grad", "allreduce",
                                      "d-psgd",      "local-sgd",   "sgp",         "gosgd"};
  run.spec.exchange.algorithm = kMethods[seed % 8];
  return run;
}

// Gives the job a folder for as long as it runs.
FaultyOutcome RunWithFiles(FaultyRun run, bool model, bool checkpoints) {
  // In memory where that can be had: each file of each replica is synced.
  const TestFolder folder(access("/dev/shm", W_OK) == 0 ? "/dev/shm" : testing::TempDir());
  if (model) run.spec.model.output = folder.In("model.safetensors");
  if (checkpoints) {
    run.spec.checkpoint.folder = folder.In("checkpoints");
    run.spec.workers.min = run.workers / 2;
  }
  return RunUnderFaults(run);
}

// Seeds. Such a job takes several times as long. Has no factor in common with what else is chosen by them.
constexpr uint64_t kCheckpointsEvery = 19;

struct Sums {
  uint64_t views = 0, resumed = 0, epochs = 0, short_epochs = 0;
};

// The first seed that finds something; "" = none does.
std::string FirstFinding(Seeds seeds, int workers, Sums& sums) {
  for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
    const FaultyRun run = RunOf(seed, workers);
    const FaultyOutcome outcome =
        RunWithFiles(run, /*model=*/seed % 5 < 3, /*checkpoints=*/seed % kCheckpointsEvery == 0);
    sums.views += outcome.views;
    sums.resumed += outcome.resumed ? 1 : 0;
    sums.epochs += run.spec.train.epochs;
    sums.short_epochs += outcome.short_epochs;
    const std::string told =
        absl::StrCat("seed ", seed, " (", run.spec.exchange.algorithm, "): ", outcome.finished,
                     " finished, ", absl::FormatDuration(outcome.lasted), "\n", outcome.story);
    if (seeds.count == 1) std::cout << told;
    if (!outcome.violations.empty()) {
      return absl::StrCat("GG_SIM_SEEDS=", seed, ":1: ", absl::StrJoin(outcome.violations, "; "),
                          "\n", told);
    }
  }
  return "";
}

TEST(SimFaults, AJobComesToItsEndWhateverHappens) {
  const Seeds seeds = SeedsOr({1, 250});
  Sums sums;
  ASSERT_EQ(FirstFinding(seeds, 32, sums), "");
  std::cout << sums.resumed << " jobs went on from a checkpoint; " << sums.short_epochs << " of "
            << sums.epochs << " epochs lack samples that they may lack" << std::endl;
  EXPECT_GT(sums.views, 2 * seeds.count) << "the faults must change something";
  EXPECT_GE(sums.resumed, seeds.count / kCheckpointsEvery / 2);
}

// Each view compares the anchors' checksums, and fails the job if it cannot make them equal.
TEST(SimFaults, AJobComesToItsEndWithSignMeanToo) {
  const Seeds seeds = SeedsOr({1, 40});
  uint64_t views = 0;
  for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
    FaultyRun run = RunOf(seed, seed % 10 == 0 ? 20 : 8);
    run.spec.exchange.algorithm = "sign-mean";
    run.spec.exchange.fragments = static_cast<int64_t>(1 + seed % 2);
    run.spec.model.hidden = {70, 70};  // too large to travel exactly
    const FaultyOutcome outcome = RunWithFiles(run, seed % 5 < 3, /*checkpoints=*/seed % 7 == 0);
    ASSERT_EQ(absl::StrJoin(outcome.violations, "; "), "") << "seed " << seed << "\n"
                                                           << outcome.story;
    views += outcome.views;
  }
  EXPECT_GT(views, 2 * seeds.count) << "the faults must change something";
}

// Whether there is a schedule that violates `invariant` with the `mistake`, and ends well without it.
bool Noticed(bool FaultyRun::*mistake, absl::string_view invariant, bool checkpoints) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    FaultyRun run = RunOf(seed, 8);
    run.*mistake = true;
    const FaultyOutcome planted = RunWithFiles(run, /*model=*/false, checkpoints);
    if (planted.violations.empty() || !absl::StartsWith(planted.violations.front(), invariant))
      continue;
    run.*mistake = false;
    if (!RunWithFiles(run, /*model=*/false, checkpoints).violations.empty()) continue;
    std::cout << "seed " << seed << ": " << planted.violations.front() << std::endl;
    return true;
  }
  return false;
}

TEST(SimFaults, SamplesThatNobodyReadsWouldBeNoticed) {
  EXPECT_TRUE(Noticed(&FaultyRun::claims_samples, "ledger: ", /*checkpoints=*/false));
}

TEST(SimFaults, ACheckpointThatIsPassedOverWouldBeNoticed) {
  EXPECT_TRUE(Noticed(&FaultyRun::loses_checkpoints, "checkpoint: view", /*checkpoints=*/true));
}

// What the invariants are worth. Much damage breaks off many meetings and averages, which leave messages behind.
TEST(SimFaults, MessagesOfAnOlderViewWouldBeNoticed) {
  int noticed = 0;
  for (uint64_t seed = 1; seed <= 2000 && noticed < 3; ++seed) {
    FaultyRun run = RunOf(seed, 8);
    run.damaged_share = 0.005;
    run.mixes_views = true;
    const FaultyOutcome planted = RunUnderFaults(run);
    run.mixes_views = false;
    if (planted.violations.empty() || !RunUnderFaults(run).violations.empty()) continue;
    std::cout << "seed " << seed << ": " << planted.violations.front() << std::endl;
    ++noticed;
  }
  EXPECT_EQ(noticed, 3) << "schedules that end badly with the mistake, and well without it";
}

}  // namespace
}  // namespace gg
