// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/device.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "rdma/memlock.h"
#include "worker/transport/verbs/connection.h"

namespace gg::verbs {
namespace {

constexpr size_t kLargestSlot = 256 << 10;  // so that copying one and sending another overlap
// A record and a small message. Each place of a queue of sends grows with it.
constexpr uint32_t kWantedInlineBytes = 128;
constexpr size_t kFrameAlignment = 64;

}  // namespace

absl::StatusOr<std::unique_ptr<Device>> Device::Open(const VerbsTransportOptions& options,
                                                     const rdma::ChosenPort& port, int rails) {
  auto device = absl::WrapUnique(new Device(options, port, rails));
  GG_RETURN_IF_ERROR(Annotate(device->Start(), absl::StrCat("RDMA device ", port.device)));
  return device;
}

absl::Status Device::Start() {
  if (options_.connections < 1 || options_.eager_bytes > options_.staging_bytes ||
      options_.staging_bytes < kLargestSlot) {
    return absl::InvalidArgumentError(absl::StrCat("it takes a connection and ", kLargestSlot,
                                                   " bytes of staging memory at least"));
  }
  GG_ASSIGN_OR_RETURN(context_,
                      rdma::Context::Open(options_.verbs, port_.device, options_.relaxed_ordering));
  // Twice as many connections: while one is being closed, the next may be there.
  GG_ASSIGN_OR_RETURN(depths_, rdma::DeriveQueueDepths({.connections = 2 * options_.connections,
                                                        .credits = buffers_,
                                                        .plain_writes = kWrites},
                                                       context_->limits()));
  GG_ASSIGN_OR_RETURN(channel_, rdma::CompletionChannel::Make(context_));
  GG_ASSIGN_OR_RETURN(completions_,
                      rdma::CompletionQueue::Make(context_, depths_.completions, channel_));
  GG_RETURN_IF_ERROR(
      rdma::CheckMemlock(rdma::RaiseMemlock(), 2 * uint64_t{options_.staging_bytes}));
  const size_t slot = std::min(kLargestSlot, std::max<size_t>(options_.base.chunk_bytes, 4096));
  for (const auto& [pool, access] : {std::pair(&sending_, rdma::Access::kLocal),
                                     std::pair(&receiving_, rdma::Access::kRemoteWrite)}) {
    GG_ASSIGN_OR_RETURN(RegisteredBlock block,
                        RegisteredBlock::Make(context_, options_.staging_bytes, access));
    *pool = std::make_unique<SlotPool>(std::move(block), slot);
  }
  longest_write_ = std::min(
      {kLongestWrite, options_.base.chunk_bytes, size_t{port_.port.longest_message_bytes}});
  return absl::OkStatus();
}

Connection* Device::Find(uint32_t serial) const {
  const auto found = connections_.find(serial);
  return found == connections_.end() ? nullptr : found->second;
}

uint32_t Device::Add(Connection* connection) {
  connections_.emplace(++last_serial_, connection);
  return last_serial_;
}

absl::Status Device::CheckRoom(const ConnectionOwner& asking) {
  if (!down_.ok()) return down_;
  if (!address_.ok()) RefreshAddress();  // a query may have failed, and then no event follows
  if (!address_.ok()) return address_;
  const auto most = static_cast<size_t>(options_.connections);
  size_t used = 0;  // those that are being closed make room
  ConnectionOwner* idle = nullptr;
  std::pair<bool, absl::Time> since;  // the larger, the more is it needed
  for (const auto& [serial, connection] : connections_) {
    if (connection->draining()) continue;
    ++used;
    ConnectionOwner* const owner = connection->owner();
    const std::pair need(owner->IsAhead(), connection->last_used());
    if (!owner->IsIdle() || (need.first && asking.IsAhead())) continue;
    if (idle != nullptr && need >= since) continue;
    idle = owner;
    since = need;
  }
  if (used >= most && idle != nullptr) {
    idle->CloseForOthers();
    --used;
  }
  if (used < most && connections_.size() < 2 * most) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("all ", options_.connections, " RDMA connections of this worker are busy"));
}

absl::StatusOr<std::unique_ptr<rdma::QueuePair>> Device::MakeQueuePair() {
  const auto make = [this](uint32_t inline_bytes) {
    return rdma::QueuePair::Make(context_, port_, completions_, completions_,
                                 {.sends = depths_.sends,
                                  .receives = depths_.receives,
                                  .segments = 1,
                                  .inline_bytes = inline_bytes,
                                  .first_packet = (last_serial_ * 0x9E3779u) & 0xffffff,
                                  .ack_timeout = options_.ack_timeout});
  };
  // No attribute of a device says how much it takes inline: one has to try.
  if (auto pair = make(kWantedInlineBytes); pair.ok()) return pair;
  return make(kRecordBytes);
}

size_t Device::frame_bytes() const {
  return (kRecordBytes + options_.eager_bytes + kFrameAlignment - 1) / kFrameAlignment *
         kFrameAlignment;
}

