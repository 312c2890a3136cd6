// SPDX-License-Identifier: Apache-2.0
#include "files/channel.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>

#include "absl/time/clock.h"
#include "core/clock.h"
#include "files/artifact.h"
#include "platform/pause.h"
#include "proto/version.h"

namespace gg {
namespace {

// A heartbeat never queues behind more than about this.
constexpr absl::Duration kChunkTime = absl::Milliseconds(500);
constexpr absl::Duration kChunkTimeout = absl::Seconds(60);
constexpr absl::Duration kTransferSlice = absl::Milliseconds(100);
constexpr absl::Duration kOutageNotice = absl::Seconds(10);

std::shared_ptr<grpc::Channel> ConnectForFiles(const FileClientOptions& options) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetMaxReceiveMessageSize(2 * kMaxListBytes);
  return grpc::CreateCustomChannel(options.coordinator,
                                   options.tls == nullptr
                                       ? grpc::InsecureChannelCredentials()
                                       : options.tls->ForClient(Role::kCoordinator, ""),
                                   arguments);
}

}  // namespace

absl::Status BucketOutage::OnFailure(const absl::Status& why, const FileClientOptions& options) {
  MutexLock lock(&mu_);
  const absl::Time now = RealClock().Now();
  since_ = std::min(since_, now);
  const absl::Duration limit = std::min(limit_, options.timeout);
  const std::string timeout = absl::FormatDuration(limit);
  if (now - since_ >= limit)
    return absl::UnavailableError(absl::StrCat("no success in ", timeout, ": ", why.message()));
  if (now - since_ >= kOutageNotice && warnings_.emplace(why.message()).second)
    options.warn(Annotate(why, "a transfer is held up, and keeps trying for up to " + timeout));
  return absl::OkStatus();
}

void BucketOutage::OnSuccess() {
  MutexLock lock(&mu_);
  since_ = absl::InfiniteFuture();
}

absl::Status FileChannel::Pause(absl::Duration time) const {
  for (; time > absl::ZeroDuration(); time -= kTransferSlice) {
    GG_RETURN_IF_ERROR(options_.may_continue());
    PauseFor(std::min(time, kTransferSlice));
  }
  return absl::OkStatus();
}

void FileChannel::FitChunk(uint64_t moved_bytes) {
  // At most twice as much, since a link's burst allowance makes small chunks look fast.
  const double factor = std::min(2.0, absl::FDivDuration(kChunkTime, call_time_));
  const auto fits = static_cast<uint64_t>(static_cast<double>(moved_bytes) * factor);
  // The short last chunk of a block says nothing against the present size.
  chunk_bytes_ = std::clamp(fits, factor > 1 ? chunk_bytes_ : kMinChunkBytes, kMaxChunkBytes);
}

absl::Status FileChannel::Attempt(StartCall start, grpc::Status& ended) {
  if (stub_ == nullptr) stub_ = gossipgrad::v1::FileService::NewStub(ConnectForFiles(options_));
  const absl::Time began = RealClock().Now();
  grpc::CompletionQueue queue;
  grpc::ClientContext context;
  NameProtocol(context);
  context.set_deadline(absl::ToChronoTime(absl::Now() + std::min(kChunkTimeout, options_.timeout)));
  start(context, queue, ended);
  absl::Status stopped = options_.may_continue();
  void* tag = nullptr;
  bool ok = false;
  while (queue.AsyncNext(&tag, &ok, absl::ToChronoTime(absl::Now() + kTransferSlice)) ==
         grpc::CompletionQueue::TIMEOUT) {
    stopped.Update(options_.may_continue());
    if (!stopped.ok()) context.TryCancel();
  }
  call_time_ = RealClock().Now() - began;
  return stopped;
}

absl::Status FileChannel::Repeat(StartCall start) {
  BucketOutage outage;
  for (const absl::Time deadline = RealClock().Now() + options_.timeout;;) {
    grpc::Status ended;
    GG_RETURN_IF_ERROR(Attempt(start, ended));
    absl::Status status(static_cast<absl::StatusCode>(ended.error_code()), ended.error_message());
    if (absl::IsAborted(status)) {
      GG_RETURN_IF_ERROR(outage.OnFailure(status, options_));
    } else if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) &&
               !absl::IsCancelled(status)) {
      return status;
    } else if (RealClock().Now() >= deadline) {
      return absl::UnavailableError(
          absl::StrCat("the coordinator at ", options_.coordinator, " has not answered for ",
                       absl::FormatDuration(options_.timeout), ": ", status.message()));
    }
    stub_ = nullptr;  // The connection may have died without a word.
    GG_RETURN_IF_ERROR(Pause(absl::Seconds(1)));
  }
}

}  // namespace gg
