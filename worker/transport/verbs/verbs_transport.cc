// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/verbs_transport.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "rdma/memlock.h"
#include "worker/transport/group_name.h"
#include "worker/transport/verbs/device.h"
#include "worker/transport/verbs/verbs_wire.h"

namespace gg {
namespace {

using verbs::Device;
using verbs::Devices;
using verbs::GpuAccess;
using verbs::Twin;
using verbs::VerbsLoop;
using verbs::VerbsWire;

// The members without verbs know the job by its own name: they may have the base transport alone.
constexpr char kPairs[] = "rdma";

// With every device.
class PreparedRegion final : public PreparedMemory {
 public:
  using Regions = std::vector<std::unique_ptr<rdma::MemoryRegion>>;  // by device

  // `twin`: whose device's memory the regions are; null: they are the host's. `wire` lives as long as messages are sent.
  PreparedRegion(const Devices* devices, Loop* loop, Regions regions,
                 std::shared_ptr<std::atomic<uint64_t>> registered_bytes,
                 std::unique_ptr<Twin> twin = nullptr, const VerbsWire* wire = nullptr)
      : devices_(*devices),
        loop_(loop),
        regions_(std::move(regions)),
        registered_bytes_(std::move(registered_bytes)),
        twin_(std::move(twin)),
        wire_(wire) {
    *registered_bytes_ += regions_.front()->memory().size();
    loop_->RunSync([this] {
      for (size_t i = 0; i < regions_.size(); ++i) devices_[i]->regions().Add(regions_[i].get());
      if (twin_ != nullptr) devices_.front()->twins().Add(twin_.get());
    });
  }
  ~PreparedRegion() override {
    *registered_bytes_ -= regions_.front()->memory().size();
    loop_->RunSync([this] {
      for (size_t i = 0; i < regions_.size(); ++i) devices_[i]->regions().Remove(regions_[i].get());
      if (twin_ != nullptr) devices_.front()->twins().Remove(twin_.get());
    });
  }

  bool has_twin() const override { return twin_ != nullptr; }
  bool SendsFromTwin(Rank peer) const override {
    if (twin_ == nullptr) return false;
    const verbs::Pair* const pair = wire_->pair(peer);
    return pair != nullptr && !pair->by_base();
  }
  void Expect() override {
    if (twin_ != nullptr) twin_->received = false;
  }
  bool ReceivedInTwin() const override { return twin_ != nullptr && twin_->received; }

 private:
  const Devices& devices_;
  Loop* const loop_;
  const Regions regions_;
  const std::shared_ptr<std::atomic<uint64_t>> registered_bytes_;
  const std::unique_ptr<Twin> twin_;
  const VerbsWire* const wire_;
};

// Sends each rank's messages the way that the view says: over verbs, or over the base transport alone.
class VerbsGroup final : public PeerGroup {
 public:
  struct Plain {
    std::vector<std::string> reasons;  // by rank, "" where verbs can be used
    std::unique_ptr<PeerGroup> group;  // null: there are no such members
  };
  VerbsGroup(const Devices* devices, GpuAccess* gpu, Loop* loop, std::unique_ptr<Group> group,
             const VerbsWire* wire, absl::string_view base, const PeerGroup* pairs_base,
             Plain plain)
      : devices_(*devices),
        gpu_(*gpu),
        loop_(loop),
        wire_(wire),
        base_(base),
        pairs_base_(pairs_base),
        group_(std::move(group)),
        plain_(std::move(plain)) {}
  // A Done of either group may send to any peer. So the plain group ends first, and the other one takes all calls meanwhile.
  ~VerbsGroup() override {
    loop_->RunSync([this] { closing_ = true; });
  }

  const View& view() const override { return group_->view(); }
  Rank self() const override { return group_->self(); }

