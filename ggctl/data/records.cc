// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/records.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <thread>

#include "absl/strings/str_cat.h"
#include "core/log_text.h"
#include "core/rng.h"
#include "platform/cpu_quota.h"

namespace gg {

std::string ToString(const UnreadableRecord& record) {
  return LogLineOf(absl::StrCat(record.name, ": ", record.reason));
}

std::vector<SampleId> ShuffledRecords(const Dataset& data, uint64_t seed,
                                      absl::string_view stream) {
  std::vector<SampleId> ids(static_cast<size_t>(data.size()));
  std::iota(ids.begin(), ids.end(), SampleId{0});
  Rng(seed, stream).Shuffle(absl::MakeSpan(ids));
  return ids;
}

std::vector<std::string> ClassNamesOrNumbers(const Dataset& data) {
  if (data.targets > 0) return {};
  std::vector<std::string> names = data.class_names;
  while (std::ssize(names) < data.classes) names.push_back(absl::StrCat(names.size()));
  return names;
}

int RecordThreads() {
  const int cpus = std::max(1, static_cast<int>(std::thread::hardware_concurrency()));
  const double quota = CgroupCpuLimit();
  return quota > 0 && quota < cpus ? static_cast<int>(std::ceil(quota)) : cpus;
}

void RunOnRecordThreads(int threads, absl::FunctionRef<void(int)> work) {
  std::vector<std::thread> others;
  for (int i = 1; i < threads; ++i) others.emplace_back([work, i] { work(i); });
  work(0);
  for (std::thread& other : others) other.join();
}

}  // namespace gg
