// SPDX-License-Identifier: Apache-2.0
//
// Verbs' functions over the fake's objects, but those of queue pairs. Errors are returned as the real ones are: a number, or null with errno.
#include <arpa/inet.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/support/fake_rdma/state.h"

namespace gg::rdma {
namespace {

constexpr uint64_t kPage = 4096;

const char* DeviceName(ibv_device* device) {
  return device->name;
}

void FreeDeviceList(ibv_device** list) {
  delete[] list;
}

ibv_context* OpenFakeDevice(ibv_device* device) {
  auto* const owner = static_cast<DeviceObject*>(device);
  if (!owner->description.problem.empty()) return Refuse<ibv_context>(EACCES);
  auto* const context = new ContextObject;
  context->device = device;
  context->fabric = owner->fabric;
  context->owner = owner;
  context->async_fd = MakeSignal();
  MutexLock lock(&owner->fabric->monitor.mu);
  ++owner->fabric->live_objects;
  owner->fabric->contexts.insert(context);
  return context;
}

int CloseFakeDevice(ibv_context* context) {
  auto* const object = static_cast<ContextObject*>(context);
  FabricState& fabric = *object->fabric;
  MutexLock lock(&fabric.monitor.mu);
  fabric.contexts.erase(object);
  --fabric.live_objects;
  close(object->async_fd);
  delete object;
  return 0;
}

int QueryFakeDevice(ibv_context* context, ibv_device_attr* attributes) {
  const DeviceDescription& device = static_cast<ContextObject*>(context)->owner->description;
  *attributes = {};
  attributes->vendor_id = device.vendor;
  attributes->max_qp = device.limits.queue_pairs;
  attributes->max_qp_wr = device.limits.queue_depth;
  attributes->max_cqe = device.limits.completions;
  attributes->max_sge = device.limits.segments;
  attributes->phys_port_cnt = static_cast<uint8_t>(device.ports.size());
  return 0;
}

std::string FakePortRate(ibv_context* context, int number) {
  MutexLock lock(&FabricOf(context).monitor.mu);
  const auto& ports = static_cast<ContextObject*>(context)->owner->description.ports;
  return absl::StrCat(ports[number - 1].gbit_per_second, " Gb/sec (4X)\n");
}

int QueryFakePort(ibv_context* context, uint8_t number, ibv_port_attr* attributes) {
  MutexLock lock(&FabricOf(context).monitor.mu);
  const auto& ports = static_cast<ContextObject*>(context)->owner->description.ports;
  if (number == 0 || number > ports.size()) return EINVAL;
  const PortDescription& port = ports[number - 1];
  attributes->state = port.active ? IBV_PORT_ACTIVE : IBV_PORT_DOWN;
  attributes->max_mtu = IBV_MTU_4096;
  attributes->active_mtu = static_cast<ibv_mtu>(__builtin_ctz(port.mtu_bytes) - 7);
  attributes->max_msg_sz = port.longest_message_bytes;
  attributes->lid = port.lid;
  attributes->link_layer =
      port.link == Link::kEthernet ? IBV_LINK_LAYER_ETHERNET : IBV_LINK_LAYER_INFINIBAND;
  if (static_cast<ContextObject*>(context)->owner->description.vendor == kEfaVendor) {
    attributes->link_layer = IBV_LINK_LAYER_UNSPECIFIED;
  }
  attributes->flags = port.needs_grh ? IBV_QPF_GRH_REQUIRED : 0;
  attributes->pkey_tbl_len = static_cast<uint16_t>(port.pkeys.size());
  return 0;
}

int QueryFakePkey(ibv_context* context, uint8_t number, int index, __be16* key) {
  const auto& ports = static_cast<ContextObject*>(context)->owner->description.ports;
  if (number == 0 || number > ports.size() || index >= std::ssize(ports[number - 1].pkeys))
    return -1;
  *key = htons(ports[number - 1].pkeys[index]);
  return 0;
}

uint32_t InterfaceOf(const GidEntry& gid) {
  return 2 + gid.index;
}

// The interface index of a foreign GID exists here too, with another address.
absl::StatusOr<std::vector<InterfaceAddress>> FakeInterfaceAddresses(ibv_context* context) {
  MutexLock lock(&FabricOf(context).monitor.mu);
  std::vector<InterfaceAddress> addresses;
  for (const auto& port : static_cast<ContextObject*>(context)->owner->description.ports) {
    for (const GidEntry& gid : port.gids) {
      addresses.push_back({InterfaceOf(gid), {gid.own ? gid.gid : Gid{}}});
    }
  }
  return addresses;
}

ssize_t QueryFakeGids(ibv_context* context, ibv_gid_entry* entries, size_t most, uint32_t /*flags*/,
                      size_t entry_bytes) {
  if (entry_bytes != sizeof(ibv_gid_entry) || most * entry_bytes > 0xffff) return -EINVAL;
  MutexLock lock(&FabricOf(context).monitor.mu);
  size_t count = 0;
  for (const PortDescription& port :
       static_cast<ContextObject*>(context)->owner->description.ports) {
    for (const GidEntry& gid : port.gids) {
      if (count == most) return -EINVAL;
      ibv_gid_entry& entry = entries[count++];
      entry = {};
      std::copy(gid.gid.begin(), gid.gid.end(), entry.gid.raw);
      entry.gid_index = gid.index;
      entry.port_num = port.number;
      entry.ndev_ifindex = port.link == Link::kEthernet ? InterfaceOf(gid) : 0;
      entry.gid_type = gid.kind == GidEntry::Kind::kRoceV2   ? IBV_GID_TYPE_ROCE_V2
                       : gid.kind == GidEntry::Kind::kRoceV1 ? IBV_GID_TYPE_ROCE_V1
                                                             : IBV_GID_TYPE_IB;
    }
  }
  return static_cast<ssize_t>(count);
}

int GetAsyncEvent(ibv_context* context, ibv_async_event* event) {
  auto* const object = static_cast<ContextObject*>(context);
  if (!TakeSignal(context->async_fd)) return -1;
  MutexLock lock(&object->fabric->monitor.mu);
  *event = object->events.front();
  object->events.pop_front();
  return 0;
}

void AckAsyncEvent(ibv_async_event* /*event*/) {}

// --- protection domains and memory ---

ibv_pd* AllocDomain(ibv_context* context) {
  MutexLock lock(&FabricOf(context).monitor.mu);
  ++FabricOf(context).live_objects;
  return new ibv_pd{.context = context, .handle = 0};
}

int DeallocDomain(ibv_pd* domain) {
  FabricState& fabric = FabricOf(domain->context);
  MutexLock lock(&fabric.monitor.mu);
  const auto of_domain = [&](const auto& entry) { return entry.second->pd == domain; };
  if (std::any_of(fabric.regions.begin(), fabric.regions.end(), of_domain) ||
      std::any_of(fabric.pairs.begin(), fabric.pairs.end(), of_domain)) {
    return EBUSY;
  }
  --fabric.live_objects;
  delete domain;
  return 0;
}

ibv_mr* AddRegion(ibv_pd* domain, void* address, size_t length, unsigned int access) {
  FabricState& fabric = FabricOf(domain->context);
  MutexLock lock(&fabric.monitor.mu);
  if (length == 0) return Refuse<ibv_mr>(EINVAL);
  if (fabric.registrations_left == 0) return Refuse<ibv_mr>(ENOMEM);
  --fabric.registrations_left;
  auto* const region = new RegionObject;
  region->context = domain->context;
  region->pd = domain;
  region->addr = address;
  region->length = length;
  region->access = static_cast<int>(access);
  region->lkey = region->rkey = fabric.NextNumber() << 8 | 0x5a;
  fabric.regions[region->lkey] = region;
  ++fabric.live_objects;
  return region;
}

ibv_mr* RegisterMemory(ibv_pd* domain, void* address, size_t length, uint64_t /*iova*/,
                       unsigned int access) {
  const FakeFabricOptions& options = FabricOf(domain->context).options;
  if (options.gpu != nullptr && options.gpu->Holds(address) && !options.takes_peer_memory) {
    return Refuse<ibv_mr>(EFAULT);
  }
  return AddRegion(domain, address, length, access);
}

ibv_mr* RegisterDmaBuf(ibv_pd* domain, uint64_t offset, size_t length, uint64_t iova, int fd,
                       int access) {
  if (!FabricOf(domain->context).options.takes_dma_buf) return Refuse<ibv_mr>(EOPNOTSUPP);
  if (fcntl(fd, F_GETFD) < 0) return Refuse<ibv_mr>(EBADF);
  if (offset != 0 || iova % kPage != 0 || length % kPage != 0) return Refuse<ibv_mr>(EINVAL);
  return AddRegion(domain, reinterpret_cast<void*>(iova), length,
                   static_cast<unsigned int>(access));
}

int DeregisterMemory(ibv_mr* region) {
  FabricState& fabric = FabricOf(region->context);
  MutexLock lock(&fabric.monitor.mu);
  fabric.Settle(*static_cast<ContextObject*>(region->context)->owner);
  fabric.regions.erase(region->lkey);
  --fabric.live_objects;
  delete static_cast<RegionObject*>(region);
  return 0;
}

// --- completions ---

ibv_comp_channel* CreateChannel(ibv_context* context) {
  auto* const channel = new ChannelObject;
  channel->context = context;
  channel->fd = MakeSignal();
  channel->refcnt = 0;
  MutexLock lock(&FabricOf(context).monitor.mu);
  ++FabricOf(context).live_objects;
  return channel;
}

int DestroyChannel(ibv_comp_channel* channel) {
  FabricState& fabric = FabricOf(channel->context);
  MutexLock lock(&fabric.monitor.mu);
  if (channel->refcnt != 0) return EBUSY;
  close(channel->fd);
  --fabric.live_objects;
  delete static_cast<ChannelObject*>(channel);
  return 0;
}

ibv_cq* CreateQueue(ibv_context* context, int depth, void* cq_context, ibv_comp_channel* channel,
                    int /*vector*/) {
  const int most = static_cast<ContextObject*>(context)->owner->description.limits.completions;
  if (depth < 1 || depth > most) return Refuse<ibv_cq>(EINVAL);
  MutexLock lock(&FabricOf(context).monitor.mu);
  auto* const queue = new QueueObject;
  queue->context = context;
  queue->channel = channel;
  queue->cq_context = cq_context;
  queue->cqe = depth;
  if (channel != nullptr) ++channel->refcnt;
  ++FabricOf(context).live_objects;
  return queue;
}

// The real one waits for ever where this says EBUSY for news that was not acknowledged.
int DestroyQueue(ibv_cq* queue) {
  auto* const object = static_cast<QueueObject*>(queue);
  FabricState& fabric = FabricOf(queue->context);
  MutexLock lock(&fabric.monitor.mu);
  const bool used = std::any_of(fabric.pairs.begin(), fabric.pairs.end(), [&](const auto& entry) {
    return entry.second->send_cq == queue || entry.second->recv_cq == queue;
  });
  if (used || object->unacknowledged != 0) return EBUSY;
  if (auto* const channel = static_cast<ChannelObject*>(queue->channel); channel != nullptr) {
    --channel->refcnt;
    for (auto i = channel->events.begin(); i != channel->events.end();) {
      if (*i != object) {
        ++i;
        continue;
      }
      i = channel->events.erase(i);
      TakeSignal(channel->fd);
    }
  }
  --fabric.live_objects;
  delete object;
  return 0;
}

int GetQueueEvent(ibv_comp_channel* channel, ibv_cq** queue, void** cq_context) {
  auto* const object = static_cast<ChannelObject*>(channel);
  if (!TakeSignal(channel->fd)) return -1;
  MutexLock lock(&FabricOf(channel->context).monitor.mu);
  if (object->events.empty()) {  // its queue was destroyed meanwhile
    errno = EAGAIN;
    return -1;
  }
  *queue = object->events.front();
  *cq_context = (*queue)->cq_context;
  ++object->events.front()->unacknowledged;
  object->events.pop_front();
  return 0;
}

void AckQueueEvents(ibv_cq* queue, unsigned int count) {
  MutexLock lock(&FabricOf(queue->context).monitor.mu);
  static_cast<QueueObject*>(queue)->unacknowledged -= static_cast<int>(count);
}

int RequestNotice(ibv_cq* queue, int /*solicited_only*/) {
  MutexLock lock(&FabricOf(queue->context).monitor.mu);
  static_cast<QueueObject*>(queue)->armed = true;
  return 0;
}

int PollQueue(ibv_cq* queue, int most, ibv_wc* work) {
  auto* const object = static_cast<QueueObject*>(queue);
  FabricState& fabric = FabricOf(queue->context);
  MutexLock lock(&fabric.monitor.mu);
  int count = 0;
  for (; count < most && !object->entries.empty(); ++count) {
    const QueueObject::Entry& entry = object->entries.front();
    work[count] = entry.work;
    if (const auto pair = fabric.pairs.find(entry.work.qp_num); pair != fabric.pairs.end()) {
      (entry.send ? pair->second->send_places : pair->second->receive_places) -= entry.places;
    }
    object->entries.pop_front();
  }
  return count;
}

}  // namespace

int MakeSignal() {
  return eventfd(0, EFD_SEMAPHORE | EFD_CLOEXEC);
}

void GiveSignal(int fd) {
  eventfd_write(fd, 1);
}

bool TakeSignal(int fd) {
  eventfd_t unused = 0;
  return eventfd_read(fd, &unused) == 0;
}

VerbsTable MakeFakeTable(const std::shared_ptr<FabricState>& state) {
  VerbsTable table;
  table.get_device_list = [state](int* count) {
    auto** const list = new ibv_device*[state->devices.size() + 1]();
    std::transform(state->devices.begin(), state->devices.end(), list,
                   [](const auto& device) { return device.get(); });
    *count = static_cast<int>(state->devices.size());
    return list;
  };
  table.free_device_list = &FreeDeviceList;
  table.get_device_name = &DeviceName;
  table.open_device = &OpenFakeDevice;
  table.close_device = &CloseFakeDevice;
  table.query_device = &QueryFakeDevice;
  table.query_port = &QueryFakePort;
  table.port_rate = &FakePortRate;
  table.query_pkey = &QueryFakePkey;
  table.interface_addresses = &FakeInterfaceAddresses;
  table.query_gid_table = &QueryFakeGids;
  table.get_async_event = &GetAsyncEvent;
  table.ack_async_event = &AckAsyncEvent;
  table.alloc_pd = &AllocDomain;
  table.dealloc_pd = &DeallocDomain;
  table.reg_mr_iova2 = &RegisterMemory;
  table.reg_dmabuf_mr = &RegisterDmaBuf;
  table.dereg_mr = &DeregisterMemory;
  table.create_comp_channel = &CreateChannel;
  table.destroy_comp_channel = &DestroyChannel;
  table.create_cq = &CreateQueue;
  table.destroy_cq = &DestroyQueue;
  table.get_cq_event = &GetQueueEvent;
  table.ack_cq_events = &AckQueueEvents;
  table.req_notify_cq = &RequestNotice;
  table.poll_cq = &PollQueue;
  FillPairFunctions(table);
  return table;
}

}  // namespace gg::rdma
