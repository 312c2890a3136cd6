// SPDX-License-Identifier: Apache-2.0
//
// The upper bounds of each histogram's buckets, in the metric's unit and without +Inf. They are few
// and coarse, because each bound is one more series of every worker.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_TELEMETRY_HISTOGRAM_BOUNDS_H_
#define GOSSIPGRAD_TELEMETRY_HISTOGRAM_BOUNDS_H_

#include <vector>

#include "core/metrics/catalogue.h"

namespace gg {

inline std::vector<double> HistogramBounds(HistogramId id) {
  switch (id) {
    case HistogramId::kStepDuration:
      return {0.003, 0.01, 0.03, 0.1, 0.3, 1, 3};
    case HistogramId::kExchangeDuration:
      return {0.001, 0.01, 0.1, 1};
    case HistogramId::kMessageAge:
      return {0, 1, 2, 4, 8, 16};
    case HistogramId::kStoreCommit:
      return {0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1};
    case HistogramId::kGrpcHandling:
      return {0.001, 0.01, 0.1, 1, 10};
  }
  return {};
}

}  // namespace gg

#endif  // GOSSIPGRAD_TELEMETRY_HISTOGRAM_BOUNDS_H_
