// SPDX-License-Identifier: Apache-2.0
//
// Messages between memory that the host must not touch: over RDMA they never leave it for the host's, and whatever becomes of the
// connection, each arrives once, whole, in one of the two places.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/conformance/transport/verbs_faults.h"
#include "tests/support/closed_memory.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class VerbsTwins : public VerbsFaults {
 protected:
  VerbsTwins() {
    fabric_options_.gpu = memory_;
    options_.gpu_reached = [this](const std::string& card, const rdma::GpuReach& reach) {
      MutexLock lock(&mu_);
      reached_.push_back(absl::StrCat(card, ": ", rdma::TextOf(reach)));
    };
  }

  // Memory for one message, as its owner has it.
  class Place {
   public:
    Place(const std::shared_ptr<ClosedMemory>& memory, PeerGroup& group, size_t bytes)
        : host_(bytes), twin_(memory, absl::MakeSpan(host_)) {
      prepared_ = group.PrepareTwin(absl::MakeSpan(host_), twin_);
    }
    ConstBytes Outgoing(Rank to, const std::vector<uint8_t>& data) {
      const bool by_card = prepared_->SendsFromTwin(to);
      std::ranges::copy(data, (by_card ? twin_.open() : absl::MakeSpan(host_)).begin());
      return by_card ? ConstBytes(twin_.closed()) : ConstBytes(host_);
    }
    Bytes Expect() {
      prepared_->Expect();
      return absl::MakeSpan(host_);
    }
    bool Holds(const std::vector<uint8_t>& data) {
      return std::ranges::equal(data, in_twin() ? twin_.open() : absl::MakeSpan(host_));
    }
    bool in_twin() const { return prepared_->ReceivedInTwin(); }
    bool has_twin() const { return prepared_->has_twin(); }
    size_t copies() const { return twin_.copies(); }

   private:
    std::vector<uint8_t> host_;
    ClosedTwin twin_;
    std::unique_ptr<PreparedMemory> prepared_;
  };
  std::unique_ptr<Place> MakePlace(Rank rank, size_t bytes) {
    return std::make_unique<Place>(memory_, *ends_[rank].group, bytes);
  }

  // The transports' threads have come to all that was asked for: a Recv may otherwise be overtaken by its message.
  void AwaitCalls() {
    for (End& end : ends_) end.group->DescribePeer(1 - end.group->self());
  }

  struct Outcome {
    int in_twin = 0, copied = 0;
  };
  // Messages both ways at once; `halfway` runs while they are under way.
  Outcome ExchangeTwins(
      uint64_t step, const std::function<void()>& halfway = [] {}) {
    constexpr size_t kSizes[] = {2'000'000, 100, 20'000, 700'001};
    std::vector<std::vector<uint8_t>> data;
    std::vector<std::unique_ptr<Place>> from, into;
    std::vector<Op> ops;
    for (uint32_t i = 0; i < std::size(kSizes); ++i) {
      for (const Rank rank : {0, 1}) {
        data.push_back(Pattern(100 * step + 2 * i + static_cast<uint64_t>(rank), kSizes[i]));
        from.push_back(MakePlace(rank, kSizes[i]));
        into.push_back(MakePlace(1 - rank, kSizes[i]));
        ops.emplace_back([&](Done done) {
          ends_[1 - rank].group->Recv(rank, Exchange(step, i), into.back()->Expect(),
                                      std::move(done));
        });
      }
    }
    AwaitCalls();
    for (size_t i = 0; i < data.size(); ++i) {
      const Rank rank = static_cast<Rank>(i % 2);
      ops.push_back(Send(rank, 1 - rank, Exchange(step, static_cast<uint32_t>(i / 2)),
                         from[i]->Outgoing(1 - rank, data[i])));
      if (i == 1) halfway();
    }
    for (Op& op : ops) EXPECT_EQ(op.Wait(), absl::OkStatus());
    Outcome outcome;
    for (size_t i = 0; i < data.size(); ++i) {
      EXPECT_TRUE(into[i]->Holds(data[i])) << i;
      outcome.in_twin += into[i]->in_twin() ? 1 : 0;
      outcome.copied += from[i]->copies() > 0 ? 1 : 0;
    }
    return outcome;
  }

  const std::shared_ptr<ClosedMemory> memory_ = std::make_shared<ClosedMemory>(size_t{128} << 20);
  std::vector<std::string> reached_ ABSL_GUARDED_BY(mu_);
};

