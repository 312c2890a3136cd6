// SPDX-License-Identifier: Apache-2.0
//
// A ring buffer in memory that two processes share: the sender of a stream copies chunks in, its
// receiver copies them out. The memory holds payload only. Each end counts its own position, and
// the stream says what was written and what was freed (peer.proto), so nothing that the other
// process writes can lead an access astray, and neither end polls.
//
// The memory is a sealed memfd: it has no name in any file system, takes pages when they are first
// written, and goes with the last process that maps it.
//
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SHARED_RING_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SHARED_RING_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace gg {

class SharedRing {
 public:
  enum class End { kWriter, kReader };
  // The sizes that Map accepts are the powers of two between these.
  static constexpr uint64_t kMinBytes = 64 << 10, kMaxBytes = 4 << 20;

  // The size of each ring into a member of a view of `members`.
  static uint64_t BytesFor(int members);
  // Memory for Map, as a file descriptor that the caller closes. kUnavailable: the system's reason.
  static absl::StatusOr<int> CreateMemory(uint64_t bytes);
  // `fd` stays the caller's. kInvalidArgument: the memory has a wrong size, or could shrink.
  static absl::StatusOr<std::unique_ptr<SharedRing>> Map(int fd, End end);
  SharedRing(const SharedRing&) = delete;
  SharedRing& operator=(const SharedRing&) = delete;
  ~SharedRing();

  uint64_t id() const { return id_; }  // the memory's inode, equal at both ends
  uint64_t max_chunk_bytes() const { return bytes_ / 4; }

  // The writer's end. False: there is no room until the next Free. At most max_chunk_bytes().
  bool Write(const uint8_t* from, uint64_t bytes);
  // `position` is from the reader's TakeFreed. kInvalidArgument: it cannot be.
  absl::Status Free(uint64_t position);

  // The reader's end: takes the next chunk, to `into` unless that is null. kInvalidArgument: too large.
  absl::Status Read(uint8_t* into, uint64_t bytes);
  // The position that the writer has to be told now, if any. A writer without room always gets one
  // when its chunks have been read.
  std::optional<uint64_t> TakeFreed();

 private:
  SharedRing(uint8_t* data, uint64_t bytes, uint64_t id) : data_(data), bytes_(bytes), id_(id) {}

  uint8_t* const data_;
  const uint64_t bytes_, id_;
  // In bytes since the ring was made: where the next chunk begins, and what the writer was told.
  uint64_t position_ = 0, freed_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SHARED_RING_H_
