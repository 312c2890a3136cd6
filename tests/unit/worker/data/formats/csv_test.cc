// SPDX-License-Identifier: Apache-2.0
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "tests/unit/worker/data/formats/open_data_fixture.h"
#include "worker/data/formats/csv/cell_number.h"
#include "worker/data/formats/csv/image_columns.h"
#include "worker/data/formats/open_inputs.h"

namespace gg::csv_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr auto kInvalid = absl::StatusCode::kInvalidArgument;
constexpr char kClean[] = "area,rate,label\n1200,0.5,low\n980,-1.25,top\n15000,2,low\n7,3.5,top\n";

class CsvTest : public OpenDataTest {
 protected:
  // The table is both splits, so that its rows keep their order.
  DataSpec Table(const std::string& text, const std::string& column = "") const {
    folder_.Write("t.csv", text);
    DataSpec spec = Auto("t.csv" + column);
    spec.test_path = folder_.In("t.csv");
    return spec;
  }
  static std::vector<float> FloatsOf(const Dataset& set, int64_t i) {
    const std::vector<uint8_t> record = RecordOf(set, i);
    std::vector<float> values(record.size() / sizeof(float));
    std::memcpy(values.data(), record.data(), record.size());
    return values;
  }
  // 60 rows of a feature and `answer(row)`.
  static std::string Answers(const std::string& name, int (*answer)(int)) {
    std::string text = "a," + name + "\n";
    for (int i = 0; i < 60; ++i) absl::StrAppend(&text, i, ".5,", answer(i), "\n");
    return text;
  }
};

TEST(CellNumberTest, ReadsWhatSpreadsheetsShow) {
  const std::pair<const char*, double> points[] = {
      {"1,234.5", 1234.5},    {"$1,200", 1200},    {"-$3.50", -3.5}, {"($7)", -7},
      {"12,34,567", 1234567}, {"1'000.5", 1000.5}, {"50 %", 0.5},    {"\u22122", -2},
      {"1e3", 1000},          {"+.5", 0.5}};
  for (const auto& [cell, value] : points)
    EXPECT_EQ(ParseCellNumber(cell).with_point, value) << cell;
  EXPECT_EQ(ParseCellNumber("1.234,5 €").with_comma, 1234.5);
  EXPECT_EQ(ParseCellNumber("1 234,5").with_comma, 1234.5);
  EXPECT_EQ(ParseCellNumber("1.234").with_comma, 1234);
  EXPECT_EQ(ParseCellNumber("0.234").with_comma, std::nullopt);
  for (const char* text :
       {"", "-", "1,2,3", "2024-01-02", "1.2.2024", "inf", "1e99", "--1", "0x1", "1 2"})
    EXPECT_FALSE(ParseCellNumber(text).valid()) << text;
}

TEST_F(CsvTest, ReadsFeaturesAndNamedClasses) {
  const OpenedData data = Open(Table(kClean));
  EXPECT_EQ(data.format, "csv");
  EXPECT_EQ(data.task, "classes");
  EXPECT_EQ(data.train->shape, (SampleShape{2, 1, 1}));
  EXPECT_THAT(data.train->feature_names, ElementsAre("area", "rate"));
  EXPECT_THAT(data.train->class_names, ElementsAre("low", "top"));
  EXPECT_THAT(LabelsOf(*data.train), ElementsAre(0, 1, 0, 1));
  EXPECT_THAT(FloatsOf(*data.train, 1), ElementsAre(980, -1.25));
  EXPECT_EQ(NamesOf(*data.train)[1], "t.csv: line 3");
  EXPECT_NE(Open(Table(absl::StrReplaceAll(kClean, {{"980", "981"}}))).fingerprint,
            data.fingerprint);
}

