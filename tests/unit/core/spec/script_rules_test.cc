// SPDX-License-Identifier: Apache-2.0
#include "core/spec/script_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "core/spec/scalar_text.h"
#include "core/spec/schema.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

JobSpec ScriptJobWith(const std::vector<std::string>& assignments) {
  JobSpec spec;
  spec.name = "train";
  spec.script.command = {"python", "train.py"};
  for (const std::string& assignment : assignments)
    EXPECT_TRUE(ApplyOverride(assignment, &spec, nullptr).ok()) << assignment;
  ApplyScriptDefaults(&spec);
  return spec;
}

TEST(ScriptRules, EveryOfferedAlgorithmIsValidWithoutWarnings) {
  EXPECT_THAT(ScriptAlgorithms(),
              ElementsAre("gossip-grad", "allreduce", "local-sgd", "cocod", "sign-mean", "d-psgd",
                          "ad-psgd", "sgp", "gosgd", "easgd", "none"));
  for (const absl::string_view view : ScriptAlgorithms()) {
    const std::string name(view);
    const JobSpec spec = ScriptJobWith({"exchange.algorithm=" + name, "workers.max=4",
                                        "train.seed=7", "model.output=/m.safetensors"});
    EXPECT_THAT(Validate(spec), IsEmpty()) << name;
    EXPECT_THAT(Warnings(spec), IsEmpty()) << name;
    EXPECT_EQ(spec.exchange.overlap == "step", name == "gossip-grad" || name == "sgp") << name;
    EXPECT_EQ(spec.workers.start_timeout_seconds, 600);
  }
}

TEST(ScriptRules, EachMistakeGivesOneErrorWithARemedy) {
  const std::pair<std::vector<std::string>, const char*> cases[] = {
      {{"exchange.algorithm=reduce-scatter"}, "updates them all; use allreduce"},
      {{"exchange.algorithm=allreduce-layerwise"}, "cannot use allreduce-layerwise"},
      {{"exchange.algorithm=hybrid"}, "computes its own; use allreduce"},
      {{"exchange.algorithm=periodic-average"}, "use local-sgd"},
      {{"exchange.algorithm=local-sgd", "exchange.payload=weights-momentum"},
       "cannot use weights-momentum"},
      {{"exchange.algorithm=sgp", "exchange.schedule=hierarchical"}, "use dissemination"},
      {{"exchange.payload=gradients", "exchange.overlap=layerwise"}, "use step or none"},
      {{"exchange.proportional_batches=true"}, "the script sets the batch size"},
      {{"exchange.encoding=topk"}, "topk is for gradients"},
      {{"train.epochs=3"}, "spec.train.epochs: is not used by a job with a script; remove it"},
      {{"data.path=/data"}, "the script loads the data"},
      {{"workers.device=cuda"}, "the script moves its model"},
      {{"model.output=/m.onnx"}, "must end in .safetensors"},
      {{"script.command=", "script.directory=/x"}, "must name a program"},
      {{"script.command=A=1 python"}, "set variables in spec.script.env"},
      {{"script.command=python 'a\nb'"}, "without control characters"},
      {{std::string("script.command=a\0b", 18)}, "without control characters"},
      {{"script.command=python \xff"}, "UTF-8"},
      {{"script.command=python " + std::string(70000, 'x')}, "at most 65536 bytes"},
      {{"script.env.A\tB=1"}, "must be letters, digits"},
      {{"script.env.GOSSIPGRAD_FD=1"}, "the worker sets"},
      {{std::string("script.env.A=a\0b", 16)}, "without NUL"}};
  for (const auto& [assignments, message] : cases) {
    const std::vector<FieldError> errors = Validate(ScriptJobWith(assignments));
    ASSERT_EQ(errors.size(), 1u) << message << ": " << ToStatus(errors);
    EXPECT_THAT(ToString(errors[0]), HasSubstr(message));
  }
}

TEST(ParseWords, SplitsAsAShellDoesAndReadsItsOwnText) {
  const std::vector<std::string> words = {"python", "a b", "", "it's", "x,y", "\"\\", "a#|"};
  for (const std::string& text :
       {std::string("python 'a b' \"\" it\\'s \\\n x,y \"\\\"\\\\\" a#'|'\n"), WordsText(words)}) {
    const auto parsed = ParseWords(text);
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(*parsed, words) << text;
  }
  for (const char* text : {"a | b", "a > log", "a && b", "a # b", "a 'b", "[a, b", "[a b]"})
    EXPECT_FALSE(ParseWords(text).ok()) << text;
}

}  // namespace
}  // namespace gg
