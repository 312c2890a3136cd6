// SPDX-License-Identifier: Apache-2.0
#include "worker/job/saved_model.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "core/utf8.h"
#include "worker/checkpoint/store.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

std::vector<fs::path> EntriesOf(const fs::path& directory) {
  std::vector<fs::path> entries;
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
    entries.push_back(at->path());
  return entries;
}

bool HoldsReplica(const fs::path& run) {
  return std::ranges::any_of(ListCheckpoints(run.string()),
                             [](const StoredCheckpoint& c) { return !c.replicas.empty(); });
}

JobParts WithoutCoordinator(const JobParts& parts) {
  JobParts quiet;
  quiet.worker_id = parts.worker_id;
  quiet.metrics = parts.metrics;
  quiet.log = parts.log;
  quiet.clock = parts.clock;
  quiet.send = [](const gossipgrad::v1::WorkerMessage&) {};
  quiet.write_at_once = [](absl::FunctionRef<void()> write) { write(); };
  return quiet;
}

JobSpec WithCheckpointsIn(const fs::path& directory, JobSpec spec) {
  spec.checkpoint = {};
  spec.checkpoint.folder = directory.string();
  spec.checkpoint.keep = 1;
  return spec;
}

}  // namespace

std::string SavedModelsRoot(const std::string& job_files, const std::string& cache_dir) {
  for (const std::string& directory : {job_files, cache_dir}) {
    if (access(directory.c_str(), W_OK | X_OK) == 0)
      return (fs::path(directory) / "saved-models").string();
  }
  return "";
}

std::vector<std::string> SavedJobs(const std::string& root) {
  std::vector<std::string> ids;
  for (const fs::path& job : EntriesOf(root)) {
    // Protobuf refuses a registration with a name that is not UTF-8.
    if (std::ranges::any_of(EntriesOf(job), HoldsReplica))
      ids.push_back(ValidUtf8(job.filename().string()));
  }
  return ids;
}

void DeleteSavedModel(const std::string& root, const std::string& job_id) {
  if (std::ranges::count(SavedJobs(root), job_id) == 0) return;
  std::error_code ignored;  // the next registration tries again
  fs::remove_all(fs::path(root) / job_id, ignored);
}

SavedModel::SavedModel(const JobParts& parts, const std::string& job_id, const JobSpec& spec,
                       const WorkloadFacts& facts)
    : parts_(WithoutCoordinator(parts)),
      spec_(WithCheckpointsIn(fs::path(parts.saved_models) / job_id, spec)),
      checkpoints_(parts_, job_id, spec_, facts, nullptr) {}

}  // namespace gg