TEST_F(CsvTest, EveryWayToSaveATableGivesTheCleanOne) {
  options_.guess_task = true;
  const uint64_t clean = Open(Table(kClean)).fingerprint;
  std::string utf16 = "\xFF\xFE";
  for (const char c : absl::StrReplaceAll(kClean, {{",", "\t"}})) utf16 += {c, '\0'};
  const std::string tables[] = {
      "\uFEFF" + absl::StrReplaceAll(kClean, {{"\n", "\r\n"}}),
      absl::StrReplaceAll(kClean,
                          {{",", ";"}, {".", ","}, {"1200", "1.200"}, {"15000", "15.000 €"}}),
      absl::StrReplaceAll(kClean, {{"1200", "\"1,200\""}, {"15000", "\"$15,000.00\""}}),
      absl::StrReplaceAll(kClean, {{"\n", ",,\n"}}) + ",,,,\n\n",
      utf16,
      absl::StrCat("sep=,\nHouses\n# made by a, b, c\n\n", kClean, "Total,,\n"),
      absl::StrCat("# ", kClean),
      absl::StrReplaceAll(kClean, {{"area,rate,label\n", ""}}),
      absl::StrReplaceAll(kClean, {{"area,rate", "0,1"}}),
      ",Label,area,rate\n0,low,1200,.5\n1,top,980,-1.25\n2,low,15000,2\n3,top,7,3.5\n"};
  for (const std::string& text : tables) EXPECT_EQ(Open(Table(text)).fingerprint, clean) << text;
}

TEST_F(CsvTest, NamesWhatIsAmbiguousOrWrong) {
  const std::pair<const char*, const char*> cases[] = {
      {"a;label\n1.200;x\n3;y\n", "line 2, column a: \"1.200\" may have decimals"},
      {"a;b;label\n1,5;2;x\n3;2.5;y\n", "line 2, column a: \"1,5\" needs a decimal comma"},
      {"a,b,label\n1,2,x\n3,,y\n4,5,x\n", "line 3, column b: the cell is empty"},
      {"a,b,label\n1,2,x\n3,o,y\n4,5,x\n", "line 3, column b: \"o\" is no number"},
      {"a,b,label\n1,2,x\n3,4,\n4,5,x\n", "line 3, column label: the answer is missing"},
      {"a,b,label\n1,2,x\n3,1,000,y\n4,5,x\n", "line 3: has 4 cells"},
      {"a,a,label\n1,2,x\n3,4,y\n", "several columns are named a"},
      {"text,label\ngood,1\nbad,0\n", "has no column of numbers"},
      {"file,a,b\n1.jpg,0,1\n2.jpg,1,0\n", "names images"},
      {"a,b,label\n", "has no rows"}};
  for (const auto& [text, message] : cases) ExpectRefused(Table(text), kInvalid, "t.csv", message);
  ExpectRefused(Table(kClean, "#price"), kInvalid, "has no column price", "area, rate, label");
}

TEST_F(CsvTest, SkipsIncompleteRowsOnRequest) {
  DataSpec spec = Table(absl::StrCat(kClean, "5,NA,top\n"));
  spec.bad_records = "skip";
  const OpenedData data = Open(spec);
  EXPECT_EQ(data.train->size(), 4);
  EXPECT_THAT(WarningsOf(data), HasSubstr("line 6, column rate"));
}

TEST_F(CsvTest, AnswersAndIdentifiersAreNoInputs) {
  options_.guess_task = true;
  std::string text = "Id,n,PassengerId,town,size,paid,kind_code,kind\n";
  for (int i = 0; i < 10; ++i)
    absl::StrAppend(&text, 7 * i, ",", i + 1, ",", 3 * i, ",Ulm,", i * i, ",yes,", i % 2, ",k",
                    i % 2, "\n");
  const OpenedData data = Open(Table(text));
  EXPECT_THAT(data.train->feature_names, ElementsAre("size", "paid"));
  for (const char* said :
       {"column kind is taken as the answer, because it is the last", "n is no input",
        "PassengerId is no input", "line 2, column town", "kind_code is no input"})
    EXPECT_THAT(WarningsOf(data), HasSubstr(said));
}

TEST_F(CsvTest, AJobThatStatesItsColumnsIgnoresTheirNames) {
  const std::string rows = "x,7,1.5,3\ny,4,2.5,1\nx,9,0.5,8\n";
  const auto open = [&](const std::string& header, const char* answer, const char* ignored) {
    DataSpec spec = Table(header + rows);
    spec.answer_columns = {answer};
    spec.ignored_columns = {ignored};
    return OpenData(spec, options_);
  };
  const OpenedData plain = open("p,q,r,s\n", "p", "q").value();
  EXPECT_THAT(FloatsOf(*plain.train, 0), ElementsAre(1.5, 3));
  for (const char* header : {"p,q,label,id\n", "p,q,p_code,user_id\n", "p,q,Unnamed: 0,y\n"}) {
    const OpenedData renamed = open(header, "p", "q").value();
    EXPECT_EQ(renamed.fingerprint, plain.fingerprint) << header;
    EXPECT_EQ(WarningsOf(renamed), WarningsOf(plain)) << header;
  }
  EXPECT_THAT(open("p,key,r,s\n", "p", "q").status().message(), HasSubstr("data.ignored_columns"));
  EXPECT_THAT(open("k,q,r,s\n", "p", "q").status().message(), HasSubstr("has no column p"));
}

