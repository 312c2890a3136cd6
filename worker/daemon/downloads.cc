// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/downloads.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <sstream>
#include <system_error>
#include <vector>
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "core/checkpoint_id.h"
#include "core/status.h"
#include "files/archive.h"
#include "files/download.h"
#include "files/tree.h"
#include "platform/file.h"
#include "platform/file_lock.h"
#include "platform/pause.h"
#include "worker/checkpoint/store.h"
#include "worker/daemon/job_directory.h"
#include "worker/daemon/script_setup.h"
#include "worker/job/job_files.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr char kInstalledMark[] = ".gossipgrad/unpacked";
constexpr char kJoinedMark[] = ".gossipgrad/joined";
constexpr char kEarlierStarts[] = ".gossipgrad/earlier-starts";
constexpr int64_t kMaxEarlierStartsBytes = 1 << 20;
constexpr absl::Duration kKeepJobDirectory = absl::Hours(24 * 7);
constexpr uintmax_t kWantedRoom = uintmax_t{10} << 30;
constexpr absl::Duration kFileClockTick = absl::Milliseconds(10);

// Another user may have uploaded the archive first, and the coordinator has not seen its bytes.
absl::Status UnpackVerified(const std::string& archive, const std::string& sha256,
                            const std::string& directory) {
  GG_ASSIGN_OR_RETURN(const ArtifactReader reader, ArtifactReader::Open({archive}));
  GG_ASSIGN_OR_RETURN(const std::string actual, reader.Hash());
  if (actual != sha256) return absl::DataLossError("the archive is corrupt: SHA-256 mismatch");
  return UnpackArchive(archive, directory);
}

CheckpointId NewestIn(const std::string& directory) {
  for (const StoredCheckpoint& checkpoint : ListCheckpoints(directory)) {
    if (!checkpoint.replicas.empty()) return checkpoint.id;
  }
  return {};
}

}  // namespace

absl::Status InstallArchive(const FileClientOptions& options, const std::string& job_directory) {
  const fs::path directory = job_directory;
  const fs::path mark = directory / kInstalledMark;
  GG_RETURN_IF_ERROR(platform::MakeFolder(mark.parent_path()));
  // Another worker of this machine may be at it. The job's start timeout ends the wait.
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Await(mark, options.may_continue));
  std::error_code ignored;
  if (fs::exists(mark, ignored)) return absl::OkStatus();

  FileClient client(options);
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> artifacts, client.List(options.access.job_id()));
  const auto archive = std::ranges::find(artifacts, "", &Artifact::job_id);
  if (archive == artifacts.end())
    return absl::FailedPreconditionError(
        "the coordinator does not have it: submit the job again with --upload");
  GG_RETURN_IF_ERROR(DownloadFiles(client, *archive, mark.parent_path(), "archive"));
  const absl::Status unpacked =
      UnpackVerified(mark.parent_path() / "archive", archive->name(), directory);
  fs::remove(mark.parent_path() / "archive", ignored);
  GG_RETURN_IF_ERROR(unpacked);
  GG_RETURN_IF_ERROR(platform::WriteFile(mark, options.coordinator));
  PauseFor(kFileClockTick);  // Whatever the job writes is then newer than the mark.
  return absl::OkStatus();
}

absl::Status MarkJobStart(const std::string& job_directory) {
  const fs::path mark = fs::path(job_directory) / kInstalledMark;
  GG_RETURN_IF_ERROR(platform::MakeFolder(mark.parent_path()));
  // Workers on one disk must find one mark.
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Take(mark, absl::Minutes(1)));
  if (std::error_code ignored; fs::exists(mark, ignored)) return absl::OkStatus();
  return platform::FillFile(mark, 0600, [](platform::AppendToFile) { return absl::OkStatus(); });
}

int64_t InputNanosIn(const std::string& job_directory) {
  return std::max(ChangedNanosOf(fs::path(job_directory) / kInstalledMark),
                  ChangedNanosOf(SetupMarkIn(job_directory)));
}

int64_t MarkJoin(const std::string& job_directory) {
  const fs::path mark = fs::path(job_directory) / kJoinedMark;
  platform::WriteFile(mark, "").IgnoreError();
  PauseFor(kFileClockTick);
  return std::max(ChangedNanosOf(mark), InputNanosIn(job_directory));
}

