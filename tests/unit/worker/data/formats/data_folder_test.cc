// SPDX-License-Identifier: Apache-2.0
//
// OpenData on IDX and CIFAR files: what is found, and what is said when it is not.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "tests/support/test_files.h"
#include "tests/unit/worker/data/formats/data_files.h"
#include "tests/unit/worker/data/formats/open_data_fixture.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class DataFolder : public OpenDataTest {
 protected:
  void WriteIdx() {
    Write("train-images-idx3-ubyte", IdxImages(30));
    Write("train-labels-idx1-ubyte", IdxLabels(30));
    Write("t10k-images-idx3-ubyte.gz", Gzip(IdxImages(20)));
    Write("t10k-labels-idx1-ubyte.gz", Gzip(IdxLabels(20)));
  }
  void WriteCifar10() {
    for (uint64_t i = 1; i <= 5; ++i) {
      Write(absl::StrCat("data_batch_", i, ".bin"), CifarRecords(3, false, i));
    }
    Write("test_batch.bin", CifarRecords(2, false, 6));
  }
};

TEST_F(DataFolder, IdxPlainAndGzipSplitsLoad) {
  WriteIdx();
  EXPECT_EQ(Open(Spec(folder_.path())).train->size(), 30);
  EXPECT_EQ(Open(Spec(folder_.path())).test->size(), 20);
}

TEST_F(DataFolder, UnpackedFileThatKeptItsGzNameLoads) {
  Write("train-images-idx3-ubyte.gz", IdxImages(30));
  Write("train-labels-idx1-ubyte.gz", IdxLabels(30));
  EXPECT_EQ(Open(Spec(folder_.path())).train->size(), 27);
}

TEST_F(DataFolder, LimitsApplyToTheirOwnSplit) {
  WriteIdx();
  DataSpec spec = Spec(folder_.path());
  spec.limit_train = 7;
  EXPECT_EQ(Open(spec).train->size(), 7);
  EXPECT_EQ(Open(spec).test->size(), 20);
  spec.limit_test = 5;
  EXPECT_EQ(Open(spec).test->size(), 5);
  spec.limit_test = -1;
  ExpectRefused(spec, absl::StatusCode::kInvalidArgument, "data.limit_test", "-1");
}

TEST_F(DataFolder, DamageNamesTheFileByItsPathAndTheSplit) {
  WriteIdx();
  Write("t10k-labels-idx1-ubyte.gz", Gzip(IdxLabels(19)));
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kDataLoss,
                folder_.In("t10k-labels-idx1-ubyte.gz"), "test data");
}

TEST_F(DataFolder, EmptyFolderSaysWhatWasLookedFor) {
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kNotFound,
                "train-images-idx3-ubyte, train-images-idx3-ubyte.gz", "the directory is empty");
  ExpectRefused(Spec(folder_.path(), "cifar10"), absl::StatusCode::kNotFound, "data_batch_1.bin",
                "cifar-10-binary.tar.gz");
}

TEST_F(DataFolder, FolderOfSomethingElseSaysWhatItHolds) {
  for (const char* name : {"a", "b", "c", "d", "e", "f", "g", "h"}) Write(name, {1});
  ExpectRefused(Spec(folder_.path(), "cifar100"), absl::StatusCode::kNotFound, "train.bin",
                "holds a, b, c, d, e, f and 2 more");
}

TEST_F(DataFolder, MissingLabelFileIsNamed) {
  WriteIdx();
  unlink(folder_.In("t10k-labels-idx1-ubyte.gz").c_str());
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kNotFound, "t10k-labels-idx1-ubyte",
                "t10k-images-idx3-ubyte.gz");
}

TEST_F(DataFolder, MissingFolder) {
  ExpectRefused(Spec(folder_.In("nowhere")), absl::StatusCode::kNotFound, folder_.In("nowhere"),
                "no such directory");
}

TEST_F(DataFolder, NoPathGiven) {
  ExpectRefused(Spec(""), absl::StatusCode::kInvalidArgument, "data.path is empty",
                "train-images-idx3-ubyte");
}

