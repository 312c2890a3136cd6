// SPDX-License-Identifier: Apache-2.0
#include "tests/support/fake_rdma/state.h"

#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <utility>

namespace gg::rdma {
namespace {

constexpr int kEndless = 7;  // of both retry counters

ibv_wc_opcode CompletedOpcode(ibv_wr_opcode opcode) {
  return opcode == IBV_WR_SEND ? IBV_WC_SEND : IBV_WC_RDMA_WRITE;
}

// Verbs' codes of this timer: 10 us, 20, 30, 40, 60, 80, 120 and so on.
absl::Duration NotReadyTimer(int code) {
  if (code == 0) return absl::Microseconds(655360);
  if (code == 1) return absl::Microseconds(10);
  return absl::Microseconds(code % 2 == 0 ? 10 : 15) * (int64_t{1} << (code / 2));
}

bool HasGid(const PortDescription& port, const uint8_t* gid) {
  return std::ranges::any_of(port.gids, [&](const GidEntry& entry) {
    return std::equal(entry.gid.begin(), entry.gid.end(), gid);
  });
}

// The prefix of GID 0, which has no floating LID in it.
bool OnOneSubnet(const PortDescription& a, const PortDescription& b) {
  return a.gids.empty() || b.gids.empty() ||
         std::memcmp(a.gids.front().gid.data(), b.gids.front().gid.data(), 8) == 0;
}

const PortDescription& PortOf(const PairObject& pair) {
  return pair.owner()->owner->description.ports[pair.route.port_num - 1];
}

// Whether a packet of `from` gets through the fabric, and the port of `to` accepts it.
bool Arrives(const PairObject& from, const PairObject& to, const FakeFabricOptions& options) {
  const PortDescription &source = PortOf(from), &target = PortOf(to);
  const ibv_ah_attr& route = from.route.ah_attr;
  const uint8_t* const gid = route.grh.dgid.raw;
  const bool global = route.is_global != 0;
  if (source.link != target.link || options.service_level.value_or(route.sl) != route.sl) {
    return false;
  }
  if (global &&
      (!HasGid(source, from.source.data()) || !HasGid(target, gid) ||
       options.traffic_class.value_or(route.grh.traffic_class) != route.grh.traffic_class)) {
    return false;
  }
  if (target.link == Link::kEthernet) return true;
  const int ours = source.pkeys[from.route.pkey_index], theirs = target.pkeys[to.route.pkey_index];
  if (((ours ^ theirs) & 0x7fff) != 0 || ((ours | theirs) & 0x8000) == 0) return false;
  if (OnOneSubnet(source, target)) return route.dlid == target.lid && (global || !target.needs_grh);
  return global && route.grh.hop_limit > 1 && route.dlid == (gid[4] << 8 | gid[5]);
}

bool IsOnline(const PairObject& pair) {
  return !pair.owner()->owner->vanished && PortOf(pair).active;
}

}  // namespace

FabricState::FabricState(std::vector<DeviceDescription> descriptions,
                         const FakeFabricOptions& the_options, Clock& clock)
    : options(the_options),
      clock_(clock),
      longest_delay_(the_options.longest_delay),
      rng_(the_options.seed, "fake fabric") {
  for (DeviceDescription& description : descriptions) {
    auto& device = *devices.emplace_back(std::make_unique<DeviceObject>());
    device.fabric = this;
    description.name.copy(device.name, sizeof(device.name) - 1);
    device.description = std::move(description);
  }
  thread_ = std::thread([this] { RunThread(); });
}

FabricState::~FabricState() {
  {
    MutexLock lock(&monitor.mu);
    ending_ = true;
    monitor.changed.NotifyAll();
  }
  thread_.join();
}

DeviceObject* FabricState::FindDevice(absl::string_view name) {
  for (const auto& device : devices) {
    if (device->description.name == name) return device.get();
  }
  return nullptr;
}

void FabricState::RunThread() {
  MutexLock lock(&monitor.mu);
  while (!ending_) {
    Progress();
    absl::Time due = absl::InfiniteFuture();
    NextDue(&due);
    changed_ = false;
    clock_.Await(
        monitor, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu) { return changed_ || ending_; },
        due);
  }
}

PairObject* FabricState::NextDue(absl::Time* due) {
  PairObject* next = nullptr;
  for (const auto& [number, pair] : pairs) {
    if (pair->now != IBV_QPS_RTS || pair->sends.empty() || pair->sends.front().due >= *due)
      continue;
    if (pair->owner()->owner->vanished) continue;
    next = pair;
    *due = pair->sends.front().due;
  }
  return next;
}

void FabricState::Progress() {
  for (;;) {
    absl::Time due = clock_.Now() + absl::Nanoseconds(1);
    PairObject* const pair = NextDue(&due);
    if (pair == nullptr) break;
    Attempt(*pair);
  }
  absl::Time next = absl::InfiniteFuture();
  if (NextDue(&next) == nullptr) return;
  changed_ = true;  // the thread may know of a later time only
  monitor.changed.NotifyAll();
}

