// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "tests/unit/worker/data/formats/open_data_fixture.h"
#include "worker/data/formats/open_inputs.h"
#include "worker/data/sample_decoder.h"

namespace gg::image_targets_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Rows = std::vector<std::vector<float>>;

constexpr char kLists[] = "image,labels\n0.png,bar\n1.png,pole bar\n2.png,pole\n3.png,\n";
constexpr char kColumns[] = "image,pole,bar\n0.png,0,1\n1.png,1,1\n2.png,1,0\n3.png,0,0\n";

class ImageTargetsTest : public OpenDataTest {
 protected:
  ImageTargetsTest() {
    WriteImages({"0.png", "1.png", "2.png", "3.png"});
    options_.float_targets = true;
  }

  DataSpec Table(const std::string& text, const std::string& path = "") const {
    folder_.Write("labels.csv", text);
    return Auto(path);
  }
  // Of 0.png, 1.png and so on, as the decoder gives them.
  Rows TargetsOf(const OpenedData& data) const {
    Rows rows(static_cast<size_t>(data.train->size() + data.test->size()));
    for (const auto& set : {data.train, data.test}) {
      const auto decoder = SampleDecoder::Make({}, *set, Split::kTest, 1).value();
      std::vector<float> x(decoder->shape().bytes());
      for (int64_t i = 0; i < set->size(); ++i) {
        std::vector<float>& row = rows.at(std::stoul(NamesOf(*set)[static_cast<size_t>(i)]));
        row.resize(static_cast<size_t>(set->targets));
        EXPECT_EQ(decoder->Decode(RecordOf(*set, i), 0, 0, *decoder->MakeScratch(),
                                  absl::MakeSpan(x), absl::MakeSpan(row)),
                  absl::OkStatus());
      }
    }
    return rows;
  }
};

TEST_F(ImageTargetsTest, EveryFormOfSeveralLabelsGivesTheSameTargets) {
  const std::string tables[] = {kLists,
                                kColumns,
                                absl::StrReplaceAll(kLists, {{" ", "|"}}),
                                absl::StrReplaceAll(kLists, {{"pole bar", "\"pole, bar\""}}),
                                absl::StrReplaceAll(kLists, {{"pole bar", "\"['pole', 'bar']\""}}),
                                absl::StrReplaceAll(kLists, {{"pole bar", "pole\n1.png,bar"}}),
                                absl::StrReplaceAll(kColumns, {{",0", ","}, {",1", ",x"}}),
                                absl::StrReplaceAll(kColumns, {{",0", ",False"}, {",1", ",True"}}),
                                R"({"file": "0.png", "labels": ["bar"]}
         {"file": "1.png", "labels": ["bar", "pole"]}
         {"file": "2.png", "labels": ["pole"]}
         {"file": "3.png", "labels": []})"};
  for (const std::string& text : tables) {
    const OpenedData data = Open(Table(text));
    EXPECT_EQ(data.task, "labels") << text;
    EXPECT_THAT(data.train->class_names, ElementsAre("bar", "pole")) << text;
    EXPECT_EQ(TargetsOf(data), (Rows{{1, 0}, {1, 1}, {0, 1}, {0, 0}})) << text;
  }
}

TEST_F(ImageTargetsTest, TheJobNamesTheSeparator) {
  DataSpec spec = Table("image,labels\n0.png,a b\n1.png,a b+c\n2.png,c\n3.png,c\n");
  spec.label_separator = "+";
  EXPECT_THAT(Open(spec).train->class_names, ElementsAre("a b", "c"));
  spec = Table(kLists);
  spec.label_separator = "none";
  EXPECT_EQ(Open(spec).task, "classes");
}

TEST_F(ImageTargetsTest, ClassesStayClasses) {
  EXPECT_EQ(Open(Table("image,label\n0.png,big bee\n1.png,ant\n2.png,ant\n3.png,cat\n")).task,
            "classes");
  options_.squared_error = true;
  EXPECT_EQ(Open(Table("image,age\n0.png,31\n1.png,7\n2.png,80\n3.png,7\n")).task, "classes");
  EXPECT_EQ(Open(Table(kLists)).task, "classes");
  options_ = {};
  EXPECT_THAT(WarningsOf(Open(Table(kLists))), HasSubstr("set data.task: labels"));
  ExpectRefused(Table(kColumns), absl::StatusCode::kInvalidArgument, "the task is labels",
                "set model.loss to binary-cross-entropy");
}

