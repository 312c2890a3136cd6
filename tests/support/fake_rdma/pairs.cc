// SPDX-License-Identifier: Apache-2.0
//
// Verbs' functions of queue pairs over the fake's objects.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "tests/support/fake_rdma/state.h"

namespace gg::rdma {
namespace {

// Returns 0 or the kernel's error, and binds the pair to its source GID.
int CheckRoute(PairObject& pair, const ibv_ah_attr& route) {
  const PortDescription& port = pair.owner()->owner->description.ports[pair.route.port_num - 1];
  if (route.sl > 15) return EINVAL;
  if (route.is_global == 0) return port.link == Link::kEthernet || port.needs_grh ? EINVAL : 0;
  const auto source = std::ranges::find(port.gids, int{route.grh.sgid_index}, &GidEntry::index);
  if (source == port.gids.end()) return EINVAL;
  pair.source = source->gid;
  return source->own ? 0 : ENODEV;
}

ibv_qp* CreatePair(ibv_pd* domain, ibv_qp_init_attr* attributes) {
  const DeviceDescription& device =
      static_cast<ContextObject*>(domain->context)->owner->description;
  if (device.vendor == kEfaVendor) return Refuse<ibv_qp>(EOPNOTSUPP);
  const DeviceLimits& limits = device.limits;
  const ibv_qp_cap& cap = attributes->cap;
  const uint32_t depth = limits.queue_depth, segments = limits.segments;
  if (attributes->qp_type != IBV_QPT_RC || std::max(cap.max_send_wr, cap.max_recv_wr) > depth ||
      std::max(cap.max_send_sge, cap.max_recv_sge) > segments ||
      cap.max_inline_data > FabricOf(domain->context).options.most_inline_bytes) {
    return Refuse<ibv_qp>(EINVAL);
  }
  FabricState& fabric = FabricOf(domain->context);
  MutexLock lock(&fabric.monitor.mu);
  if (fabric.pairs.size() >= static_cast<size_t>(limits.queue_pairs)) return Refuse<ibv_qp>(ENOMEM);
  auto* const pair = new PairObject;
  pair->context = domain->context;
  pair->pd = domain;
  pair->send_cq = attributes->send_cq;
  pair->recv_cq = attributes->recv_cq;
  pair->qp_type = attributes->qp_type;
  pair->qp_num = fabric.NextNumber();
  pair->cap = cap;
  fabric.pairs[pair->qp_num] = pair;
  ++fabric.live_objects;
  return pair;
}

int DestroyPair(ibv_qp* pair) {
  FabricState& fabric = FabricOf(pair->context);
  MutexLock lock(&fabric.monitor.mu);
  fabric.Settle(*static_cast<PairObject*>(pair)->owner()->owner);
  fabric.pairs.erase(pair->qp_num);
  --fabric.live_objects;
  delete static_cast<PairObject*>(pair);
  return 0;
}

struct Transition {
  ibv_qp_state from, to;
  int needs;  // attributes, all of which must be given
};
constexpr Transition kTransitions[] = {
    {IBV_QPS_RESET, IBV_QPS_INIT, IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS},
    {IBV_QPS_INIT, IBV_QPS_RTR,
     IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN | IBV_QP_RQ_PSN | IBV_QP_MAX_DEST_RD_ATOMIC |
         IBV_QP_MIN_RNR_TIMER},
    {IBV_QPS_RTR, IBV_QPS_RTS,
     IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT | IBV_QP_RNR_RETRY | IBV_QP_SQ_PSN |
         IBV_QP_MAX_QP_RD_ATOMIC},
};

void TakeRoute(PairObject& pair, const ibv_qp_attr& given) {
  ibv_qp_attr& route = pair.route;
  if (given.qp_state == IBV_QPS_INIT) {
    route.port_num = given.port_num;
    route.pkey_index = given.pkey_index;
  } else if (given.qp_state == IBV_QPS_RTR) {
    route.ah_attr = given.ah_attr;
    route.dest_qp_num = given.dest_qp_num;
    route.rq_psn = given.rq_psn;
    route.min_rnr_timer = given.min_rnr_timer;
  } else {
    route.sq_psn = given.sq_psn;
    route.timeout = given.timeout;
    pair.owner()->owner->ack_timeout = given.timeout;
    route.retry_cnt = given.retry_cnt;
    route.rnr_retry = given.rnr_retry;
  }
}

int ModifyPair(ibv_qp* qp, ibv_qp_attr* attributes, int mask) {
  auto& pair = *static_cast<PairObject*>(qp);
  FabricState& fabric = FabricOf(qp->context);
  MutexLock lock(&fabric.monitor.mu);
  if ((mask & IBV_QP_STATE) == 0) return EINVAL;
  if (attributes->qp_state == IBV_QPS_ERR) {
    fabric.BreakPair(pair);
    qp->state = IBV_QPS_ERR;
    return 0;
  }
  for (const Transition& transition : kTransitions) {
    if (transition.from != pair.now || transition.to != attributes->qp_state) continue;
    if ((mask & ~IBV_QP_STATE) != transition.needs) return EINVAL;
    const auto& ports = pair.owner()->owner->description.ports;
    if (transition.to == IBV_QPS_INIT &&
        (attributes->port_num == 0 || attributes->port_num > ports.size() ||
         attributes->pkey_index >= ports[attributes->port_num - 1].pkeys.size())) {
      return EINVAL;
    }
    if (transition.to == IBV_QPS_RTR) {
      if (const int error = CheckRoute(pair, attributes->ah_attr); error != 0) return error;
    }
    TakeRoute(pair, *attributes);
    pair.now = qp->state = attributes->qp_state;
    return 0;
  }
  return EINVAL;
}

int PostSends(ibv_qp* qp, ibv_send_wr* work, ibv_send_wr** refused) {
  auto& pair = *static_cast<PairObject*>(qp);
  FabricState& fabric = FabricOf(qp->context);
  MutexLock lock(&fabric.monitor.mu);
  for (; work != nullptr; work = work->next) {
    *refused = work;
    if (pair.now != IBV_QPS_RTS && pair.now != IBV_QPS_ERR) return EINVAL;
    if (static_cast<uint32_t>(work->num_sge) > pair.cap.max_send_sge) return EINVAL;
    if (static_cast<uint32_t>(pair.send_places) == pair.cap.max_send_wr) return ENOMEM;
    SendRequest request;
    request.id = work->wr_id;
    request.opcode = work->opcode;
    request.signalled = (work->send_flags & IBV_SEND_SIGNALED) != 0;
    request.inlined = (work->send_flags & IBV_SEND_INLINE) != 0;
    request.segments.assign(work->sg_list, work->sg_list + work->num_sge);
    if (request.inlined) {
      for (const ibv_sge& segment : request.segments) {
        const auto* const data = reinterpret_cast<const uint8_t*>(segment.addr);
        request.copy.insert(request.copy.end(), data, data + segment.length);
      }
      if (request.copy.size() > pair.cap.max_inline_data) return EINVAL;
      size_t& longest = pair.owner()->owner->longest_inline_bytes;
      longest = std::max(longest, request.copy.size());
    }
    request.remote_address = work->wr.rdma.remote_addr;
    request.remote_key = work->wr.rdma.rkey;
    request.immediate = work->imm_data;
    request.fails_with = fabric.FailureOfNext();
    request.due = fabric.DueOfNext(pair);
    ++pair.send_places;
    pair.sends.push_back(std::move(request));
    if (pair.now == IBV_QPS_ERR) fabric.BreakPair(pair);
  }
  *refused = nullptr;
  fabric.Progress();
  return 0;
}

int PostReceives(ibv_qp* qp, ibv_recv_wr* work, ibv_recv_wr** refused) {
  auto& pair = *static_cast<PairObject*>(qp);
  FabricState& fabric = FabricOf(qp->context);
  MutexLock lock(&fabric.monitor.mu);
  for (; work != nullptr; work = work->next) {
    *refused = work;
    if (pair.now == IBV_QPS_RESET) return EINVAL;
    if (static_cast<uint32_t>(work->num_sge) > pair.cap.max_recv_sge) return EINVAL;
    if (static_cast<uint32_t>(pair.receive_places) == pair.cap.max_recv_wr) return ENOMEM;
    ++pair.receive_places;
    pair.receives.push_back({work->wr_id, {work->sg_list, work->sg_list + work->num_sge}});
    if (pair.now == IBV_QPS_ERR) fabric.BreakPair(pair);
  }
  *refused = nullptr;
  return 0;
}

}  // namespace

void FillPairFunctions(VerbsTable& table) {
  table.create_qp = &CreatePair;
  table.modify_qp = &ModifyPair;
  table.destroy_qp = &DestroyPair;
  table.post_send = &PostSends;
  table.post_recv = &PostReceives;
}

}  // namespace gg::rdma
