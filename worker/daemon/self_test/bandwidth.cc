// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/self_test/bandwidth.h"

#include <cstring>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "kernels/check/fill.h"
#include "worker/transport/grpc/grpc_transport.h"

namespace gg {
namespace {

constexpr size_t kRoundBytes = 32 << 20, kMessageBytes = 4 << 20;
constexpr absl::Duration kMeasureTime = absl::Milliseconds(200), kRoundTimeout = absl::Seconds(30);

// `move` moves kRoundBytes. `check` follows each round, outside the measured time.
absl::StatusOr<double> MeasureRounds(absl::FunctionRef<absl::Status()> move,
                                     absl::FunctionRef<absl::Status()> check) {
  absl::Duration spent;
  double bytes = 0;
  const absl::Time begin = RealClock().Now();
  for (int round = 0; round < 3 || RealClock().Now() - begin < kMeasureTime; ++round) {
    const absl::Time start = RealClock().Now();
    GG_RETURN_IF_ERROR(move());
    if (round > 0) {
      spent += RealClock().Now() - start;
      bytes += kRoundBytes;
    }
    GG_RETURN_IF_ERROR(check());
  }
  return bytes / absl::ToDoubleSeconds(spent);
}

// Clears `got`, so that the next round has to deliver the bytes again.
absl::Status CompareAndClear(const void* sent, void* got) {
  if (std::memcmp(sent, got, kRoundBytes) != 0) {
    return absl::DataLossError("the bytes that arrived differ from those that were sent");
  }
  std::memset(got, 0, kRoundBytes);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<CopyRates> MeasureCopies(Device& device) {
  GG_ASSIGN_OR_RETURN(const auto sent, device.AllocateShared(kRoundBytes));
  GG_ASSIGN_OR_RETURN(const auto there, device.Allocate(kRoundBytes));
  GG_ASSIGN_OR_RETURN(const auto got, device.AllocateShared(kRoundBytes));
  GG_ASSIGN_OR_RETURN(const auto stream, device.MakeStream());
  Fill("bandwidth", 1, sent->floats());
  const auto copy = [&](Buffer& from, Buffer& to) -> absl::Status {
    GG_RETURN_IF_ERROR(device.CopyBytes(*stream, from.data(), to.data(), kRoundBytes));
    return stream->Synchronize();
  };
  CopyRates rates;
  GG_ASSIGN_OR_RETURN(rates.to_device, MeasureRounds([&] { return copy(*sent, *there); },
                                                     [] { return absl::OkStatus(); }));
  GG_ASSIGN_OR_RETURN(rates.to_host,
                      MeasureRounds([&] { return copy(*there, *got); },
                                    [&] { return CompareAndClear(sent->data(), got->data()); }));
  return rates;
}

absl::StatusOr<LinkRate> MeasureLink(bool shared_memory) {
  // Declared before the groups, whose destructors end the operations that use them.
  const std::vector<float> sent = Filled("bandwidth", kRoundBytes / sizeof(float));
  std::vector<uint8_t> got(kRoundBytes);
  struct Pending {
    Monitor monitor;
    size_t count ABSL_GUARDED_BY(monitor.mu) = 0;
    absl::Status status ABSL_GUARDED_BY(monitor.mu);
  } pending;
  const auto done = [&pending](const absl::Status& status) {
    MutexLock lock(&pending.monitor.mu);
    --pending.count;
    pending.status.Update(status);
    pending.monitor.changed.NotifyAll();
  };

  GrpcTransportOptions options;
  options.same_host_unix_socket = options.shared_memory = shared_memory;
  GG_ASSIGN_OR_RETURN(const auto first, MakeGrpcTransport(options));
  GG_ASSIGN_OR_RETURN(const auto second, MakeGrpcTransport(options));
  const View view{1, {{"sender", first->local_address()}, {"receiver", second->local_address()}}};
  GG_ASSIGN_OR_RETURN(const auto sender, first->Join("self-test", view, 0));
  GG_ASSIGN_OR_RETURN(const auto receiver, second->Join("self-test", view, 1));

  uint64_t step = 0;
  const auto move = [&]() -> absl::Status {
    {
      MutexLock lock(&pending.monitor.mu);
      pending.count = 2 * kRoundBytes / kMessageBytes;
    }
    for (size_t at = 0; at < kRoundBytes; at += kMessageBytes) {
      const Tag tag = {Channel::kExchange, step++, 0};
      receiver->Recv(0, tag, {got.data() + at, kMessageBytes}, done);
      sender->Send(1, tag, {reinterpret_cast<const uint8_t*>(sent.data()) + at, kMessageBytes},
                   done);
    }
    MutexLock lock(&pending.monitor.mu);
    const auto ended = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return pending.count == 0 || !pending.status.ok();
    };
    if (RealClock().Await(pending.monitor, ended, RealClock().Now() + kRoundTimeout)) {
      return pending.status;
    }
    return absl::DeadlineExceededError(absl::StrCat("the receiver did not get all messages within ",
                                                    absl::FormatDuration(kRoundTimeout)));
  };
  GG_ASSIGN_OR_RETURN(const double rate, MeasureRounds(move, [&] {
                        return CompareAndClear(sent.data(), got.data());
                      }));
  return LinkRate{rate, sender->DescribePeer(1)};
}

}  // namespace gg
