// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/ending.h"

#include <utility>

#include "coordinator/state/lifecycle/results.h"
#include "core/spec/exchange/defaults.h"

namespace gg {
namespace {

JobProgress ProgressAtEnd(const Job& job, const event::JobEnded& ended) {
  // A paused job has no members who could tell how far it is.
  JobProgress progress = job.members.empty() ? job.progress : Summarise(job, ended.time);
  progress.last_updated = ended.time;
  progress.eta_seconds = -1;
  progress.speed_use.reset();
  progress.curve = Curve(job);
  if (!ended.result.has_value()) return progress;
  const JobResult& result = *ended.result;
  progress.step = progress.total_steps = result.steps;
  progress.epoch = result.epochs;
  progress.eta_seconds = 0;
  progress.regression = result.regression;
  if (!result.train_loss.empty() && !job.spec.runs_script())
    progress.loss = result.train_loss.back();
  if (!result.epoch_test_accuracy.empty()) {
    progress.test_accuracy = result.epoch_test_accuracy.back();
  }
  progress.samples_per_second = result.samples_per_second;
  progress.comm_wait_ratio = result.comm_wait_ratio;
  progress.ring_wait_ratio = result.ring_wait_ratio;
  return progress;
}

}  // namespace

MemberEnd EndOf(const JobMember& member) {
  MemberEnd end;
  end.phase = member.phase;
  end.progress = member.progress;
  if (member.finished.has_value())
    end.progress.skipped_exchanges = member.finished->skipped_exchanges;
  end.transport = member.transport;
  end.device = member.device;
  return end;
}

Job JobAfter(const ClusterState& state, const Job& job, const std::vector<Event>& events) {
  ClusterState alone;
  alone.options = state.options;
  alone.jobs[job.number] = job;
  alone.job_number[job.id] = job.number;
  for (const Event& event : events) Apply(event, &alone);
  return std::move(alone.jobs.at(job.number));
}

void Seal(const Job& job, const Culprit& culprit, event::JobEnded* ended) {
  ended->progress = ProgressAtEnd(job, *ended);
  if (ended->result.has_value()) ended->result->speed_use = ended->progress.total_speed_use;
  ended->notes.assign(job.notes.begin(), job.notes.end());
  ended->revision = job.revision;
  ended->tuning = WithDefaults(job.tuning, DefaultTuningOf(job));
  ended->culprit = culprit.rank;
  for (Rank rank = 0; rank < static_cast<Rank>(job.members.size()); ++rank) {
    MemberEnd& end = ended->members.emplace_back(EndOf(job.members[rank]));
    if (rank == culprit.rank) {
      end.phase = culprit.phase;
      end.reason = culprit.reason;
    } else if (ended->state == JobState::kSucceeded) {
      end.phase = MemberPhase::kFinished;
    } else if (end.phase != MemberPhase::kFinished) {
      end.phase = MemberPhase::kStopped;
    }
  }
  if (!job.gathered.has_value()) return;
  for (const WorkerLoss& loss : job.gathered->losses) {
    if (job.members[loss.rank].finished.has_value()) continue;
    ended->members[loss.rank].phase = loss.phase();
    ended->members[loss.rank].reason = loss.how;
  }
}

}  // namespace gg
