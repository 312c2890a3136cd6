// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/path_meter.h"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "absl/strings/str_format.h"

namespace gg {
namespace {

constexpr double kRateFadeSeconds = 4;
constexpr double kLossFadeBytes = 200e6;
constexpr double kMinBackloggedSeconds = 1;
constexpr absl::Duration kMinIdleAge = absl::Seconds(10);
constexpr int kSamplesBeforeGrowth = 3;
constexpr double kLimitingShare = 0.2;  // Of the time.
constexpr double kLimitingLoss = 1e-5;

const char* WordsOfLimit(PathLimit limit) {
  switch (limit) {
    case PathLimit::kDelay:
      return "only the delay counts, since the messages do not fill the link";
    case PathLimit::kBandwidth:
      return "limited by bandwidth";
    case PathLimit::kLoss:
      return "limited by loss: load tcp_bbr, and add bbr to "
             "net.ipv4.tcp_allowed_congestion_control";
    case PathLimit::kSlowStart:
      return "limited by delay, in TCP's slow start: add bbr to "
             "net.ipv4.tcp_allowed_congestion_control, or set net.ipv4.tcp_slow_start_after_idle=0";
    case PathLimit::kSendBuffer:
      return "limited by delay and the sender's buffer: raise net.ipv4.tcp_wmem";
    case PathLimit::kReceiveBuffer:
      return "limited by delay and the receiver's buffer: raise net.ipv4.tcp_rmem there";
    case PathLimit::kEnds:
      return "limited by the workers: a busy CPU, or the receiver's HTTP/2 window";
  }
  return "";
}

}  // namespace

std::string PathReport::Text() const {
  const std::string rate =
      bytes_per_second > 0 ? absl::StrFormat("%.1f Mbit/s on ", bytes_per_second * 8e-6) : "";
  return absl::StrFormat("round trip %.0f ms, loss %.2f%%, %s%d connection%s %s BBR, %s",
                         absl::ToDoubleMilliseconds(round_trip), 100 * loss, rate, connections,
                         connections == 1 ? "" : "s", has_bbr ? "with" : "without",
                         WordsOfLimit(limit));
}

PathLimit PathMeter::LimitOf(const PathSample& sample) const {
  // Packets queue only before a link that is full.
  if (sample.busy_round_trip > 1.4 * sample.round_trip + absl::Milliseconds(2))
    return PathLimit::kBandwidth;
  if (sample.receive_buffer_share > kLimitingShare) return PathLimit::kReceiveBuffer;
  if (sample.send_buffer_share > kLimitingShare) return PathLimit::kSendBuffer;
  if (sample.is_dry) return PathLimit::kEnds;
  if (sample.has_bbr) return PathLimit::kBandwidth;  // It fills a link without a queue.
  return retransmitted_bytes_ > kLimitingLoss * delivered_bytes_ ? PathLimit::kLoss
                                                                 : PathLimit::kSlowStart;
}

void PathMeter::Add(const PathSample& sample) {
  if (sample.connections != last_.connections) period_ = {};
  // Nothing is acknowledged in the first round trip of a burst, so its first sample has too few bytes.
  const bool is_under_way = last_.is_backlogged;
  last_ = sample;
  // A dead link, or a receiver that holds the sender back, says nothing about the path.
  if (sample.delivered_bytes == 0) return;
  period_.age += std::min(sample.elapsed, kMinIdleAge / 4);
  const double kept_loss = std::exp(-sample.delivered_bytes / kLossFadeBytes);
  delivered_bytes_ = kept_loss * delivered_bytes_ + sample.delivered_bytes;
  retransmitted_bytes_ = kept_loss * retransmitted_bytes_ + sample.retransmitted_bytes;
  if (!sample.is_backlogged) return;

  const PathLimit limit = LimitOf(sample);
  if (is_under_way) {
    const double seconds = absl::ToDoubleSeconds(sample.elapsed);
    const double kept = std::exp(-seconds / kRateFadeSeconds);
    for (double& of_limit : period_.seconds) of_limit *= kept;
    period_.seconds[static_cast<size_t>(limit)] += seconds;
    period_.bytes = kept * period_.bytes + sample.delivered_bytes;
  }

  period_.samples_with_room = limit == PathLimit::kBandwidth ? 0 : period_.samples_with_room + 1;
  if (period_.samples_with_room >= kSamplesBeforeGrowth &&
      sample.connections >= wanted_connections_)
    wanted_connections_ *= sample.has_bbr ? 2 : 4;
}

std::optional<PathReport> PathMeter::Report() const {
  const auto& by_limit = period_.seconds;
  const double seconds = std::accumulate(by_limit.begin(), by_limit.end(), 0.0);
  const bool is_filled = seconds >= kMinBackloggedSeconds;
  if (!is_filled && period_.age < kMinIdleAge) return std::nullopt;
  const auto longest = std::ranges::max_element(by_limit) - by_limit.begin();
  return PathReport{.round_trip = last_.round_trip,
                    .loss = retransmitted_bytes_ / (delivered_bytes_ + retransmitted_bytes_),
                    .bytes_per_second = is_filled ? period_.bytes / seconds : 0,
                    .connections = last_.connections,
                    .has_bbr = last_.has_bbr,
                    .limit = is_filled ? static_cast<PathLimit>(longest) : PathLimit::kDelay};
}

}  // namespace gg
