// SPDX-License-Identifier: Apache-2.0
#include "rdma/gpu_memory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/eventfd.h>

#include <string>

#include "rdma/verbs_table.h"
#include "tests/support/fake_rdma/fabric.h"
#include "tests/support/test_files.h"

namespace gg::rdma {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;
using Way = GpuReach::Way;

// Addresses are enough: nothing is sent.
class Pages final : public FakeGpuMemory {
 public:
  bool Holds(const void* address) const override { return address == memory().data(); }
  void Copy(void*, const void*, size_t) override { ADD_FAILURE() << "nothing is to be copied"; }
  absl::Span<uint8_t> memory() const {
    return {reinterpret_cast<uint8_t*>(size_t{1} << 40), size_t{64} << 10};
  }
};

class GpuMemoryTest : public ::testing::Test {
 protected:
  // With a card that does as the arguments say.
  GpuReach Find(bool dma_buf, bool peer_memory, bool old_library = false) {
    const FakeFabric fabric(
        {FakeDevice("mlx5_0", "10.0.0.1")},
        {.gpu = pages_, .takes_dma_buf = dma_buf, .takes_peer_memory = peer_memory});
    auto verbs = std::make_shared<VerbsTable>(*fabric.verbs());
    if (old_library) verbs->reg_dmabuf_mr = nullptr;
    context_ = Context::Open(verbs, "mlx5_0").value();
    const GpuReach reach = FindGpuReach(context_, Memory(), modules_.path().string());
    const auto region = RegisterGpuPages(context_, reach.way, Memory(), Access::kRemoteWrite);
    EXPECT_EQ(region.ok(), reach.way != Way::kPinned) << region.status();
    return reach;
  }
  GpuPages Memory() {
    return {.memory = pages_->memory(), .dma_buf = [this]() -> absl::StatusOr<int> {
              if (!export_.ok()) return export_;
              return eventfd(0, EFD_CLOEXEC);
            }};
  }

  const std::shared_ptr<Pages> pages_ = std::make_shared<Pages>();
  const TestFolder modules_;
  absl::Status export_;
  std::shared_ptr<Context> context_;
};

TEST_F(GpuMemoryTest, TheBestWayThatWorksIsTakenWithTheReasons) {
  EXPECT_EQ(TextOf(Find(true, true)), "dma-buf");
  const GpuReach peer = Find(false, true);
  EXPECT_EQ(peer.way, Way::kPeerMemory);
  EXPECT_THAT(TextOf(peer), StartsWith("peer memory, because there is no dma-buf: cannot register "
                                       "65536 bytes with mlx5_0: Operation not supported"));
  const GpuReach pinned = Find(false, false);
  EXPECT_EQ(pinned.way, Way::kPinned);
  EXPECT_THAT(TextOf(pinned), StartsWith("pinned host memory, because there is no dma-buf"));
  EXPECT_THAT(pinned.why, HasSubstr("nvidia_peermem is not loaded (modprobe nvidia-peermem)"));
}

TEST_F(GpuMemoryTest, EachPartThatIsMissingIsNamed) {
  EXPECT_THAT(Find(true, true, /*old_library=*/true).why, HasSubstr("install libibverbs1 34"));
  export_ = absl::UnimplementedError("the NVIDIA driver has none for this GPU");
  EXPECT_EQ(Find(true, true).why, "there is no dma-buf: the NVIDIA driver has none for this GPU");
}

TEST_F(GpuMemoryTest, WithTheModuleLoadedTheCardsWordsAreRepeated) {
  modules_.Write("nvidia_peermem/refcnt", "0");
  EXPECT_THAT(Find(false, false).why,
              HasSubstr("peer memory is refused: cannot register 65536 bytes with mlx5_0: Bad"));
}

}  // namespace
}  // namespace gg::rdma
