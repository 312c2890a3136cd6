// SPDX-License-Identifier: Apache-2.0
//
// One part of `ggctl doctor --self-test`, and how it is judged from what its process printed.
// A part passes only if its process ended by itself with code 0 and printed the evidence.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_GGCTL_SELF_TEST_PART_H_
#define GOSSIPGRAD_GGCTL_SELF_TEST_PART_H_

#include <nlohmann/json.hpp>
#include <string>

namespace gg {

enum class PartResult { kPassed, kFailed, kSkipped };

struct PartVerdict {
  PartResult result = PartResult::kFailed;
  std::string summary;  // one line
  nlohmann::ordered_json details = nullptr;
};

// What a process left behind.
struct PartOutput {
  int exit_code = -1;                         // negative: it did not start, crashed or timed out
  std::string ending;                         // the same in words: "gg-worker exited with code 1"
  nlohmann::ordered_json document = nullptr;  // the last that it printed; null if there is none
  nlohmann::ordered_json logs = nlohmann::ordered_json::object();  // last lines, by process
};

// The value at a JSON pointer such as "/details/gpus"; null if it is missing.
nlohmann::ordered_json ValueAt(const nlohmann::ordered_json& document, const std::string& pointer);

PartVerdict JudgeWorkerPart(const PartOutput& output);  // of `gg-worker --self-test`
PartVerdict JudgeDoctor(const PartOutput& output);      // of `ggctl doctor`; warnings pass
PartVerdict JudgeRdma(const PartOutput& output);        // of `ggctl doctor rdma`

// The job file of the training, and the verdict on `ggctl local run` with it.
std::string SelfTestJob();
PartVerdict JudgeTraining(const PartOutput& output);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_SELF_TEST_PART_H_
