// SPDX-License-Identifier: Apache-2.0
#include "tests/conformance/transport/verbs_faults.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "rdma/port_choice.h"
#include "tests/support/rdma_ends.h"

namespace gg {

std::string PollingName(const ::testing::TestParamInfo<VerbsTransportOptions::Polling>& info) {
  constexpr const char* kNames[] = {"adaptive", "busy", "events"};
  return kNames[static_cast<int>(info.param)];
}

void VerbsFaults::MakeFabric(int ends, absl::Duration longest_delay, int rails) {
  std::vector<rdma::DeviceDescription> described;
  for (int end = 0; end < ends; ++end) {
    for (int rail = 0; rail < rails; ++rail) {
      described.push_back(
          rdma::FakeDevice(absl::StrCat("fake", end, rail == 0 ? "" : absl::StrCat("-", rail)),
                           absl::StrCat("10.77.", rail, ".", end + 1)));
    }
  }
  fabric_options_.longest_delay = longest_delay;
  MakeFabric(std::move(described));
}

void VerbsFaults::MakeFabric(std::vector<rdma::DeviceDescription> devices) {
  fabric_ = std::make_unique<rdma::FakeFabric>(std::move(devices), fabric_options_);
  UseVerbs(fabric_->verbs());
}

void VerbsFaults::UseVerbs(std::shared_ptr<const rdma::VerbsTable> verbs) {
  options_.verbs = std::move(verbs);
  options_.ack_timeout = ack_timeout_;
  options_.retry_after = absl::Hours(1);
  options_.changed = [this](const PairChange& change) {
    MutexLock lock(&mu_);
    if (change.failed_again) {
      ++failed_retries_;
    } else {
      changes_.push_back(change);
    }
  };
  options_.request_failed = [this](rdma::WorkStatus status) {
    MutexLock lock(&mu_);
    failed_.push_back(status);
  };
}

std::unique_ptr<Transport> VerbsFaults::MakeVerbs(Transport& base, size_t end) {
  const auto devices = rdma::DescribeDevices(*options_.verbs);
  options_.ports = fabric_ == nullptr
                       ? std::vector{rdma::AnyPort(*options_.verbs)}
                       : rdma::ChoosePorts(devices.value(), {.port = absl::StrCat("fake", end, "*"),
                                                             .fabric = settings_})
                             .value();
  for (rdma::ChosenPort& port : options_.ports) {
    if (change_port_ != nullptr) change_port_(port);
  }
  auto transport = MakeVerbsTransport(base, options_);
  EXPECT_TRUE(transport.ok()) << transport.status();
  return *std::move(transport);
}

void VerbsFaults::MakeBase(End& end) {
  auto base = std::make_unique<WatchedTransport>(network_->MakeTransport(options_.base));
  end.by_base = base->lent();
  end.base = std::move(base);
}

void VerbsFaults::AddEnd(bool with_device) {
  End& end = ends_.emplace_back();
  MakeBase(end);
  end.rdma = "none: no device in this test";
  if (!with_device) return;
  end.transport = MakeVerbs(*end.base, ends_.size() - 1);
  end.rdma = RdmaAddress(options_.ports.front());
}

void VerbsFaults::JoinAll(uint64_t number) {
  view_ = {.number = number, .members = {}};
  for (const End& end : ends_) {
    view_.members.push_back({.worker_id = absl::StrCat("worker-", view_.members.size()),
                             .address = end.base->local_address(),
                             .rdma = end.rdma});
  }
  for (size_t rank = 0; rank < ends_.size(); ++rank) Join(static_cast<Rank>(rank));
}

void VerbsFaults::Join(Rank rank) {
  End& end = ends_[rank];
  Transport& transport = end.transport == nullptr ? *end.base : *end.transport;
  auto group = transport.Join("job", view_, rank);
  ASSERT_TRUE(group.ok()) << group.status();
  end.group = *std::move(group);
}

void VerbsFaults::Start(int size, absl::Duration longest_delay, int rails) {
  MakeFabric(size, longest_delay, rails);
  for (int i = 0; i < size; ++i) AddEnd();
  JoinAll();
}

void VerbsFaults::Restart(Rank rank) {
  End& end = ends_[rank];
  end.group.reset();
  end.transport.reset();
  MakeBase(end);
  end.transport = MakeVerbs(*end.base, rank);
  JoinAll(view_.number + 1);
}

Op VerbsFaults::Send(Rank from, Rank to, Tag tag, ConstBytes bytes) {
  return Op([&](Done done) { ends_[from].group->Send(to, tag, bytes, std::move(done)); });
}

Op VerbsFaults::Recv(Rank to, Rank from, Tag tag, std::vector<uint8_t>& into) {
  return Op(
      [&](Done done) { ends_[to].group->Recv(from, tag, absl::MakeSpan(into), std::move(done)); });
}

void VerbsFaults::ExchangeMany(uint64_t step, const std::function<void()>& halfway) {
  constexpr size_t kSizes[] = {0, 100,       700'001, 16 << 10, (16 << 10) + 1,
                               3, 2'000'000, 5000,    300'000,  1};
  std::vector<std::vector<uint8_t>> data, got;
  std::vector<Op> ops;
  std::vector<int> order[2];
  Mutex mu;
  for (uint32_t i = 0; i < std::size(kSizes); ++i) {
    for (const Rank from : {0, 1}) {
      data.push_back(Pattern(2 * i + from, kSizes[i]));
      got.emplace_back(kSizes[i], 0xee);
    }
  }
  for (uint32_t i = 0; i < std::size(kSizes); ++i) {
    for (const Rank from : {0, 1}) {
      ops.emplace_back([&](Done done) {
        ends_[1 - from].group->Recv(
            from, Exchange(step, i), absl::MakeSpan(got[2 * i + from]),
            [&, i, from, done = std::move(done)](absl::Status status) mutable {
              {
                MutexLock lock(&mu);
                order[from].push_back(i);
              }
              done(std::move(status));
            });
      });
    }
  }
  for (uint32_t i = 0; i < std::size(kSizes); ++i) {
    for (const Rank from : {0, 1}) {
      ops.push_back(Send(from, 1 - from, Exchange(step, i), data[2 * i + from]));
    }
    if (i == std::size(kSizes) / 2) halfway();
  }
  for (Op& op : ops) ASSERT_EQ(op.Wait(), absl::OkStatus());
  EXPECT_TRUE(got == data);
  MutexLock lock(&mu);
  for (const auto& one : order) EXPECT_TRUE(std::is_sorted(one.begin(), one.end()));
}

void VerbsFaults::RestartWhileWrittenTo(uint64_t step) {
  const std::vector<uint8_t> data = Pattern(1, 3'000'000);
  ExchangeMany(step);
  std::vector<uint8_t> old(data.size());
  auto prepared = ends_[1].group->Prepare(absl::MakeSpan(old));
  Op recv = Recv(1, 0, Exchange(step + 1), old), send = Send(0, 1, Exchange(step + 1), data);
  // Its memory goes when nothing uses it any more, and before its transport does.
  ends_[1].group->CancelRecv(0, Exchange(step + 1));
  recv.Wait().IgnoreError();
  prepared.reset();
  std::ranges::fill(old, 0x5a);
  Restart(1);
  send.Wait().IgnoreError();
  ExchangeMany(step + 2);
  EXPECT_EQ(LastWayTo(1), Way::kVerbs);
  EXPECT_EQ(std::ranges::count(old, 0x5a), static_cast<ptrdiff_t>(old.size()));
}

std::vector<PairChange> VerbsFaults::Changes() {
  MutexLock lock(&mu_);
  return changes_;
}

VerbsFaults::Way VerbsFaults::LastWayTo(Rank peer) {
  Way way = Way::kVerbs;
  for (const PairChange& change : Changes()) {
    if (change.peer == peer) way = change.way;
  }
  return way;
}

void VerbsFaults::ExpectLeft(const std::string& words) {
  EXPECT_TRUE(Eventually([&] { return LastWayTo(0) == Way::kBase && LastWayTo(1) == Way::kBase; }));
  for (const PairChange& change : Changes()) {
    if (change.way == Way::kVerbs) continue;
    EXPECT_THAT(change.reason, ::testing::HasSubstr(words));
  }
}

bool VerbsFaults::Eventually(const std::function<bool()>& ready) {
  Monitor monitor;
  MutexLock lock(&monitor.mu);
  const absl::Time deadline = RealClock().Now() + absl::Seconds(40);
  while (!ready()) {
    if (RealClock().Now() > deadline) return false;
    monitor.changed.WaitFor(&monitor.mu, std::chrono::milliseconds(2));
  }
  return true;
}

}  // namespace gg
