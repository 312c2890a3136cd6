// SPDX-License-Identifier: Apache-2.0
#include "coordinator/daemon/open_files.h"

#include "absl/time/clock.h"
#include "core/status.h"
#include "files/storage/s3_bucket.h"
#include "platform/file.h"

namespace gg {
namespace {

absl::Status TryBucket(FileStore& files, absl::Time restored, Logger& log) {
  const BlockStore& bucket = *files.bucket_blocks();
  const std::string name = bucket.storage().name();
  const std::string note = files.layout().bucket_name();
  const std::string former = platform::ReadFile(note, 4096).value_or("");
  const bool has_moved = !former.empty() && former != name && bucket.HeldBytes() > 0;
  absl::Status status = bucket.Probe();
  // After a restore, no job may start from a checkpoint that the bucket has since replaced.
  if (status.ok() && (has_moved || absl::Now() - restored < absl::Hours(24)))
    status = files.Reconcile().status();
  if (status.ok() && has_moved) status = files.CheckBlocks();
  if (!status.ok() && has_moved) {
    return absl::FailedPreconditionError(
        absl::StrCat(status.message(), ". The files were in ", former,
                     ": correct the flag, or copy them here; to give them up, delete ", note));
  }
  // A cluster that has used its bucket starts without it too, since its running jobs need the coordinator.
  if (!status.ok() && bucket.HeldBytes() == 0) return status;
  if (!status.ok()) log.Warning(Annotate(status, "--files-bucket").message());
  log.Info("keeping files in a bucket", {{"bucket", name}});
  return former == name ? absl::OkStatus() : platform::WriteFile(note, name);
}

}  // namespace

absl::StatusOr<std::shared_ptr<FileStore>> OpenFiles(const Flags& flags, absl::Time restored,
                                                     Logger& log) {
  if (flags.store.empty() || flags.store == ":memory:" || !(flags.files_gib > 0)) return nullptr;
  FileStoreOptions options{.directory = flags.store + ".files",
                           .max_bytes = static_cast<uint64_t>(flags.files_gib * (1 << 30)),
                           .keep_unknown = absl::Hours(24 * flags.keep_finished_days),
                           .restored = restored};
  if (!flags.files_bucket.empty()) {
    GG_ASSIGN_OR_RETURN(options.bucket, OpenBucket(flags.files_bucket));
  }
  auto files = FileStore::Open(options);
  if (!files.ok()) {
    log.Warning(Annotate(files.status(), "no files are kept").message());
    return nullptr;
  }
  if (options.bucket != nullptr) GG_RETURN_IF_ERROR(TryBucket(**files, restored, log));
  return *std::move(files);
}

}  // namespace gg
