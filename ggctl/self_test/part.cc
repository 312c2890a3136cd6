// SPDX-License-Identifier: Apache-2.0
#include "ggctl/self_test/part.h"

#include <cmath>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "ggctl/exit_code.h"

namespace gg {
namespace {

// The job's loss falls to below a tenth, and its replicas end equal. Without any exchange they
// end 0.04 of their norm apart.
constexpr double kMaxLossRatio = 0.5, kMaxReplicaDistance = 1e-4, kMinTestAccuracy = 0.5;

std::string TextAt(const nlohmann::ordered_json& document, const std::string& pointer) {
  const auto value = ValueAt(document, pointer);
  return value.is_string() ? value.get<std::string>() : "";
}

// NaN if it is missing, which fails every comparison.
double NumberAt(const nlohmann::ordered_json& document, const std::string& pointer) {
  const auto value = ValueAt(document, pointer);
  return value.is_number() ? value.get<double>() : NAN;
}

// With the reason that the process gave, or else with how it ended.
PartVerdict FailedPart(const PartOutput& output, const std::string& reason,
                       const nlohmann::ordered_json& details) {
  if (!reason.empty()) return {PartResult::kFailed, reason, details};
  return {PartResult::kFailed,
          absl::StrCat(output.ending, output.exit_code == 0 ? " but gave no result" : ""), details};
}

}  // namespace

nlohmann::ordered_json ValueAt(const nlohmann::ordered_json& document, const std::string& pointer) {
  const nlohmann::ordered_json::json_pointer path(pointer);
  return document.contains(path) ? document[path] : nlohmann::ordered_json();
}

PartVerdict JudgeWorkerPart(const PartOutput& output) {
  const std::string result = TextAt(output.document, "/result");
  const std::string summary = TextAt(output.document, "/summary");
  const auto details = ValueAt(output.document, "/details");
  if (output.exit_code == 0 && result == "passed") return {PartResult::kPassed, summary, details};
  if (output.exit_code == 0 && result == "skipped") return {PartResult::kSkipped, summary, details};
  return FailedPart(output, result == "failed" ? summary : "", details);
}

PartVerdict JudgeDoctor(const PartOutput& output) {
  std::vector<std::string> failures, warnings;
  size_t count = 0;
  for (const char* list : {"/checks", "/cluster/checks"}) {
    const auto checks = ValueAt(output.document, list);
    count += checks.size();
    for (const auto& check : checks) {
      const std::string name = TextAt(check, "/name"), result = TextAt(check, "/result");
      if (result == "warning") warnings.push_back(name);
      if (result == "failed") failures.push_back(absl::StrCat(name, ": ", TextAt(check, "/found")));
    }
  }
  if (output.exit_code != 0 || count == 0) {
    return FailedPart(output, absl::StrJoin(failures, "; "), output.document);
  }
  return {PartResult::kPassed,
          absl::StrCat(count, " checks", warnings.empty() ? "" : "; `ggctl doctor` warns of ",
                       absl::StrJoin(warnings, ", ")),
          output.document};
}

PartVerdict JudgeRdma(const PartOutput& output) {
  const std::string problem = TextAt(output.document, "/problems/0");
  if (output.exit_code == static_cast<int>(ExitCode::kNoDevice)) {
    return {PartResult::kSkipped, problem, output.document};
  }
  const double rate = NumberAt(output.document, "/test/bytes_per_second");
  if (output.exit_code != 0 || std::isnan(rate))
    return FailedPart(output, problem, output.document);
  return {PartResult::kPassed,
          absl::StrFormat("%.1f GB/s and %.1f us from %s to itself", rate / 1e9,
                          NumberAt(output.document, "/test/latency_seconds") * 1e6,
                          TextAt(output.document, "/choice/device")),
          output.document};
}

std::string SelfTestJob() {
  // No exchange may be skipped because the machine is busy.
  return R"(apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: self-test}
spec:
  model: {name: lenet-bn}
  data: {format: synthetic, shape: [1, 16, 16], train_samples: 128, test_samples: 64}
  train: {epochs: 4, batch_size: 8, evaluate_every_epochs: 0}
  exchange: {deadline_seconds: 60, adaptive_deadline: false}
  workers: {min: 2, max: 2, threads: 1, lost: fail}
)";
}

PartVerdict JudgeTraining(const PartOutput& output) {
  const auto& run = output.document;
  if (output.exit_code != 0 || TextAt(run, "/state") != "Succeeded") {
    const std::string reason = output.exit_code < 0 ? "" : TextAt(run, "/reason");
    return FailedPart(output, reason, run);
  }
  const double first = NumberAt(run, "/train_loss/0"), last = NumberAt(run, "/train_loss/3");
  const double distance = NumberAt(run, "/consensus_distance") / NumberAt(run, "/parameter_norm");
  const double accuracy = NumberAt(run, "/test_accuracy");
  const char* const problem = !(last < kMaxLossRatio * first) ? "the loss did not halve: "
                              : !(distance >= 0 && distance <= kMaxReplicaDistance)
                                  ? "the replicas disagree: "
                              : !(accuracy >= kMinTestAccuracy) ? "the model did not learn: "
                                                                : "";
  return {*problem == '\0' ? PartResult::kPassed : PartResult::kFailed,
          absl::StrFormat("%sloss %.2f -> %.2f, accuracy %.0f%%, replica distance %.1g", problem,
                          first, last, accuracy * 100, distance),
          run};
}

}  // namespace gg
