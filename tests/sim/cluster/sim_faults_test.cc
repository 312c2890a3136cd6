// SPDX-License-Identifier: Apache-2.0
//
// Random schedules of faults, in virtual time. GG_SIM_SEEDS=FIRST:COUNT plays others.
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "tests/sim/cluster/sim_job.h"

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

// The first seed that finds something; "" = none does.
std::string FirstFinding(Seeds seeds, int workers, int& views) {
  for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
    FaultyRun run = RunOf(seed, workers);
    const std::filesystem::path model = std::filesystem::path(testing::TempDir()) /
                                        absl::StrCat("gg-sim-", getpid(), ".safetensors");
    if (seed % 5 < 3) run.spec.model.output = model.string();
    const FaultyOutcome outcome = RunUnderFaults(run);
    std::filesystem::remove(model);
    views += outcome.views;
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
  int views = 0;
  EXPECT_EQ(FirstFinding(seeds, 32, views), "");
  EXPECT_GT(views, 2 * static_cast<int>(seeds.count)) << "the faults must change something";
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
