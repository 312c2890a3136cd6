// SPDX-License-Identifier: Apache-2.0
//
// Counts which artifacts hold which blocks of one ObjectStorage, and deletes the blocks that none holds.
// A block's key is PREFIX/OWNER/UPLOAD/HASH. No upload's name is used twice, so a deletion never
// races with a later upload of the same bytes.
// Thread-safety: thread-safe. No lock is held while a call waits for the storage.
// Errors: as in storage/object_storage.h.
#ifndef GOSSIPGRAD_FILES_BLOCK_STORE_H_
#define GOSSIPGRAD_FILES_BLOCK_STORE_H_

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/sync.h"
#include "files/artifact.h"
#include "files/file_list.h"
#include "files/storage/object_storage.h"

namespace gg {

using gossipgrad::v1::BlockKeys;

class BlockStore {
 public:
  // `storage` outlives this. `prefix` is empty or ends in "/". `has_records`: each artifact also gets
  // a key for its BucketRecord.
  BlockStore(ObjectStorage& storage, std::string prefix, bool has_records)
      : storage_(storage), prefix_(std::move(prefix)), has_records_(has_records) {}

  ObjectStorage& storage() const { return storage_; }
  // Lists, and writes, reads and deletes one object.
  absl::Status Probe() const;

  // Looks whether the storage still has those of `blocks` that Reserve would reuse.
  absl::Status ConfirmReused(const Artifact& artifact, const std::vector<FileBlock>& blocks,
                             const std::string& donor_job);
  // Reads a block that a client has found corrupt. If it is, no later upload reuses it.
  void Verify(const Artifact& artifact, const std::string& hash);

  // Holds the blocks, and returns their keys. It reuses those of the artifact's job and of `donor_job`.
  BlockKeys Reserve(const Artifact& artifact, const std::vector<FileBlock>& blocks,
                    const std::string& donor_job);
  // Holds what Reserve has returned in an earlier process.
  void Hold(const Artifact& artifact, const BlockKeys& keys);
  bool Holds(const Artifact& artifact) const;
  // The blocks stay for as long as a download has pinned them.
  void Release(const Artifact& artifact);
  // Also renews the pins of the job's other artifacts, which may belong to the same download.
  void Pin(const Artifact& artifact);
  // Ends the pins that are older than `idle`, and those of `job_id`.
  void Unpin(absl::Duration idle, const std::string& job_id = "");

  // Returns the hashes of the blocks that the storage lacks.
  absl::StatusOr<std::vector<std::string>> FindMissing(const Artifact& artifact);
  // Returns "" in place of a URL that would overwrite a stored block.
  absl::StatusOr<std::vector<std::string>> Sign(const Artifact& artifact, ObjectUse use,
                                                const std::vector<std::string>& hashes,
                                                const std::string& content_md5);

  // Returns the size of all held blocks, whether they have arrived or not.
  uint64_t HeldBytes() const;
  // Returns the size of the blocks that only these artifacts hold.
  uint64_t BytesOnlyOf(const std::vector<Artifact>& artifacts) const;

  // Deletes at most so many of the released blocks. After an error, the next call tries them again.
  absl::Status DeleteReleased(size_t max_count);
  // Lists the storage, so that a held block that has vanished is asked for again. Returns the objects
  // with keys of our form that nothing holds.
  absl::StatusOr<std::vector<StoredObject>> FindStrays();
  // Releases those of them that are older than `age`, and that still nothing holds.
  void ReleaseStrays(const std::vector<StoredObject>& strays, absl::Duration age);
  // Returns whether the key is held, and the storage was seen to have it.
  bool HasStored(const std::string& key) const;
  static bool IsRecordKey(absl::string_view key);

 private:
  struct Block {
    uint64_t bytes = 0;
    int holders = 0;
    absl::Time listed = absl::InfinitePast();  // When the storage was last seen to have it.
    bool is_corrupt = false;
    bool is_stored() const { return listed != absl::InfinitePast(); }
  };
  using Blocks = std::map<std::string, Block>;  // By key.
  struct Holder {
    std::string owner;
    std::map<absl::string_view, Blocks::iterator> blocks;  // By the end of the key.
    bool is_released = false;
    absl::Time pinned = absl::InfinitePast();
  };

  // Returns the held key for each block, or "" if it needs a new one.
  std::vector<std::string> ReusableKeys(const std::string& owner,
                                        const std::vector<FileBlock>& blocks,
                                        const std::string& donor_job) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Lists the keys below `prefix`. A held block that is not among them is asked for again.
  absl::Status Refresh(const std::string& prefix, ObjectStorage::Visit on_unknown);
  void HoldLocked(const Artifact& artifact, const BlockKeys& keys)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Drop(const Holder& holder) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void DropUnused() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::StatusOr<std::pair<std::string, Block>> Find(const std::string& digest,
                                                     const std::string& hash) const;
  absl::StatusOr<std::vector<std::string>> UnseenKeys(const Artifact& artifact) const;
  // Returns whether the key is held or released.
  bool NoteListed(const StoredObject& object);

  ObjectStorage& storage_;
  const std::string prefix_;
  const bool has_records_;

  mutable Mutex mu_;
  Blocks blocks_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, Holder> holders_ ABSL_GUARDED_BY(mu_);  // By the artifact's digest.
  std::set<std::string> released_ ABSL_GUARDED_BY(mu_);         // Keys.
};

// Returns the hash in a block's key.
std::string HashInKey(absl::string_view key);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_BLOCK_STORE_H_
