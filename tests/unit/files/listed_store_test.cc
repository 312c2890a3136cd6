// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/status.h"
#include "files/archive.h"
#include "files/store.h"
#include "tests/support/test_files.h"

namespace gg {
namespace {

using testing::UnorderedElementsAre;

// Each file is one block, which repeats the letter that is its name.
class ListedStoreTest : public testing::Test {
 protected:
  static constexpr size_t kBytes = 10'000;
  struct Offer {
    Artifact artifact;
    std::string list;
  };

  ListedStoreTest() { Restart(); }
  void Restart() { store_ = FileStore::Open(options_).value(); }

  static std::string HashOf(char letter) { return HashOfBlock(std::string(kBytes, letter)); }
  static std::string Part(uint64_t number, int rank = 0, int size = 1) {
    return NameOf(CheckpointPart{{number, 1}, rank, size});
  }
  static Offer Make(const std::string& name, const std::string& letters,
                    const std::string& job = "j") {
    FileList list;
    for (const char letter : letters) {
      FileList::Entry& entry = *list.add_entries();
      entry.set_path(std::string(1, letter));
      entry.set_bytes(kBytes);
      entry.set_hashes(HashOf(letter));
    }
    Offer offer{{}, list.SerializeAsString()};
    offer.artifact.set_job_id(job);
    offer.artifact.set_name(name);
    Artifact::File& file = *offer.artifact.add_list();
    file.set_name("list");
    file.set_bytes(offer.list.size());
    file.set_sha256(Sha256Of(offer.list));
    return offer;
  }

  // Returns the letters that the store asks for.
  absl::StatusOr<std::string> Missing(const Offer& offer) {
    GG_RETURN_IF_ERROR(store_->Put(offer.artifact, 0, "", job_).status());
    GG_ASSIGN_OR_RETURN(const auto response, store_->Put(offer.artifact, 0, offer.list, job_));
    std::string letters = "abcdef";
    std::erase_if(letters, [&](char letter) {
      return std::ranges::count(response.missing(), HashOf(letter)) == 0;
    });
    return letters;
  }
  absl::Status Move(const Offer& offer, ObjectUse use, char letter, char content) {
    GG_ASSIGN_OR_RETURN(const auto urls, store_->Locate(offer.artifact, use, {HashOf(letter)}));
    gossipgrad::v1::MoveBlockRequest request;
    gossipgrad::v1::MoveBlockResponse response;
    request.set_url(urls.at(0));
    request.set_data(std::string(kBytes, content));
    return store_->MoveBlock(request, response);
  }
  // Returns the letters that were sent.
  std::string Store(const Offer& offer) {
    std::string letters = Missing(offer).value();
    for (const char letter : letters)
      EXPECT_TRUE(Move(offer, ObjectUse::kWrite, letter, letter).ok());
    EXPECT_EQ(Missing(offer).value(), "");
    return letters;
  }
  std::vector<std::string> Names() const {
    std::vector<std::string> names;
    for (const Artifact& stored : store_->layout().List("j")) names.push_back(stored.name());
    return names;
  }
  uint64_t Blocks() const { return BytesBelow(store_->layout().blocks()) / kBytes; }

