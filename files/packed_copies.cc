// SPDX-License-Identifier: Apache-2.0
#include "files/packed_copies.h"

#include "absl/cleanup/cleanup.h"
#include "core/status.h"
#include "files/packing.h"

namespace gg {

absl::StatusOr<Artifact> PackedCopies::FindOrPack(const Artifact& listed, BlockStore& blocks,
                                                  uint64_t free_bytes) {
  const ArtifactDirectory copy = Of(listed);
  copy.Touch();
  if (const std::optional<Artifact> packed = copy.ReadArtifact()) return *packed;
  if (is_packing_.exchange(true))
    return absl::UnavailableError(
        "it is still packing the files for this release: try again, or upgrade");
  const absl::Cleanup end = [this] { is_packing_ = false; };
  const absl::StatusOr<FileList> list = layout_.Of(listed).ReadList(listed);
  if (absl::IsNotFound(list.status()))
    return absl::UnavailableError(listed.name() + " has just been replaced");
  GG_RETURN_IF_ERROR(list.status());
  if (BytesOf(*list) > free_bytes) {
    return absl::ResourceExhaustedError(absl::StrCat("the coordinator's disk has no room to pack ",
                                                     InMiB(BytesOf(*list)),
                                                     " for this release: upgrade it"));
  }
  const auto read = [&](const FileBlock& block, std::string& data) {
    copy.Touch();
    return blocks.Read(listed, block, data);
  };
  GG_ASSIGN_OR_RETURN(Artifact packed, PackListed(listed, *list, read, copy.own_files()));
  GG_RETURN_IF_ERROR(copy.WriteArtifact(packed));
  return packed;
}

void PackedCopies::Drop(absl::Duration idle) const {
  for (const ArtifactDirectory& copy : DirectoriesIn(directory())) {
    if (copy.Idle() >= idle) copy.Remove();
  }
}

}  // namespace gg
