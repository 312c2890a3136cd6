// SPDX-License-Identifier: Apache-2.0
//
// Messages of gossip in memory that the script maps too, one memfd for each.
// Errors: as MakeSharedMemory. Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SHARED_SLOTS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SHARED_SLOTS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "core/sync.h"
#include "worker/exchange/messaging/fragment_codec.h"
#include "worker/script/replica/shared_arena.h"

namespace gg {

class SharedSlots : public MessageSlots {
 public:
  struct Slot {
    SharedMemory memory;
    size_t bytes = 0;
    uint64_t id = 0;       // from 1
    uint64_t arrival = 0;  // ScriptCodec's notice of its message, under its lock; 0: none was sent
  };

  using MessageSlots::MessageSlots;

  absl::StatusOr<std::unique_ptr<Buffer>> AllocateShared(size_t bytes) override;
  // `message` begins a buffer of AllocateShared that still lives.
  std::shared_ptr<Slot> SlotOf(ConstFlat message);
  std::vector<uint64_t> LiveIds();

 private:
  Mutex slots_mu_;
  std::map<const float*, std::weak_ptr<Slot>> slots_ ABSL_GUARDED_BY(slots_mu_);
  uint64_t last_id_ ABSL_GUARDED_BY(slots_mu_) = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SHARED_SLOTS_H_
