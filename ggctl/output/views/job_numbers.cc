// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/job_numbers.h"

#include "ggctl/output/views/script_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

std::string TestAccuracyText(const v1::JobProgress& p) {
  return p.test_accuracy() < 0 ? "-" : Percent(p.test_accuracy());
}

}  // namespace

std::vector<JobNumber> NumbersOf(const v1::Job& job) {
  const v1::JobProgress& progress = job.progress();
  std::vector<JobNumber> numbers;
  for (const std::string& name : LoggedNamesOf(progress)) {
    numbers.push_back({name, LoggedText(LoggedValue(progress, name)),
                       [name](const v1::HistoryPoint& point) { return LoggedValue(point, name); }});
  }
  if (RunsScript(job)) return numbers;
  numbers.push_back({"loss", absl::StrFormat("%.4f", progress.loss()), &v1::HistoryPoint::loss});
  if (!progress.regression()) numbers.push_back({"test accuracy", TestAccuracyText(progress)});
  return numbers;
}

}  // namespace gg