TEST_F(DataFolder, PathOfAFile) {
  Write("file", {1, 2, 3});
  ExpectRefused(Spec(folder_.In("file")), absl::StatusCode::kInvalidArgument, folder_.In("file"),
                "is not a directory");
}

TEST_F(DataFolder, FolderWhereAFileIsDue) {
  WriteIdx();
  unlink(folder_.In("train-images-idx3-ubyte").c_str());
  mkdir(folder_.In("train-images-idx3-ubyte").c_str(), 0700);
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kInvalidArgument, "train-images-idx3-ubyte",
                "is a directory");
}

TEST_F(DataFolder, PipeWhereAFileIsDueDoesNotHang) {
  WriteIdx();
  unlink(folder_.In("train-images-idx3-ubyte").c_str());
  ASSERT_EQ(mkfifo(folder_.In("train-images-idx3-ubyte").c_str(), 0600), 0);
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kInvalidArgument, "train-images-idx3-ubyte",
                "not a regular file");
}

TEST_F(DataFolder, LinkThatLeadsNowhere) {
  ASSERT_EQ(symlink("gone", folder_.In("train-images-idx3-ubyte").c_str()), 0);
  Write("train-labels-idx1-ubyte", IdxLabels(30));
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kNotFound, "train-images-idx3-ubyte",
                "cannot open the file");
}

// Root may read everything: as root, the test reads as nobody.
class AsNobody {
 public:
  AsNobody() {
    if (was_ == 0 && seteuid(65534) != 0) ADD_FAILURE() << "cannot become nobody";
  }
  ~AsNobody() {
    if (was_ == 0 && seteuid(0) != 0) ADD_FAILURE() << "cannot become root again";
  }

 private:
  const uid_t was_ = geteuid();
};

TEST_F(DataFolder, UnreadableFile) {
  WriteIdx();
  chmod(folder_.path().c_str(), 0755);
  chmod(folder_.In("train-images-idx3-ubyte").c_str(), 0);
  const AsNobody nobody;
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kPermissionDenied,
                "train-images-idx3-ubyte", "cannot open the file");
}

TEST_F(DataFolder, UnreadableFolder) {
  mkdir(folder_.In("inner").c_str(), 0);
  chmod(folder_.path().c_str(), 0);
  {
    const AsNobody nobody;
    ExpectRefused(Spec(folder_.In("inner")), absl::StatusCode::kPermissionDenied,
                  folder_.In("inner"), "cannot examine the directory");
  }
  chmod(folder_.path().c_str(), 0700);
}

TEST_F(DataFolder, Cifar10JoinsItsBatchesInOrder) {
  WriteCifar10();
  const OpenedData data = Open(Spec(folder_.path(), "cifar10"));
  EXPECT_EQ(data.train->size(), 15);
  const FileBytes fourth = CifarRecords(3, false, 4);
  EXPECT_EQ(RecordOf(*data.train, 10), FileBytes(fourth.begin() + 3074, fourth.begin() + 6146));
  EXPECT_EQ(data.train->label(10), fourth[3073]);
  EXPECT_EQ(data.train->Name(10), folder_.In("data_batch_4.bin: sample 1"));
  EXPECT_EQ(Open(Spec(folder_.path(), "cifar10")).test->size(), 2);
  DataSpec limited = Spec(folder_.path(), "cifar10");
  limited.limit_train = 7;
  EXPECT_EQ(Open(limited).train->size(), 7);
}

TEST_F(DataFolder, CifarBatchCutBetweenTwoRecordsIsFoundByItsNumberOfRecords) {
  WriteCifar10();
  Write("data_batch_3.bin", CifarRecords(2, false, 3));
  ExpectRefused(Spec(folder_.path(), "cifar10"), absl::StatusCode::kDataLoss, "data_batch_3.bin",
                "expected 3, as in ");
}

TEST_F(DataFolder, MissingCifarBatchIsNamed) {
  WriteCifar10();
  unlink(folder_.In("data_batch_4.bin").c_str());
  ExpectRefused(Spec(folder_.path(), "cifar10"), absl::StatusCode::kNotFound, "data_batch_4.bin",
                "holds data_batch_1.bin");
}

