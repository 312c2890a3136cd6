// SPDX-License-Identifier: Apache-2.0
#include "rdma/queue_pair.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "rdma/device_calls.h"

namespace gg::rdma {
namespace {

constexpr int kMostSegments = 8;
constexpr int kMostRetries = 6;
constexpr uint8_t kReceiverNotReadyTimer = 12;  // verbs' code for 0.64 ms
constexpr uint8_t kHopLimit = 64;

// The smallest n with 4.096 us * 2^n >= timeout; 0 would mean "wait for ever".
uint8_t TimeoutCode(absl::Duration timeout) {
  uint8_t code = 1;
  while (code < 31 && AckTimeoutOf(code) < timeout) ++code;
  return code;
}

absl::Status CheckOptions(const QueuePairOptions& options, const Context& context) {
  const DeviceLimits& limits = context.limits();
  if (options.sends < 1 || options.receives < 1 || options.segments < 1 ||
      options.segments > kMostSegments || options.first_packet >> 24 != 0) {
    return absl::InvalidArgumentError("queue pair: depths, segments or first packet out of range");
  }
  if (options.retries < 0 || options.retries > kMostRetries || options.receiver_retries < 0 ||
      options.receiver_retries > kMostRetries || options.ack_timeout <= absl::ZeroDuration()) {
    return absl::InvalidArgumentError("queue pair: retries must be 0 to 6, and timeouts above 0");
  }
  if (std::max(options.sends, options.receives) > limits.queue_depth ||
      options.segments > limits.segments) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "queue pair: ", context.device(), " takes ", limits.queue_depth,
        " requests in a queue and ", limits.segments, " segments in a request, ",
        std::max(options.sends, options.receives), " and ", options.segments, " are wanted"));
  }
  return absl::OkStatus();
}

ibv_sge ToSge(const Segment& segment) {
  return {reinterpret_cast<uint64_t>(segment.data), segment.bytes, segment.key};
}

ibv_wr_opcode OpcodeOf(SendWork::Kind kind) {
  switch (kind) {
    case SendWork::Kind::kWrite:
      return IBV_WR_RDMA_WRITE;
    case SendWork::Kind::kWriteWithImmediate:
      return IBV_WR_RDMA_WRITE_WITH_IMM;
    case SendWork::Kind::kSend:
      break;
  }
  return IBV_WR_SEND;
}

// An end without a GID is taken to be in the same subnet.
bool CrossesRouter(const Endpoint& local, const Endpoint& remote) {
  return local.link == Link::kInfiniBand && !IsZero(local.gid) && !IsZero(remote.gid) &&
         !SameInfiniBandSubnet(local.gid, remote.gid);
}

// What modify_qp says when the kernel finds no way to the peer.
absl::string_view ConnectAdvice(int error) {
  switch (std::abs(error)) {
    case ETIMEDOUT:
    case EHOSTUNREACH:
    case ENETUNREACH:
      return ": no route to its address: check ip route, and whether it answers ping";
    case EINVAL:
    case ENODATA:
    case ENODEV:
      return ": this port may have lost its address (GID): check ip address and --rdma-gid-index";
    default:
      return "";
  }
}

}  // namespace

QueuePair::QueuePair(std::shared_ptr<Context> context, std::shared_ptr<CompletionQueue> sends,
                     std::shared_ptr<CompletionQueue> receives, ibv_qp* pair,
                     const ChosenPort& port, const QueuePairOptions& options)
    : context_(std::move(context)),
      sends_(std::move(sends)),
      receives_(std::move(receives)),
      pair_(pair),
      port_(port.port.number),
      gid_index_(port.gid.index),
      pkey_index_(port.pkey_index),
      traffic_class_(static_cast<uint8_t>(port.wish.fabric.traffic_class.value_or(0))),
      service_level_(static_cast<uint8_t>(port.wish.fabric.service_level.value_or(0))),
      longest_message_bytes_(port.port.longest_message_bytes),
      options_(options) {
  local_.queue_pair = pair->qp_num;
  local_.first_packet = options.first_packet;
  local_.link = port.port.link;
  local_.mtu_bytes = port.port.mtu_bytes;
  local_.gid = port.gid.gid;
  if (local_.link == Link::kInfiniBand) {
    local_.lid = port.port.lid;
    local_.needs_grh = port.port.needs_grh;
  }
}

