// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/model_delivery.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <filesystem>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/hex.h"
#include "core/status.h"
#include "files/archive.h"
#include "files/tree.h"
#include "platform/file.h"
#include "platform/file_lock.h"
#include "worker/daemon/downloads.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// It has the coordinator's address, the token in hexadecimal digits and the path, one a line.
constexpr char kUndeliveredMark[] = "/.gossipgrad/undelivered";

absl::StatusOr<FileTree> TreeOfOutput(const fs::path& output) {
  return ListTree(output.parent_path(), output.filename(), Links::kFollow);
}

}  // namespace

absl::Status CheckOutputIsWritten(const Delivery& delivery) {
  GG_ASSIGN_OR_RETURN(const FileTree tree, TreeOfOutput(delivery.output));
  const auto is_written = [&](const auto& file) {
    return !file.first.ends_with('/') &&
           IsWrittenByJob(fs::path(delivery.output).parent_path() / file.first,
                          delivery.job_directory);
  };
  if (std::ranges::any_of(tree, is_written)) return absl::OkStatus();
  return absl::NotFoundError("the program has not written it; check spec.model.output");
}

uint64_t BytesOfOutput(const Delivery& delivery) {
  return BytesOf(TreeOfOutput(delivery.output).value_or(FileTree()));
}

absl::StatusOr<ArtifactReader> OpenOutput(const Delivery& delivery, Artifact& artifact,
                                          absl::FunctionRef<absl::Status()> may_continue) {
  const std::string& output = delivery.output;
  std::error_code ignored;
  artifact.set_name(kModelArtifact);
  artifact.set_is_directory(fs::is_directory(output, ignored));
  if (!artifact.is_directory()) {
    // A large ONNX model has its weights beside it.
    const bool has_data = platform::FileBytes(output + ".data").ok();
    return ArtifactReader::Open(has_data ? std::vector{output, output + ".data"}
                                         : std::vector{output});
  }
  GG_ASSIGN_OR_RETURN(const FileTree tree, ListOutput(delivery));
  return PackOutput(delivery, tree, may_continue);
}

absl::StatusOr<FileTree> ListOutput(const Delivery& delivery) {
  if (std::error_code ignored; !fs::is_directory(delivery.output, ignored)) return FileTree();
  return ListTree(delivery.output, "", Links::kFollow);
}

absl::StatusOr<ArtifactReader> PackOutput(const Delivery& delivery, const FileTree& tree,
                                          absl::FunctionRef<absl::Status()> may_continue) {
  const std::string& output = delivery.output;
  std::error_code ignored;
  const fs::path copy =
      fs::path(delivery.job_directory) / ".gossipgrad/output" / fs::path(output).filename();
  GG_RETURN_IF_ERROR(platform::MakeFolder(copy.parent_path()));
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Await(copy, may_continue));
  const absl::Cleanup remove = [&] { fs::remove(copy, ignored); };
  GG_RETURN_IF_ERROR(platform::CheckWritable(copy, static_cast<int64_t>(BytesOf(tree))));
  GG_RETURN_IF_ERROR(PackArchive(output, PathsOf(tree), copy, ArchiveKind::kOutput, may_continue));
  return ArtifactReader::Open({copy});
}

absl::Status RememberDelivery(const Delivery& delivery, const std::string& coordinator) {
  return platform::FillFile(
      delivery.job_directory + kUndeliveredMark, 0600, [&](platform::AppendToFile append) {
        return append(absl::StrCat(coordinator, "\n",
                                   absl::BytesToHexString(delivery.access.token()), "\n",
                                   delivery.output));
      });
}

void ForgetDelivery(const Delivery& delivery) {
  std::error_code ignored;
  fs::remove(delivery.job_directory + kUndeliveredMark, ignored);
}

std::vector<Delivery> PendingDeliveries(const std::string& job_directories,
                                        const std::string& coordinator) {
  std::vector<Delivery> pending;
  for (const fs::path& directory : ChildrenOf(job_directories)) {
    const std::string text =
        platform::ReadFile(directory.string() + kUndeliveredMark, 1 << 16).value_or("");
    const std::vector<std::string> lines = absl::StrSplit(text, absl::MaxSplits('\n', 2));
    if (lines.size() != 3 || lines[0] != coordinator) continue;
    Delivery& delivery = pending.emplace_back(Delivery{{}, lines[2], directory});
    delivery.access.set_job_id(directory.filename());
    delivery.access.set_token(BytesFromHex(lines[1]));
  }
  return pending;
}

bool IsOnOwnDisk(const std::string& path) {
  constexpr int64_t kLocalTypes[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                     OVERLAYFS_SUPER_MAGIC, TMPFS_MAGIC};
  struct statfs system = {};
  fs::path place = path;
  while (statfs(place.c_str(), &system) != 0 && place.has_relative_path())
    place = place.parent_path();
  return std::ranges::count(kLocalTypes, system.f_type) > 0;
}

}  // namespace gg