// Of the four sizes one is small enough to travel with its header.
constexpr int kLarge = 6;

TEST_F(VerbsTwins, LargeMessagesGoFromDeviceToDevice) {
  for (const int rails : {1, 2}) {
    SCOPED_TRACE(rails);
    ends_.clear();
    Start(2, absl::Microseconds(50), rails);
    for (uint64_t step = 1; step < 6; ++step) {
      const Outcome outcome = ExchangeTwins(step);
      EXPECT_EQ(outcome.in_twin, kLarge);
      EXPECT_EQ(outcome.copied, 0);
    }
    EXPECT_EQ(ends_[0].group->DescribeTwins(), "GPU memory by dma-buf");
  }
  EXPECT_GT(memory_->read(), 50'000'000);
  EXPECT_EQ(memory_->read(), memory_->written());
  MutexLock lock(&mu_);
  EXPECT_THAT(reached_, ElementsAre("fake0: dma-buf", "fake1: dma-buf", "fake0: dma-buf",
                                    "fake0-1: dma-buf", "fake1: dma-buf", "fake1-1: dma-buf"));
}

TEST_F(VerbsTwins, AnyBreakLeavesEachMessageWholeInOneOfTheTwoPlaces) {
  for (const int rails : {1, 2}) {
    ends_.clear();
    Start(2, absl::ZeroDuration(), rails);
    uint64_t view = 1, step = 0;
    int copied = 0;
    for (uint64_t nth = 0; nth < 30; nth += 5) {
      SCOPED_TRACE(absl::StrCat(rails, " rails, request ", nth));
      for (End& end : ends_) end.group.reset();
      JoinAll(++view);
      ExchangeTwins(++step);
      fabric_->FailSend(nth, rdma::WorkStatus::kRetriesExceeded);
      // A request at the end of one may fail when the next has begun.
      for (int i = 0; i < 2; ++i) copied += ExchangeTwins(++step).copied;
      const Outcome after = ExchangeTwins(++step);
      // With another rail it goes on as before; without, the owner puts what follows into the host's memory itself.
      EXPECT_EQ(after.in_twin, LastWayTo(1) == Way::kVerbs ? kLarge : 0);
      EXPECT_EQ(after.copied, 0);
    }
    EXPECT_TRUE(rails == 2 || copied > 0);
  }
}

