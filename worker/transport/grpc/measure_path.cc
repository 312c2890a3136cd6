// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/measure_path.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <string>

#include "absl/time/clock.h"
#include "core/clock.h"
#include "worker/transport/grpc/channel_args.h"
#include "worker/transport/grpc/frame.h"
#include "worker/transport/grpc/tcp_path.h"

namespace gg {
namespace {

constexpr absl::Duration kMeasurePoll = absl::Milliseconds(20);
constexpr absl::Duration kMeasureSilence = absl::Seconds(90);
constexpr int kSlowStartRoundTrips = 12;

// An Exchange call with one operation under way at a time.
class FillingCall {
 public:
  explicit FillingCall(const std::shared_ptr<grpc::Channel>& channel)
      : call_(grpc::GenericStub(channel).PrepareCall(&context_, kExchangeMethod, &queue_)) {
    call_->StartCall(this);
  }

  ~FillingCall() {
    context_.TryCancel();
    grpc::Status ignored;
    call_->Finish(&ignored, this);
    queue_.Shutdown();
    void* tag = nullptr;
    for (bool ok = false; queue_.Next(&tag, &ok);) {
    }
  }

  // Waits briefly for the last operation, and returns whether a Write may follow.
  bool Poll() {
    void* tag = nullptr;
    return queue_.AsyncNext(&tag, &is_open_, absl::ToChronoTime(absl::Now() + kMeasurePoll)) ==
               grpc::CompletionQueue::GOT_EVENT &&
           is_open_;
  }
  void Write(const grpc::ByteBuffer& frame) { call_->Write(frame, this); }
  bool is_open() const { return is_open_; }

 private:
  grpc::CompletionQueue queue_;
  grpc::ClientContext context_;
  const std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call_;
  bool is_open_ = true;
};

}  // namespace

std::optional<PathReport> MeasurePath(const DialTarget& target, const Tls* tls,
                                      absl::Duration duration,
                                      absl::FunctionRef<bool()> is_cancelled) {
  const absl::Time end = RealClock().Now() + duration;
  FillingCall call(grpc::CreateCustomChannel(
      target.uri,
      tls == nullptr ? grpc::InsecureChannelCredentials() : tls->ForClient(Role::kWorker, ""),
      SecuredLinkChannelArguments(duration, kMeasureSilence)));
  const auto continues = [&] {
    return call.is_open() && RealClock().Now() < end && !is_cancelled();
  };
  while (!call.Poll()) {
    if (!continues()) return std::nullopt;
  }
  gossipgrad::v1::Hello hello;
  hello.set_measures(true);
  call.Write(EncodeHello(hello));
  TcpPath path(target, kMeasureSilence);
  path.AdoptAll();
  const grpc::Slice zeros(std::string(kMaxFrameChunkBytes, '\0'));
  const absl::Time warm =
      RealClock().Now() + std::min(kSlowStartRoundTrips * path.round_trip(), duration / 3);
  std::optional<TcpPath> measured;  // Its counters begin after the slow start.
  while (path.is_long() && continues()) {
    if (call.Poll()) call.Write(EncodeChunk({.chunk_bytes = zeros.size()}, zeros));
    const absl::Time now = RealClock().Now();
    if (now >= warm && !measured.has_value()) measured.emplace(target, kMeasureSilence).AdoptAll();
    (measured.has_value() ? *measured : path).Sample(now, /*has_backlog=*/true, /*connections=*/1);
  }
  return measured.has_value() ? measured->meter().Report() : std::nullopt;
}

}  // namespace gg