TEST_F(CsvTest, ANewJobIsRefusedWhereNamesWouldChooseAndAResumedOneIsNot) {
  const std::pair<const char*, const char*> cases[] = {
      {"label,a,b\n0,5,1\n1,3,0\n", "set data.answer_columns: [label],"},
      {"id,a,kind\n7,5,x\n2,3,y\n", "[kind] and data.ignored_columns: [id]"},
      {"400,410,label\n7,5,x\n2,3,y\n", "set data.answer_columns: [label],"}};
  for (const auto& [text, fields] : cases) {
    DataSpec spec = Table(text);
    options_.resumes = false;
    ExpectRefused(spec, kInvalid, "does not go by their names", fields);
    options_.resumes = true;
    const OpenedData resumed = Open(spec);
    options_.resumes = false;
    spec.answer_columns = resumed.answer_columns;
    spec.ignored_columns = resumed.ignored_columns;
    EXPECT_EQ(Open(spec).fingerprint, resumed.fingerprint) << text;
  }
}

TEST_F(CsvTest, TheNameOfTheAnswerDoesNotChooseAJobsTask) {
  const auto scattered = [](int i) { return i % 40 * 7; };
  EXPECT_FALSE(OpenData(Table(Answers("k", scattered)), options_).ok());
  DataSpec spec = Table(Answers("class", scattered));
  ExpectRefused(spec, kInvalid, "does not go by its name", "set data.task: classes");
  spec.task = "classes";
  EXPECT_EQ(Open(spec).train->classes, 40);
}

TEST_F(CsvTest, GuessesNoEncoding) {
  DataSpec spec = Table("a,label\n1,x\n2,\xE4\xE0\n");
  ExpectRefused(spec, kInvalid, "t.csv: line 3: is not text in UTF-8", "data.encoding");
  spec.encoding = "windows-1251";
  EXPECT_THAT(Open(spec).train->class_names, ElementsAre("x", "\u0434\u0430"));
  spec.encoding = "latin1";
  EXPECT_THAT(Open(spec).train->class_names, ElementsAre("x", "\u00E4\u00E0"));
  spec.encoding = "klingon";
  ExpectRefused(spec, kInvalid, "data.encoding klingon is unknown", "iconv -l");

  const uint64_t clean = Open(Table(kClean)).fingerprint;
  std::string utf16;
  std::string utf32("\xFF\xFE\0\0", 4);
  for (const char c : std::string(kClean)) {
    utf16 += {'\0', c};
    utf32 += {c, '\0', '\0', '\0'};
  }
  spec = Table(utf16);
  ExpectRefused(spec, kInvalid, "line 1: is not text in UTF-8", "data.encoding");
  spec.encoding = "utf-16be";
  EXPECT_EQ(Open(spec).fingerprint, clean);
  Table(utf32);  // Its mark wins over the field.
  EXPECT_EQ(Open(spec).fingerprint, clean);
}

TEST_F(CsvTest, ATooWideTableGetsTheLimit) {
  std::string text = "label";
  for (int column = 0; column < 1 << 18; ++column) text += ",c";
  ExpectRefused(Table(text + "\n0,1\n"), kInvalid, "t.csv: line 1", "more than 262144 columns");
}

