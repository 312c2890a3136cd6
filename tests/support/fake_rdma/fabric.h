// SPDX-License-Identifier: Apache-2.0
//
// RDMA devices in memory, behind the same table of functions as real ones, for tests: what is made of `verbs()` cannot tell the
// difference. Reliable connections between the devices of one fabric; SEND, WRITE and WRITE WITH IMMEDIATE; completion channels and
// events on real file descriptors. It is as strict as the strictest real device:
//  * places of unsignalled sends are free only when a later signalled one has been polled;
//  * after an error the completion says nothing but id, status and queue pair;
//  * completions of a queue pair that was destroyed stay to be polled;
//  * what an unfinished request reads must stay as it is until it completes (with a `longest_delay`, it is read late);
//  * with relaxed ordering, what was written is there from the next completion on, and the last write is seen first;
//  * RoCE, and InfiniBand ports with `needs_grh`, refuse a route and drop a packet without a global route header;
//  * a packet reaches another InfiniBand subnet only with that header and the floating LID of its destination;
//  * a packet of another partition, or between two limited members, is dropped;
//  * the GID table lists addresses of other network namespaces, whose interface indexes collide with this one's, and
//    they cannot be used; a connection whose own GID has gone sends nothing;
//  * a device of kEfaVendor has no link layer and no reliable connections.
//
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_FAKE_RDMA_FABRIC_H_
#define GOSSIPGRAD_TESTS_SUPPORT_FAKE_RDMA_FABRIC_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "rdma/completion.h"
#include "rdma/devices.h"

namespace gg::rdma {

class FabricState;

// An Ethernet device "rxe0" with one active port, which has a link-local address and `address`, and Soft-RoCE's limits.
DeviceDescription FakeDevice(absl::string_view name, absl::string_view address);

// An InfiniBand device with one active port, whose GID 0 is `gid`.
DeviceDescription FakeInfiniBand(absl::string_view name, uint16_t lid, absl::string_view gid);

// Memory of this process that is not the host's, as a GPU has it.
class FakeGpuMemory {
 public:
  virtual ~FakeGpuMemory() = default;
  virtual bool Holds(const void* address) const = 0;
  // As a card does: either end may be there.
  virtual void Copy(void* to, const void* from, size_t bytes) = 0;
};

struct FakeFabricOptions {
  // How long a request waits before it is carried out: between zero and this, from `seed`. Those of one queue pair keep their
  // order, those of different ones do not. Zero: carried out inside the call that posts it.
  absl::Duration longest_delay = absl::ZeroDuration();
  uint64_t seed = 1;
  // May be null. Cards take it by dma-buf, any open file descriptor, or by its addresses, as far as they are let; what they are given
  // as the host's memory and is this is refused.
  std::shared_ptr<FakeGpuMemory> gpu = nullptr;
  bool takes_dma_buf = true;
  bool takes_peer_memory = false;    // nvidia_peermem is loaded
  uint32_t most_inline_bytes = 400;  // a queue pair that asks for more is refused
  // If set, the switches drop packets of any other traffic class or service level.
  std::optional<int> traffic_class = std::nullopt, service_level = std::nullopt;
};

class FakeFabric {
 public:
  // Devices as described: one with a `problem` cannot be opened. Addresses and LIDs are unique.
  explicit FakeFabric(std::vector<DeviceDescription> devices, FakeFabricOptions options = {},
                      Clock& clock = RealClock());
  ~FakeFabric();

  // May outlive the fabric.
  std::shared_ptr<const VerbsTable> verbs() const { return verbs_; }

  // --- errors on demand ---
  // Registrations succeed `count` times more, then fail as over the limit of locked memory.
  void RefuseRegistrationsAfter(uint64_t count);
  // The send or write number `nth` from now, of all queue pairs, 0 being the next that is posted, fails with `status` at its
  // sender.
  void FailSend(uint64_t nth, WorkStatus status);
  // A cable pulled or put back: an event to all who have opened the device; nothing passes meanwhile.
  void SetPortActive(absl::string_view device, int port, bool active);
  // Replaces a port's GID table, with an event.
  void SetGids(absl::string_view device, int port, std::vector<GidEntry> gids);
  // As if the machine had lost its power: the peers of its queue pairs get no answer, and no news.
  void Vanish(absl::string_view device);
  // As its driver gives it up: an event, everything that is posted comes back, and it answers no more.
  void FailDevice(absl::string_view device);

  // Objects of verbs that were made and not destroyed.
  int live_objects() const;
  // That queue pairs of this device have sent and written.
  uint64_t sent_bytes(absl::string_view device) const;
  // Of the requests that they have posted inline.
  size_t longest_inline_bytes(absl::string_view device) const;
  // The exponent of the timeout that the last of them was connected with.
  int ack_timeout(absl::string_view device) const;

 private:
  const std::shared_ptr<FabricState> state_;
  const std::shared_ptr<const VerbsTable> verbs_;
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_TESTS_SUPPORT_FAKE_RDMA_FABRIC_H_
