// SPDX-License-Identifier: Apache-2.0
// allreduce with the coded encodings, beside the exact one.
#include <cmath>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/sim_threads.h"

namespace gg::coded_test {
namespace {

ExchangeSpec AllReduceIn(const std::string& encoding) {
  ExchangeSpec spec;
  spec.algorithm = "allreduce";
  spec.encoding = encoding;
  return spec;
}

// Two matrices with partial tiles, between vectors. The replicas have different weights in the mean.
SimModel Matrices(int64_t columns = 270) {
  return {.blocks = {7, 300 * columns, 41, 1500}, .rows = 300, .weights = {1, 3}};
}

double Distance(const std::vector<float>& a, const std::vector<float>& b) {
  double squares = 0;
  for (size_t i = 0; i < a.size(); ++i) squares += std::pow(a[i] - b[i], 2);
  return std::sqrt(squares);
}

// Returns the error of the first two updates, as a share of their size.
double ErrorOf(const SimModel& model, int bits, int size) {
  ThreadCluster exact(model, AllReduceIn("fp32"), size);
  ThreadCluster coded(model, AllReduceIn(absl::StrCat("coded", bits)), size);
  const std::vector<float> start = exact.worker(0).Weights();
  exact.Train(0, 2);
  coded.Train(0, 2);
  for (Rank rank = 0; rank < size; ++rank) {
    EXPECT_TRUE(coded.worker(rank).Weights() == coded.worker(0).Weights()) << "rank " << rank;
    const auto bytes = static_cast<double>(coded.stats(rank).bytes_sent);
    const double values = 4.0 * (size - 1) / size * static_cast<double>(start.size());
    EXPECT_NEAR(8 * bytes / values / (bits + 0.4), 1, 0.4) << "rank " << rank;
  }
  const std::vector<float> expected = exact.worker(0).Weights();
  return Distance(coded.worker(0).Weights(), expected) / Distance(start, expected);
}

TEST(CodedAllReduce, GivesAllTheSameBitsAndEachBitHalvesTheError) {
  for (const int size : {2, 3, 5}) {
    for (const int bits : {1, 2, 4, 8}) {
      SCOPED_TRACE(absl::StrCat(size, " workers, ", bits, " bits"));
      EXPECT_LT(ErrorOf(Matrices(), bits, size), 3.0 / (1 << bits));
    }
  }
}

TEST(CodedAllReduce, DividesALargeChunkAmongThreads) {
  EXPECT_LT(ErrorOf(Matrices(4200), 8, 3), 0.012);
}

TEST(CodedAllReduce, NamesASilentMember) {
  ExchangeSpec spec = AllReduceIn("coded2");
  spec.collective_seconds = 1;
  ThreadCluster cluster(Matrices(), spec, 2);
  const absl::Status status = cluster.worker(0).Step(0).status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(status)) << status;
  EXPECT_THAT(status.ToString(), testing::HasSubstr("worker-1"));
}

TEST(CodedAllReduce, UpdatesNothingWithoutALostMember) {
  ThreadCluster cluster(Matrices(), AllReduceIn("coded2"), 3);
  cluster.Train(0, 1);
  const std::vector<float> weights = cluster.worker(0).Weights();
  cluster.Leave(2);
  const absl::Status status = cluster.worker(0).Step(1).status();
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_THAT(status.ToString(), testing::HasSubstr("worker-2"));
  EXPECT_TRUE(cluster.worker(0).Weights() == weights);
}

}  // namespace
}  // namespace gg::coded_test