  const TestFolder folder_;
  FileStoreOptions options_ = {.directory = folder_.In("files"), .max_bytes = 35'000};
  UploadingJob job_;
  std::unique_ptr<FileStore> store_;
};

TEST_F(ListedStoreTest, AnUploadResumesAfterARestartAndRefusesOtherBytes) {
  const Offer offer = Make(Part(1), "ab");
  EXPECT_EQ(Missing(offer).value(), "ab");
  EXPECT_TRUE(Move(offer, ObjectUse::kWrite, 'a', 'a').ok());
  EXPECT_TRUE(absl::IsDataLoss(Move(offer, ObjectUse::kWrite, 'b', 'x')));
  EXPECT_TRUE(absl::IsPermissionDenied(Move(offer, ObjectUse::kWrite, 'c', 'c')));
  Restart();
  EXPECT_THAT(Names(), UnorderedElementsAre());
  EXPECT_EQ(Store(offer), "b");
  EXPECT_EQ(Store(Make(Part(2), "bc")), "c");
  EXPECT_EQ(Blocks(), 3);
}

TEST_F(ListedStoreTest, TheNewestSavesAndTheLoadedOneStayUntilRoomIsShort) {
  options_.max_bytes = 45'000;
  Restart();
  store_->Spare({{"j", {"checkpoint-000001-view-1"}}});
  Store(Make(Part(1), "a"));
  for (const uint64_t number : {2, 3, 4}) Store(Make(Part(number), "b"));
  EXPECT_THAT(Names(), UnorderedElementsAre(Part(1), Part(3), Part(4)));
  Store(Make(Part(5), "cde"));
  EXPECT_THAT(Names(), UnorderedElementsAre(Part(1), Part(5)));
}

TEST_F(ListedStoreTest, TheLoadedSaveOutlastsTheNewestOneThatItsSuccessorReplaces) {
  options_.max_bytes = 45'000;
  Restart();
  store_->Spare({{"j", {"checkpoint-000001-view-1", "checkpoint-000002-view-1"}}});
  Store(Make(Part(1), "ab"));
  Store(Make(Part(2), "cd"));
  Store(Make(Part(3), "ef"));
  EXPECT_THAT(Names(), UnorderedElementsAre(Part(1), Part(3)));
}

TEST_F(ListedStoreTest, OlderSavesCountAsRoomForAModelButTheNewestDoesNot) {
  Store(Make(Part(1), "a"));
  Store(Make(Part(2), "b"));
  EXPECT_EQ(Blocks(), 2);
  EXPECT_EQ(store_->RoomForModel() / kBytes, 2);
}

TEST_F(ListedStoreTest, ASaveThatMayBeTornDisplacesNoGoodOne) {
  Store(Make(Part(1), "ab"));
  Offer last = Make(Part(2), "cd");
  last.artifact.set_is_unproven(true);
  Store(last);
  EXPECT_THAT(Names(), UnorderedElementsAre(Part(1), Part(2)));
}

TEST_F(ListedStoreTest, ARankSendsNothingAgainBecauseAnotherHasFailed) {
  Store(Make(Part(1, 1, 2), "b"));
  Store(Make(Part(2, 0, 2), "a"));
  EXPECT_EQ(Store(Make(Part(2, 1, 2), "b")), "");
  EXPECT_THAT(Names(), UnorderedElementsAre(Part(2, 0, 2), Part(2, 1, 2)));
}

TEST_F(ListedStoreTest, OnlyAnHeirSharesBlocksAndTheyOutlastTheirFirstJob) {
  Store(Make(Part(1), "a"));
  EXPECT_EQ(Store(Make(Part(1), "a", "stranger")), "a");
  job_.resumed_job = "j";
  const Offer heir = Make(Part(2), "a", "heir");
  EXPECT_EQ(Store(heir), "");
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(store_->Collect({"heir"}).ok());
  EXPECT_EQ(Blocks(), 1);
  EXPECT_TRUE(Move(heir, ObjectUse::kRead, 'a', 0).ok());
}

TEST_F(ListedStoreTest, ADownloadOutlastsTheNextSave) {
  const Offer first = Make(Part(1), "a");
  Store(first);
  ASSERT_TRUE(store_->Get(first.artifact, 0, 1).ok());
  Store(Make(Part(2), "b"));
  EXPECT_TRUE(Move(first, ObjectUse::kRead, 'a', 0).ok());
}

TEST_F(ListedStoreTest, ACheckpointGoesOnlyForAFinalModelWithAllItsShards) {
  Store(Make(Part(1), "abc"));
  EXPECT_EQ(Missing(Make(Part(2), "bcf")).value(), "f");  // The training ends during this upload.
  Offer model = Make(kModelArtifact, "d");
  Offer shard = Make("shard-0.1", "e");
  EXPECT_TRUE(absl::IsResourceExhausted(Missing(model).status()));
  model.artifact.set_is_final(true);
  model.artifact.add_shards("shard-0.1");
  shard.artifact.set_is_final(true);
  Store(model);
  EXPECT_THAT(Names(), UnorderedElementsAre(Part(1), "model"));
  Store(shard);
  EXPECT_THAT(Names(), UnorderedElementsAre("model", "shard-0.1"));
}

TEST_F(ListedStoreTest, ACheckpointStaysForItsHeir) {
  Store(Make(Part(1), "abc"));
  Offer model = Make(kModelArtifact, "d");
  model.artifact.set_is_final(true);
  job_.has_heir = true;
  Store(model);
  EXPECT_THAT(Names(), UnorderedElementsAre(Part(1), "model"));
}

TEST_F(ListedStoreTest, ExpiryDeletesAbandonedUploadsAndStraysButNothingForeign) {
  // A directory stands for the bucket, behind the same interface.
  const auto bucket = std::make_shared<DiskStorage>(folder_.In("bucket"), "");
  options_.bucket = bucket;
  options_.keep_unused = absl::ZeroDuration();
  options_.keep_strays = absl::ZeroDuration();
  Restart();
  const Offer abandoned = Make(Part(1), "ab");
  ASSERT_TRUE(Missing(abandoned).ok());
  const std::string url =
      store_->Locate(abandoned.artifact, ObjectUse::kWrite, {HashOf('a')}).value().at(0);
  const std::string key = url.substr(url.rfind(' ') + 1);
  const std::string stray = key.substr(0, key.size() - 4) + "0000";
  for (const std::string& each : {key, stray, key + ".txt", "other-" + key})
    ASSERT_TRUE(bucket->Write(each, std::string(kBytes, 'a')).ok());
  ASSERT_TRUE(store_->Reconcile().ok());
  ASSERT_TRUE(store_->Collect({"j"}).ok());
  std::vector<std::string> left;
  ASSERT_TRUE(
      bucket->List("", [&](const StoredObject& object) { left.push_back(object.key); }).ok());
  EXPECT_THAT(left, UnorderedElementsAre(key + ".txt", "other-" + key));
}

}  // namespace
}  // namespace gg
