// SPDX-License-Identifier: Apache-2.0
#include "tests/support/rdma_ends.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <cstdio>
#include <cstdlib>

#include "core/clock.h"
#include "tests/support/first_port.h"

namespace gg::rdma {
namespace {

void Must(const absl::Status& status) {
  if (status.ok()) return;
  std::fprintf(stderr, "%s\n", status.ToString().c_str());
  std::abort();
}

template <typename T>
T Must(absl::StatusOr<T> value) {
  Must(value.status());
  return *std::move(value);
}

Endpoint Carried(const Endpoint& endpoint) {
  const std::string bytes = EncodeEndpoint(endpoint);
  return Must(DecodeEndpoint({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()}));
}

}  // namespace

QueuePairOptions PatientOptions(int depth) {
  return {.sends = depth,
          .receives = depth,
          .inline_bytes = 64,
          .first_packet = 0xfffff0,  // its numbers begin anew after 16 packets
          .ack_timeout = absl::Milliseconds(500)};
}

ChosenPort AnyPort(const VerbsTable& verbs) {
  return Must(ChoosePort(Must(DescribeDevices(verbs)), {.port = "*"}));
}

TestEnd::TestEnd(const std::shared_ptr<Context>& context, const ChosenPort& port,
                 const QueuePairOptions& options, size_t memory_bytes)
    : memory_(memory_bytes),
      channel(Must(CompletionChannel::Make(context))),
      sends(Must(CompletionQueue::Make(context, options.sends, channel))),
      receives(Must(CompletionQueue::Make(context, options.receives, channel))),
      region(Must(MemoryRegion::Register(context, absl::MakeSpan(memory_), Access::kRemoteWrite))),
      pair(Must(QueuePair::Make(context, port, sends, receives, options))) {}

void TestEnd::Receive(uint64_t id, size_t offset, size_t bytes) {
  const Segment into = Part(offset, bytes);
  Must(pair->PostReceive(id, &into));
}

Completion TestEnd::Next(CompletionQueue& queue) {
  const absl::Time deadline = RealClock().Now() + absl::Minutes(1);
  Completion completion;
  for (;;) {
    if (Must(queue.Poll({&completion, 1})) == 1) return completion;
    Must(queue.Arm());
    if (Must(queue.Poll({&completion, 1})) == 1) return completion;
    pollfd news{channel->fd(), POLLIN, 0};
    const int64_t left = absl::ToInt64Milliseconds(deadline - RealClock().Now());
    if (left <= 0 || poll(&news, 1, static_cast<int>(left)) <= 0) break;
    Must(channel->Drain());
  }
  ADD_FAILURE() << "no completion in a minute";
  completion.status = WorkStatus::kGeneral;
  return completion;
}

void ConnectEnds(TestEnd& a, TestEnd& b) {
  Must(a.pair->Connect(Carried(b.pair->local())));
  Must(b.pair->Connect(Carried(a.pair->local())));
}

}  // namespace gg::rdma