TEST_F(CsvTest, ReadsTheShardsThatProgramsWrite) {
  const std::vector<std::string> layouts[] = {
      {"part-00001-6f1c-c000.csv", "part-00002-6f1c-c000.csv", "part-00003-6f1c-c000.csv"},
      {"export-0.csv", "export-1.csv", "export-2.csv"},
      {"0a6f1c2b7e1d4c0f8a6f1c2b7e1d4c0f-0.csv", "ab6f1c2b7e1d4c0f8a6f1c2b7e1d4c0f-0.csv",
       "f96f1c2b7e1d4c0f8a6f1c2b7e1d4c0f-0.csv"}};
  for (const std::vector<std::string>& names : layouts) {
    const std::string directory = names[0].substr(0, 2) + "/";
    folder_.Write(directory + names[0], "");
    folder_.Write(directory + names[1], kClean);
    folder_.Write(directory + names[2], "rate,area,label\n1,2,low\n3,4,top\n");
    const OpenedData data = Open(Auto(directory));
    EXPECT_EQ(data.train->size() + data.test->size(), 6) << names[0];
    EXPECT_THAT(WarningsOf(Open(Auto(directory + names[1]))), HasSubstr("one of 3 shards"));
    folder_.Write(directory + names[2], "area,rate,age,label\n1,2,3,low\n");
    ExpectRefused(Auto(directory), kInvalid, names[2], "has other columns");
  }
  folder_.Write("years/sales_2023.csv", kClean);
  folder_.Write("years/sales_2024.csv", kClean);
  ExpectRefused(Auto("years"), kInvalid, "several tables", "sales_2023.csv, sales_2024.csv");
}

TEST_F(CsvTest, DirectoriesGiveSplitsAndColumns) {
  folder_.Write("d/partial-train/site=1/year=2020/a.csv", "a,label\n1.5,x\n");
  folder_.Write("d/partial-train/site=1/year=202%31/b.csv", "a,label\n2.5,y\n");
  folder_.Write("d/test.csv/site=1/year=2022/c.csv", "a,label\n3.5,y\n");
  const OpenedData data = Open(Auto("d"));
  EXPECT_THAT(data.train->feature_names, ElementsAre("a", "year"));
  EXPECT_THAT(FloatsOf(*data.train, 0), ElementsAre(2.5, 2021));
  EXPECT_THAT(FloatsOf(*data.test, 0), ElementsAre(3.5, 2022));
  for (const char* name : {"e/env=dev/a.csv", "e/env=prod/a.csv"}) folder_.Write(name, kClean);
  EXPECT_TRUE(Open(Auto("e")).held_out);
  options_.feature_names = data.train->feature_names;
  const auto inputs = OpenInputs({folder_.In("d/test.csv/site=1/year=2022/c.csv")}, options_);
  EXPECT_THAT(FloatsOf(*inputs.value(), 0), ElementsAre(3.5, 2022));
}

TEST_F(CsvTest, MatchesTheColumnsOfTheSplitsByName) {
  folder_.Write("d/train.csv", "cost,a,b\n0.5,1,2\n1.5,3,4\n");
  folder_.Write("d/test.csv", "b;a;cost\n6;5;2,5\n");
  options_.float_targets = true;
  const OpenedData data = Open(Auto("d/train.csv#cost"));
  EXPECT_EQ(data.task, "numbers");
  EXPECT_THAT(data.test->class_names, ElementsAre("cost"));
  EXPECT_THAT(FloatsOf(*data.test, 0), ElementsAre(5, 6, 2.5));
  EXPECT_THAT(data.warnings, IsEmpty());
  EXPECT_THAT(FloatsOf(*Open(Auto("d/train.csv#b,cost")).test, 0), ElementsAre(5, 6, 2.5));

  folder_.Write("d/test.csv", "a,b\n5,6\n");  // A competition keeps the answers.
  const OpenedData unlabelled = Open(Auto());
  EXPECT_TRUE(unlabelled.held_out);
  EXPECT_THAT(unlabelled.train->class_names, ElementsAre("cost"));
  folder_.Write("d/y_train.csv", "y\n1\n2\n");
  ExpectRefused(Auto(), kInvalid, "several tables", "train.csv, y_train.csv");
}

TEST_F(CsvTest, AColumnMayHoldTheSplit) {
  folder_.Write("t.csv", "a,split,label\n1,train,x\n2,test,y\n4,train,y\n");
  const OpenedData data = Open(Auto());
  EXPECT_FALSE(data.held_out);
  EXPECT_THAT(NamesOf(*data.test), ElementsAre("t.csv: line 3"));
}

TEST_F(CsvTest, AFigureBesideTheTableIsNoSample) {
  folder_.Write("t.csv", kClean);
  WriteImages({"plot.png"});
  EXPECT_EQ(Open(Auto()).format, "csv");
  EXPECT_EQ(Open(Auto("t.csv")).format, "csv");
  WritePets(".");
  EXPECT_EQ(Open(Auto()).format, "image-folder");
}

