// SPDX-License-Identifier: Apache-2.0
#include <sys/stat.h>

#include <filesystem>
#include <set>

#include "tests/unit/worker/data/formats/open_data_fixture.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

using ImageFolder = OpenDataTest;

TEST_F(ImageFolder, ReadsInTheOrderOfTorchvisionWhateverTheEnding) {
  const std::vector<std::string> names = {"train/Z/b.JPG", "train/a/z.jpeg", "train/a/n/no-end",
                                          "train/a/n-2/wrong.bmp", "train/a/n/m/0.WebP"};
  WriteImages(names);
  WriteImages({"Val/a/0.png"});
  const OpenedData data = Open(Auto());
  EXPECT_EQ(data.format, "image-folder");
  EXPECT_EQ(NamesOf(*data.train), names);
  EXPECT_THAT(LabelsOf(*data.train), ElementsAre(0, 1, 1, 1, 1));
  EXPECT_THAT(LabelsOf(*data.test), ElementsAre(1));
  EXPECT_THAT(data.test->class_names, ElementsAre("Z", "a"));
  EXPECT_EQ(data.test->shape, (SampleShape{3, 4, 4}));
  EXPECT_EQ(RecordOf(*data.train, 2).size(), Png().size());
  EXPECT_FALSE(data.held_out);
  EXPECT_EQ(WarningsOf(data), "");
}

TEST_F(ImageFolder, HiddenNamesVanishAndOtherFilesAreReported) {
  WritePets("train");
  WritePets("test");
  WriteImages({"train/.ipynb_checkpoints/0.png", "train/__MACOSX/0.png", "train/cat/._0.png",
               "train/cat/Thumbs.db", "train/loose.png"});
  folder_.Write("train/cat/notes.txt", "text");
  folder_.Write("train/bird/0.heic", "x");
  folder_.Write("train/dog/film.mp4", "x");
  const OpenedData data = Open(Auto());
  EXPECT_THAT(LabelsOf(*data.train), ElementsAre(0, 0, 1, 1));
  EXPECT_EQ(data.skipped_count, 4);
  EXPECT_EQ(data.skipped.at(2).name, folder_.In("train/cat/notes.txt"));
  EXPECT_THAT(WarningsOf(data), AllOf(HasSubstr("1 image(s) are NOT USED"),
                                      HasSubstr("1 image(s) lie in no class directory"),
                                      HasSubstr("1 file(s) are skipped, such as dog/film.mp4"),
                                      HasSubstr("count as no class: bird")));
}

TEST_F(ImageFolder, LinksAreFollowedButNotInCircles) {
  WritePets("data/train");
  WritePets("data/test");
  WriteImages({"far/0.png"});
  std::filesystem::create_symlink("../../far", folder_.In("data/train/fox"));
  std::filesystem::create_symlink(".", folder_.In("data/train/cat/self"));
  std::filesystem::create_symlink("../..", folder_.In("data/train/cat/up"));
  const OpenedData data = Open(Auto("data"));
  EXPECT_THAT(LabelsOf(*data.train), ElementsAre(0, 0, 1, 1, 2));
  EXPECT_EQ(data.skipped_count, 2);
}

TEST_F(ImageFolder, UnknownTestClassAndSingleClassAreErrors) {
  WritePets("a/train");
  WriteImages({"a/test/cat/0.png", "a/test/fox/0.png", "b/train/cat/0.png"});
  ExpectRefused(Auto("a"), absl::StatusCode::kInvalidArgument, "a/test", "a/train: fox");
  ExpectRefused(Auto("b"), absl::StatusCode::kInvalidArgument, "at least 2 classes", "cat");
}

TEST_F(ImageFolder, AnUnknownTestClassNamesItsNearMatch) {
  WritePets("train");
  WriteImages({"train/caf\u00E9/0.png", "case/Cat/0.png", "case/dog/0.png", "nfd/cafe\u0301/0.png",
               "nfd/dog/0.png", "other/caf\u00E8/0.png", "other/dog/0.png", "upper/CAF\u00C9/0.png",
               "upper/dog/0.png"});
  DataSpec spec = Auto("train");
  const auto expect = [&](const char* test, const char* first, const char* second) {
    spec.test_path = folder_.In(test);
    ExpectRefused(spec, absl::StatusCode::kInvalidArgument, first, second);
  };
  expect("case", "Cat differs from the training class cat", "letter case");
  expect("upper", "training class caf\u00E9", "letter case");
  expect("nfd", "training class caf\u00E9", "Unicode normalisation");
  expect("other", "has classes without images", "caf\u00E8; add");
}

TEST_F(ImageFolder, EvalIsATestSplitAndOtherDirectoriesAreReported) {
  for (const char* split : {"train", "eval", "extra"}) WritePets(split);
  const OpenedData data = Open(Auto());
  EXPECT_EQ(NamesOf(*data.test)[0], "eval/cat/0.png");
  EXPECT_THAT(WarningsOf(data), HasSubstr("are not used: " + folder_.In("extra") + ";"));
  DataSpec spec = Auto();
  spec.test_path = folder_.In("extra/");
  EXPECT_EQ(WarningsOf(Open(spec)), "");
}

TEST_F(ImageFolder, HoldingOutTheOnlyImageOfAClassWarns) {
  WriteImages({"cat/0.png", "dog/0.png"});
  EXPECT_THAT(WarningsOf(Open(Auto())), HasSubstr("is held out, so the class is not trained"));
  WriteImages({"dog/1.png"});
  EXPECT_EQ(WarningsOf(Open(Auto())), "");
}