absl::StatusOr<std::unique_ptr<QueuePair>> QueuePair::Make(
    std::shared_ptr<Context> context, const ChosenPort& port,
    std::shared_ptr<CompletionQueue> sends, std::shared_ptr<CompletionQueue> receives,
    const QueuePairOptions& options) {
  GG_RETURN_IF_ERROR(CheckOptions(options, *context));
  ibv_qp_init_attr attributes{};
  attributes.send_cq = sends->get();
  attributes.recv_cq = receives->get();
  attributes.qp_type = IBV_QPT_RC;
  attributes.cap.max_send_wr = options.sends;
  attributes.cap.max_recv_wr = options.receives;
  attributes.cap.max_send_sge = options.segments;
  attributes.cap.max_recv_sge = 1;
  attributes.cap.max_inline_data = options.inline_bytes;
  errno = 0;
  ibv_qp* const made = context->verbs().create_qp(context->domain(), &attributes);
  if (made == nullptr) {
    return VerbsError(errno, absl::StrCat("queue pair with ", context->device(), " (",
                                          options.sends, " sends, ", options.receives,
                                          " receives, ", options.inline_bytes, " bytes inline)"));
  }
  auto pair = absl::WrapUnique(new QueuePair(std::move(context), std::move(sends),
                                             std::move(receives), made, port, options));
  pair->inline_bytes_ = attributes.cap.max_inline_data;
  GG_RETURN_IF_ERROR(pair->Initialise());
  return pair;
}

QueuePair::~QueuePair() {
  context_->verbs().destroy_qp(pair_);
}

absl::Status QueuePair::Initialise() {
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_INIT;
  attributes.port_num = static_cast<uint8_t>(port_);
  attributes.pkey_index = static_cast<uint16_t>(pkey_index_);
  attributes.qp_access_flags = IBV_ACCESS_REMOTE_WRITE;
  const int error = context_->verbs().modify_qp(
      pair_, &attributes, IBV_QP_STATE | IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS);
  return error == 0 ? absl::OkStatus() : VerbsError(error, "new queue pair");
}

absl::Status QueuePair::Connect(const Endpoint& remote) {
  const std::string what = absl::StrCat("connecting to ", remote.ToString());
  GG_RETURN_IF_ERROR(Annotate(CheckReachable(local_, remote), what));
  if (pair_->state != IBV_QPS_INIT) {
    return absl::FailedPreconditionError(absl::StrCat(what, ": was connected before"));
  }
  GG_RETURN_IF_ERROR(Annotate(ReadyToReceive(remote), what));
  return Annotate(ReadyToSend(), what);
}

absl::Status QueuePair::ReadyToReceive(const Endpoint& remote) {
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_RTR;
  attributes.path_mtu = static_cast<ibv_mtu>(
      __builtin_ctz(std::min(local_.mtu_bytes, remote.mtu_bytes)) - 7);  // 256 is 1
  attributes.dest_qp_num = remote.queue_pair;
  attributes.rq_psn = remote.first_packet;
  attributes.max_dest_rd_atomic = 1;
  attributes.min_rnr_timer = kReceiverNotReadyTimer;
  attributes.ah_attr.port_num = static_cast<uint8_t>(port_);
  attributes.ah_attr.sl = service_level_;
  const bool routed = CrossesRouter(local_, remote);
  const uint16_t floating_lid = routed ? FloatingLid(remote.gid) : 0;
  attributes.ah_attr.dlid = floating_lid != 0 ? floating_lid : remote.lid;
  if (remote.link == Link::kEthernet || routed || local_.needs_grh || remote.needs_grh) {
    attributes.ah_attr.is_global = 1;
    std::copy(remote.gid.begin(), remote.gid.end(), attributes.ah_attr.grh.dgid.raw);
    attributes.ah_attr.grh.sgid_index = static_cast<uint8_t>(gid_index_);
    attributes.ah_attr.grh.hop_limit = kHopLimit;
    attributes.ah_attr.grh.traffic_class = traffic_class_;
  }
  const int error = context_->verbs().modify_qp(
      pair_, &attributes,
      IBV_QP_STATE | IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN | IBV_QP_RQ_PSN |
          IBV_QP_MAX_DEST_RD_ATOMIC | IBV_QP_MIN_RNR_TIMER);
  if (error == 0) return absl::OkStatus();
  return VerbsError(error, absl::StrCat("ready to receive", ConnectAdvice(error)));
}

