// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/shared_ring.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <deque>
#include <vector>

#include "worker/transport/grpc/ring_socket.h"

namespace gg {
namespace {

class SharedRingTest : public testing::Test {
 protected:
  const std::unique_ptr<RingSocket> socket_ = *RingSocket::Listen();
  const std::unique_ptr<SharedRing> reader_ =
      *RingSocket::Deliver(socket_->name(), SharedRing::kMinBytes);
  const std::unique_ptr<SharedRing> writer_ = *socket_->Take(reader_->id());
};

TEST_F(SharedRingTest, ChunksOfAnySizeWrapAroundAndTheWriterAlwaysGetsRoom) {
  std::deque<std::vector<uint8_t>> unread;
  for (uint64_t i = 0; i < 500; ++i) {
    std::vector<uint8_t> chunk(writer_->max_chunk_bytes() - i * 7919 % writer_->max_chunk_bytes());
    for (size_t j = 0; j < chunk.size(); ++j) chunk[j] = static_cast<uint8_t>((i + j) % 251);
    while (!writer_->Write(chunk.data(), chunk.size())) {
      ASSERT_FALSE(unread.empty()) << "deadlock at chunk " << i;
      std::vector<uint8_t> got(unread.front().size());
      ASSERT_EQ(reader_->Read(got.data(), got.size()), absl::OkStatus());
      ASSERT_TRUE(got == unread.front()) << i;
      unread.pop_front();
      if (const std::optional<uint64_t> freed = reader_->TakeFreed()) {
        ASSERT_EQ(writer_->Free(*freed), absl::OkStatus());
      }
    }
    unread.push_back(std::move(chunk));
  }
}

TEST_F(SharedRingTest, ImpossiblePositionsAndSizesAreRefused) {
  const std::vector<uint8_t> chunk(128);
  ASSERT_TRUE(writer_->Write(chunk.data(), chunk.size()));
  EXPECT_TRUE(absl::IsInvalidArgument(writer_->Free(129)));
  EXPECT_EQ(writer_->Free(128), absl::OkStatus());
  EXPECT_TRUE(absl::IsInvalidArgument(writer_->Free(64)));
  EXPECT_TRUE(absl::IsInvalidArgument(reader_->Read(nullptr, reader_->max_chunk_bytes() + 1)));
}

TEST_F(SharedRingTest, OnlyTheRingThatTheStreamNamesIsTaken) {
  const auto other = *RingSocket::Deliver(socket_->name(), SharedRing::kMinBytes);
  const auto named = *RingSocket::Deliver(socket_->name(), SharedRing::kMinBytes);
  EXPECT_EQ((*socket_->Take(named->id()))->id(), named->id());
  EXPECT_TRUE(absl::IsUnavailable(socket_->Take(other->id()).status()));
}

TEST_F(SharedRingTest, MemoryThatCouldShrinkOrHasAWrongSizeIsRefused) {
  const int unsealed = memfd_create("test", MFD_CLOEXEC);
  ASSERT_EQ(ftruncate(unsealed, SharedRing::kMinBytes), 0);
  for (const int fd : {unsealed, *SharedRing::CreateMemory(0), *SharedRing::CreateMemory(100'000),
                       *SharedRing::CreateMemory(2 * SharedRing::kMaxBytes)}) {
    EXPECT_TRUE(absl::IsInvalidArgument(SharedRing::Map(fd, SharedRing::End::kWriter).status()));
    close(fd);
  }
}

TEST_F(SharedRingTest, AFileSizeLimitIsAnErrorAndNoSignal) {
  rlimit before = {};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit small = {.rlim_cur = 4096, .rlim_max = before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &small), 0);
  const absl::Status status = SharedRing::CreateMemory(SharedRing::kMinBytes).status();
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
}

TEST_F(SharedRingTest, AnotherUserNeitherGetsNorGivesARing) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can act as another user";
  // A socket keeps the user that it had when it listened or connected.
  ASSERT_EQ(seteuid(65534), 0);
  const auto foreign_socket = *RingSocket::Listen();
  const auto foreign_ring = *RingSocket::Deliver(foreign_socket->name(), SharedRing::kMinBytes);
  ASSERT_EQ(seteuid(0), 0);
  EXPECT_TRUE(absl::IsUnavailable(foreign_socket->Take(foreign_ring->id()).status()));
  EXPECT_TRUE(absl::IsPermissionDenied(
      RingSocket::Deliver(foreign_socket->name(), SharedRing::kMinBytes).status()));
}

}  // namespace
}  // namespace gg
