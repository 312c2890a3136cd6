// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/histories.h"

#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/history/history_sample.h"
#include "coordinator/state/lifecycle/results.h"

namespace gg {

void Histories::Note(const Event& event, const ClusterState& state, absl::Time now) {
  if (std::holds_alternative<event::JobForgotten>(event)) {
    live_.erase(std::string(JobIdOf(event)));
    return;
  }
  const auto* const reached = std::get_if<event::MembersReached>(&event);
  const auto* const ended = std::get_if<event::JobEnded>(&event);
  if (reached == nullptr && ended == nullptr) return;
  const Job* const job = FindJobById(state, JobIdOf(event));
  if (job == nullptr) return;
  if (reached != nullptr) {
    if (reached->progress.has_value()) Sample(*job, *reached->progress);
    return;
  }
  // What came since the last progress, while the members' reports are there.
  Sample(*job, Summarise(*job, now));
  const auto live = live_.find(job->id);
  if (live == live_.end()) return;
  live->second.ended = true;
  kept_ = absl::InfinitePast();  // all are due
}

void Histories::Sample(const Job& job, const JobProgress& progress) {
  std::optional<HistorySample> sample = SampleOf(job, progress);
  if (!sample.has_value()) return;
  auto live = live_.find(job.id);
  if (live == live_.end()) live = live_.emplace(job.id, Live{Open(job.id)}).first;
  live->second.keeper.Add(*std::move(sample));
  live->second.changed = true;
}

HistoryKeeper Histories::Open(const std::string& job_id) const {
  const absl::StatusOr<std::string> bytes = store_->ReadHistory(job_id);
  if (bytes.ok() && bytes->empty()) return HistoryKeeper(job_id);
  absl::StatusOr<HistoryKeeper> keeper =
      bytes.ok() ? HistoryKeeper::Read(*bytes) : absl::StatusOr<HistoryKeeper>(bytes.status());
  if (keeper.ok()) return *std::move(keeper);
  warn_(absl::StrCat("the history of job ", job_id,
                     " cannot be read and starts again: ", keeper.status().message()));
  return HistoryKeeper(job_id);
}

void Histories::KeepDue(absl::Time now) {
  if (now - kept_ < kKeepEvery) return;
  kept_ = now;
  KeepAll();
}

void Histories::KeepAll() {
  std::vector<KeptHistory> changed;
  for (const auto& [job_id, live] : live_) {
    if (live.changed) changed.push_back({job_id, live.keeper.Stored()});
  }
  const absl::Status kept = changed.empty() ? absl::OkStatus() : store_->KeepHistories(changed);
  if (!kept.ok()) {
    if (!failing_) {
      warn_(
          absl::StrCat("job histories cannot be written and are kept in memory: ", kept.message()));
    }
    failing_ = true;
    return;
  }
  failing_ = false;
  for (auto& [job_id, live] : live_) live.changed = false;
  std::erase_if(live_, [](const auto& entry) { return entry.second.ended; });
}

absl::StatusOr<gossipgrad::v1::JobHistory> Histories::Find(const Job& job) const {
  if (const auto live = live_.find(job.id); live != live_.end()) return live->second.keeper.Show();
  const absl::StatusOr<std::string> bytes = store_->ReadHistory(job.id);
  if (!bytes.ok()) return bytes.status();
  if (bytes->empty()) return HistoryOfCurve(job);
  const absl::StatusOr<HistoryKeeper> keeper = HistoryKeeper::Read(*bytes);
  if (!keeper.ok()) return keeper.status();
  return keeper->Show();
}

}  // namespace gg
