// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/job_condition.h"

#include <cmath>
#include <limits>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/status.h"
#include "ggctl/exit_code.h"
#include "ggctl/output/advice.h"
#include "ggctl/output/format.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr double kNotKnown = std::numeric_limits<double>::quiet_NaN();  // compares false

struct Reached {
  const char* name;
  double (*of)(const v1::Job&);
};
constexpr Reached kReached[] = {
    {"loss",
     [](const v1::Job& job) {
       return job.progress().step() > 0 ? job.progress().loss() : kNotKnown;
     }},
    // In the end that of the averaged model, until then that of the replicas.
    {"accuracy",
     [](const v1::Job& job) {
       const double accuracy = job.has_result() && job.result().test_accuracy() >= 0
                                   ? job.result().test_accuracy()
                                   : job.progress().test_accuracy();
       return job.has_progress() && accuracy >= 0 ? accuracy : kNotKnown;
     }},
    {"epoch", [](const v1::Job& job) { return job.progress().epoch(); }},
    {"step", [](const v1::Job& job) { return static_cast<double>(job.progress().step()); }},
};

absl::StatusOr<JobCondition> ParseComparison(const std::string& text, size_t sign) {
  const std::string name = text.substr(0, sign);
  const bool with_equal = text.compare(sign + 1, 1, "=") == 0;
  double bound = 0;
  if (!absl::SimpleAtod(text.substr(sign + (with_equal ? 2 : 1)), &bound) || !std::isfinite(bound))
    return absl::InvalidArgumentError(
        absl::StrCat("expected a number, as in loss<0.1, got \"", text, "\""));
  if (name == "accuracy" && std::abs(bound) > 1) {
    return absl::InvalidArgumentError(absl::StrCat("accuracies are 0 to 1, got \"", text, "\""));
  }
  const bool below = text[sign] == '<';
  std::vector<std::string> names;
  for (const Reached& one : kReached) {
    names.emplace_back(one.name);
    if (name != one.name) continue;
    return [of = one.of, bound, below, with_equal](const v1::Job& job) {
      const double value = of(job);
      return (with_equal && value == bound) || (below ? value < bound : value > bound);
    };
  }
  return absl::InvalidArgumentError(
      absl::StrCat("cannot compare \"", name, "\"; known: ", absl::StrJoin(names, ", ")));
}

}  // namespace

absl::StatusOr<JobCondition> ParseJobCondition(const std::string& text) {
  if (const size_t sign = text.find_first_of("<>"); sign != std::string::npos)
    return ParseComparison(text, sign);
  const std::string wanted = absl::AsciiStrToLower(text);
  if (wanted == "over") return [](const v1::Job& job) { return IsFinal(job.state()); };
  if (wanted == "running") {
    return [](const v1::Job& job) {
      return job.state() == v1::JOB_STATE_RUNNING || job.state() == v1::JOB_STATE_COMPLETING ||
             job.state() == v1::JOB_STATE_SUCCEEDED;
    };
  }
  std::vector<std::string> known = {"complete", "over"};
  for (const std::string& state : JobStateNames()) known.push_back(absl::AsciiStrToLower(state));
  for (const std::string& state : known) {
    if (wanted != state) continue;
    const std::string name = wanted == "complete" ? "succeeded" : wanted;
    return [name](const v1::Job& job) {
      return absl::AsciiStrToLower(StateName(job.state())) == name;
    };
  }
  return absl::InvalidArgumentError(
      absl::StrCat("cannot wait for \"", text, "\"; ",
                   AdviceFor(wanted, known,
                             absl::StrCat("known: ", absl::StrJoin(known, ", "),
                                          ", and comparisons such as loss<0.1"))));
}

}  // namespace gg
