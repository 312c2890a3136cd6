// SPDX-License-Identifier: Apache-2.0
#include "coordinator/history/history_keeper.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/store/history.pb.h"
#include "proto/codec/view_codec.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr uint32_t kVersion = 1;
constexpr float kAbsentValue = -1;
// A worker takes the track of another one when its steps take so much longer: of many that are alike, always the same are shown.
constexpr double kSlower = 1.25;

bool IsKnown(double value) {
  return std::isfinite(value) && value >= 0;
}

// Of `a`, which stands for `weight_a` samples, and `b`.
double MeanOf(double a, double weight_a, double b, double weight_b) {
  if (!IsKnown(b)) return a;
  if (!IsKnown(a)) return b;
  return (a * weight_a + b * weight_b) / (weight_a + weight_b);
}
double LeastOf(double a, double b) {
  return !IsKnown(b) ? a : !IsKnown(a) ? b : std::min(a, b);
}
double MostOf(double a, double b) {
  return !IsKnown(b) ? a : !IsKnown(a) ? b : std::max(a, b);
}
double LastOf(double a, double b) {
  return IsKnown(b) ? b : a;
}

// `next` comes after `point`, which becomes both.
void Merge(const v1::HistoryPoint& next, double next_weight, double weight,
           v1::HistoryPoint* point) {
  const auto mean = [&](double a, double b) { return MeanOf(a, weight, b, next_weight); };
  v1::HistoryPoint both = next;  // what counts on, and is as it was last
  both.set_loss(mean(point->loss(), next.loss()));
  both.set_loss_min(LeastOf(point->loss_min(), next.loss_min()));
  both.set_loss_max(MostOf(point->loss_max(), next.loss_max()));
  both.set_learning_rate(LastOf(point->learning_rate(), next.learning_rate()));
  both.set_samples_per_second(mean(point->samples_per_second(), next.samples_per_second()));
  both.set_comm_wait_ratio(mean(point->comm_wait_ratio(), next.comm_wait_ratio()));
  both.set_ring_wait_ratio(mean(point->ring_wait_ratio(), next.ring_wait_ratio()));
  both.set_distance_min(LeastOf(point->distance_min(), next.distance_min()));
  both.set_distance_median(mean(point->distance_median(), next.distance_median()));
  both.set_distance_max(MostOf(point->distance_max(), next.distance_max()));
  both.set_staleness_steps(mean(point->staleness_steps(), next.staleness_steps()));
  both.set_test_accuracy(LastOf(point->test_accuracy(), next.test_accuracy()));
  *point = std::move(both);
}

using Series = google::protobuf::RepeatedField<float>;

template <typename Change>
void ForEachSeries(v1::WorkerTrack* track, Change change) {
  change(track->mutable_step_seconds());
  change(track->mutable_data_seconds());
  change(track->mutable_wait_seconds());
  change(track->mutable_slowness());
}

// Mean step of a worker while it was there.
double Slowness(const v1::WorkerTrack& track) {
  double sum = 0;
  int count = 0;
  for (const float seconds : track.step_seconds()) {
    if (seconds < 0) continue;
    sum += seconds;
    ++count;
  }
  return count == 0 ? 0 : sum / count;
}

// RepeatedField::Resize has another name in newer Protobuf.
void SetLength(int points, Series* series) {
  series->Truncate(std::min(points, series->size()));
  while (series->size() < points) series->Add(kAbsentValue);
}

// The worker's pace belongs to the last of `points` points, which stands for `weight` samples without it.
void AddPace(const StepPace& pace, int points, double weight, v1::WorkerTrack* track) {
  const auto add = [&](float value, Series* series) {
    SetLength(points, series);
    float& last = *series->Mutable(points - 1);
    last = static_cast<float>(MeanOf(last, weight, value, 1));
  };
  add(pace.step_seconds, track->mutable_step_seconds());
  add(pace.data_seconds, track->mutable_data_seconds());
  add(pace.wait_seconds, track->mutable_wait_seconds());
  add(pace.slowness, track->mutable_slowness());
}

// Gives the slowest worker without a track that of the fastest one with, where it is much slower.
void ReplaceFastest(const std::vector<std::pair<double, std::string>>& others,
                    v1::JobHistory* history) {
  const auto slowest = std::max_element(others.begin(), others.end());
  const auto fastest =
      std::min_element(history->mutable_workers()->begin(), history->mutable_workers()->end(),
                       [](const auto& a, const auto& b) { return Slowness(a) < Slowness(b); });
  if (slowest->first <= kSlower * Slowness(*fastest)) return;
  fastest->Clear();
  fastest->set_worker_id(slowest->second);
}

}  // namespace

HistoryKeeper::HistoryKeeper(const std::string& job_id) {
  history_.set_job_id(job_id);
}

