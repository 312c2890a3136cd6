// SPDX-License-Identifier: Apache-2.0
//
// Memory for records of any length within a budget. A record is a chain of equal blocks, so records
// can come and go for ever without fragmenting the heap, and steady use allocates nothing.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_RECORD_POOL_H_
#define GOSSIPGRAD_WORKER_DATA_RECORD_POOL_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/types/span.h"

namespace gg {

class RecordPool {
 public:
  struct Record {
    uint32_t first_block = 0;
    uint32_t bytes = 0;  // 0: no record
  };

  // Takes memory as records arrive, never more than `budget_bytes`.
  RecordPool(size_t block_bytes, uint64_t budget_bytes);

  // No record if there is no room.
  Record Put(absl::Span<const uint8_t> bytes);
  // `out` has room for record.bytes.
  void Get(Record record, uint8_t* out) const;
  void Free(Record record);

  uint64_t taken_bytes() const { return uint64_t{blocks_} * stride_; }

 private:
  uint8_t* Block(uint32_t block);
  const uint8_t* Block(uint32_t block) const;
  uint32_t TakeBlock();

  const size_t block_bytes_;
  const size_t stride_;  // a block begins with the number of the next one
  const uint32_t max_blocks_, blocks_per_slab_;
  std::vector<std::vector<uint8_t>> slabs_;
  uint32_t blocks_ = 0;  // ever used
  uint32_t free_blocks_ = 0, first_free_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_RECORD_POOL_H_
