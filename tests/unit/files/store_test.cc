// SPDX-License-Identifier: Apache-2.0
#include "files/store.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>
#include "absl/status/status.h"
#include "core/checkpoint_id.h"
#include "core/status.h"
#include "files/upload_budget.h"
#include "tests/support/test_files.h"

namespace gg {
namespace {

using testing::ElementsAre;

class FileStoreTest : public testing::Test {
 protected:
  FileStoreTest() { Restart(); }
  void Restart() { store_ = FileStore::Open(options_).value(); }

  // As release 0.4 has stored it.
  static Artifact Packed(uint64_t number, const std::string& content) {
    Artifact artifact;
    artifact.set_job_id("j");
    artifact.set_name(NameOf(CheckpointId{number, 1}));
    Artifact::File& file = *artifact.add_files();
    file.set_name("weights");
    file.set_bytes(content.size());
    file.set_sha256(Sha256Of(content));
    return artifact;
  }
  absl::Status Store(uint64_t number, const std::string& content) {
    const Artifact artifact = Packed(number, content);
    const ArtifactDirectory place = store_->layout().Of(artifact);
    GG_RETURN_IF_ERROR(place.WriteArtifact(artifact));
    ArtifactWriter writer(artifact, place.own_files());
    GG_RETURN_IF_ERROR(writer.Write(0, ""));
    return writer.Write(0, content);
  }
  // Its list is `list`.
  static Artifact Listed(uint64_t number, const std::string& list) {
    Artifact artifact = Packed(number, list);
    artifact.mutable_list()->Swap(artifact.mutable_files());
    return artifact;
  }
  // A list without blocks, so that the upload ends with it.
  static std::string ListOfEmptyFile() {
    FileList list;
    list.add_entries()->set_path("weights");
    return list.SerializeAsString();
  }
  std::vector<uint64_t> Numbers() const {
    std::vector<uint64_t> numbers;
    for (const auto& stored : store_->layout().List("j"))
      numbers.push_back(ParseCheckpointName(stored.name())->number);
    return numbers;
  }

  const TestFolder folder_;
  FileStoreOptions options_ = {.directory = folder_.In("files"), .max_bytes = 25'000};
  std::unique_ptr<FileStore> store_;
};

TEST_F(FileStoreTest, AnUploadResumesAfterARestartAndIgnoresRepeats) {
  const std::string list = ListOfEmptyFile();
  const Artifact artifact = Listed(1, list);
  const std::string token = store_->TokenOf("j");
  EXPECT_EQ(store_->Put(artifact, 0, "").value().offset(), 0);
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(store_->Put(artifact, 0, list.substr(0, 3)).value().offset(), 3);
  Restart();
  EXPECT_EQ(store_->TokenOf("j"), token);
  EXPECT_THAT(Numbers(), ElementsAre());
  EXPECT_EQ(store_->Put(artifact, 0, "").value().offset(), 3);
  for (int i = 0; i < 2; ++i)
    EXPECT_TRUE(store_->Put(artifact, 3, list.substr(3)).value().complete());
  EXPECT_EQ(store_->Get(artifact, 1, 100).value(), list.substr(1));
}

TEST_F(FileStoreTest, OtherBytesAndOtherPlacesAreRefused) {
  Artifact artifact = Listed(1, "abc");
  for (const char* wrong : {"abd", "abcd"}) {
    ASSERT_TRUE(store_->Put(artifact, 0, "").ok());
    EXPECT_TRUE(absl::IsDataLoss(store_->Put(artifact, 0, wrong).status()));
  }
  for (std::string* name : {artifact.mutable_job_id(), artifact.mutable_name(),
                            artifact.mutable_list(0)->mutable_name()}) {
    const std::string valid = std::exchange(*name, "../" + *name);
    EXPECT_TRUE(absl::IsInvalidArgument(store_->Put(artifact, 0, "").status()));
    EXPECT_TRUE(absl::IsInvalidArgument(store_->Get(artifact, 0, 1).status()));
    *name = valid;
  }
  EXPECT_THAT(Numbers(), ElementsAre());
}

TEST_F(FileStoreTest, PackedCheckpointsAreReadAndReplacedButNotUploaded) {
  EXPECT_TRUE(absl::IsInvalidArgument(store_->Put(Packed(1, "first"), 0, "").status()));
  ASSERT_TRUE(Store(1, "first").ok());
  EXPECT_EQ(store_->Get(Packed(1, "first"), 0, 2).value(), "fi");
  const std::string list = ListOfEmptyFile();
  for (const uint64_t number : {2, 3, 4}) {
    ASSERT_TRUE(store_->Put(Listed(number, list), 0, "").ok());
    ASSERT_TRUE(store_->Put(Listed(number, list), 0, list).value().complete());
  }
  EXPECT_THAT(Numbers(), ElementsAre(4, 3));
  EXPECT_EQ(store_->Get(Packed(1, "first"), 2, 9).value(), "rst");  // a slow download
}

TEST_F(FileStoreTest, FilesGoWithTheirJobButSurviveAWrongStore) {
  ASSERT_TRUE(Store(1, "a").ok());
  Restart();
  ASSERT_TRUE(store_->Collect({}).ok());
  ASSERT_TRUE(store_->Collect({"j"}).ok());
  EXPECT_THAT(Numbers(), ElementsAre(1));
  ASSERT_TRUE(store_->Collect({}).ok());
  EXPECT_THAT(Numbers(), ElementsAre());
}

TEST_F(FileStoreTest, AnUnknownJobsOnlyCopyOutlastsItsDays) {
  ASSERT_TRUE(Store(1, "a").ok());
  options_.keep_unknown = absl::ZeroDuration();
  Restart();
  ASSERT_TRUE(store_->Collect({}).ok());
  EXPECT_THAT(Numbers(), ElementsAre(1));
}

TEST(UploadBudget, IsSpentOnlyByAnUploadThatSlowsTheSteps) {
  for (const double slowed : {0.1, 0.3}) {
    UploadBudget budget;
    budget.Observe(10, 0.1, /*uploading=*/false);
    int unhindered = 0;
    for (int step = 0; step < 10'000; ++step) {
      unhindered += budget.is_spent() ? 0 : 1;
      budget.Observe(1, budget.is_spent() ? 0.1 : slowed, /*uploading=*/true);
    }
    EXPECT_NEAR(unhindered, slowed == 0.1 ? 10'000 : 157, 5);
  }
}

}  // namespace

}  // namespace gg