absl::Status QueuePair::ReadyToSend() {
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_RTS;
  attributes.timeout = TimeoutCode(options_.ack_timeout);
  attributes.retry_cnt = static_cast<uint8_t>(options_.retries);
  attributes.rnr_retry = static_cast<uint8_t>(options_.receiver_retries);
  attributes.sq_psn = local_.first_packet;
  attributes.max_rd_atomic = 1;
  const int error =
      context_->verbs().modify_qp(pair_, &attributes,
                                  IBV_QP_STATE | IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT |
                                      IBV_QP_RNR_RETRY | IBV_QP_SQ_PSN | IBV_QP_MAX_QP_RD_ATOMIC);
  return error == 0 ? absl::OkStatus() : VerbsError(error, "ready to send");
}

absl::Status QueuePair::PostError(int error, absl::string_view queue) const {
  if (std::abs(error) == ENOMEM) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the queue of ", queue, " of queue pair ", local_.queue_pair, " is full"));
  }
  return VerbsError(error, absl::StrCat(queue, " of queue pair ", local_.queue_pair));
}

absl::Status QueuePair::Post(const SendWork& work) {
  std::array<ibv_sge, kMostSegments> segments;
  uint64_t bytes = 0;
  if (work.from.size() > static_cast<size_t>(options_.segments)) {
    return absl::InvalidArgumentError("more segments than the queue pair was made for");
  }
  for (size_t i = 0; i < work.from.size(); ++i) {
    segments[i] = ToSge(work.from[i]);
    bytes += work.from[i].bytes;
  }
  if (bytes > (work.inlined ? inline_bytes_ : longest_message_bytes_)) {
    return absl::InvalidArgumentError(
        absl::StrCat(bytes, " bytes are more than queue pair ", local_.queue_pair,
                     work.inlined ? " sends inline" : " sends at once"));
  }
  ibv_send_wr request{};
  request.wr_id = work.id;
  request.sg_list = segments.data();
  request.num_sge = static_cast<int>(work.from.size());
  request.opcode = OpcodeOf(work.kind);
  request.send_flags =
      (work.signalled ? IBV_SEND_SIGNALED : 0) | (work.inlined ? IBV_SEND_INLINE : 0);
  request.imm_data = htonl(work.immediate);
  if (work.kind != SendWork::Kind::kSend) {
    request.wr.rdma.remote_addr = work.remote_address;
    request.wr.rdma.rkey = work.remote_key;
  }
  ibv_send_wr* refused = nullptr;
  const int error = context_->verbs().post_send(pair_, &request, &refused);
  return error == 0 ? absl::OkStatus() : PostError(error, "sends");
}

absl::Status QueuePair::PostReceive(uint64_t id, const Segment* into) {
  ibv_sge segment{};
  ibv_recv_wr request{};
  request.wr_id = id;
  if (into != nullptr) {
    segment = ToSge(*into);
    request.sg_list = &segment;
    request.num_sge = 1;
  }
  ibv_recv_wr* refused = nullptr;
  const int error = context_->verbs().post_recv(pair_, &request, &refused);
  return error == 0 ? absl::OkStatus() : PostError(error, "receives");
}

absl::Status QueuePair::Flush() {
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_ERR;
  const int error = context_->verbs().modify_qp(pair_, &attributes, IBV_QP_STATE);
  return error == 0 ? absl::OkStatus() : VerbsError(error, "ending a connection");
}

}  // namespace gg::rdma
