// SPDX-License-Identifier: Apache-2.0
//
// What only the fake can show: errors on demand, and that nothing is left behind.
#include "tests/support/fake_rdma/fabric.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>

#include <utility>
#include <vector>

#include "rdma/context.h"
#include "tests/support/first_port.h"
#include "tests/support/rdma_ends.h"

namespace gg::rdma {
namespace {

class Fabric : public ::testing::Test {
 protected:
  void TearDown() override {
    ends_.clear();
    context_a_.reset();
    context_b_.reset();
    EXPECT_EQ(fabric_->live_objects(), 0);
  }

  void MakeFabric(const FakeFabricOptions& options = {}) {
    fabric_ = std::make_unique<FakeFabric>(
        std::vector{FakeDevice("a", "10.0.0.1"), FakeDevice("b", "10.0.0.2")}, options);
    context_a_ = Context::Open(fabric_->verbs(), "a").value();
    context_b_ = Context::Open(fabric_->verbs(), "b").value();
  }

  // Two connected ends, one on each device.
  std::pair<TestEnd*, TestEnd*> Connect(const QueuePairOptions& options = PatientOptions(8)) {
    const auto devices = DescribeDevices(*fabric_->verbs()).value();
    const auto add = [&](const std::shared_ptr<Context>& context) {
      const ChosenPort port = ChoosePort(devices, {.port = context->device()}).value();
      return ends_.emplace_back(std::make_unique<TestEnd>(context, port, options, 256)).get();
    };
    TestEnd* const a = add(context_a_);
    TestEnd* const b = add(context_b_);
    ConnectEnds(*a, *b);
    return {a, b};
  }

