// SPDX-License-Identifier: Apache-2.0
#include "rdma/context.h"

#include <cerrno>

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "rdma/device_calls.h"

namespace gg::rdma {
namespace {

DeviceEvent EventOf(const ibv_async_event& event) {
  using Kind = DeviceEvent::Kind;
  DeviceEvent out;
  const auto of_port = [&](Kind kind) {
    out.kind = kind;
    out.port = event.element.port_num;
    return out;
  };
  switch (event.event_type) {
    case IBV_EVENT_PORT_ERR:
      return of_port(Kind::kPortDown);
    case IBV_EVENT_PORT_ACTIVE:
      return of_port(Kind::kPortUp);
    case IBV_EVENT_GID_CHANGE:
    case IBV_EVENT_LID_CHANGE:
    case IBV_EVENT_PKEY_CHANGE:
      return of_port(Kind::kAddressesChanged);
    case IBV_EVENT_DEVICE_FATAL:
      out.kind = Kind::kDeviceFailed;
      return out;
    case IBV_EVENT_CQ_ERR:
      out.kind = Kind::kQueueOverrun;
      return out;
    case IBV_EVENT_QP_FATAL:
    case IBV_EVENT_QP_REQ_ERR:
    case IBV_EVENT_QP_ACCESS_ERR:
      out.kind = Kind::kQueuePairFailed;
      out.queue_pair = event.element.qp->qp_num;
      return out;
    default:
      return out;
  }
}

}  // namespace

absl::StatusOr<std::shared_ptr<Context>> Context::Open(std::shared_ptr<const VerbsTable> verbs,
                                                       const std::string& device,
                                                       bool relaxed_ordering) {
  absl::StatusOr<ibv_context*> opened =
      absl::NotFoundError(absl::StrCat("there is no RDMA device ", device));
  GG_RETURN_IF_ERROR(ForEachDevice(*verbs, [&](ibv_device* candidate, absl::string_view name) {
    if (name == device) opened = OpenDevice(*verbs, candidate, name);
  }));
  if (!opened.ok()) return opened.status();
  const std::shared_ptr<Context> context =
      absl::WrapUnique(new Context(std::move(verbs), device, *opened, relaxed_ordering));
  GG_RETURN_IF_ERROR(SetNonBlocking(context->events_fd()));
  GG_ASSIGN_OR_RETURN(const ibv_device_attr attributes,
                      QueryDevice(context->verbs(), context->get()));
  context->limits_ = LimitsOf(attributes);
  context->domain_ = context->verbs().alloc_pd(context->get());
  if (context->domain_ == nullptr) {
    return VerbsError(errno, absl::StrCat("protection domain of ", device));
  }
  return context;
}

Context::~Context() {
  if (domain_ != nullptr) verbs_->dealloc_pd(domain_);
  verbs_->close_device(context_);
}

absl::StatusOr<DeviceDescription> Context::Describe() const {
  DeviceDescription description;
  description.name = device_;
  GG_RETURN_IF_ERROR(DescribeOpened(*verbs_, context_, description));
  return description;
}

int Context::events_fd() const {
  return context_->async_fd;
}

absl::StatusOr<std::optional<DeviceEvent>> Context::NextEvent() {
  ibv_async_event event{};
  if (verbs_->get_async_event(context_, &event) != 0) {
    if (errno == EAGAIN || errno == EINTR) return std::nullopt;
    return VerbsError(errno, absl::StrCat("events of ", device_));
  }
  const DeviceEvent out = EventOf(event);
  // At once: what the event is about cannot be destroyed before.
  verbs_->ack_async_event(&event);
  return out;
}

}  // namespace gg::rdma