std::vector<std::pair<int64_t, int64_t>> NoteEarlierStarts(const std::string& job_directory) {
  const int64_t joined = ChangedNanosOf(fs::path(job_directory) / kJoinedMark);
  if (joined == 0) return {};
  const fs::path file = fs::path(job_directory) / kEarlierStarts;
  std::istringstream lines(platform::ReadFile(file, kMaxEarlierStartsBytes).value_or(""));
  std::vector<std::pair<int64_t, int64_t>> times;
  for (int64_t begin = 0, end = 0; lines >> begin >> end;) times.emplace_back(begin, end);
  if (times.empty() || times.back().first != joined)
    times.emplace_back(joined, absl::ToUnixNanos(absl::Now() - kFileClockTick));
  platform::WriteFile(file, absl::StrJoin(times, "\n", absl::PairFormatter(" "))).IgnoreError();
  return times;
}

// Workers of one host may get a job in the same tick of the disk's clock.
std::string OriginOf(const std::string& job_directory) {
  const fs::path mark = fs::path(job_directory) / kInstalledMark;
  struct stat about = {};
  stat(mark.c_str(), &about);
  return absl::StrCat("disk-", ChangedNanosOf(mark), "-", about.st_ino);
}

// It goes by the last change of the inode, since a copy or a move may keep a file's own time.
bool IsWrittenByJob(const std::string& path, const std::string& job_directory) {
  return ChangedNanosOf(path) > InputNanosIn(job_directory);
}

void CollectJobDirectories(const FileClientOptions& options, const std::string& job_directories) {
  std::error_code error;
  const fs::space_info disk = fs::space(job_directories, error);
  const bool lacks_room = !error && disk.available < std::max(kWantedRoom, disk.capacity / 10);
  FileClient client(options);
  for (const fs::path& directory : ChildrenOf(job_directories)) {
    const fs::path mark = directory / kInstalledMark;
    // A job that had only a set-up command, or could not be unpacked, has no mark.
    const fs::file_time_type begun =
        fs::last_write_time(fs::exists(mark, error) ? mark : mark.parent_path(), error);
    if (error) continue;
    const bool is_old =
        absl::FromChrono(fs::file_time_type::clock::now() - begun) >= kKeepJobDirectory;
    // A worker of another cluster may use the same directory.
    if (!is_old &&
        !(lacks_room && platform::ReadFile(mark, 1024).value_or("") == options.coordinator))
      continue;
    const absl::StatusOr<bool> is_deleted = client.HasForgotten(JobOfDirectory(directory));
    if (!is_deleted.ok()) return;
    if (*is_deleted) fs::remove_all(directory, error);
  }
}

std::string NewestLocalCheckpoint(const JobSpec& spec, const std::string& job_id) {
  CheckpointId newest;
  std::error_code none;
  for (const std::string& run : {spec.checkpoint.folder.empty() ? "" : RunDirectory(spec, job_id),
                                 spec.checkpoint.resume_from}) {
    for (uint32_t training = 0; fs::exists(TrainingDirectory(run, training), none); ++training)
      newest = std::max(newest, NewestIn(TrainingDirectory(run, training)));
  }
  return newest == CheckpointId() ? "" : NameOf(newest);
}

absl::Status FetchCheckpoint(const FileClientOptions& options, const JobSpec& spec,
                             const std::string& source) {
  fs::path run =
      source == options.access.job_id() ? RunDirectory(spec, source) : spec.checkpoint.resume_from;
  const std::optional<CheckpointId> chosen = ParseCheckpointName(run.filename().string());
  if (chosen.has_value()) run = run.parent_path();
  FileClient client(options);
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> artifacts, client.List(source));
  absl::Status status;
  bool has_any = false;
  for (const Artifact& artifact : artifacts) {
    const std::optional<CheckpointId> id = ParseCheckpointName(artifact.name());
    if (!id.has_value() || id != chosen.value_or(*id)) continue;
    has_any = true;
    const fs::path place = fs::path(TrainingDirectory(run, artifact.training())) / artifact.name();
    if (NewestIn(chosen.has_value() ? place : place.parent_path()) < *id)
      status.Update(Annotate(DownloadFiles(client, artifact, place), artifact.name()));
  }
  return has_any ? status : absl::NotFoundError("it is no longer at the coordinator");
}

}  // namespace gg
