// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/downloads.h"

#include <array>
#include <filesystem>
#include <latch>
#include <string>
#include <thread>
#include <vector>

#include "gmock/gmock.h"

namespace gg {
namespace {

TEST(MarkJobStart, WorkersThatStartTogetherOnOneDiskFindOneOrigin) {
  const std::string directory = testing::TempDir() + "/job-on-a-shared-disk";
  for (int round = 0; round < 20; ++round) {
    std::filesystem::remove_all(directory);
    std::array<std::string, 4> origins;
    std::latch start(origins.size());
    std::vector<std::jthread> workers;
    workers.reserve(origins.size());
    for (std::string& origin : origins) {
      workers.emplace_back([&] {
        start.arrive_and_wait();
        EXPECT_EQ(MarkJobStart(directory), absl::OkStatus());
        origin = OriginOf(directory);
      });
    }
    workers.clear();
    ASSERT_THAT(origins, testing::Each(OriginOf(directory)));
  }
}

}  // namespace
}  // namespace gg