absl::Time FabricState::DueOfNext(const PairObject& pair) {
  absl::Time due = clock_.Now();
  if (longest_delay_ > absl::ZeroDuration()) due += longest_delay_ * rng_.Uniform();
  return pair.sends.empty() ? due : std::max(due, pair.sends.back().due);
}

std::optional<WorkStatus> FabricState::FailureOfNext() {
  const auto found = failing_sends.find(posted_sends++);
  if (found == failing_sends.end()) return std::nullopt;
  return found->second;
}

PairObject* FabricState::PeerOf(const PairObject& pair) {
  const auto found = pairs.find(pair.route.dest_qp_num);
  if (found == pairs.end() || !IsOnline(pair)) return nullptr;
  PairObject* const peer = found->second;
  // A pair that is not connected, connected to another, or broken drops what it gets.
  const bool listens = peer->now == IBV_QPS_RTR || peer->now == IBV_QPS_RTS;
  if (!listens || peer->route.dest_qp_num != pair.qp_num || !IsOnline(*peer)) return nullptr;
  if (peer->route.rq_psn != pair.route.sq_psn) return nullptr;
  // The acknowledgement must find its way back.
  return Arrives(pair, *peer, options) && Arrives(*peer, pair, options) ? peer : nullptr;
}

void FabricState::Attempt(PairObject& pair) {
  SendRequest& request = pair.sends.front();
  if (request.fails_with.has_value()) return CompleteSend(pair, *request.fails_with);
  std::vector<uint8_t> bytes;
  if (!ReadLocal(pair, request, bytes)) return CompleteSend(pair, WorkStatus::kLocalProtection);
  PairObject* const peer = PeerOf(pair);
  if (peer == nullptr) return WaitForAnswer(pair);
  if (request.opcode != IBV_WR_RDMA_WRITE && peer->receives.empty()) {
    return WaitForReceive(pair, *peer);
  }
  pair.owner()->owner->sent_bytes += bytes.size();
  const WorkStatus status = Deliver(*peer, request, bytes);
  if (status != WorkStatus::kSuccess) BreakPair(*peer);
  CompleteSend(pair, status);
}

void FabricState::WaitForAnswer(PairObject& pair) {
  SendRequest& request = pair.sends.front();
  if (pair.route.retry_cnt != kEndless && request.unanswered++ == pair.route.retry_cnt) {
    return CompleteSend(pair, WorkStatus::kRetriesExceeded);
  }
  request.due = pair.route.timeout == 0
                    ? absl::InfiniteFuture()
                    : clock_.Now() + absl::Nanoseconds(4096) * (int64_t{1} << pair.route.timeout);
}

void FabricState::WaitForReceive(PairObject& pair, const PairObject& peer) {
  SendRequest& request = pair.sends.front();
  if (pair.route.rnr_retry != kEndless && request.not_ready++ == pair.route.rnr_retry) {
    return CompleteSend(pair, WorkStatus::kReceiverNotReady);
  }
  request.due = clock_.Now() + NotReadyTimer(peer.route.min_rnr_timer);
}

RegionObject* FabricState::FindRegion(const ibv_pd* domain, uint32_t key, uint64_t address,
                                      uint64_t bytes, int access) {
  const auto found = regions.find(key);
  if (found == regions.end()) return nullptr;
  RegionObject* const region = found->second;
  const uint64_t begin = reinterpret_cast<uint64_t>(region->addr);
  const bool inside = address >= begin && address - begin <= region->length &&
                      bytes <= region->length - (address - begin);
  return region->pd == domain && inside && (region->access & access) == access ? region : nullptr;
}

bool FabricState::ReadLocal(const PairObject& pair, const SendRequest& request,
                            std::vector<uint8_t>& bytes) {
  if (request.inlined) {
    bytes = request.copy;
    return true;
  }
  for (const ibv_sge& segment : request.segments) {
    if (FindRegion(pair.pd, segment.lkey, segment.addr, segment.length, 0) == nullptr) return false;
    bytes.resize(bytes.size() + segment.length);
    Copy(bytes.data() + bytes.size() - segment.length, reinterpret_cast<const void*>(segment.addr),
         segment.length);
  }
  return true;
}

void FabricState::Copy(void* to, const void* from, size_t bytes) const {
  if (options.gpu != nullptr) return options.gpu->Copy(to, from, bytes);
  if (bytes > 0) std::memcpy(to, from, bytes);
}

void FabricState::Write(const RegionObject& region, uint64_t address, const uint8_t* from,
                        size_t bytes) const {
  auto* const to = reinterpret_cast<uint8_t*>(address);
  if ((region.access & IBV_ACCESS_RELAXED_ORDERING) == 0) {
    Copy(to, from, bytes);
  } else {
    static_cast<ContextObject*>(region.context)
        ->owner->unseen.push_back({to, {from, from + bytes}});
  }
}

