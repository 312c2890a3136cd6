// SPDX-License-Identifier: Apache-2.0
//
// How gRPC closes idle links in a large view: which ones, what that frees, and what may happen meanwhile.
#include <deque>
#include <filesystem>
#include <iterator>

#include "absl/strings/match.h"
#include "tests/conformance/transport/grpc_secured_world.h"
#include "tests/conformance/transport/grpc_world.h"
#include "tests/conformance/transport/ring_traces.h"
#include "tests/conformance/transport/transport_suite.h"
#include "worker/transport/grpc/grpc_transport.h"
#include "worker/transport/link_bound.h"

namespace gg {
namespace {

class GrpcIdleLinks : public TransportConformance {
 protected:
  static constexpr int kSize = 40, kBound = LinkBound(kSize);
  static_assert(kSize - 1 > 2 * kBound);

  // Rank `older`, if any, neither closes idle links nor allows it.
  void StartAll(Rank older = -1, TransportOptions options = {}) {
    for (Rank rank = 0; rank < kSize; ++rank) {
      if (rank != older) {
        transports_.push_back(world_->Make(options));
        continue;
      }
      GrpcTransportOptions old;
      old.close_idle_links = false;
      transports_.push_back(MakeGrpcTransport(old).value());
    }
    view_ = MakeView(1);
    for (Rank rank = 0; rank < kSize; ++rank) groups_.push_back(Join(rank, view_));
  }
  bool Connected(Rank from, Rank to) {
    return absl::StrContains(groups_[from]->DescribePeer(to), ", connected");
  }
  int LinksOf(Rank from) {
    int links = 0;
    for (Rank to = 0; to < kSize; ++to) links += Connected(from, to) ? 1 : 0;
    return links;
  }
  // One message to each of the ranks from `first` on, all at once.
  void Scatter(Rank from, Rank first, uint64_t step) {
    std::deque<std::vector<uint8_t>> got;
    std::vector<Op> ops;
    for (Rank to = first; to < kSize; ++to) {
      ops.push_back(Recv(to, from, Exchange(step), &got.emplace_back(data_.size())));
      ops.push_back(Send(from, to, Exchange(step), data_));
    }
    for (Op& op : ops) ASSERT_EQ(op.Wait(), absl::OkStatus());
    for (const auto& message : got) ASSERT_TRUE(message == data_);
  }
  static int64_t Descriptors() {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  }