  std::unique_ptr<FakeFabric> fabric_;
  std::shared_ptr<Context> context_a_, context_b_;
  std::vector<std::unique_ptr<TestEnd>> ends_;
};

QueuePairOptions Impatient() {
  QueuePairOptions options = PatientOptions(8);
  options.ack_timeout = absl::Microseconds(100);
  return options;
}

TEST_F(Fabric, EachErrorComesWhenAskedForAndFlushesTheRest) {
  MakeFabric();
  for (int status = 1; status <= 21; ++status) {
    const auto [a, b] = Connect();
    fabric_->FailSend(1, static_cast<WorkStatus>(status));
    for (uint64_t id = 0; id < 3; ++id) {
      ASSERT_TRUE(a->pair->Post({.id = id, .kind = SendWork::Kind::kWrite}).ok());
    }
    EXPECT_TRUE(a->NextSend().ok());
    const Completion failed = a->NextSend(), flushed = a->NextSend();
    EXPECT_EQ(failed.id, 1u);
    EXPECT_EQ(static_cast<int>(failed.status), status);
    EXPECT_EQ(flushed.id, 2u);
    EXPECT_EQ(flushed.status, WorkStatus::kFlushed);
  }
}

TEST_F(Fabric, RegistrationIsRefusedAfterSoMany) {
  MakeFabric();
  fabric_->RefuseRegistrationsAfter(1);
  std::vector<uint8_t> memory(64);
  const auto first = MemoryRegion::Register(context_a_, absl::MakeSpan(memory), Access::kLocal);
  const auto second = MemoryRegion::Register(context_a_, absl::MakeSpan(memory), Access::kLocal);
  EXPECT_TRUE(first.ok());
  EXPECT_EQ(second.status().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(std::string(second.status().message()), ::testing::HasSubstr("ulimit -l"));
}

TEST_F(Fabric, APulledCableIsAnEventAndEndsWhatIsSent) {
  MakeFabric();
  const auto [a, b] = Connect(Impatient());
  EXPECT_EQ(context_a_->NextEvent().value(), std::nullopt);
  fabric_->SetPortActive("a", 1, false);
  pollfd news{context_a_->events_fd(), POLLIN, 0};
  ASSERT_EQ(poll(&news, 1, 0), 1);
  const auto event = context_a_->NextEvent().value();
  ASSERT_TRUE(event.has_value());
  EXPECT_EQ(event->kind, DeviceEvent::Kind::kPortDown);
  EXPECT_EQ(event->port, 1);
  EXPECT_EQ(context_a_->NextEvent().value(), std::nullopt);
  EXPECT_EQ(context_b_->NextEvent().value(), std::nullopt);
  EXPECT_FALSE(DescribeDevices(*fabric_->verbs()).value()[0].ports[0].active);
  ASSERT_TRUE(b->pair->Post({.kind = SendWork::Kind::kWrite}).ok());
  EXPECT_EQ(b->NextSend().status, WorkStatus::kRetriesExceeded);
  fabric_->SetPortActive("a", 1, true);
  EXPECT_EQ(context_a_->NextEvent().value()->kind, DeviceEvent::Kind::kPortUp);
}

TEST_F(Fabric, AnEndThatOnlyReceivesHearsNothingOfADeadPeer) {
  MakeFabric();
  const auto [a, b] = Connect(Impatient());
  const auto [also_a, also_b] = Connect(Impatient());
  b->Receive(1, 0, 64);
  fabric_->Vanish("a");
  ASSERT_TRUE(also_b->pair->Post({.kind = SendWork::Kind::kWrite}).ok());
  EXPECT_EQ(also_b->NextSend().status, WorkStatus::kRetriesExceeded);
  Completion completion;
  EXPECT_EQ(b->receives->Poll({&completion, 1}).value(), 0u);
  EXPECT_EQ(context_b_->NextEvent().value(), std::nullopt);
  ASSERT_TRUE(b->pair->Flush().ok());
  EXPECT_EQ(b->NextReceive().status, WorkStatus::kFlushed);
}

TEST_F(Fabric, WritesWithRelaxedOrderingAreThereWithTheNextCompletion) {
  MakeFabric();
  context_b_ = Context::Open(fabric_->verbs(), "b", true).value();
  const auto [a, b] = Connect();
  b->Receive(1, 0, 1);
  const auto write = [from = a, to = b](uint8_t value, SendWork::Kind kind) {
    from->Memory(value, 1)[0] = value;
    const Segment source = from->Part(value, 1);
    return from->pair->Post({.kind = kind,
                             .from = {&source, 1},
                             .remote_address = to->Address(value),
                             .remote_key = to->region->remote_key()});
  };
  for (const uint8_t value : {2, 3}) ASSERT_TRUE(write(value, SendWork::Kind::kWrite).ok());
  ASSERT_TRUE(a->NextSend().ok());  // which says nothing of the other end's memory
  EXPECT_EQ(b->Memory(2, 1)[0], 0);
  ASSERT_TRUE(write(4, SendWork::Kind::kWriteWithImmediate).ok());
  ASSERT_TRUE(b->NextReceive().ok());
  for (const uint8_t value : {2, 3, 4}) EXPECT_EQ(b->Memory(value, 1)[0], value);
}

TEST_F(Fabric, UnsignalledSendsHoldTheirPlaces) {
  MakeFabric();
  const auto [a, b] = Connect(PatientOptions(4));
  const auto post = [end = a](bool signalled) {
    return end->pair->Post({.kind = SendWork::Kind::kWrite, .signalled = signalled});
  };
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(post(i == 2).ok());
  EXPECT_EQ(post(true).code(), absl::StatusCode::kResourceExhausted);
  ASSERT_TRUE(a->NextSend().ok());  // and with it the two before it
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(post(true).ok());
  EXPECT_EQ(post(true).code(), absl::StatusCode::kResourceExhausted);
}

TEST_F(Fabric, PairsOvertakeEachOtherAndKeepTheirOwnOrder) {
  constexpr uint64_t kPairs = 6, kMessages = 6;
  MakeFabric({.longest_delay = absl::Milliseconds(2), .seed = 3});
  std::vector<TestEnd*> from, to;
  for (uint64_t i = 0; i < kPairs; ++i) {
    const auto [a, b] = Connect();
    from.push_back(a);
    to.push_back(b);
    for (uint64_t message = 0; message < kMessages; ++message) b->Receive(message, message, 1);
  }
  for (uint64_t message = 0; message < kMessages; ++message) {
    for (TestEnd* end : from) {
      const Segment source = end->Part(message, 1);
      end->Memory(message, 1)[0] = static_cast<uint8_t>(message + 1);
      ASSERT_TRUE(end->pair->Post({.id = message, .from = {&source, 1}}).ok());
    }
  }
  for (uint64_t message = 0; message < kMessages; ++message) {
    for (uint64_t i = 0; i < kPairs; ++i) {
      EXPECT_EQ(from[i]->NextSend().id, message);
      EXPECT_EQ(to[i]->NextReceive().id, message);
      EXPECT_EQ(to[i]->Memory(message, 1)[0], message + 1);
    }
  }
}

TEST_F(Fabric, ADeviceThatFailsGivesEverythingBackWithAnEvent) {
  MakeFabric();
  const auto [a, b] = Connect(Impatient());
  b->Receive(1, 0, 64);
  fabric_->FailDevice("b");
  EXPECT_EQ(context_b_->NextEvent().value()->kind, DeviceEvent::Kind::kDeviceFailed);
  EXPECT_EQ(b->NextReceive().status, WorkStatus::kFlushed);
  ASSERT_TRUE(a->pair->Post({.kind = SendWork::Kind::kWrite}).ok());
  EXPECT_EQ(a->NextSend().status, WorkStatus::kRetriesExceeded);
}

TEST_F(Fabric, AQueueThatIsTooShortIsAnEvent) {
  MakeFabric();
  const ChosenPort port =
      ChoosePort(DescribeDevices(*fabric_->verbs()).value(), {.port = "a"}).value();
  const auto queue = CompletionQueue::Make(context_a_, 2, nullptr).value();
  const auto pair = QueuePair::Make(context_a_, port, queue, queue, PatientOptions(8)).value();
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(pair->PostReceive(i, nullptr).ok());
  ASSERT_TRUE(pair->Flush().ok());
  EXPECT_EQ(context_a_->NextEvent().value()->kind, DeviceEvent::Kind::kQueueOverrun);
}

TEST_F(Fabric, OptionsOutOfRangeAreRefused) {
  MakeFabric();
  const auto devices = DescribeDevices(*fabric_->verbs()).value();
  const ChosenPort port = ChoosePort(devices, {.port = "a"}).value();
  const auto queue = CompletionQueue::Make(context_a_, 8, nullptr).value();
  const auto code_of = [&](void (*change)(QueuePairOptions&)) {
    QueuePairOptions options = PatientOptions(4);
    change(options);
    return QueuePair::Make(context_a_, port, queue, queue, options).status().code();
  };
  constexpr auto kInvalid = absl::StatusCode::kInvalidArgument;
  EXPECT_EQ(code_of([](QueuePairOptions& o) { o.retries = 7; }), kInvalid);
  EXPECT_EQ(code_of([](QueuePairOptions& o) { o.receiver_retries = 7; }), kInvalid);
  EXPECT_EQ(code_of([](QueuePairOptions& o) { o.ack_timeout = absl::ZeroDuration(); }), kInvalid);
  EXPECT_EQ(code_of([](QueuePairOptions& o) { o.first_packet = 1 << 24; }), kInvalid);
  EXPECT_EQ(code_of([](QueuePairOptions& o) { o.sends = 1 << 21; }),
            absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(code_of([](QueuePairOptions&) {}), absl::StatusCode::kOk);
}

TEST_F(Fabric, DevicesThatCannotBeOpenedSayWhy) {
  MakeFabric();
  DeviceDescription closed = FakeDevice("c", "10.0.0.3");
  closed.problem = "no access";
  const auto verbs = FakeFabric({closed}).verbs();
  EXPECT_EQ(Context::Open(verbs, "c").status().code(), absl::StatusCode::kPermissionDenied);
  EXPECT_EQ(Context::Open(verbs, "d").status().code(), absl::StatusCode::kNotFound);
  EXPECT_THAT(DescribeDevices(*verbs).value()[0].problem, ::testing::HasSubstr("/dev/infiniband"));
}

}  // namespace
}  // namespace gg::rdma
