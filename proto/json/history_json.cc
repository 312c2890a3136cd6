// SPDX-License-Identifier: Apache-2.0
#include <cmath>
#include <utility>
#include <vector>

#include "proto/json/documents.h"
#include "proto/json/steps_run.h"
#include "proto/json/values.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using Json = nlohmann::ordered_json;

Json HistoryPointToJson(const v1::HistoryPoint& p, uint64_t steps_run) {
  return {{"time", TimeToJson(p.has_time(), p.time())},
          {"step", p.step()},
          {"epoch", NumberToJson(p.epoch())},
          {"loss", NumberToJson(p.loss())},
          {"loss_min", NumberToJson(p.loss_min())},
          {"loss_max", NumberToJson(p.loss_max())},
          {"learning_rate", KnownToJson(p.learning_rate())},
          {"samples_per_second", KnownToJson(p.samples_per_second())},
          {"comm_wait_ratio", KnownToJson(p.comm_wait_ratio())},
          {"ring_wait_ratio", KnownToJson(p.ring_wait_ratio())},
          {"distance_min", KnownToJson(p.distance_min())},
          {"distance_median", KnownToJson(p.distance_median())},
          {"distance_max", KnownToJson(p.distance_max())},
          {"staleness_steps", KnownToJson(p.staleness_steps())},
          {"skipped_exchanges", p.skipped_exchanges()},
          {"workers", p.workers()},
          {"test_accuracy", KnownToJson(p.test_accuracy())},
          {"test_loss", TestLossToJson(p)},
          {"steps_run", steps_run},
          {"first_view", p.first_view() == 0 ? Json(nullptr) : Json(p.first_view())}};
}

// Whole microseconds: more digits would only make the document longer.
Json SecondsToJson(const google::protobuf::RepeatedField<float>& series) {
  Json list = Json::array();
  for (const float seconds : series) {
    list.push_back(KnownToJson(std::round(static_cast<double>(seconds) * 1e6) / 1e6));
  }
  return list;
}

}  // namespace

Json HistoryToJson(const v1::JobHistory& history, const v1::JobProgress& progress) {
  Json points = Json::array(), workers = Json::array();
  const std::vector<uint64_t> steps_run = StepsRun(history, progress);
  for (const v1::HistoryPoint& point : history.points())
    points.push_back(WithLogged(point, HistoryPointToJson(point, steps_run[points.size()])));
  for (const v1::WorkerTrack& track : history.workers()) {
    workers.push_back({{"worker_id", track.worker_id()},
                       {"step_seconds", SecondsToJson(track.step_seconds())},
                       {"data_seconds", SecondsToJson(track.data_seconds())},
                       {"wait_seconds", SecondsToJson(track.wait_seconds())},
                       {"slowness", SecondsToJson(track.slowness())}});
  }
  return {{"job_id", history.job_id()},
          {"points", std::move(points)},
          {"workers", std::move(workers)},
          {"workers_left_out", history.workers_left_out()}};
}

}  // namespace gg