  void Send(Rank to, Tag tag, ConstBytes from, Done done) override {
    Of(to).Send(to, tag, from, std::move(done));
  }
  void Recv(Rank from, Tag tag, Bytes into, Done done) override {
    Of(from).Recv(from, tag, into, std::move(done));
  }
  void Connect(Rank peer) override { Of(peer).Connect(peer); }
  void KeepLinks() override {
    group_->KeepLinks();
    if (plain_.group != nullptr) plain_.group->KeepLinks();
  }
  bool Watch(const PeerWatcher& watcher) override {
    // The plain one first: it may be unable to where the other is able.
    return (plain_.group == nullptr || plain_.group->Watch(watcher)) && group_->Watch(watcher);
  }
  void CancelRecv(Rank from, Tag tag) override { Of(from).CancelRecv(from, tag); }
  void Expire(Channel channel, uint64_t step) override {
    group_->Expire(channel, step);
    if (plain_.group != nullptr) plain_.group->Expire(channel, step);
  }

  std::unique_ptr<PreparedMemory> Prepare(Bytes memory) override {
    if (memory.empty()) return nullptr;
    PreparedRegion::Regions regions;
    for (const auto& device : devices_) {
      auto region =
          rdma::MemoryRegion::Register(device->context(), memory, rdma::Access::kRemoteWrite);
      if (region.ok()) {
        regions.push_back(*std::move(region));
        continue;
      }
      // Where the limit of locked memory is to blame, this says it better than the device does.
      const absl::Status limit = rdma::CheckMemlock(rdma::RaiseMemlock(), memory.size());
      loop_->RunSync(
          [&] { devices_.front()->TellNotRegistered(limit.ok() ? region.status() : limit); });
      return nullptr;
    }
    return std::make_unique<PreparedRegion>(&devices_, loop_, std::move(regions),
                                            registered_bytes_);
  }

  std::unique_ptr<PreparedMemory> PrepareTwin(Bytes memory, DeviceTwin& twin) override {
    // A small message travels with its header, which the host writes.
    const bool small = memory.size() <= devices_.front()->options().eager_bytes;
    if (small || gpu_.hopeless()) return Prepare(memory);
    auto both = std::make_unique<Twin>();
    both->host = memory;
    both->memory = &twin;
    absl::StatusOr<GpuAccess::Regions> regions = Register(*both);
    if (regions.ok()) {
      return std::make_unique<PreparedRegion>(&devices_, loop_, *std::move(regions),
                                              registered_bytes_, std::move(both), wire_);
    }
    if (!gpu_.hopeless()) {  // that has been told
      loop_->RunSync([&] { devices_.front()->TellNotRegistered(regions.status()); });
    }
    return Prepare(memory);
  }
  std::string DescribeTwins() const override { return gpu_.Text(); }

  absl::Duration Silence(Rank peer, std::optional<Channel> channel) const override {
    if (IsPlain(peer)) return plain_.group->Silence(peer, channel);
    const absl::Duration own = group_->Silence(peer, channel);
    // A pair without a working RDMA path carries all its channels on one of the base's.
    return pairs_base_ == nullptr || channel.has_value()
               ? own
               : std::min(own, pairs_base_->Silence(peer, channel));
  }
  absl::Duration ViewSilence() const override {
    return std::min(OwnSilence(), group_->ViewSilence());
  }
  void NoteRemoteTransfer() override { group_->NoteRemoteTransfer(); }
  void ExcuseSilence(absl::Time until) override {
    group_->ExcuseSilence(until);
    if (plain_.group != nullptr) plain_.group->ExcuseSilence(until);
  }

