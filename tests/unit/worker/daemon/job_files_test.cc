// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_files.h"
#include "tests/support/test_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

namespace gg {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

class JobFilesTest : public testing::Test {
 protected:
  JobFilesTest() {
    fs::create_directories(folder_ / "jobs/data");
    fs::create_directories(folder_ / "jobs-of-others");
    fs::create_directory_symlink(folder_, folder_ / "jobs/out");
  }

  absl::Status Check(const std::string& output) {
    JobSpec spec;
    spec.model.output = output;
    return CheckJobFiles(spec, (folder_ / "jobs").string());
  }
  std::string In(const std::string& path) { return (folder_ / path).string(); }

  const TestFolder temporary_;
  const fs::path folder_ = temporary_.path();
};

TEST_F(JobFilesTest, WhatLiesInTheFolderIsAllowed) {
  EXPECT_EQ(Check(""), absl::OkStatus());
  EXPECT_EQ(Check(In("jobs/model.onnx")), absl::OkStatus());
  EXPECT_EQ(Check(In("jobs/data/../new/model.onnx")), absl::OkStatus());
}

TEST_F(JobFilesTest, ThereIsNoWayOut) {
  for (const std::string& path :
       {In("jobs/../x"), In("jobs/data/../../x"), In("jobs/out/x"), In("jobs-of-others/x"),
        std::string("/etc/passwd"), std::string("relative/x"), std::string("../x")}) {
    const absl::Status refused = Check(path);
    EXPECT_EQ(refused.code(), absl::StatusCode::kPermissionDenied) << path;
    EXPECT_THAT(std::string(refused.message()), HasSubstr("spec.model.output: " + path));
  }
}

TEST_F(JobFilesTest, EveryFieldThatNamesAFileIsLookedAt) {
  for (int field = 0; field < 6; ++field) {
    JobSpec spec;
    std::string* const paths[] = {&spec.data.path,         &spec.model.file,
                                  &spec.model.output,      &spec.exchange.graph_file,
                                  &spec.checkpoint.folder, &spec.checkpoint.resume_from};
    *paths[field] = "/etc/passwd";
    EXPECT_FALSE(CheckJobFiles(spec, In("jobs")).ok()) << field;
    EXPECT_EQ(CheckJobFiles(spec, ""), absl::OkStatus());
  }
}

TEST_F(JobFilesTest, ThePathOfDataThatAreMadeUpIsNoFile) {
  JobSpec spec;
  spec.data.format = "synthetic";
  spec.data.path = "/etc";
  EXPECT_EQ(CheckJobFiles(spec, In("jobs")), absl::OkStatus());
}

TEST_F(JobFilesTest, EveryShardOfAPatternAndTheTestSplitMustLieInside) {
  JobSpec spec;
  spec.data.format = "webdataset";
  spec.data.path = In("jobs") + "/train-{0..3}.tar";
  EXPECT_EQ(CheckJobFiles(spec, In("jobs")), absl::OkStatus());
  spec.data.test_path = In("other");
  EXPECT_TRUE(absl::IsPermissionDenied(CheckJobFiles(spec, In("jobs"))));
  spec.data.test_path = In("jobs") + "/{a,..}/test.tar";
  EXPECT_TRUE(absl::IsPermissionDenied(CheckJobFiles(spec, In("jobs"))));
}

TEST_F(JobFilesTest, TheImagesOfATableMustLieInside) {
  fs::create_directory(In("jobs/meta"));
  JobSpec spec;
  for (const char* table : {"jobs/meta/train.txt", "jobs/meta/a.csv#label", "jobs/meta/a.csv/"}) {
    spec.data.path = In(table);
    EXPECT_EQ(CheckJobFiles(spec, In("jobs")), absl::OkStatus());
    EXPECT_TRUE(absl::IsPermissionDenied(CheckJobFiles(spec, In("jobs/meta")))) << table;
  }
}

TEST_F(JobFilesTest, AConfinedWorkerFetchesOnlyAllowedUrls) {
  const auto allowed = [&](const std::string& url, const std::string& folder,
                           const std::vector<std::string>& prefixes) {
    JobSpec spec;
    spec.data.format = "webdataset";
    spec.data.path = url;
    return CheckJobFiles(spec, folder, prefixes).ok();
  };
  const std::vector<std::string> sets = {"https://data.example/sets"};
  EXPECT_TRUE(allowed("https://data.example/a.tar", "", {}));
  EXPECT_FALSE(allowed("https://data.example/a.tar", In("jobs"), {}));
  for (const std::string& folder : {std::string(), In("jobs")}) {
    EXPECT_TRUE(allowed("https://data.example/sets/{0..9}.tar?key=a%2eb", folder, sets));
    for (const char* rest : {"2/a.tar", "/../a.tar", "/%2E%2e/a.tar", "{/a,2/b}.tar"}) {
      EXPECT_FALSE(allowed(sets.front() + rest, folder, sets)) << rest;
    }
  }
}

}  // namespace
}  // namespace gg
