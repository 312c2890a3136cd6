// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/webdataset.h"

#include <sys/resource.h>

#include "tests/support/gzip.h"
#include "tests/support/test_files.h"
#include "tests/unit/worker/data/webdataset/shard_files.h"

namespace gg {
namespace {

using absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class WebDatasetTest : public ::testing::Test {
 protected:
  absl::StatusOr<FoundData> Open(const std::string& path = "") {
    spec_.path = data_.In(path);
    options_.cache_dir = cache_.path();
    return OpenWebDataset(spec_, options_);
  }

  TestFolder data_, cache_;
  DataSpec spec_;
  OpenOptions options_;
};

TEST_F(WebDatasetTest, SplitsByFileNameThenByDirectory) {
  data_.Write("a-train.tar", ShardOf(0, 4));
  data_.Write("train/1.tar", ShardOf(4, 3));
  data_.Write("val/0.tar", ShardOf(7, 2));
  data_.Write("._a-0.tar", "hidden");
  const FoundData found = Open().value();
  ExpectSamples(*found.train, 0, 7);
  ExpectSamples(*found.test, 7, 2);
  EXPECT_EQ(found.train->shape, (SampleShape{3, 2, 3}));
  EXPECT_EQ(found.test->classes, 3);
  EXPECT_EQ(found.train->Name(4), data_.In("train/1.tar: 4.png"));
  EXPECT_TRUE(found.warnings.empty());
}

TEST_F(WebDatasetTest, LabelledTestShardsWinOverValidation) {
  data_.Write("train.tar", ShardOf(0, 4));
  data_.Write("val.tar", ShardOf(4, 2));
  data_.Write("test.tar", ShardOf(6, 3));
  FoundData found = Open().value();
  ExpectSamples(*found.test, 6, 3);
  EXPECT_THAT(found.warnings.at(0).message, HasSubstr("val.tar"));
  data_.Write("test.tar", TarOf({{"0.png", PngOf(0)}, {"0.cls", "-1"}}));
  found = Open().value();
  ExpectSamples(*found.test, 4, 2);
  EXPECT_THAT(found.warnings.at(0).message, HasSubstr("test.tar"));
  spec_.test_path = data_.In("test.tar");
  ExpectRefusal(Open().status(), StatusCode::kInvalidArgument, "\"-1\" is not an integer from 0");
}

TEST_F(WebDatasetTest, ExpandsRangesAndKeepsTestShardsOutOfTraining) {
  for (int i = 0; i < 3; ++i) data_.Write(absl::StrCat("s-0", i, ".tar"), ShardOf(2 * i, 2));
  EXPECT_EQ(Open("s-{00..02}.tar").value().test, nullptr);
  ExpectRefusal(Open("s-{00..03}.tar").status(), StatusCode::kNotFound, "s-03.tar: this shard is");
  spec_.test_path = data_.In("s-02.tar");
  const FoundData found = Open().value();
  ExpectSamples(*found.train, 0, 4);
  ExpectSamples(*found.test, 4, 2);
}

TEST_F(WebDatasetTest, FindsLabelsAndListsWhatItSkips) {
  const std::string png = PngOf(1);
  data_.Write("s.tar", TarOf({{"./v1.0/a.seg.png", "mask"},
                              {"./v1.0/._a.PNG", "hidden"},
                              {"./v1.0/a.PNG", png},
                              {"./v1.0/a.cls.txt", " 1\n"},
                              {"b.json", R"({"label": 9})"},
                              {"b.cls", "2"},
                              {"b.jpg", png},
                              {"c.json", R"({"label": "cat", "class_id": 3})"},
                              {"c.webp", png},
                              {"d.txt", "4"},
                              {"d.png", png},
                              {"e\n.txt", "a caption"},
                              {"e\n.png", png},
                              {"f.cls", "1"},
                              {"g.cls", "1000000"},
                              {"g.png", png}}));
  for (const char* index : {"built", "cached"}) {
    SCOPED_TRACE(index);
    const FoundData found = Open().value();
    ASSERT_EQ(found.train->size(), 4);
    for (int i = 0; i < 4; ++i) EXPECT_EQ(found.train->label(i), i + 1);
    EXPECT_THAT(found.train->Name(0), HasSubstr("a.PNG"));
    EXPECT_EQ(found.skipped_count, 3);
    EXPECT_EQ(found.skipped.at(0).name, data_.In("s.tar: e\\n.png"));
    EXPECT_THAT(found.warnings.at(0).message, HasSubstr("\"a caption\" is not an integer"));
  }
}

TEST_F(WebDatasetTest, TakesClassesFromLabelsNamesAndTheJob) {
  data_.Write("train/0.tar", ShardOf(0, 3));
  data_.Write("classes.txt",
              "\xEF\xBB\xBF"
              "ant\r\nbee\r\ncat\r\ndog\r\n\r\n");
  EXPECT_THAT(Open().value().train->class_names, ElementsAre("ant", "bee", "cat", "dog"));
  EXPECT_EQ(Open().value().train->classes, 4);
  data_.Write("classes.txt", "ant\nbee\n");
  spec_.classes = 7;
  const FoundData found = Open().value();
  EXPECT_EQ(found.train->classes, 7);
  EXPECT_TRUE(found.train->class_names.empty());
  EXPECT_THAT(found.warnings.at(0).message, HasSubstr("classes.txt"));
}

TEST_F(WebDatasetTest, WarnsOfLinesThatShiftTheClassNames) {
  data_.Write("s.tar", ShardOf(0, 3));
  data_.Write("classes.txt", " ant \rbee\t\rcat\r");
  EXPECT_THAT(Open().value().train->class_names, ElementsAre("ant", "bee", "cat"));
  EXPECT_TRUE(Open().value().warnings.empty());
  data_.Write("classes.txt", "name\nant\nbee\ncat\n");
  EXPECT_THAT(Open().value().warnings.at(0).message, HasSubstr("label 0 is \"name\""));
  data_.Write("classes.txt", "ant\n \nbee\n");
  EXPECT_THAT(Open().value().warnings.at(0).message, HasSubstr("line 2 is blank"));
}

TEST_F(WebDatasetTest, NamesItsChoiceAmongMembersUnlessOneIsPlain) {
  const std::string png = PngOf(1);
  data_.Write("plain.tar", TarOf({{"0.a.cls", "1"},
                                  {"0.a.png", png},
                                  {"0.b.cls", "1"},
                                  {"0.b.png", png},
                                  {"0.cls", "2"},
                                  {"0.png", png},
                                  {"0.z.cls", "1"}}));
  const FoundData plain = Open("plain.tar").value();
  EXPECT_EQ(plain.train->label(0), 2);
  EXPECT_TRUE(plain.warnings.empty());
  data_.Write("images.tar", TarOf({{"0.cls", "1"}, {"0.depth.png", png}, {"0.rgb.png", png}}));
  data_.Write("labels.tar", TarOf({{"0.coarse.cls", "1"}, {"0.fine.cls", "2"}, {"0.png", png}}));
  for (const char* index : {"built", "cached"}) {
    SCOPED_TRACE(index);
    EXPECT_THAT(Open("images.tar").value().warnings.at(0).message,
                HasSubstr("0.depth.png is used, and not 0.rgb.png"));
    EXPECT_THAT(Open("labels.tar").value().warnings.at(0).message,
                HasSubstr("0.coarse.cls is used, and not 0.fine.cls"));
  }
}

TEST_F(WebDatasetTest, LabelledSamplesInDirectoriesAreNoArchive) {
  data_.Write("a.tar", TarOf({{"train/0.input.png", PngOf(1)}, {"train/0.output.cls", "2"}}));
  EXPECT_EQ(Open("a.tar").value().train->label(0), 2);
  data_.Write("b.tar", TarOf({{"train/0.png", PngOf(1)}, {"train/0.txt", "zebra"}}));
  ExpectRefusal(Open("b.tar").status(), StatusCode::kInvalidArgument,
                "\"zebra\" is not an integer");
  data_.Write("c.tar", TarOf({{"README.txt", "pets"}, {"cat/0.png", PngOf(1)}}));
  ExpectRefusal(Open("c.tar").status(), StatusCode::kInvalidArgument, "tar -xf");
}

TEST_F(WebDatasetTest, RefusesWithTheRemedy) {
  ExpectRefusal(Open().status(), StatusCode::kNotFound, "no .tar files");
  data_.Write("s.tar", TarOf({{"cat/1.png", PngOf(1)}, {"dog/1.png", PngOf(2)}}));
  ExpectRefusal(Open().status(), StatusCode::kInvalidArgument, "tar -xf");
  data_.Write("convert.incomplete", "");
  ExpectRefusal(Open().status(), StatusCode::kFailedPrecondition, "ggctl data convert");
  ExpectRefusal(Open("s.tar").status(), StatusCode::kFailedPrecondition, "ggctl data convert");
}

TEST_F(WebDatasetTest, CompressedAndMovedShardsAreTheSameData) {
  const std::string tar = ShardOf(0, 5, 100000);
  const std::vector<uint8_t> packed = Gzip(BytesOfText(tar));
  data_.Write("s.tar.gz", std::string(packed.begin(), packed.end()));
  const FoundData found = Open().value();
  ExpectSamples(*found.train, 0, 5, 100000);
  data_.Write("s.tar", tar);
  EXPECT_EQ(Open().value().fingerprint, found.fingerprint);
}

TEST_F(WebDatasetTest, AChangedShardEndsReadingAndIsIndexedAgain) {
  data_.Write("s.tar", ShardOf(0, 3));
  const FoundData found = Open().value();
  std::filesystem::create_hard_link(data_.In("s.tar"), data_.In("link"));
  ExpectSamples(*found.train, 0, 3);
  data_.Write("s.tar", ShardOf(1, 4));
  std::vector<uint8_t> record;
  ExpectRefusal(found.train->Read(0, record), StatusCode::kFailedPrecondition,
                "s.tar: the file changed");
  ExpectSamples(*Open().value().train, 1, 4);
  EXPECT_NE(Open().value().fingerprint, found.fingerprint);
}

TEST_F(WebDatasetTest, ReadsMoreShardsThanItMayOpen) {
  for (int i = 0; i < 200; ++i) data_.Write(absl::StrCat(i, ".tar"), ShardOf(i, 1));
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit low{64, before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  const auto found = Open("{0..199}.tar");
  EXPECT_EQ(found.status(), absl::OkStatus());
  if (found.ok()) ExpectSamples(*found->train, 0, 200);
  setrlimit(RLIMIT_NOFILE, &before);
}

}  // namespace

}  // namespace gg