  PeerStats stats() const override {
    PeerStats sum = group_->stats();
    sum.rdma_registered_bytes = *registered_bytes_;
    sum.rdma_sent_messages = sum.sent_messages;
    sum.rdma_sent_bytes = sum.sent_bytes;
    sum.rdma_received_messages = sum.received_messages;
    sum.rdma_received_bytes = sum.received_bytes;
    for (Rank peer = 0; peer < view().size(); ++peer) {
      if (wire_->pair(peer) == nullptr) continue;
      const PeerStats carried = wire_->pair(peer)->carried();
      // A moment later one may be in `carried` that was not yet in the sum.
      const auto less = [](uint64_t& rdma, uint64_t base) { rdma -= std::min(rdma, base); };
      less(sum.rdma_sent_messages, carried.sent_messages);
      less(sum.rdma_sent_bytes, carried.sent_bytes);
      less(sum.rdma_received_messages, carried.received_messages);
      less(sum.rdma_received_bytes, carried.received_bytes);
    }
    if (pairs_base_ != nullptr) {  // what it sends and receives is counted above
      const PeerStats base = pairs_base_->stats();
      sum.dropped_stale += base.dropped_stale;
      sum.dropped_checksum += base.dropped_checksum;
    }
    if (plain_.group != nullptr) {
      const PeerStats plain = plain_.group->stats();
      sum.sent_messages += plain.sent_messages;
      sum.sent_bytes += plain.sent_bytes;
      sum.received_messages += plain.received_messages;
      sum.received_bytes += plain.received_bytes;
      sum.dropped_stale += plain.dropped_stale;
      sum.dropped_checksum += plain.dropped_checksum;
    }
    return sum;
  }

  std::string DescribePeer(Rank peer) const override {
    if (!IsPlain(peer)) return group_->DescribePeer(peer);
    return absl::StrCat(plain_.group->DescribePeer(peer), ", without RDMA: ", plain_.reasons[peer]);
  }
  absl::string_view WayTo(Rank peer) const override {
    const verbs::Pair* const pair = wire_->pair(peer);
    return pair == nullptr || pair->by_base() ? base_ : "verbs";
  }

 private:
  bool IsPlain(Rank peer) const {
    return peer >= 0 && peer < view().size() && !plain_.reasons[peer].empty();
  }
  PeerGroup& Of(Rank peer) { return !closing_ && IsPlain(peer) ? *plain_.group : *group_; }
  // The twin's device memory, which this allocates.
  absl::StatusOr<GpuAccess::Regions> Register(Twin& twin) {
    GG_ASSIGN_OR_RETURN(twin.device, twin.memory->Allocate());
    std::vector<std::shared_ptr<rdma::Context>> cards;
    for (const auto& device : devices_) cards.push_back(device->context());
    const auto& told = devices_.front()->options().gpu_reached;
    return gpu_.Register(cards,
                         {.memory = twin.device, .dma_buf = [&] { return twin.memory->Export(); }},
                         [&](const std::string& card, const rdma::GpuReach& reach) {
                           if (told != nullptr) loop_->RunSync([&] { told(card, reach); });
                         });
  }

  const Devices& devices_;
  GpuAccess& gpu_;
  Loop* const loop_;
  // Regions may outlive the group for a moment.
  const std::shared_ptr<std::atomic<uint64_t>> registered_bytes_ =
      std::make_shared<std::atomic<uint64_t>>(0);
  const VerbsWire* const wire_;   // of group_
  const absl::string_view base_;  // its name
  std::atomic<bool> closing_ = false;
  const PeerGroup* const pairs_base_;  // lives until group_ has ended; null: no pair uses verbs
  const std::unique_ptr<Group> group_;
  const Plain plain_;
};

std::vector<verbs::CompletionSource*> SourcesOf(const Devices& devices) {
  std::vector<verbs::CompletionSource*> sources;
  for (const auto& device : devices) sources.push_back(device.get());
  return sources;
}

class VerbsTransport final : public Transport {
 public:
  VerbsTransport(Transport& base, Devices devices)
      : base_(base),
        devices_(std::move(devices)),
        // No two runs have the same, nor two transports of one process.
        seed_(static_cast<uint64_t>(absl::ToUnixNanos(RealClock().Now())) ^ uint64_t(getpid())
                                                                                << 40),
        loop_(RealClock(), options().polling, SourcesOf(devices_)) {}