TEST_F(ImageFolder, AMeanOnTheScaleOfBytesWarns) {
  WritePets("pets");
  DataSpec spec = Auto("pets");
  spec.stddev = {1.0 / 255};
  EXPECT_EQ(WarningsOf(Open(spec)), "");
  spec.mean = {123.7, 116.3, 103.5};
  EXPECT_THAT(WarningsOf(Open(spec)), HasSubstr("divide data.mean by 255"));
  spec.stddev = {58};
  EXPECT_THAT(WarningsOf(Open(spec)), HasSubstr("divide data.mean and data.stddev by 255"));
}

TEST_F(ImageFolder, UnlabelledTestSplitsArePassedOver) {
  WritePets("train");
  WriteImages({"test/0.png", "val/images/0.png"});
  OpenedData data = Open(Auto());
  EXPECT_TRUE(data.held_out);
  EXPECT_THAT(WarningsOf(data),
              AllOf(HasSubstr("test: is unlabelled"), HasSubstr("val: is unlabelled")));
  WriteImages({"valid/dog/0.png"});
  data = Open(Auto());
  EXPECT_THAT(NamesOf(*data.test), ElementsAre("valid/dog/0.png"));
  DataSpec spec = Auto();
  spec.test_path = folder_.In("test");
  ExpectRefused(spec, absl::StatusCode::kInvalidArgument, "unlabelled", "class directories");
}

TEST_F(ImageFolder, TestWinsOverValUnlessTheJobChooses) {
  for (const char* split : {"train", "test", "val"}) WritePets(split);
  const OpenedData data = Open(Auto());
  EXPECT_EQ(NamesOf(*data.test)[0], "test/cat/0.png");
  EXPECT_THAT(WarningsOf(data), HasSubstr("val: is not used"));
  DataSpec spec = Auto("train/");
  EXPECT_THAT(WarningsOf(Open(spec)), HasSubstr("set data.path to " + folder_.path().string()));
  spec.test_path = folder_.In("val");
  EXPECT_EQ(NamesOf(*Open(spec).test)[0], "val/cat/0.png");
}

TEST_F(ImageFolder, HoldOutIsASeededShareOfEachClass) {
  for (int i = 0; i < 60; ++i) WriteImages({absl::StrCat(i < 40 ? "car/" : "train/", i, ".png")});
  const OpenedData data = Open(Auto());
  EXPECT_THAT(LabelsOf(*data.test), ElementsAre(0, 0, 0, 0, 1, 1));
  std::set<std::string> names;
  for (const auto& set : {data.train, data.test}) {
    for (const std::string& name : NamesOf(*set)) EXPECT_TRUE(names.insert(name).second);
  }
  EXPECT_EQ(names.size(), 60u);
  EXPECT_EQ(NamesOf(*Open(Auto()).test), NamesOf(*data.test));
  ++options_.seed;
  EXPECT_NE(NamesOf(*Open(Auto()).test), NamesOf(*data.test));
  EXPECT_NE(Open(Auto()).fingerprint, data.fingerprint);
  DataSpec spec = Auto();
  spec.limit_train = 3;
  EXPECT_THAT(LabelsOf(*Open(spec).train), ElementsAre(0, 0, 1));
}

TEST_F(ImageFolder, IndexFollowsChangesAndTheFingerprintIgnoresThePlace) {
  for (const std::string set : {"a", "b"}) {
    WritePets(set + "/train");
    WriteImages({set + "/train/cat/deep/0.png", set + "/test/cat/0.png"});
  }
  const uint64_t fingerprint = Open(Auto("a")).fingerprint;
  EXPECT_EQ(Open(Auto("b")).fingerprint, fingerprint);
  WriteImages({"b/train/cat/deep/1.png"});
  EXPECT_EQ(Open(Auto("b")).train->size(), 6);
  WriteImages({"a/test/cat/0.png"}, 5);
  EXPECT_NE(Open(Auto("a")).fingerprint, fingerprint);
}

TEST_F(ImageFolder, BadRecordsDifferFromALostSource) {
  WritePets("train");
  WritePets("test");
  const OpenedData data = Open(Auto());
  std::filesystem::remove(data.train->Name(0));
  std::filesystem::remove(data.train->Name(1));
  ASSERT_EQ(mkfifo(data.train->Name(1).c_str(), 0600), 0);
  std::filesystem::resize_file(data.train->Name(2), kMaxRecordBytes + 1);
  std::vector<uint8_t> record;
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(absl::IsDataLoss(data.train->Read(i, record))) << i;
  std::filesystem::remove_all(folder_.In("train"));
  EXPECT_TRUE(absl::IsFailedPrecondition(data.train->Read(3, record)));
}

TEST_F(ImageFolder, DifferentSizesWarnUnlessTheJobNamesOne) {
  WritePets("pets");
  WriteImages({"pets/cat/large.png"}, 9);
  DataSpec spec = Auto();
  EXPECT_THAT(WarningsOf(Open(spec)),
              AllOf(HasSubstr("spec.data.transform"), HasSubstr("scaled to 4 x 4")));
  spec.transform.preset = "imagenet";
  EXPECT_EQ(WarningsOf(Open(spec)), "");
}

TEST_F(ImageFolder, NamesCannotForgeLines) {
  WriteImages({"a\nb/0.png", "a\nb/1.png", "c\xff/0.png"});
  EXPECT_THAT(Open(Auto()).train->class_names, ElementsAre("a\\nb", "c?"));
}

TEST_F(ImageFolder, CancellingReturnsTheCallersError) {
  WritePets("train");
  int calls = 0;
  options_.may_continue = [&] {
    return ++calls > 2 ? absl::CancelledError("stop") : absl::OkStatus();
  };
  EXPECT_EQ(OpenData(Auto(), options_).status(), absl::CancelledError("stop"));
}

}  // namespace
}  // namespace gg
