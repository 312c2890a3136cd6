// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/sessions.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "security/view_keyring.h"
#include "tests/support/fake_clock.h"

namespace gg {
namespace {

// A job and its view, of the workers `first` to `last`.
struct ViewedJob {
  ViewedJob(uint64_t number, int first, int last) {
    job.id = "j";
    view.number = number;
    for (int i = first; i <= last; ++i) {
      WorkerInfo& info = job.members.emplace_back().worker;
      info.worker_id = absl::StrCat("w", i);
      info.identity = "workers";
      info.takes_tickets = true;
      view.members.push_back(MemberOf(info));
    }
  }
  Job job;
  View view;
};

gossipgrad::v1::View Written(WireView& view, Rank rank, ViewRecipient& recipient) {
  gossipgrad::v1::View out;
  view.Write(rank, &recipient, &out);
  return out;
}

TEST(WireView, ASmallViewIsPlainAndHasPairKeys) {
  const ViewedJob small(1, 1, kMaxPlainMembers);
  ViewRecipient recipient;
  const auto out = Written(*WireViews("secret").Of(small.job, small.view), 0, recipient);
  EXPECT_EQ(out.members_size(), kMaxPlainMembers);
  EXPECT_EQ(out.key().size(), kMaxPlainMembers * kPairKeyBytes);
  EXPECT_EQ(out.ticket(), "");
}

TEST(WireView, OnlyARecipientWithTheLastViewGetsTheChange) {
  const ViewedJob before(1, 0, 199), after(2, 1, 199);
  WireViews views("");
  ViewRecipient stays, joins;
  const auto known =
      UnpackMembers({}, Written(*views.Of(before.job, before.view), 1, stays).packed());
  ASSERT_TRUE(known.ok());
  WireView& next = *views.Of(after.job, after.view);
  const std::string change = Written(next, 0, stays).packed();
  EXPECT_FALSE(UnpackMembers({}, change).ok());
  EXPECT_EQ(UnpackMembers(*known, change)->members.size(), 199);
  EXPECT_EQ(UnpackMembers({}, Written(next, 1, joins).packed())->checksum, stays.checksum);
}

TEST(WireView, TicketsFitAcrossARestart) {
  const ViewedJob large(3, 0, 99);
  const auto secrets_of = [&](Rank rank) {
    const SigningKey own = *SigningKey::Generate();
    ViewRecipient recipient{0, own.public_key()};
    const auto out = Written(*WireViews("secret").Of(large.job, large.view), rank, recipient);
    EXPECT_EQ(out.key(), "");
    return ViewSecrets{"", {}, ViewTicket{own, out.ticket(), out.issuer()}};
  };
  const Greeting greeting{"j", 3, 5, 9, "w5", "workers"};
  EXPECT_TRUE(secrets_of(9).Check(greeting, secrets_of(5).TokenFor(greeting)).ok());
  EXPECT_FALSE(secrets_of(9).Check(greeting, secrets_of(6).TokenFor(greeting)).ok());
}

TEST(WireView, OneMemberWithoutAKeyGivesAllPairKeys) {
  ViewedJob mixed(3, 0, 99);
  mixed.job.members[5].worker.takes_tickets = false;
  const auto view = WireViews("secret").Of(mixed.job, mixed.view);
  ViewRecipient keyless, present;
  const auto plain = Written(*view, 5, keyless);
  EXPECT_EQ(UnpackMembers({}, plain.packed())->members[9].identity(), "workers");
  const Greeting greeting{"j", 3, 5, 9, "w5", "workers"};
  EXPECT_TRUE(
      CheckToken(Written(*view, 9, present).key(), greeting, MakeToken(plain.key(), 9, greeting))
          .ok());
}

// It never reads.
struct StuckPort final : WorkerPort {
  void Send(gossipgrad::v1::CoordinatorMessage message) override {
    got.push_back(message.body_case());
  }
  void HangUp(const absl::Status& /*why*/) override {}
  bool sending() override { return true; }
  std::vector<int> got;
};

TEST(Sessions, FewViewsAreInFlightAndNoCommandOvertakesOne) {
  using gossipgrad::v1::CoordinatorMessage;
  ViewedJob large(1, 0, 99);
  Rng rng(1, "addresses", 0);  // Random digits keep the packed view at about 500 KB.
  for (gg::Member& member : large.view.members) {
    for (int i = 0; i < 600; ++i) absl::StrAppend(&member.address, absl::Hex(rng.NextU64()));
  }
  const auto view = WireViews("").Of(large.job, large.view);
  FakeClock clock;
  Sessions sessions("c", {}, &clock);
  std::vector<std::shared_ptr<StuckPort>> ports;
  for (uint64_t number = 1; number <= 40; ++number) {
    sessions.Open(number, ports.emplace_back(std::make_shared<StuckPort>()), clock.Now());
    sessions.Carry({number, "", command::NewView{"j", nullptr}}, view);
    sessions.Carry({number, "", command::Stop{"j", ""}}, nullptr);
  }
  sessions.Close(30);
  EXPECT_LT(sessions.Flush(), absl::InfiniteFuture());
  EXPECT_LT(sessions.Flush(), absl::InfiniteFuture());
  EXPECT_FALSE(ports[0]->got.empty());
  EXPECT_TRUE(ports[20]->got.empty());
  // Workers that do not read hold the others up only for a while.
  for (int round = 0; round < 3; ++round) {
    clock.Advance(absl::Seconds(2));
    sessions.Flush();
  }
  EXPECT_EQ(sessions.Flush(), absl::InfiniteFuture());
  EXPECT_TRUE(ports[29]->got.empty());
  EXPECT_EQ(ports[39]->got,
            (std::vector<int>{CoordinatorMessage::kNewView, CoordinatorMessage::kStop}));
}

TEST(ReportRate, IsBoundedAtEverySize) {
  const ClusterOptions configured;
  ReportRate rate(configured);
  EXPECT_FALSE(rate.Update(kMaxUnpacedWorkers, absl::UnixEpoch()));
  EXPECT_EQ(rate.options(), configured);
  for (size_t workers = kMaxUnpacedWorkers + 1; workers <= 16'000; ++workers) {
    rate.Update(workers, absl::UnixEpoch());
    const Grant grant = rate.grant();
    ASSERT_GE(2500 * grant.report_interval, absl::Seconds(static_cast<int64_t>(workers)));
    ASSERT_GT(grant.lease, 2 * grant.report_interval);
    ASSERT_EQ(rate.options().lease, grant.lease);
  }
}

TEST(ReportRate, ALeaseShrinksOnlyAfterAllHaveHeard) {
  const ClusterOptions configured;
  const absl::Time start = absl::UnixEpoch();
  ReportRate rate(configured);
  EXPECT_TRUE(rate.Update(9001, start));
  const absl::Duration lease = rate.grant().lease;
  EXPECT_FALSE(rate.Update(8900, start));
  EXPECT_TRUE(rate.Update(10, start + absl::Hours(1)));
  EXPECT_EQ(rate.grant().lease, configured.lease);
  EXPECT_FALSE(rate.Update(10, start + absl::Hours(1) + lease));
  EXPECT_EQ(rate.options().lease, lease);
  rate.Update(10, start + absl::Hours(2));
  EXPECT_EQ(rate.options(), configured);
}

}  // namespace
}  // namespace gg