absl::StatusOr<RegisteredBlock> Device::MakeBlock() const {
  return RegisteredBlock::Make(context_, (buffers_ + kCredits) * frame_bytes(),
                               rdma::Access::kLocal);
}

void Device::AddToPool(RegisteredBlock block) {
  ++pool_size_;
  pool_.push_back(std::move(block));
}

absl::StatusOr<RegisteredBlock> Device::TakeBlock() {
  if (pool_.empty()) return MakeBlock();
  RegisteredBlock block = std::move(pool_.back());
  pool_.pop_back();
  return block;
}

void Device::GiveBlock(RegisteredBlock block) {
  if (pool_.size() < pool_size_) pool_.push_back(std::move(block));
}

void Device::TellNotRegistered(const absl::Status& why) {
  if (std::exchange(told_not_registered_, true) || options_.not_registered == nullptr) return;
  options_.not_registered(why);
}

bool Device::Poll(absl::FunctionRef<void()> awake) {
  std::array<rdma::Completion, 16> batch;
  const absl::StatusOr<size_t> taken = completions_->Poll(absl::MakeSpan(batch));
  if (!taken.ok()) {
    if (!failed_) GoDown(taken.status());
    failed_ = true;
    return false;
  }
  if (*taken == 0) return false;
  awake();
  const absl::Span<const rdma::Completion> news(batch.data(), *taken);
  // An event says better than its consequences what has happened.
  if (!std::ranges::all_of(news, &rdma::Completion::ok)) HandleEvents();
  for (size_t i = 0; i < *taken; ++i) {
    const rdma::WorkStatus status = batch[i].status;
    if (!batch[i].ok() && status != rdma::WorkStatus::kFlushed && options_.request_failed) {
      options_.request_failed(status);
    }
    if (Connection* const connection = Find(static_cast<uint32_t>(batch[i].id >> 32));
        connection != nullptr) {
      connection->OnCompletion(batch[i]);
    }
  }
  return true;
}

void Device::Arm() {
  if (const absl::Status status = completions_->Arm(); !status.ok() && !failed_) {
    failed_ = true;
    GoDown(status);
  }
}

std::array<int, 2> Device::fds() const {
  // What has failed is readable for ever.
  return failed_ ? std::array{-1, -1} : std::array{channel_->fd(), context_->events_fd()};
}

void Device::HandleEvents() {
  absl::Status status = channel_->Drain();
  while (status.ok()) {
    const auto event = context_->NextEvent();
    status = event.status();
    if (!event.ok() || !event->has_value()) break;
    Handle(**event);
  }
  if (status.ok() || failed_) return;
  failed_ = true;
  GoDown(status);
}

void Device::Handle(const rdma::DeviceEvent& event) {
  using Kind = rdma::DeviceEvent::Kind;
  const bool this_port = event.port == port_.port.number;
  switch (event.kind) {
    case Kind::kPortDown:
      if (this_port && !failed_) {
        GoDown(absl::UnavailableError(absl::StrCat("the port of ", name(), " is down")));
      }
      return;
    case Kind::kPortUp:
      if (this_port && !failed_) down_ = absl::OkStatus();
      [[fallthrough]];
    case Kind::kAddressesChanged:
      if (this_port && down_.ok()) RefreshAddress();
      return;
    case Kind::kDeviceFailed:
    case Kind::kQueueOverrun:
      failed_ = true;
      return GoDown(absl::UnavailableError(absl::StrCat(name(), " has failed: see dmesg")));
    case Kind::kQueuePairFailed:
      for (const auto& [serial, connection] : connections_) {
        if (connection->local().queue_pair == event.queue_pair) {
          connection->Fail(absl::UnavailableError("the device has ended the connection"));
        }
      }
      return;
    case Kind::kOther:
      return;
  }
}

void Device::RefreshAddress() {
  const absl::StatusOr<rdma::DeviceDescription> device = context_->Describe();
  const absl::StatusOr<rdma::ChosenPort> port =
      device.ok() ? rdma::ChooseAgain(*device, port_) : device.status();
  address_ = port.status();
  absl::Status why = address_;
  if (port.ok()) {
    if (port->gid.gid != port_.gid.gid || port->gid.index != port_.gid.index ||
        port->port.lid != port_.port.lid || port->pkey_index != port_.pkey_index) {
      why = absl::UnavailableError(absl::StrCat("the address of ", name(), " has changed"));
    }
    // Not all of it: other threads read the name.
    port_.port = port->port;
    port_.gid = port->gid;
    port_.pkey_index = port->pkey_index;
  }
  if (why.ok()) return;
  for (const auto& [serial, connection] : connections_) connection->Fail(why);
}

void Device::GoDown(absl::Status why) {
  down_ = std::move(why);
  for (const auto& [serial, connection] : connections_) connection->Fail(down_);
}

}  // namespace gg::verbs
