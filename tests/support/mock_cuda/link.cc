// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/link.h"

#include <algorithm>
#include <cmath>
#include <map>

#include "core/sync.h"
#include "tests/support/mock_cuda/report.h"

namespace gg::mock_cuda {
namespace {

struct Bookings {
  Mutex mutex;
  std::map<double, double> ends ABSL_GUARDED_BY(mutex);  // By their beginning. None overlap.
};
Bookings& bookings = *new Bookings;

// Fills the gaps between earlier bookings, merges with those that it touches, and returns its end.
double Book(double begin, double seconds) {
  MutexLock lock(&bookings.mutex);
  double end = begin + seconds;
  auto other = bookings.ends.lower_bound(begin);
  if (other != bookings.ends.begin() && std::prev(other)->second > begin) --other;
  while (other != bookings.ends.end() && other->first < end) {
    end += other->second - std::max(other->first, begin);
    begin = std::min(begin, other->first);
    other = bookings.ends.erase(other);
  }
  bookings.ends.emplace(begin, end);
  return end;
}

}  // namespace

double CrossLink(double begin_seconds, Traffic traffic) {
  if (traffic.hops == 0) return begin_seconds;
  Count("link_bytes", traffic.bytes);
  Count("link_hops", traffic.hops);
  const double seconds = 8e-6 * traffic.bytes / Setting("MOCK_CUDA_LINK_MBIT", INFINITY);
  const double sent_seconds = seconds > 0 ? Book(begin_seconds, seconds) : begin_seconds;
  return sent_seconds + 1e-3 * traffic.hops * Setting("MOCK_CUDA_DELAY_MS", 0);
}

}  // namespace gg::mock_cuda
