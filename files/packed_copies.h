// SPDX-License-Identifier: Apache-2.0
//
// Packed copies of listed artifacts, which a coordinator makes when a client of release 0.4 asks.
// Thread-safety: thread-safe. Errors: as in artifact.h.
#ifndef GOSSIPGRAD_FILES_PACKED_COPIES_H_
#define GOSSIPGRAD_FILES_PACKED_COPIES_H_

#include <atomic>
#include <filesystem>
#include <utility>

#include "files/block_store.h"
#include "files/store_layout.h"

namespace gg {

class PackedCopies {
 public:
  explicit PackedCopies(StoreLayout layout) : layout_(std::move(layout)) {}

  std::filesystem::path directory() const { return layout_.root / "packed"; }
  ArtifactDirectory Of(const Artifact& listed) const { return {directory() / DigestOf(listed)}; }
  // Returns the copy's artifact. kUnavailable: another call is packing, so the client tries again.
  absl::StatusOr<Artifact> FindOrPack(const Artifact& listed, BlockStore& blocks,
                                      uint64_t free_bytes);
  void Drop(absl::Duration idle) const;

 private:
  const StoreLayout layout_;
  std::atomic<bool> is_packing_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_PACKED_COPIES_H_