absl::StatusOr<HistoryKeeper> HistoryKeeper::Read(absl::string_view stored) {
  gossipgrad::store::StoredHistory from;
  const bool parsed = from.ParseFromArray(stored.data(), static_cast<int>(stored.size()));
  if (parsed && from.version() > kVersion) {
    return absl::FailedPreconditionError(absl::StrCat("history of version ", from.version(),
                                                      ", this program reads up to ", kVersion));
  }
  const int points = from.history().points_size();
  bool sound = parsed && from.version() > 0 && from.span_ms() > 0 && from.samples_size() == points;
  for (v1::WorkerTrack& track : *from.mutable_history()->mutable_workers()) {
    ForEachSeries(&track, [&](const Series* series) { sound = sound && series->size() == points; });
  }
  if (!sound) {
    return absl::DataLossError(absl::StrCat("not a job's history (", stored.size(), " bytes)"));
  }
  HistoryKeeper keeper;
  keeper.history_ = std::move(*from.mutable_history());
  keeper.samples_.assign(from.samples().begin(), from.samples().end());
  keeper.span_ms_ = from.span_ms();
  return keeper;
}

std::string HistoryKeeper::Stored() const {
  gossipgrad::store::StoredHistory to;
  to.set_version(kVersion);
  *to.mutable_history() = history_;
  to.mutable_samples()->Assign(samples_.begin(), samples_.end());
  to.set_span_ms(span_ms_);
  return to.SerializeAsString();
}

int64_t HistoryKeeper::SpanOf(const v1::HistoryPoint& point) const {
  return absl::ToUnixMillis(FromProto(point.time())) / span_ms_;
}

bool HistoryKeeper::InLastSpan(const v1::HistoryPoint& point) const {
  return history_.points_size() > 0 && SpanOf(point) == SpanOf(*history_.points().rbegin());
}

void HistoryKeeper::Add(HistorySample sample) {
  if (history_.points_size() > 0) {
    const auto& last = history_.points().rbegin()->time();
    if (FromProto(sample.point.time()) < FromProto(last)) *sample.point.mutable_time() = last;
  }
  if (InLastSpan(sample.point)) {
    Merge(sample.point, 1, samples_.back(), &*history_.mutable_points()->rbegin());
  } else {
    *history_.add_points() = std::move(sample.point);
    samples_.push_back(0);
  }
  AddTracks(sample);
  ++samples_.back();
  if (history_.points_size() > kMostPoints) Coarsen();
}

void HistoryKeeper::AddTracks(const HistorySample& sample) {
  std::set<absl::string_view> tracked;
  for (const v1::WorkerTrack& track : history_.workers()) tracked.insert(track.worker_id());
  std::vector<std::pair<double, std::string>> others;
  for (const auto& [id, pace] : sample.workers) {
    if (tracked.contains(id)) continue;
    if (history_.workers_size() < kMostTracks) {
      history_.add_workers()->set_worker_id(id);
    } else {
      others.emplace_back(pace.step_seconds, id);
    }
  }
  history_.set_workers_left_out(static_cast<uint32_t>(others.size()));
  if (!others.empty()) ReplaceFastest(others, &history_);
  const int points = history_.points_size();
  for (v1::WorkerTrack& track : *history_.mutable_workers()) {
    const auto worker = sample.workers.find(track.worker_id());
    if (worker != sample.workers.end()) {
      AddPace(worker->second, points, samples_.back(), &track);
    } else {
      ForEachSeries(&track, [&](Series* series) { SetLength(points, series); });
    }
  }
}

void HistoryKeeper::Coarsen() {
  while (history_.points_size() > kMostPoints) {
    span_ms_ *= 2;
    auto& points = *history_.mutable_points();
    int kept = -1;
    for (int i = 0; i < points.size(); ++i) {
      const bool joins = kept >= 0 && SpanOf(points[i]) == SpanOf(points[kept]);
      const double weight = joins ? samples_[kept] : 0, next_weight = samples_[i];
      if (joins) {
        Merge(points[i], next_weight, weight, &points[kept]);
        samples_[kept] += samples_[i];
      } else if (++kept != i) {
        points[kept] = std::move(points[i]);
        samples_[kept] = samples_[i];
      }
      for (v1::WorkerTrack& track : *history_.mutable_workers()) {
        ForEachSeries(&track, [&](Series* series) {
          const float next = series->Get(i);
          series->Set(
              kept, joins ? static_cast<float>(MeanOf(series->Get(kept), weight, next, next_weight))
                          : next);
        });
      }
    }
    ++kept;
    points.DeleteSubrange(kept, points.size() - kept);
    samples_.resize(static_cast<size_t>(kept));
    for (v1::WorkerTrack& track : *history_.mutable_workers()) {
      ForEachSeries(&track, [&](Series* series) { series->Truncate(kept); });
    }
  }
}

v1::JobHistory HistoryKeeper::Show() const {
  v1::JobHistory shown = history_;
  std::vector<std::pair<double, v1::WorkerTrack>> tracks;
  for (v1::WorkerTrack& track : *shown.mutable_workers()) {
    const double slowness = Slowness(track);
    tracks.emplace_back(slowness, std::move(track));
  }
  std::stable_sort(tracks.begin(), tracks.end(),
                   [](const auto& a, const auto& b) { return a.first > b.first; });
  shown.clear_workers();
  for (auto& [slowness, track] : tracks) *shown.add_workers() = std::move(track);
  return shown;
}

}  // namespace gg