  const std::vector<uint8_t> data_ = Pattern(1, 20'000);
};

class GrpcIdleLinksFreed : public GrpcIdleLinks {};

// Each burst meets the links that the one before it is closing.
TEST_P(GrpcIdleLinksFreed, BothEndsFreeWhatIsBeyondTheBound) {
  StartAll();
  const int64_t before = Descriptors();
  for (uint64_t step = 0; step < 3; ++step) Scatter(0, 1, step);
  EXPECT_TRUE(Eventually([&] { return LinksOf(0) <= kBound; })) << LinksOf(0);
  int links = kBound;  // and those of receivers that have waited long enough to probe
  for (Rank peer = 1; peer < kSize; ++peer) {
    links += absl::StrContains(groups_[peer]->DescribePeer(0), ", connect") ? 1 : 0;
  }
  // A link has two descriptors at its sender, and one at its receiver.
  EXPECT_TRUE(Eventually([&] { return Descriptors() <= before + int64_t{3} * links; }))
      << Descriptors() - before;
  EXPECT_TRUE(Eventually([&] { return FindRingTraces().mappings <= 2 * links; }));
}

TEST_P(GrpcIdleLinks, AWorkerThatAllSendToAsksSomeToClose) {
  StartAll();
  std::vector<uint8_t> got(data_.size());
  for (uint64_t step = 0; step < 2; ++step) {
    for (Rank from = 1; from < kSize; ++from) {
      Op recv = Recv(0, from, Exchange(step), &got), send = Send(from, 0, Exchange(step), data_);
      ASSERT_EQ(recv.Wait(), absl::OkStatus());
      ASSERT_EQ(send.Wait(), absl::OkStatus());
    }
  }
  EXPECT_TRUE(Eventually([&] {
    int streams = 0;
    for (Rank from = 1; from < kSize; ++from) streams += Connected(from, 0) ? 1 : 0;
    return streams == 2 * kBound;
  }));
}

TEST_P(GrpcIdleLinks, AMessageWaitsBehindALinkThatCannotFinishClosing) {
  TransportOptions options;
  options.unexpected_bytes = 0;  // what has no Recv is not read, nor is the end of the stream
  StartAll(-1, options);
  const std::vector<uint8_t> first = Pattern(1, 8), second = Pattern(2, 8);
  for (const Rank to : {1, 2}) {
    Meet(0, to);
    ASSERT_EQ(Send(0, to, Exchange(0), first).Wait(), absl::OkStatus());
  }
  Scatter(0, 3, 0);
  ASSERT_TRUE(Eventually([&] { return LinksOf(0) <= kBound + 2; })) << LinksOf(0);
  std::vector<uint8_t> got_first(8), got_second(8);
  Op to_1 = Send(0, 1, Exchange(1), second), to_2 = Send(0, 2, Exchange(1), second);
  Op recv_second = Recv(1, 0, Exchange(1), &got_second);
  Scatter(0, 3, 1);  // the others are not held up
  EXPECT_FALSE(to_1.done() || recv_second.done());
  EXPECT_EQ(Recv(1, 0, Exchange(0), &got_first).Wait(), absl::OkStatus());
  EXPECT_EQ(recv_second.Wait(), absl::OkStatus());
  EXPECT_EQ(to_1.Wait(), absl::OkStatus());
  EXPECT_TRUE(got_first == first && got_second == second);
  groups_[2].reset();
  transports_[2].reset();
  EXPECT_TRUE(absl::IsUnavailable(to_2.Wait()));
}

class GrpcIdleLinksStuck : public GrpcIdleLinks {};

TEST_P(GrpcIdleLinksStuck, PeersThatAreStuckDoNotKeepAnotherOneWaiting) {
  for (Rank rank = 0; rank < kSize; ++rank) transports_.push_back(world_->Make({}));
  view_ = MakeView(1);
  groups_.push_back(Join(0, view_));
  groups_.push_back(Join(kSize - 1, view_));
  // They have not joined, so their links are neither accepted nor closed.
  for (Rank stuck = 1; stuck < 2 * kBound; ++stuck) groups_[0]->Connect(stuck);
  std::vector<uint8_t> got(data_.size());
  Op recv = Recv(*groups_[1], 0, Exchange(0), &got), send = Send(0, kSize - 1, Exchange(0), data_);
  EXPECT_EQ(recv.Wait(), absl::OkStatus());
  EXPECT_EQ(send.Wait(), absl::OkStatus());
  EXPECT_TRUE(Connected(0, 1));  // the message has not waited for that to be refused
  groups_.clear();
  // The receivers first, or the sender would wait for them to read.
  while (!transports_.empty()) transports_.pop_back();
}

TEST_P(GrpcIdleLinks, TheLastMessageOfAPeerThatLeavesArrivesOnItsNewStream) {
  StartAll();
  std::vector<uint8_t> got(8);
  const std::vector<uint8_t> last = Pattern(1, 8);
  for (Rank peer = 1; peer < 10; ++peer) {
    Op first = Recv(peer, 0, Exchange(0), &got), sent = Send(0, peer, Exchange(0), last);
    ASSERT_EQ(first.Wait(), absl::OkStatus());
    ASSERT_EQ(sent.Wait(), absl::OkStatus());
    Op recv = Recv(0, peer, Exchange(1), &got);
    ASSERT_EQ(Send(peer, 0, Exchange(1), last).Wait(), absl::OkStatus());
    groups_[peer].reset();
    EXPECT_EQ(recv.Wait(), absl::OkStatus());
  }
}

TEST_P(GrpcIdleLinks, APeerThatHasDiedBehindAClosedLinkIsFound) {
  StartAll();
  Scatter(0, 1, 0);
  Scatter(0, 3, 1);
  ASSERT_TRUE(Eventually([&] { return !Connected(0, 1) && !Connected(0, 2); }));
  for (const Rank dead : {1, 2}) {
    groups_[dead].reset();
    transports_[dead].reset();
  }
  std::vector<uint8_t> got(8);
  EXPECT_TRUE(absl::IsUnavailable(Recv(0, 1, Exchange(2), &got).Wait()));
  EXPECT_TRUE(absl::IsUnavailable(Send(0, 2, Exchange(2), data_).Wait()));
}

TEST_P(GrpcIdleLinks, LinksWithAPeerThatDoesNotAllowItStayOpen) {
  StartAll(/*older=*/1);
  Meet(0, 1);
  Scatter(0, 2, 0);
  Scatter(1, 2, 0);
  EXPECT_TRUE(Eventually([&] { return LinksOf(0) <= kBound + 1; })) << LinksOf(0);
  EXPECT_TRUE(Connected(0, 1));
  EXPECT_EQ(LinksOf(1), kSize - 1);
}

template <typename World>
TransportCase IdleCase(const char* name, bool same_host, int connections = 0) {
  return {.name = name,
          .make_world = [=] { return std::make_unique<World>(same_host, same_host, connections); },
          .describes = ""};
}

INSTANTIATE_TEST_SUITE_P(Grpc, GrpcIdleLinks,
                         ::testing::Values(IdleCase<GrpcWorld>("tcp", false),
                                           IdleCase<GrpcWorld>("sharedMemory", true),
                                           IdleCase<GrpcWorld>("striped", false, 2)),
                         [](const auto& param_info) { return param_info.param.name; });
INSTANTIATE_TEST_SUITE_P(Grpc, GrpcIdleLinksFreed,
                         ::testing::Values(IdleCase<GrpcWorld>("tcp", false),
                                           IdleCase<GrpcWorld>("sharedMemory", true),
                                           IdleCase<SecuredWorld>("tls", false)),
                         [](const auto& param_info) { return param_info.param.name; });

INSTANTIATE_TEST_SUITE_P(Grpc, GrpcIdleLinksStuck,
                         ::testing::Values(IdleCase<GrpcWorld>("tcp", false)),
                         [](const auto& param_info) { return param_info.param.name; });

}  // namespace
}  // namespace gg