TEST_F(ImageTargetsTest, ColumnsMayBeNumbers) {
  const std::string text = "image;w;h\n0.png;1,5;31\n1.png;2;7\n2.png;-3;80\n3.png;2;7\n";
  EXPECT_EQ(TargetsOf(Open(Table(text, "labels.csv#w"))), (Rows{{1.5}, {2}, {-3}, {2}}));
  EXPECT_EQ(TargetsOf(Open(Auto("labels.csv#h,w")))[0], (std::vector<float>{31, 1.5}));
  DataSpec whole = Auto("labels.csv#h");
  whole.task = "numbers";
  EXPECT_EQ(TargetsOf(Open(whole)), (Rows{{31}, {7}, {80}, {7}}));
}

TEST_F(ImageTargetsTest, DirectoriesNamedByNumbersAreClassesUnlessTheJobSaysOtherwise) {
  WriteImages({"d/0.5/a.png", "d/0.5/b.png", "d/2/a.png", "d/2/b.png"});
  DataSpec spec = Auto("d");
  options_.guess_task = true;
  EXPECT_EQ(Open(spec).task, "classes");
  spec.task = "numbers";
  EXPECT_EQ(Open(spec).train->targets, 1);
}

TEST_F(ImageTargetsTest, AJobNamesTheColumnsOfLabelsAndSplits) {
  constexpr auto kInvalid = absl::StatusCode::kInvalidArgument;
  const std::string rows = "0.png,a,x,0\n1.png,b,x,0\n2.png,a,y,1\n3.png,b,y,1\n";
  DataSpec spec = Table("image,label,source,is_valid\n" + rows);
  ExpectRefused(spec, kInvalid, "data.answer_columns: [label]", "data.split_column: is_valid");
  options_.resumes = true;
  const OpenedData resumed = Open(spec);
  EXPECT_THAT(NamesOf(*resumed.test), ElementsAre("2.png", "3.png"));

  options_.resumes = false;
  Table("image,p,label,q\n" + rows);
  spec.answer_columns = {"p"};
  spec.split_column = "q";
  EXPECT_EQ(Open(spec).fingerprint, resumed.fingerprint);
  spec.split_column = "is_valid";
  ExpectRefused(spec, kInvalid, "is_valid", "data.split_column");
  Table("image,other\n0.png,a\n1.png,b\n2.png,a\n3.png,b\n");
  ExpectRefused(spec, kInvalid, "no table with the column(s) p", "data.answer_columns");
}

TEST_F(ImageTargetsTest, ATableInAnotherEncodingIsNotPassedOver) {
  DataSpec spec = Table("image,label\n0.png,a\n1.png,\xE9\n2.png,a\n3.png,\xE9\n");
  ExpectRefused(spec, absl::StatusCode::kInvalidArgument, "labels.csv: line 3", "data.encoding");
  spec.encoding = "windows-1252";
  EXPECT_THAT(Open(spec).train->class_names, ElementsAre("a", "\u00E9"));
  WritePets("pets");
  folder_.Write("pets/all.csv", "image,split,note\ncat/0.png,test,\xE9\n");
  EXPECT_THAT(WarningsOf(Open(Auto("pets"))), HasSubstr("all.csv: line 2: is not text in UTF-8"));
}

TEST_F(ImageTargetsTest, InputsNeedNoAnswers) {
  WriteImages({"new/z.png", "new/deep/a.png"});
  folder_.Write("new/notes.txt", "text");
  const auto inputs = OpenInputs({folder_.In("1.png"), folder_.In("new")}, options_).value();
  EXPECT_THAT(NamesOf(*inputs), ElementsAre("1.png", "new/deep/a.png", "new/z.png"));
  EXPECT_EQ(inputs->shape, (SampleShape{3, 4, 4}));
  EXPECT_TRUE(absl::IsNotFound(OpenInputs({folder_.In("absent.png")}, options_).status()));
  EXPECT_THAT(
      OpenInputs({folder_.In("new"), folder_.In("new/notes.txt")}, options_).status().ToString(),
      HasSubstr("cannot be read together"));
}

}  // namespace
}  // namespace gg::image_targets_test
