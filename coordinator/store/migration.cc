// SPDX-License-Identifier: Apache-2.0
#include "coordinator/store/migration.h"

#include <utility>
#include <vector>

#include "coordinator/state/job.h"
#include "coordinator/state/tuning/pace.h"
#include "coordinator/store/events.pb.h"
#include "coordinator/store/history.pb.h"
#include "proto/codec/job_spec_codec.h"

namespace gg {
namespace {

// A worker's slowness is its step time over the median of the others', or -1 where it is unknown.
void DeriveSlowness(const gossipgrad::v1::JobHistory& history, gossipgrad::v1::WorkerTrack& track) {
  track.clear_slowness();
  for (int point = 0; point < track.step_seconds_size(); ++point) {
    std::vector<double> others;
    for (const gossipgrad::v1::WorkerTrack& other : history.workers()) {
      if (&other != &track && point < other.step_seconds_size() && other.step_seconds(point) > 0)
        others.push_back(other.step_seconds(point));
    }
    const double own = track.step_seconds(point);
    const double median = UpperMedian(std::move(others));
    track.add_slowness(own < 0 || median == 0 ? -1 : static_cast<float>(own / median));
  }
}

}  // namespace

std::string MigrateEvent(const std::string& bytes) {
  gossipgrad::store::StoredEvent event;
  if (!event.ParseFromString(bytes)) return bytes;
  if (event.has_submitted())
    *event.mutable_submitted()->mutable_spec() = UpgradeStoredSpec(event.submitted().spec());
  if (event.has_regrouped_by_change())
    event.set_allocated_regrouped(event.release_regrouped_by_change());
  if (event.regrouped().tuned()) {
    event.mutable_regrouped()->clear_tuned();
    event.mutable_regrouped()->set_change(std::to_underlying(ViewChange::kTuned));
  }
  return event.SerializeAsString();
}

std::string MigrateHistory(const std::string& bytes) {
  gossipgrad::store::StoredHistory stored;
  if (!stored.ParseFromString(bytes)) return bytes;
  gossipgrad::v1::JobHistory& history = *stored.mutable_history();
  for (gossipgrad::v1::WorkerTrack& track : *history.mutable_workers()) {
    if (track.slowness_size() != history.points_size()) DeriveSlowness(history, track);
  }
  return stored.SerializeAsString();
}

}  // namespace gg
