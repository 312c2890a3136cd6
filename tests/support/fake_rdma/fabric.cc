// SPDX-License-Identifier: Apache-2.0
#include "tests/support/fake_rdma/fabric.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "tests/support/fake_rdma/state.h"

namespace gg::rdma {

DeviceDescription FakeDevice(absl::string_view name, absl::string_view address) {
  constexpr int kSoftRoceDepth = 1 << 20, kSoftRoceCompletions = (1 << 15) - 1;
  PortDescription port{.longest_message_bytes = 8 << 20};
  port.gids.push_back({.index = 0, .gid = ParseAddress("fe80::1").value()});
  port.gids.push_back({.index = 1, .gid = ParseAddress(address).value()});
  return {.name = std::string(name),
          .problem = "",
          .limits = {.queue_pairs = 1 << 16,
                     .queue_depth = kSoftRoceDepth,
                     .completions = kSoftRoceCompletions,
                     .segments = 32},
          .ports = {port}};
}

DeviceDescription FakeInfiniBand(absl::string_view name, uint16_t lid, absl::string_view gid) {
  DeviceDescription device = FakeDevice(name, gid);
  PortDescription& port = device.ports.front();
  port.link = Link::kInfiniBand;
  port.lid = lid;
  port.gids = {{.index = 0, .gid = ParseAddress(gid).value(), .kind = GidEntry::Kind::kInfiniBand}};
  return device;
}

FakeFabric::FakeFabric(std::vector<DeviceDescription> devices, FakeFabricOptions options,
                       Clock& clock)
    : state_(std::make_shared<FabricState>(std::move(devices), options, clock)),
      verbs_(std::make_shared<const VerbsTable>(MakeFakeTable(state_))) {}

FakeFabric::~FakeFabric() = default;

void FakeFabric::RefuseRegistrationsAfter(uint64_t count) {
  MutexLock lock(&state_->monitor.mu);
  state_->registrations_left = count;
}

void FakeFabric::FailSend(uint64_t nth, WorkStatus status) {
  MutexLock lock(&state_->monitor.mu);
  state_->failing_sends[state_->posted_sends + nth] = status;
}

void FakeFabric::SetPortActive(absl::string_view name, int number, bool active) {
  MutexLock lock(&state_->monitor.mu);
  DeviceObject& device = *state_->FindDevice(name);
  device.description.ports.at(number - 1).active = active;
  ibv_async_event event{};
  event.element.port_num = number;
  event.event_type = active ? IBV_EVENT_PORT_ACTIVE : IBV_EVENT_PORT_ERR;
  for (ContextObject* context : state_->contexts) {
    if (context->owner == &device) state_->TellEvent(*context, event);
  }
}

void FakeFabric::SetGids(absl::string_view name, int number, std::vector<GidEntry> gids) {
  MutexLock lock(&state_->monitor.mu);
  DeviceObject& device = *state_->FindDevice(name);
  device.description.ports.at(number - 1).gids = std::move(gids);
  ibv_async_event event{};
  event.element.port_num = number;
  event.event_type = IBV_EVENT_GID_CHANGE;
  for (ContextObject* context : state_->contexts) {
    if (context->owner == &device) state_->TellEvent(*context, event);
  }
}

void FakeFabric::Vanish(absl::string_view name) {
  MutexLock lock(&state_->monitor.mu);
  state_->FindDevice(name)->vanished = true;
}

void FakeFabric::FailDevice(absl::string_view name) {
  MutexLock lock(&state_->monitor.mu);
  DeviceObject& device = *state_->FindDevice(name);
  device.vanished = true;
  ibv_async_event event{};
  event.event_type = IBV_EVENT_DEVICE_FATAL;
  for (ContextObject* context : state_->contexts) {
    if (context->owner == &device) state_->TellEvent(*context, event);
  }
  for (const auto& [number, pair] : state_->pairs) {
    if (pair->owner()->owner == &device) state_->BreakPair(*pair);
  }
}

uint64_t FakeFabric::sent_bytes(absl::string_view name) const {
  MutexLock lock(&state_->monitor.mu);
  return state_->FindDevice(name)->sent_bytes;
}

size_t FakeFabric::longest_inline_bytes(absl::string_view name) const {
  MutexLock lock(&state_->monitor.mu);
  return state_->FindDevice(name)->longest_inline_bytes;
}

int FakeFabric::ack_timeout(absl::string_view name) const {
  MutexLock lock(&state_->monitor.mu);
  return state_->FindDevice(name)->ack_timeout;
}

int FakeFabric::live_objects() const {
  MutexLock lock(&state_->monitor.mu);
  return state_->live_objects;
}

}  // namespace gg::rdma