TEST_F(CsvTest, APlainTableNeedsNoSearchForImages) {
  EXPECT_FALSE(MayHaveImageColumn(Table(Answers("y", [](int i) { return i; })).path));
  for (const char* text : {"id,a\n1,0\n2,1\n", "1,0\n2,1\n", "x,a\nfirst,0\nsecond,1\n"})
    EXPECT_TRUE(MayHaveImageColumn(Table(text).path)) << text;
}

TEST_F(CsvTest, AModelChoosesItsFeatures) {
  options_.feature_names = {"rate", "area"};
  EXPECT_THAT(FloatsOf(*Open(Table(kClean)).train, 0), ElementsAre(0.5, 1200));
  folder_.Write("new.csv", "note,area,rate\nx,10,20\n");
  const auto inputs = OpenInputs({folder_.In("new.csv"), folder_.In("t.csv")}, options_).value();
  EXPECT_THAT(FloatsOf(*inputs, 0), ElementsAre(20, 10));
  EXPECT_THAT(LabelsOf(*inputs), ElementsAre(0, 0, 0, 0, 0));
  EXPECT_EQ(inputs->classes, 1);
  options_.feature_names = {"age"};
  ExpectRefused(Table(kClean), kInvalid, "t.csv", "has no column age");
}

TEST_F(CsvTest, GuessesTheMostPlausibleTask) {
  struct Case {
    const char* name;
    int (*answer)(int);
    const char* task;
    bool ambiguous;
  };
  const Case cases[] = {{"y", [](int i) { return i % 3; }, "classes", false},
                        {"y", [](int i) { return i % 2 * 2 - 1; }, "classes", false},
                        {"y", [](int i) { return i % 5 + 1; }, "classes", true},
                        {"rating", [](int i) { return i % 5 + 1; }, "numbers", true},
                        {"y", [](int i) { return i % 30; }, "classes", true},
                        {"y", [](int i) { return 90000 + i % 25 * 731; }, "numbers", true},
                        {"y", [](int i) { return 90000 + i * 731; }, "numbers", false}};
  options_.guess_task = true;
  for (const Case& each : cases) {
    const OpenedData data = Open(Table(Answers(each.name, each.answer)));
    EXPECT_EQ(data.task, each.task) << data.task_reason;
    EXPECT_EQ(data.task_is_ambiguous, each.ambiguous) << data.task_reason;
  }
}

TEST_F(CsvTest, TheJobSettlesTheTask) {
  ExpectRefused(Table(Answers("y", [](int i) { return 90000 + i * 731; })), kInvalid,
                "the task is numbers", "set model.loss to mean-squared-error");
  DataSpec ratings = Table(Answers("rating", [](int i) { return i % 5 + 1; }));
  EXPECT_THAT(Open(ratings).train->class_names, ElementsAre("1", "2", "3", "4", "5"));
  options_.float_targets = true;
  ExpectRefused(ratings, kInvalid, "does not go by its name", "set data.task: numbers");
  EXPECT_THAT(WarningsOf(Open(Table(Answers("y", [](int i) { return 90000 + i * 731; })))),
              HasSubstr("needs targets from 0 to 1"));
  ratings = Table(Answers("rating", [](int i) { return i % 5 + 1; }));
  options_.squared_error = true;
  EXPECT_EQ(Open(ratings).train->targets, 1);
  ratings.task = "classes";
  EXPECT_EQ(Open(ratings).train->targets, 0);
  EXPECT_FALSE(Open(ratings).task_is_ambiguous);
  DataSpec names = Table(kClean);
  names.task = "numbers";
  ExpectRefused(names, kInvalid, "the task cannot be numbers", "\"low\", which is no number");
}

TEST_F(CsvTest, ARowMayHaveSeveralLabels) {
  options_.float_targets = true;
  const OpenedData lists = Open(Table("a,labels\n1,x|y\n2,y\n4,x\n"));
  EXPECT_EQ(lists.task, "labels");
  EXPECT_THAT(FloatsOf(*lists.train, 1), ElementsAre(2, 0, 1));
  options_.guess_task = true;
  const OpenedData columns = Open(Table("a,label_x,label_y\n1,1,1\n2,0,1\n4,1,0\n"));
  EXPECT_EQ(columns.task, "labels");
  EXPECT_THAT(FloatsOf(*columns.train, 1), ElementsAre(2, 0, 1));
}

}  // namespace
}  // namespace gg::csv_test