void FabricState::Settle(DeviceObject& device) {
  // The last one first: nobody may rely on the order.
  for (; !device.unseen.empty(); device.unseen.pop_back()) {
    const DeviceObject::Write& write = device.unseen.back();
    Copy(write.to, write.bytes.data(), write.bytes.size());
  }
}

WorkStatus FabricState::Deliver(PairObject& peer, const SendRequest& request,
                                const std::vector<uint8_t>& bytes) {
  if (request.opcode != IBV_WR_SEND) {
    // An empty write looks at no key.
    if (!bytes.empty()) {
      const RegionObject* const region =
          FindRegion(peer.pd, request.remote_key, request.remote_address, bytes.size(),
                     IBV_ACCESS_REMOTE_WRITE);
      if (region == nullptr) return WorkStatus::kRemoteAccess;
      Write(*region, request.remote_address, bytes.data(), bytes.size());
    }
    if (request.opcode == IBV_WR_RDMA_WRITE_WITH_IMM) {
      CompleteReceive(peer, WorkStatus::kSuccess, request, bytes.size());
    }
    return WorkStatus::kSuccess;
  }
  size_t done = 0;
  for (const ibv_sge& segment : peer.receives.front().segments) {
    const size_t part = std::min<size_t>(segment.length, bytes.size() - done);
    if (part == 0) continue;
    const RegionObject* const region =
        FindRegion(peer.pd, segment.lkey, segment.addr, segment.length, IBV_ACCESS_LOCAL_WRITE);
    if (region == nullptr) {
      CompleteReceive(peer, WorkStatus::kLocalProtection, request, 0);
      return WorkStatus::kRemoteOperation;
    }
    Write(*region, segment.addr, bytes.data() + done, part);
    done += part;
  }
  if (done < bytes.size()) {
    CompleteReceive(peer, WorkStatus::kLocalLength, request, 0);
    return WorkStatus::kRemoteInvalidRequest;
  }
  CompleteReceive(peer, WorkStatus::kSuccess, request, bytes.size());
  return WorkStatus::kSuccess;
}

void FabricState::CompleteReceive(PairObject& pair, WorkStatus status, const SendRequest& request,
                                  size_t bytes) {
  QueueObject::Entry entry{.places = 1};
  entry.work.wr_id = pair.receives.front().id;
  entry.work.status = static_cast<ibv_wc_status>(status);
  entry.work.qp_num = pair.qp_num;
  pair.receives.pop_front();
  if (status == WorkStatus::kSuccess) {
    const bool write = request.opcode == IBV_WR_RDMA_WRITE_WITH_IMM;
    entry.work.opcode = write ? IBV_WC_RECV_RDMA_WITH_IMM : IBV_WC_RECV;
    entry.work.byte_len = static_cast<uint32_t>(bytes);
    entry.work.wc_flags = write ? IBV_WC_WITH_IMM : 0;
    entry.work.imm_data = request.immediate;
  }
  Push(*pair.receives_to(), entry);
}

void FabricState::CompleteSend(PairObject& pair, WorkStatus status) {
  const SendRequest request = std::move(pair.sends.front());
  pair.sends.pop_front();
  ++pair.unsignalled;
  if (status == WorkStatus::kSuccess && !request.signalled) return;
  QueueObject::Entry entry{.places = std::exchange(pair.unsignalled, 0), .send = true};
  entry.work.wr_id = request.id;
  entry.work.status = static_cast<ibv_wc_status>(status);
  entry.work.qp_num = pair.qp_num;
  if (status == WorkStatus::kSuccess) entry.work.opcode = CompletedOpcode(request.opcode);
  Push(*pair.sends_to(), entry);
  if (status != WorkStatus::kSuccess && pair.now != IBV_QPS_ERR) BreakPair(pair);
}

void FabricState::BreakPair(PairObject& pair) {
  Settle(*pair.owner()->owner);
  pair.now = IBV_QPS_ERR;
  while (!pair.sends.empty()) CompleteSend(pair, WorkStatus::kFlushed);
  while (!pair.receives.empty()) CompleteReceive(pair, WorkStatus::kFlushed, SendRequest{}, 0);
}

void FabricState::Push(QueueObject& queue, QueueObject::Entry entry) {
  Settle(*queue.owner()->owner);
  if (queue.overrun) return;
  if (queue.entries.size() == static_cast<size_t>(queue.cqe)) {
    queue.overrun = true;
    ibv_async_event event{};
    event.element.cq = &queue;
    event.event_type = IBV_EVENT_CQ_ERR;
    return TellEvent(*queue.owner(), event);
  }
  queue.entries.push_back(entry);
  if (!std::exchange(queue.armed, false) || queue.channel == nullptr) return;
  auto& channel = *static_cast<ChannelObject*>(queue.channel);
  channel.events.push_back(&queue);
  GiveSignal(channel.fd);
}

void FabricState::TellEvent(ContextObject& context, const ibv_async_event& event) {
  context.events.push_back(event);
  GiveSignal(context.async_fd);
}

}  // namespace gg::rdma