  absl::string_view name() const override { return "verbs"; }
  std::string local_address() const override { return base_.local_address(); }

  absl::StatusOr<std::unique_ptr<PeerGroup>> Join(absl::string_view job_id, const View& view,
                                                  Rank self) override {
    GG_RETURN_IF_ERROR(CheckJoin(view, self, local_address()));
    VerbsGroup::Plain plain{.reasons = std::vector<std::string>(view.size()), .group = nullptr};
    std::vector<bool> paired(view.size());
    for (Rank peer = 0; peer < view.size(); ++peer) {
      if (peer == self) continue;
      const absl::Status fit = CheckPair(view.members[self].rdma, view.members[peer].rdma);
      paired[peer] = fit.ok();
      plain.reasons[peer] = std::string(fit.message());
    }
    std::unique_ptr<PeerGroup> pairs_base;
    if (std::find(paired.begin(), paired.end(), true) != paired.end()) {
      GG_ASSIGN_OR_RETURN(pairs_base, base_.Join(GroupBesideJob(job_id, kPairs), view, self));
    }
    if (std::count(paired.begin(), paired.end(), false) > 1 || pairs_base == nullptr) {
      GG_ASSIGN_OR_RETURN(plain.group, base_.Join(job_id, view, self));
      TellPlain(job_id, view, plain.reasons);
    }
    if (std::count(paired.begin(), paired.end(), true) > options().connections) FillPools();
    auto state = std::make_unique<GroupState>(job_id, view, self, options().base);
    const PeerGroup* const pairs = pairs_base.get();
    auto wire = std::make_unique<VerbsWire>(&devices_, &loop_, std::move(pairs_base), state.get(),
                                            paired, seed_);
    const VerbsWire* const wire_view = wire.get();
    return std::make_unique<VerbsGroup>(
        &devices_, &gpu_, &loop_,
        std::make_unique<Group>(&loop_, std::move(state), std::move(wire)), wire_view, base_.name(),
        pairs, std::move(plain));
  }

 private:
  const VerbsTransportOptions& options() const { return devices_.front()->options(); }
  // On the joining thread, as far as memory may be locked. A few more than may be open, for those that are being closed.
  void FillPools() {
    const size_t wanted = static_cast<size_t>(options().connections) * 9 / 8 + 1;
    for (const auto& device : devices_) {
      size_t size = 0;
      loop_.RunSync([&] { size = device->pool_size(); });
      for (; size < wanted; ++size) {
        absl::StatusOr<verbs::RegisteredBlock> block = device->MakeBlock();
        if (!block.ok()) break;
        loop_.RunSync([&] { device->AddToPool(*std::move(block)); });
      }
    }
  }
  void TellPlain(absl::string_view job_id, const View& view,
                 const std::vector<std::string>& reasons) {
    const auto& changed = options().changed;
    if (changed == nullptr) return;
    loop_.RunSync([&] {
      for (Rank peer = 0; peer < view.size(); ++peer) {
        if (reasons[peer].empty()) continue;
        changed({.job_id = std::string(job_id),
                 .view = view.number,
                 .peer = peer,
                 .way = PairChange::Way::kBase,
                 .reason = reasons[peer],
                 .section = view.section});
      }
    });
  }

  Transport& base_;
  const Devices devices_;
  GpuAccess gpu_;
  const uint64_t seed_;
  VerbsLoop loop_;  // last: its thread ends before the rest goes
};

}  // namespace

absl::StatusOr<std::unique_ptr<Transport>> MakeVerbsTransport(
    Transport& base, const VerbsTransportOptions& options) {
  Devices devices;
  for (const rdma::ChosenPort& port : options.ports) {
    GG_ASSIGN_OR_RETURN(devices.emplace_back(),
                        Device::Open(options, port, static_cast<int>(options.ports.size())));
  }
  if (devices.empty()) return absl::InvalidArgumentError("verbs need a port");
  return std::make_unique<VerbsTransport>(base, std::move(devices));
}

}  // namespace gg
