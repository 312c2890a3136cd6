// SPDX-License-Identifier: Apache-2.0
//
// Hands out copies of the store. Each piece of one is a closure of its own on the loop, posted when the client has taken the piece before:
// decisions go on in between, and a slow client holds nothing up. There is one copy at a time, that of the latest call, so that a client
// which hangs keeps nobody from a backup.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_SNAPSHOT_DESK_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_SNAPSHOT_DESK_H_

#include <cstdint>
#include <memory>

#include "coordinator/service/loop.h"
#include "coordinator/store/job_store.h"
#include "gossipgrad/v1/job_service.grpc.pb.h"

namespace gg {

class SnapshotDesk {
 public:
  // `loop` outlives the desk, and has stopped when that ends.
  explicit SnapshotDesk(CoordinatorLoop* loop) : loop_(loop) {}

  grpc::ServerWriteReactor<gossipgrad::v1::SnapshotStoreResponse>* Open();

 private:
  class Call;

  CoordinatorLoop* const loop_;
  // Of the loop thread.
  uint64_t latest_ = 0;  // number of the call whose copy it is
  std::unique_ptr<StoreCopy> copy_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_SNAPSHOT_DESK_H_
