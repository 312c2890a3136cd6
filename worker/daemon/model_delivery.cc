// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/model_delivery.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <filesystem>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "core/hex.h"
#include "core/status.h"
#include "files/tree.h"
#include "platform/file.h"
#include "worker/daemon/downloads.h"
#include "worker/daemon/job_directory.h"
#include "worker/ddp/written_files.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// A record has the coordinator's address, the details and the output's path, one a line. The details
// are the token, the artifact and the skipped files, as hexadecimal words. Release 0.4 wrote only the token.
constexpr char kUndeliveredMark[] = "undelivered";

std::string RecordOf(const Delivery& delivery) {
  const std::string& name = delivery.artifact.name();
  return absl::StrCat(delivery.job_directory, "/.gossipgrad/", kUndeliveredMark,
                      name == kModelArtifact ? "" : "-" + name);
}

std::vector<fs::path> RecordsIn(const fs::path& job_directory) {
  std::vector<fs::path> records = ChildrenOf(job_directory / ".gossipgrad");
  std::erase_if(records, [](const fs::path& path) {
    return !path.filename().string().starts_with(kUndeliveredMark) || path.extension() == ".tmp";
  });
  return records;
}

absl::StatusOr<FileTree> TreeOfOutput(const fs::path& output) {
  return ListTree(output.parent_path(), output.filename(), Links::kFollow);
}

}  // namespace

absl::Status CheckOutputIsWritten(const Delivery& delivery) {
  if (delivery.has_written_files()) {
    GG_ASSIGN_OR_RETURN(const FileTree written, ListOutput(delivery));
    return written.empty() && delivery.artifact.shards().empty()
               ? absl::NotFoundError("the program has written no files")
               : absl::OkStatus();
  }
  GG_ASSIGN_OR_RETURN(const FileTree tree, TreeOfOutput(delivery.output));
  const auto is_written = [&](const auto& file) {
    return !file.first.ends_with('/') &&
           IsWrittenByJob(fs::path(delivery.output).parent_path() / file.first,
                          delivery.job_directory);
  };
  if (std::ranges::any_of(tree, is_written)) return absl::OkStatus();
  return absl::NotFoundError("the program has not written it; check spec.model.output");
}

absl::Status UploadOutput(const Delivery& delivery, FileClient& client) {
  const std::string& output = delivery.output;
  std::error_code ignored;
  Artifact artifact = delivery.artifact;
  artifact.set_job_id(delivery.access.job_id());
  const bool is_model = artifact.name() == kModelArtifact;
  if (!fs::is_directory(output, ignored) && (is_model || artifact.is_final())) {
    artifact.clear_shards();
    // A large ONNX model has its weights beside it.
    const bool has_data = platform::FileBytes(output + ".data").ok();
    GG_ASSIGN_OR_RETURN(const ArtifactReader files,
                        ArtifactReader::Open(has_data ? std::vector{output, output + ".data"}
                                                      : std::vector{output}));
    return client.Upload(artifact, files);
  }
  artifact.set_is_directory(is_model);
  GG_ASSIGN_OR_RETURN(FileTree tree, ListOutput(delivery));
  for (const std::string& path : delivery.skipped) tree.erase(path);
  GG_ASSIGN_OR_RETURN(
      const LocalFiles files,
      LocalFiles::Hash(output, tree, {.may_continue = client.options().may_continue}));
  return client.Upload(artifact, fs::path(output).filename(), files);
}

absl::StatusOr<FileTree> ListOutput(const Delivery& delivery) {
  if (delivery.has_written_files())
    return WrittenFiles(delivery.output, {.arrived_nanos = InputNanosIn(delivery.output)})
        .ListOutput();
  if (std::error_code ignored; !fs::is_directory(delivery.output, ignored)) return FileTree();
  return ListTree(delivery.output, "", Links::kFollow);
}

absl::Status RememberDelivery(const Delivery& delivery, const std::string& coordinator) {
  std::vector<std::string> details = {delivery.access.token(),
                                      delivery.artifact.SerializeAsString()};
  details.insert(details.end(), delivery.skipped.begin(), delivery.skipped.end());
  for (std::string& word : details) word = absl::BytesToHexString(word);
  return platform::FillFile(RecordOf(delivery), 0600, [&](platform::AppendToFile append) {
    return append(
        absl::StrCat(coordinator, "\n", absl::StrJoin(details, " "), "\n", delivery.output));
  });
}

void ForgetDelivery(const Delivery& delivery) {
  std::error_code ignored;
  fs::remove(RecordOf(delivery), ignored);
}

void ForgetDeliveriesIn(const std::string& job_directory) {
  std::error_code ignored;
  for (const fs::path& record : RecordsIn(job_directory)) fs::remove(record, ignored);
}

std::vector<Delivery> PendingDeliveries(const std::string& job_directories,
                                        const std::string& coordinator) {
  std::vector<Delivery> pending;
  for (const fs::path& directory : ChildrenOf(job_directories)) {
    for (const fs::path& record : RecordsIn(directory)) {
      const std::string text = platform::ReadFile(record, 2 * kMaxListBytes).value_or("");
      const std::vector<std::string> lines = absl::StrSplit(text, absl::MaxSplits('\n', 2));
      if (lines.size() != 3 || lines[0] != coordinator) continue;
      std::vector<std::string> details = absl::StrSplit(lines[1], ' ');
      std::ranges::transform(details, details.begin(), BytesFromHex);
      details.resize(std::max<size_t>(details.size(), 2));
      Delivery delivery{{},
                        PathAfterMove(directory, lines[2]),
                        directory,
                        {},
                        {details.begin() + 2, details.end()}};
      delivery.access.set_job_id(JobOfDirectory(directory));
      delivery.access.set_token(details[0]);
      delivery.artifact.set_name(kModelArtifact);
      if (delivery.artifact.MergeFromString(details[1])) pending.push_back(std::move(delivery));
    }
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