TEST_F(DataFolder, Cifar100Loads) {
  Write("train.bin", CifarRecords(4, true));
  Write("test.bin.gz", Gzip(CifarRecords(3, true)));
  EXPECT_EQ(Open(Spec(folder_.path(), "cifar100")).train->size(), 4);
  EXPECT_EQ(Open(Spec(folder_.path(), "cifar100")).test->size(), 3);
}

TEST_F(DataFolder, UnknownFormatListsTheKnownOnes) {
  ExpectRefused(Spec(folder_.path(), "mnist"), absl::StatusCode::kInvalidArgument, "'mnist'",
                "idx, cifar10, cifar100, synthetic");
}

TEST_F(DataFolder, ImpossibleNumberOfClasses) {
  WriteIdx();
  for (const int64_t classes : {-1, 0, 257}) {
    DataSpec spec = Spec(folder_.path());
    spec.classes = classes;
    ExpectRefused(spec, absl::StatusCode::kInvalidArgument, "data.classes", absl::StrCat(classes));
  }
}

TEST_F(DataFolder, LimitsDoNotHideCorruptSamples) {
  WriteIdx();
  Write("train-images-idx3-ubyte", First(IdxImages(30), 16 + 100));
  DataSpec spec = Spec(folder_.path());
  spec.limit_train = 4;
  ExpectRefused(spec, absl::StatusCode::kDataLoss, "byte 4", "room for at most 100 bytes");
}

TEST_F(DataFolder, FingerprintsAreThoseOfRelease010) {
  WriteIdx();
  WriteCifar10();
  DataSpec limited = Spec(folder_.path());
  limited.limit_train = 7;
  limited.limit_test = 5;
  limited.classes = 12;
  DataSpec synthetic = Spec("", "synthetic");
  synthetic.limit_train = 50;
  synthetic.test_samples = 20;
  for (const char* cache : {"cold", "warm"}) {
    EXPECT_EQ(Open(Spec(folder_.path())).fingerprint, 0xfa0eae350baf04f7u) << cache;
    EXPECT_EQ(Open(limited).fingerprint, 0xd8d36f955b20ba56u) << cache;
    EXPECT_EQ(Open(Spec(folder_.path(), "cifar10")).fingerprint, 0xff6a44e8dc82c0beu) << cache;
    EXPECT_EQ(Open(synthetic).fingerprint, 0x291533ff5e4e7e31u) << cache;
  }
}

TEST_F(DataFolder, ChangedFileIsReadAgain) {
  WriteIdx();
  const uint64_t before = Open(Spec(folder_.path())).fingerprint;
  FileBytes images = IdxImages(20);
  images.back() ^= 1;
  Write("t10k-images-idx3-ubyte.gz", Gzip(images));
  const OpenedData data = Open(Spec(folder_.path()));
  EXPECT_NE(data.fingerprint, before);
  EXPECT_EQ(RecordOf(*data.test, 19), FileBytes(images.end() - 20, images.end()));
}

TEST_F(DataFolder, IdxIsFoundUnderOtherNames) {
  for (const std::string pattern :
       {"a/emnist-digits-$0-$1-idx$2-ubyte.gz", "b/FashionMNIST/raw/$0-$1-idx$2-ubyte",
        "c/$0-$1-idx$2-ubyte/$0-$1.idx$2-ubyte", "d/$0_$1.IDX$2-UBYTE"}) {
    Write(absl::Substitute(pattern, "train", "images", 3), IdxImages(30));
    Write(absl::Substitute(pattern, "train", "labels", 1), IdxLabels(30));
    Write(absl::Substitute(pattern, "Test", "images", 3), IdxImages(20));
    Write(absl::Substitute(pattern, "Test", "labels", 1), IdxLabels(20));
    for (const char* format : {"idx", "auto"}) {
      const OpenedData data = Open(Spec(folder_.In(pattern.substr(0, 1)), format));
      EXPECT_EQ(data.format, "idx");
      EXPECT_EQ(data.test->size(), 20) << pattern;
    }
  }
}

