// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/race_detector.h"

#include "tests/support/mock_cuda/report.h"

namespace gg::mock_cuda {

void RaceDetector::Check(const Access& access, const VectorClock& clock) {
  const auto check = [&](const Use& earlier, const char* verb) {
    if (clock.Covers(earlier.operation)) return;
    Report("race", std::string(access.name) + (access.writes ? " writes" : " reads") + " what " +
                       earlier.name + verb + " on stream " +
                       std::to_string(earlier.operation.stream));
  };
  const auto end = CutAt(access.begin, access.bytes);
  for (auto range = CutAt(access.begin); range != end; ++range) {
    check(range->second.write, " writes");
    if (!access.writes) continue;
    for (const auto& [stream, use] : range->second.reads) check(use, " reads");
  }
}

void RaceDetector::Record(const Access& access, Operation operation) {
  if (access.bytes == 0) return;
  const Use use = {operation, names_.insert(access.name).first->c_str()};
  const auto first = CutAt(access.begin);
  const auto end = CutAt(access.begin, access.bytes);
  if (access.writes) {
    first->second = {use, {}};
    ranges_.erase(std::next(first), end);
    return;
  }
  for (auto range = first; range != end; ++range) range->second.reads[operation.stream] = use;
}

void RaceDetector::Forget(const void* begin, size_t bytes, const VectorClock& clock) {
  const auto end = CutAt(begin, bytes);
  for (auto range = CutAt(begin); range != end; ++range) {
    History& history = range->second;
    if (clock.Covers(history.write.operation)) history.write = {};
    std::erase_if(history.reads,
                  [&](const auto& each) { return clock.Covers(each.second.operation); });
  }
}

RaceDetector::Ranges::iterator RaceDetector::CutAt(const void* begin, size_t offset) {
  const char* address = static_cast<const char*>(begin) + offset;
  const auto next = ranges_.upper_bound(address);
  return ranges_.try_emplace(next, address, std::prev(next)->second);
}

}  // namespace gg::mock_cuda
