// SPDX-License-Identifier: Apache-2.0
//
// What a script job shows in place of model, data and accuracy: its command and logged numbers.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SCRIPT_JOB_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SCRIPT_JOB_H_

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/types/span.h"
#include "core/spec/data_paths.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"
#include "ggctl/output/shell_word.h"
#include "ggctl/output/views/job_workers.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

inline bool RunsScript(const gossipgrad::v1::Job& job) {
  return job.spec().script().command_size() > 0;
}

// As one would type it in a shell.
template <typename Words>
std::string ScriptCommandText(const Words& command) {
  return absl::StrJoin(command, " ", [](std::string* out, const std::string& word) {
    out->append(ShellWord(MaskUrlSecrets(word)));
  });
}

// Names of logged numbers in the order in which they are shown: loss, val_loss, then the others.
class LoggedNames {
 public:
  template <typename Message>
  void Add(const Message& message) {
    for (const auto& entry : message.logged()) names_.insert(entry.first);
  }
  // At most as many as a script may log.
  std::vector<std::string> Sorted() const {
    constexpr size_t kMaxNames = 32;
    std::vector<std::string> names(names_.begin(), names_.end());
    std::stable_partition(names.begin(), names.end(), [](const std::string& name) {
      return name == "loss" || name == "val_loss";
    });
    names.resize(std::min(names.size(), kMaxNames));
    return names;
  }

 private:
  std::set<std::string> names_;
};

template <typename Message>
std::vector<std::string> LoggedNamesOf(const Message& message) {
  LoggedNames names;
  names.Add(message);
  return names.Sorted();
}

// NaN if `message` does not have it.
template <typename Message>
double LoggedValue(const Message& message, const std::string& name) {
  const auto found = message.logged().find(name);
  return found == message.logged().end() ? std::numeric_limits<double>::quiet_NaN() : found->second;
}

// "2.3142", "0.0003", "1.2346e+06".
inline std::string LoggedText(double value) {
  return std::isnan(value) ? "nan" : absl::StrFormat("%.5g", value);
}

// The script draws its own batches: what reports call samples are the steps of all workers.
inline bool CountsSteps(const gossipgrad::v1::Job& job) {
  return std::any_of(job.conditions().begin(), job.conditions().end(),
                     [](const auto& condition) { return condition.type() == "CountsSteps"; });
}

// What the job's reports count as epochs.
inline const char* EpochWord(const gossipgrad::v1::Job& job) {
  return std::any_of(job.conditions().begin(), job.conditions().end(),
                     [](const auto& condition) { return condition.type() == "CountsRounds"; })
             ? "round"
             : "epoch";
}

// "1 round", "2.5 epochs".
inline std::string EpochCount(const gossipgrad::v1::Job& job, double count) {
  return absl::StrFormat("%.4g %s%s", count, EpochWord(job), count == 1 ? "" : "s");
}

// The title of their column: "EPOCH", "ROUND" or "EPOCH/ROUND".
inline std::string EpochTitle(absl::Span<const gossipgrad::v1::Job> jobs) {
  std::set<std::string> words;
  for (const gossipgrad::v1::Job& job : jobs) words.insert(absl::AsciiStrToUpper(EpochWord(job)));
  return words.empty() ? "EPOCH" : absl::StrJoin(words, "/");
}

inline std::string StepRateText(double steps_per_second) {
  return steps_per_second < 100 ? absl::StrFormat("%.3g", steps_per_second)
                                : absl::StrFormat("%.0f", steps_per_second);
}

// The job's samples per second; where samples are not known, one worker's steps per second.
inline double Throughput(const gossipgrad::v1::Job& job, double samples_per_second) {
  if (!CountsSteps(job)) return samples_per_second;
  return samples_per_second / static_cast<double>(std::max<size_t>(CountMembers(job), 1));
}

// "5,120 samples/s", "12.5 steps/s".
inline std::string ThroughputText(const gossipgrad::v1::Job& job, double samples_per_second) {
  const double value = Throughput(job, samples_per_second);
  return CountsSteps(job) ? StepRateText(value) + " steps/s" : Thousands(value) + " samples/s";
}

// What the job's checks have found wrong with its script or its result.
inline std::vector<std::string> ScriptWarnings(const gossipgrad::v1::Job& job) {
  std::vector<std::string> warnings(job.result().warnings().begin(), job.result().warnings().end());
  for (const gossipgrad::v1::JobEvent& event : job.events()) {
    if (event.reason() == "ScriptWarning" ||
        (event.reason() == "WorkersDiffer" && !job.has_result()))
      warnings.push_back(event.message());
  }
  return warnings;
}

// For the summary of a job that has a result: the command, the last value of each number, and the
// warnings.
inline std::vector<std::pair<std::string, std::string>> ScriptRows(const gossipgrad::v1::Job& job) {
  std::vector<std::pair<std::string, std::string>> rows = {
      {"command", ScriptCommandText(job.spec().script().command())}};
  for (const std::string& name : LoggedNamesOf(job.result())) {
    rows.emplace_back(Printable(name),
                      absl::StrCat(LoggedText(LoggedValue(job.result(), name)), " (last logged)"));
  }
  for (const std::string& text : ScriptWarnings(job)) rows.emplace_back("warning", Printable(text));
  return rows;
}

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SCRIPT_JOB_H_