TEST_F(DataFolder, SeveralIdxSetsAreListedAndOneCanBeNamed) {
  for (const auto& [set, count] : {std::pair("digits", 30u), std::pair("letters", 40u)}) {
    Write(absl::StrCat("emnist-", set, "-train-images-idx3-ubyte"), IdxImages(count));
    Write(absl::StrCat("emnist-", set, "-train-labels-idx1-ubyte"), IdxLabels(count));
  }
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kInvalidArgument, "emnist-digits-train",
                "emnist-letters-train");
  const OpenedData data = Open(Spec(folder_.In("emnist-letters-train-images-idx3-ubyte")));
  EXPECT_TRUE(data.held_out);
  EXPECT_EQ(data.train->size() + data.test->size(), 40);
  WriteIdx();
  EXPECT_THAT(WarningsOf(Open(Spec(folder_.path()))), HasSubstr("3 IDX sets"));
}

TEST_F(DataFolder, ColourIdxIsReadAsPlanesAndAutoCountsTheClasses) {
  FileBytes images = IdxHeader(0x804, {2, 2, 1, 3}), labels = IdxHeader(0x801, {2});
  images.insert(images.end(), {1, 2, 3, 4, 5, 6, 1, 2, 3, 4, 5, 6});
  labels.insert(labels.end(), {0, 26});
  Write("train-images-idx4-ubyte", images);
  Write("train-labels-idx1-ubyte", labels);
  const OpenedData data = Open(Spec(folder_.path(), "auto"));
  EXPECT_EQ(data.train->shape, (SampleShape{3, 2, 1}));
  EXPECT_EQ(RecordOf(*data.train, 0), (FileBytes{1, 4, 2, 5, 3, 6}));
  EXPECT_EQ(data.train->classes, 27);
  ExpectRefused(Spec(folder_.path()), absl::StatusCode::kDataLoss, "found 26",
                "data.classes is 10");
}

TEST_F(DataFolder, CifarKnowsItsClasses) {
  WriteCifar10();
  folder_.Write("batches.meta.txt", "a\r\nb\nc\nd\ne\nf\ng\nh\ni\nj\n\n");
  DataSpec spec = Spec(folder_.path(), "auto");
  spec.classes = 7;
  const OpenedData data = Open(spec);
  EXPECT_EQ(data.format, "cifar10");
  EXPECT_EQ(absl::StrJoin(data.test->class_names, ""), "abcdefghij");
  EXPECT_THAT(WarningsOf(data), HasSubstr("spec.data.classes: data.classes is 7 and is ignored"));
}

TEST_F(DataFolder, LimitOnSortedSamplesWarnsAndStratifiedIsFair) {
  FileBytes labels = IdxHeader(0x801, {60});
  labels.resize(8 + 39, 0);
  labels.resize(8 + 59, 1);
  labels.push_back(2);
  WriteIdx();
  Write("train-images-idx3-ubyte", IdxImages(60));
  Write("train-labels-idx1-ubyte", labels);
  DataSpec spec = Spec(folder_.path());
  spec.limit_train = 10;
  const OpenedData first = Open(spec);
  EXPECT_THAT(WarningsOf(first),
              AllOf(HasSubstr("spec.data.limit_train"), HasSubstr("2 of 3 classes: 1, 2"),
                    HasSubstr("data.subset: stratified")));
  spec.subset = "stratified";
  const OpenedData fair = Open(spec);
  EXPECT_EQ(LabelsOf(*fair.train), (std::vector<int32_t>{0, 0, 0, 0, 0, 0, 1, 1, 1, 2}));
  EXPECT_THAT(WarningsOf(fair), ::testing::Not(HasSubstr("limit_")));
  EXPECT_NE(fair.fingerprint, first.fingerprint);
  ++options_.seed;
  EXPECT_NE(Open(spec).fingerprint, fair.fingerprint);
}

}  // namespace
}  // namespace gg