TEST_F(VerbsTwins, AMessageThatComesBeforeItsRecvLiesInTheHostsMemory) {
  Start(2);
  ExchangeTwins(1);
  const std::vector<uint8_t> data = Pattern(1, 500'000);
  const auto from = MakePlace(0, data.size()), into = MakePlace(1, data.size());
  EXPECT_EQ(Send(0, 1, Exchange(2), from->Outgoing(1, data)).Wait(), absl::OkStatus());
  Op recv(
      [&](Done done) { ends_[1].group->Recv(0, Exchange(2), into->Expect(), std::move(done)); });
  EXPECT_EQ(recv.Wait(), absl::OkStatus());
  EXPECT_FALSE(into->in_twin());
  EXPECT_TRUE(into->Holds(data));
}

// The copy for the base is under way when everything ends: its memory must not go before it.
TEST_F(VerbsTwins, AGroupMayEndWhileACopyIsUnderWay) {
  MakeFabric(2);
  for (int i = 0; i < 2; ++i) AddEnd();
  for (uint64_t view = 1; view < 30; ++view) {
    JoinAll(view);
    const std::vector<uint8_t> data = Pattern(view, 3'000'000);
    const auto from = MakePlace(0, data.size()), into = MakePlace(1, data.size());
    ExchangeTwins(1);
    Op recv(
        [&](Done done) { ends_[1].group->Recv(0, Exchange(2), into->Expect(), std::move(done)); });
    fabric_->FailSend(view % 5, rdma::WorkStatus::kRetriesExceeded);
    Op send = Send(0, 1, Exchange(2), from->Outgoing(1, data));
    for (int i = 0; i < static_cast<int>(view % 7); ++i) std::this_thread::yield();
    ends_[view % 2].group.reset();
    send.Wait().IgnoreError();
    const absl::Status received = recv.Wait();
    EXPECT_TRUE(!received.ok() || into->Holds(data));
  }
}

TEST_F(VerbsTwins, WithoutAWayToTheGpuMessagesLieInTheHostsMemory) {
  fabric_options_.takes_dma_buf = false;
  Start(2);
  EXPECT_EQ(ExchangeTwins(1).in_twin, 0);
  EXPECT_EQ(LastWayTo(1), Way::kVerbs);
  EXPECT_FALSE(MakePlace(0, 1'000'000)->has_twin());
  EXPECT_THAT(ends_[0].group->DescribeTwins(),
              HasSubstr("GPU memory by pinned host memory, because there is no dma-buf: "));
  EXPECT_EQ(memory_->written(), 0);
  MutexLock lock(&mu_);
  EXPECT_EQ(reached_.size(), 2);  // once for each card
}

TEST_F(VerbsTwins, PeerMemoryServesWhereThereIsNoDmaBuf) {
  fabric_options_.takes_dma_buf = false;
  fabric_options_.takes_peer_memory = true;
  Start(2);
  EXPECT_EQ(ExchangeTwins(1).in_twin, kLarge);
  EXPECT_THAT(ends_[0].group->DescribeTwins(), HasSubstr("GPU memory by peer memory, because"));
}

TEST_F(VerbsTwins, MembersWithoutRdmaGetTheirMessagesFromTheHostsMemory) {
  MakeFabric(3);
  AddEnd();
  AddEnd();
  AddEnd(false);
  JoinAll();
  const std::vector<uint8_t> data = Pattern(1, 500'000);
  const auto from = MakePlace(0, data.size());
  EXPECT_TRUE(from->has_twin());
  std::vector<uint8_t> got(data.size());
  Op recv = Recv(2, 0, Exchange(1), got);
  EXPECT_EQ(Send(0, 2, Exchange(1), from->Outgoing(2, data)).Wait(), absl::OkStatus());
  EXPECT_EQ(recv.Wait(), absl::OkStatus());
  EXPECT_TRUE(got == data);
  EXPECT_EQ(from->copies(), 0);
}

// Both kinds of worker are in one job.
TEST_F(VerbsTwins, OneEndMayHaveNoGpu) {
  Start(2);
  const std::vector<uint8_t> data = Pattern(1, 500'000);
  const auto place = MakePlace(0, data.size());
  std::vector<uint8_t> host(data.size());
  Op there = Recv(1, 0, Exchange(1), host);
  EXPECT_EQ(Send(0, 1, Exchange(1), place->Outgoing(1, data)).Wait(), absl::OkStatus());
  EXPECT_EQ(there.Wait(), absl::OkStatus());
  EXPECT_TRUE(host == data);
  Op back(
      [&](Done done) { ends_[0].group->Recv(1, Exchange(2), place->Expect(), std::move(done)); });
  AwaitCalls();
  EXPECT_EQ(Send(1, 0, Exchange(2), data).Wait(), absl::OkStatus());
  EXPECT_EQ(back.Wait(), absl::OkStatus());
  EXPECT_TRUE(place->in_twin());
  EXPECT_TRUE(place->Holds(data));
}

}  // namespace
}  // namespace gg
