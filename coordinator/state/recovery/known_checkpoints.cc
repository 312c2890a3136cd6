// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/recovery/known_checkpoints.h"

#include <algorithm>
#include <cstddef>

namespace gg {
namespace {

void InsertCheckpoint(const JobCheckpoint& checkpoint, std::vector<JobCheckpoint>* known) {
  const auto same = std::find_if(known->begin(), known->end(), [&](const JobCheckpoint& other) {
    return other.name == checkpoint.name;
  });
  if (same != known->end()) {
    *same = checkpoint;
    return;
  }
  const auto later = std::find_if(known->begin(), known->end(), [&](const JobCheckpoint& other) {
    return IdOf(other.name) > IdOf(checkpoint.name);
  });
  known->insert(later, checkpoint);
}

const JobCheckpoint* FindIn(const std::vector<JobCheckpoint>& known, const std::string& name) {
  const auto found = std::find_if(known.begin(), known.end(),
                                  [&](const JobCheckpoint& other) { return other.name == name; });
  return found == known.end() ? nullptr : &*found;
}

}  // namespace

CheckpointId IdOf(const std::string& checkpoint) {
  return ParseCheckpointName(checkpoint).value_or(CheckpointId());
}

size_t KeptCheckpoints(const JobSpec& spec) {
  return static_cast<size_t>(std::max<int64_t>(spec.checkpoint.keep, 1));
}

void Learn(const JobCheckpoint& checkpoint, size_t most, std::vector<JobCheckpoint>* known) {
  InsertCheckpoint(checkpoint, known);
  if (known->size() > most) known->erase(known->begin());
}

const JobCheckpoint* FindCheckpoint(const ClusterState& state, const Job& job,
                                    const std::string& name) {
  if (const JobCheckpoint* const whole = FindIn(job.checkpoints, name)) return whole;
  const auto unfinished = state.unfinished_checkpoints.find(job.id);
  return unfinished == state.unfinished_checkpoints.end() ? nullptr
                                                          : FindIn(unfinished->second, name);
}

bool IsOutdated(const Job& job, const std::string& name) {
  return job.checkpoints.size() >= KeptCheckpoints(job.spec) &&
         IdOf(name) < IdOf(job.checkpoints.front().name);
}

std::vector<JobCheckpoint> KnownCheckpoints(const ClusterState& state, const Job& job) {
  std::vector<JobCheckpoint> known = job.checkpoints;
  const auto unfinished = state.unfinished_checkpoints.find(job.id);
  if (unfinished == state.unfinished_checkpoints.end()) return known;
  for (const JobCheckpoint& checkpoint : unfinished->second) InsertCheckpoint(checkpoint, &known);
  const size_t most = KeptCheckpoints(job.spec);
  if (known.size() <= most) return known;
  // The newest whole one stays, however many have been begun since.
  const auto kept = known.end() - static_cast<std::ptrdiff_t>(most);
  const std::string whole = job.checkpoints.empty() ? "" : job.checkpoints.back().name;
  known.erase(std::remove_if(known.begin(), kept,
                             [&](const JobCheckpoint& old) { return old.name != whole; }),
              kept);
  return known;
}

}  // namespace gg
