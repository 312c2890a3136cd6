// SPDX-License-Identifier: Apache-2.0
#include "worker/script/replica/shared_slots.h"

#include <sys/mman.h>

#include <utility>

#include "core/status.h"

namespace gg {
namespace {

class SlotBuffer final : public Buffer {
 public:
  explicit SlotBuffer(std::shared_ptr<SharedSlots::Slot> slot) : slot_(std::move(slot)) {}
  // The script keeps its mapping until the next view.
  ~SlotBuffer() override { madvise(slot_->memory.mapping.get(), slot_->bytes, MADV_REMOVE); }
  void* data() override { return slot_->memory.mapping.get(); }
  size_t bytes() const override { return slot_->bytes; }

 private:
  const std::shared_ptr<SharedSlots::Slot> slot_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Buffer>> SharedSlots::AllocateShared(size_t bytes) {
  const auto slot = std::make_shared<Slot>();
  GG_ASSIGN_OR_RETURN(slot->memory, MakeSharedMemory(bytes));
  slot->bytes = bytes;
  MutexLock lock(&slots_mu_);
  slot->id = ++last_id_;
  slots_[slot->memory.mapping.get()] = slot;
  return std::make_unique<SlotBuffer>(slot);
}

std::shared_ptr<SharedSlots::Slot> SharedSlots::SlotOf(ConstFlat message) {
  MutexLock lock(&slots_mu_);
  return slots_.at(message.data()).lock();
}

std::vector<uint64_t> SharedSlots::LiveIds() {
  MutexLock lock(&slots_mu_);
  std::erase_if(slots_, [](const auto& entry) { return entry.second.expired(); });
  std::vector<uint64_t> ids;
  for (const auto& [address, weak] : slots_) {
    if (const std::shared_ptr<Slot> live = weak.lock()) ids.push_back(live->id);
  }
  return ids;
}

}  // namespace gg
