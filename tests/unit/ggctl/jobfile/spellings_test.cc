// SPDX-License-Identifier: Apache-2.0
// Job files as people type them: other spellings, anchors, variables and `~`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/spec_writer.h"

namespace gg {
namespace {

class Spellings : public ::testing::Test {
 protected:
  JobFile Read(const std::string& text, const std::vector<std::string>& sets = {}) {
    JobFileInput input = {"job.yaml", text, "/jobs", "/here", {}};
    for (const std::string& set : sets) input.overrides.push_back({set, "--set"});
    input.variables = [this](const std::string& name) { return variables_[name]; };
    return ParseJobFile(input);
  }
  static std::string ErrorsOf(const JobFile& file) {
    std::string out;
    for (const Problem& problem : file.errors) out += FormatProblem(problem, file.text, false);
    return out;
  }
  static std::string Job(const std::string& spec) {
    return "apiVersion: gossipgrad.dev/v1\nkind: TrainingJob\nmetadata: {name: a}\nspec:\n" + spec;
  }
  static std::string JobAt(const std::string& path) {
    return Job(absl::StrCat("  data:\n    format: auto\n    path: '", path, "'\n"));
  }

  std::map<std::string, std::string> variables_ = {
      {"HOME", "/users/ann"}, {"SET", "/sets"}, {"N", "3"}, {"ODD", "/$SET"}};
};

TEST_F(Spellings, KeysAndChoicesBecomeCanonicalButKeysOfMapsStay) {
  const JobFile file = Read(
      "api_version: gossipgrad.dev/V1\nKind: training-job\n"
      "Metadata: {name: a, namespace: ml, annotations: {a/b: $X}, labels: {myTeam: Yes}}\n"
      "spec:\n"
      "  data: {format: Synthetic, exchange: off}\n"
      "  learningRate: {warmup-epochs: !!float 1e-1}\n"
      "  optimizer: {name: Adam, rateFactors: {Fc_1.*: '2'}}\n",
      {"Train.batchSize=0x20", "workers.device=GPU", "metadata.namespace=b"});
  EXPECT_EQ(ErrorsOf(file), "");
  JobSpec meant;
  meant.name = "a";
  meant.labels = {{"myTeam", "Yes"}};
  meant.data.format = "synthetic";
  meant.data.exchange = "none";
  meant.learning_rate.warmup_epochs = 0.1;
  meant.optimizer.name = "adam";
  meant.optimizer.rate_factors = {{"Fc_1.*", 2}};
  meant.train.batch_size = 32;
  meant.workers.device = "cuda";
  EXPECT_EQ(file.spec, meant);
}

TEST_F(Spellings, OwnKeysWinOverMergedOnesAndEarlierMergesOverLater) {
  const JobFile file = Read(
      "x-short: &short {epochs: 1, seed: 7}\n"
      ".long: &long {epochs: 90, seed: 8, batch_size: &n 4}\n" +
      Job("  data: {format: synthetic}\n"
          "  train: {seed: 9, <<: [*short, *long]}\n"
          "  workers: {min: *n, max: *n}\n"));
  EXPECT_EQ(ErrorsOf(file), "");
  EXPECT_EQ(file.spec.train, (TrainSpec{.epochs = 1, .batch_size = 4, .seed = 9}));
  EXPECT_EQ(file.spec.workers.max, 4);
}

TEST_F(Spellings, PathsAreExpandedInTheFileAndInOverrides) {
  const std::pair<std::string, std::string> cases[] = {
      {"~", "/users/ann"},
      {"~/d", "/users/ann/d"},
      {"/a/~/b", "/a/~/b"},
      {"${SET}x", "/setsx"},
      {"$SET/t-{000..009}.tar", "/sets/t-{000..009}.tar"},
      {"${NONE:-~/d}", "/users/ann/d"},
      {"${NONE:-${SET}/{a,b}}/c", "/sets/{a,b}/c"},
      {"${SET:-$NONE}", "/sets"},
      {"/a${NONE:-}", "/a"},
      {"/$${SET}/$$a", "/${SET}/$a"},
      {"/c$/$1", "/c$/$1"},
      {"$ODD", "/$SET"}};
  for (const auto& [typed, meant] : cases) {
    for (const JobFile& file : {Read(JobAt(typed)), Read(JobAt("$NONE"), {"data.path=" + typed})}) {
      EXPECT_EQ(ErrorsOf(file), "");
      EXPECT_EQ(file.spec.data.path, meant);
    }
  }
}

TEST_F(Spellings, WhatCannotBeExpandedIsRefusedByName) {
  variables_.erase("HOME");
  variables_["BIG"] = std::string(600'000, 'a');
  const std::pair<std::string, std::string> cases[] = {{"${NONE}/d", "variable NONE is not set"},
                                                       {"$NONE/d", "variable NONE is not set"},
                                                       {"${SET", "got \"${SET\""},
                                                       {"${SET:-a", "expected ${NAME}"},
                                                       {"${env:SET}", "expected ${NAME}"},
                                                       {"$(pwd)/d", "got \"$(pwd)/d\""},
                                                       {"~bob/d", "got \"~bob/d\""},
                                                       {"~/d", "HOME"},
                                                       {"$BIG$BIG", "1 MiB"}};
  for (const auto& [typed, message] : cases) {
    for (const JobFile& file : {Read(JobAt(typed)), Read(JobAt("d"), {"data.path=" + typed})}) {
      EXPECT_EQ(file.errors.size(), 1U) << typed;
      EXPECT_THAT(ErrorsOf(file), ::testing::AllOf(::testing::HasSubstr("spec.data.path: "),
                                                   ::testing::HasSubstr(message)));
    }
  }
}

TEST_F(Spellings, VariablesFillNumbersListsAndMaps) {
  const JobFile file =
      Read(Job("  data: {format: synthetic}\n"
               "  model: {name: mlp, hidden: [1$N, '${W:-8}']}\n"
               "  optimizer: {rate_factors: {a: $N}}\n"
               "  train:\n    epochs: ${N}\n"));
  EXPECT_EQ(ErrorsOf(file), "");
  EXPECT_EQ(file.spec.model.hidden, (std::vector<int64_t>{13, 8}));
  EXPECT_EQ(file.spec.optimizer.rate_factors.at("a"), 3);
  EXPECT_EQ(file.spec.train.epochs, 3);
}

TEST_F(Spellings, StatisticsGiveSyntheticSamplesTheirChannels) {
  const std::string job = Job("  data: {format: synthetic, std: [1, 2]}\n");
  EXPECT_EQ(Read(job).spec.data.shape, (std::vector<int64_t>{2, 28, 28}));
  EXPECT_EQ(Read(job, {"data.shape=[1,28,28]"}).spec.data.shape[0], 1);
}

TEST_F(Spellings, WrittenFilesReadBackTheSame) {
  JobSpec spec = Read(JobAt("d")).spec;
  spec.data.path = "/${SET}/$N/$$/\u0085\u2028\u202E\u202C";
  const nlohmann::ordered_json document = JobFileDocument(spec);
  for (const std::string& text : {JsonToYaml(document), JsonToText(document)}) {
    EXPECT_THAT(text, ::testing::HasSubstr("\\u0085\\u2028\\u202e"));
    EXPECT_EQ(Read(text).spec, spec);
  }
}

}  // namespace
}  // namespace gg
