// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/job_files.h"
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

}  // namespace
}  // namespace gg
