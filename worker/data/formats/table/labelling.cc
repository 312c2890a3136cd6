// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/table/labelling.h"

#include <array>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/table/table_choice.h"
#include "worker/data/formats/table/table_files.h"

namespace gg {
namespace {

constexpr size_t kMaxTriedColumns = 8;

class Labeller {
 public:
  Labeller(const LabellingRequest& request, ImageNames& images)
      : request_(request),
        images_(images),
        facts_(images.size()),
        test_named_(!request.test_directory.empty()) {
    for (const TableFile& file : request.tables) {
      if (file.named_by_job) (IsEvaluation(file.split) ? test_named_ : train_named_) = true;
    }
    for (size_t i = 0; i < images.size(); ++i) {
      const absl::string_view name = request.directory_classes[i];
      if (name.empty()) continue;
      if (i == 0 || name != request.directory_classes[i - 1]) classes_[CanonicalLabel(name)] = name;
      tests_in_classes_ |= IsEvaluation(images[i].split);
    }
  }

  absl::StatusOr<Labelling> Run() {
    const absl::Status status = Label();
    if (status.ok()) return std::move(result_);
    if (!request_.plausible_classes || train_named_ || (test_named_ && !tests_in_classes_))
      return status;
    result_ = {};
    Warn(absl::StrCat("only the directories are used, and no table: ", status.message()), "");
    return std::move(result_);
  }

 private:
  // Where a table says something of an image.
  struct Mention {
    const LabelTable* table = nullptr;
    const LabelTable::Row* row = nullptr;
    std::string Where() const { return absl::StrCat(table->file.path, ": line ", row->line); }
  };
  struct Facts {
    Mention label, split;
    std::array<Mention, 4> lists;  // by the split of the table
  };
  struct Omission {
    int64_t count = 0;
    std::string first, remedy;
  };

  absl::Status Label() {
    GG_RETURN_IF_ERROR(ReadTables());
    const bool named = absl::c_any_of(tables_, [](const auto& t) { return t.file.named_by_job; });
    const bool optional = by_directory_ && !named;
    if (by_directory_) {
      for (LabelTable& table : tables_) CompareWithDirectories(table);
    }
    if (!(optional && tests_in_classes_)) {
      for (const LabelTable& table : tables_) GG_RETURN_IF_ERROR(Merge(table));
      GG_RETURN_IF_ERROR(ChooseTestSplit());
    }
    if (optional && !test_split_) {
      NameUnusedTables();
      return absl::OkStatus();
    }
    result_.by_directory = by_directory_;
    return Collect();
  }

  void Warn(std::string message, std::string remedy) {
    WarnOfData(result_.report, std::move(message), std::move(remedy));
  }

  absl::Status ReadTables() {
    GG_ASSIGN_OR_RETURN(
        ChosenTables chosen,
        ChooseTables(request_.tables, request_.plausible_classes ? classes_.size() : 0, images_));
    tables_ = std::move(chosen.tables);
    test_problem_ = chosen.test_problem;
    result_.report = std::move(chosen.report);
    by_directory_ = !chosen.label_training ||
                    (request_.plausible_classes && !(train_named_ && tables_[0].has_labels));
    if (!request_.plausible_classes) GG_RETURN_IF_ERROR(chosen.problem);
    if (chosen.label_training || classes_.size() >= 2) return absl::OkStatus();
    GG_RETURN_IF_ERROR(chosen.unrelated);
    return absl::NotFoundError(absl::StrCat(
        request_.tables.front().path, ": labels no training image; write a table with the columns ",
        "file_name and label, or put the images of each class into a directory of its own"));
  }

  // The first row that contradicts the directories. Otherwise its labels become names for them.
  const LabelTable::Row* LearnClassNames(const LabelTable& table) {
    std::map<std::string, absl::string_view> classes;
    std::map<absl::string_view, absl::string_view> labels;
    for (const LabelTable::Row& row : table.rows) {
      const absl::string_view own = request_.directory_classes[row.image];
      if (own.empty() || row.label.empty()) continue;
      if (classes.try_emplace(row.label, own).first->second != own ||
          labels.try_emplace(own, row.label).first->second != row.label) {
        return &row;
      }
    }
    for (const auto& [label, own] : classes) classes_[label] = own;
    return nullptr;
  }

  void CompareWithDirectories(LabelTable& table) {
    const LabelTable::Row* const row = LearnClassNames(table);
    if (row != nullptr) table.has_labels = false;
    if (!table.labels_named && !IsAnnotationName(BaseName(table.file.path))) return;
    constexpr absl::string_view kTaken = "the directories are taken as the classes, but ";
    if (row != nullptr) {
      return Warn(absl::StrCat(kTaken, Mention{&table, row}.Where(), " labels ",
                               images_[row->image].path, " as ", row->label),
                  absl::StrCat("to use the table's labels, set data.path to ", table.file.path));
    }
    if (table.label_problem.ok() || IsEvaluation(table.file.split)) return;
    for (const std::string& column : absl::MakeSpan(table.choices).subspan(0, kMaxTriedColumns)) {
      const auto other = ReadLabelTable({.path = table.file.path,
                                         .column = column,
                                         .split = table.file.split,
                                         .rules = table.file.rules},
                                        images_);
      if (other.ok() && other->has_labels && LearnClassNames(*other) == nullptr) return;
    }
    Warn(absl::StrCat(kTaken, table.label_problem.message()), "");
  }

  absl::Status Merge(const LabelTable& table) {
    const auto conflict = [&](const Mention& a, const Mention& b, absl::string_view what) {
      return absl::InvalidArgumentError(absl::StrCat(
          a.Where(), " and ", b.Where(), " both ", what, " ", images_[a.row->image].path, "; ",
          a.table == b.table || b.table->file.named_by_job
              ? "give each image one label, or set data.task: labels"
              : "set data.path to the table to train on, and data.test_path to the one to test "
                "on"));
    };
    bool labels = false, splits = false;
    size_t listed_before = 0;
    absl::Status overlap;
    for (const LabelTable::Row& row : table.rows) {
      Facts& facts = facts_[row.image];
      const Mention here = {&table, &row};
      const bool repeated = facts.label.table == &table || facts.split.table == &table;
      if (table.has_labels && !row.label.empty() &&
          (!by_directory_ || request_.directory_classes[row.image].empty())) {
        if (facts.label.row != nullptr && facts.label.row->label != row.label) {
          return conflict(
              facts.label, here,
              absl::StrCat("give a label, ", facts.label.row->label, " and ", row.label, ", to"));
        }
        facts.label = here;
        labels = true;
      }
      if (repeated)
        NoteSkipped(result_.report, here.Where(), "the table has named the image before");
      if (row.split == SplitWord::kNone) continue;
      splits = true;
      lists_training_ |= row.split == SplitWord::kTrain;
      const SplitWord before =
          facts.split.row != nullptr ? facts.split.row->split : SplitWord::kNone;
      // Folds: train1.txt, train2.txt and so on.
      Mention& listed = facts.lists[static_cast<size_t>(table.file.split)];
      if (listed.table == nullptr) listed = here;
      if (listed.table != &table) {
        if (listed.row->split != row.split) return conflict(listed, here, "list");
        if (listed_before++ == 0) overlap = conflict(listed, here, "list");
      }
      if (before != SplitWord::kNone && IsEvaluation(before) != IsEvaluation(row.split)) {
        Omit("image(s) are not trained on", here.Where(), "list each in one split",
             "it is in both splits");
      }
      if (row.split > before || IsJobsTestTable(&table)) facts.split = here;
    }
    if (listed_before < table.rows.size()) GG_RETURN_IF_ERROR(overlap);
    if (!table.split_problem.empty())
      Warn(table.split_problem, "to use it, write train, val or test there");
    if (!labels && !splits) return absl::OkStatus();
    if (labels && !by_directory_) GG_RETURN_IF_ERROR(NoteLabelColumns(table));
    FoundData& report = result_.report;
    if (labels && report.answer_columns.empty()) report.answer_columns = table.answer_columns;
    if (splits && report.split_column.empty()) report.split_column = table.split_column;
    result_.tables.push_back(table.file.path);
    result_.report.tables.push_back(absl::StrCat(
        table.file.path, labels && !table.label_header.empty() ? "#" + table.label_header : "",
        " (", labels ? "labels" : "", labels && splits ? " and " : "", splits ? "split" : "", ")"));
    for (const SkippedFile& row : table.missing) {
      Omit("row(s) name no image", row.name, "add the images, or delete the rows", row.reason);
    }
    if (!IsEvaluation(table.file.split)) lost_ += std::ssize(table.missing);
    return absl::OkStatus();
  }

  // The values of several columns carry no names, so all tables must have the same.
  absl::Status NoteLabelColumns(const LabelTable& table) {
    std::vector<std::string>& columns = result_.columns;
    if (columns.empty()) columns = table.label_columns;
    if (columns == table.label_columns || std::max(columns.size(), table.label_columns.size()) < 2)
      return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        table.file.path, ": has its labels in ", FirstNames(table.label_columns, 8),
        ", but another table in ", FirstNames(columns, 8), "; give all the same columns"));
  }

  static bool IsJobsTestTable(const LabelTable* table) {
    return table != nullptr && table->file.named_by_job && IsEvaluation(table->file.split);
  }

  // Where the job names the test split, that alone is kTest.
  SplitWord SplitOf(size_t i) const {
    const Mention& listed = facts_[i].split;
    const SplitWord split = listed.row != nullptr ? listed.row->split : images_[i].split;
    if (!test_named_) return split;
    const bool chosen = request_.test_directory.empty()
                            ? IsJobsTestTable(listed.table) && IsEvaluation(split)
                            : IsWithin(images_[i].path, request_.test_directory);
    return chosen ? SplitWord::kTest : std::min(split, SplitWord::kValidation);
  }

  // "" if it has none.
  absl::StatusOr<std::string> LabelOf(size_t i) const {
    const absl::string_view own = request_.directory_classes[i];
    const Mention& given = facts_[i].label;
    if (!by_directory_) {
      if (given.row != nullptr) return given.row->label;
      const std::string parent = CanonicalLabel(BaseName(DirectoryOf(images_[i].path)));
      return IsEvaluation(images_[i].split) && table_labels_.contains(parent) ? parent : "";
    }
    if (!own.empty() || given.row == nullptr) return std::string(own);
    const auto known = classes_.find(given.row->label);
    if (known != classes_.end()) return std::string(known->second);
    return absl::InvalidArgumentError(absl::StrCat(
        given.Where(), ": the label ", given.row->label,
        " is no class directory; write their names, such as ", classes_.begin()->second));
  }

  absl::Status ChooseTestSplit() {
    for (const Facts& facts : facts_) {
      if (facts.label.row != nullptr) table_labels_.insert(facts.label.row->label);
    }
    for (size_t i = 0; i < images_.size(); ++i) {
      const SplitWord split = SplitOf(i);
      if (split < (test_named_ ? SplitWord::kTest : SplitWord::kValidation)) continue;
      GG_ASSIGN_OR_RETURN(const std::string label, LabelOf(i));
      if (!label.empty() && split > test_split_) test_split_ = split;
    }
    if (test_split_) return absl::OkStatus();
    if (!test_problem_.ok()) {
      Warn(absl::StrCat("a share of the samples is held out in place of ", test_problem_.message()),
           "");
    }
    if (!test_named_) return absl::OkStatus();
    GG_RETURN_IF_ERROR(test_problem_);
    return absl::InvalidArgumentError(
        "data.test_path: its images are unlabelled; name a table that labels them, or sort them "
        "into class directories");
  }

  void NameUnusedTables() {
    for (const LabelTable& table : tables_) {
      const auto is_new_test = [&](const LabelTable::Row& row) {
        return IsEvaluation(row.split) && (request_.directory_classes[row.image].empty()
                                               ? table.has_labels
                                               : !IsEvaluation(images_[row.image].split));
      };
      if (test_named_ || absl::c_none_of(table.rows, is_new_test)) continue;
      Warn(table.file.path + ": is not used, because a directory holds the test split",
           "to evaluate on it, set data.test_path to " + table.file.path);
    }
  }

  // Without a remedy, it is counted and gives no warning.
  void Omit(const std::string& kind, const std::string& name, absl::string_view remedy,
            const std::string& reason) {
    NoteSkipped(result_.report, name, reason);
    if (remedy.empty()) return;
    Omission& omission = omissions_[kind];
    if (omission.count++ == 0)
      omission = {1, absl::StrCat(name, " (", reason, ")"), std::string(remedy)};
  }

  void OmitImages(const std::vector<size_t>& omitted) {
    std::set<absl::string_view> trained;
    for (const auto& sample : result_.train)
      trained.insert(DirectoryOf(images_[sample.image].path));
    const auto is_mask = [&](size_t i) {
      const absl::string_view directory = DirectoryOf(images_[i].path);
      return IsMaskName(BaseName(directory)) || IsMaskName(BaseName(DirectoryOf(directory)));
    };
    const bool few = IsStrayCount(
        absl::c_count_if(omitted,
                         [&](size_t i) { return !IsEvaluation(SplitOf(i)) && !is_mask(i); }),
        std::ssize(result_.train));
    for (const size_t i : omitted) {
      const std::string& path = images_[i].path;
      const absl::string_view directory = DirectoryOf(path);
      const bool labelled = !LabelOf(i).value_or("").empty();
      if (!IsEvaluation(SplitOf(i))) {
        // Masks and a few figures lie in directories of their own.
        const bool sample = labelled || trained.contains(directory);
        const bool stray = !sample && (few || is_mask(i));
        lost_ += sample && !(labelled && test_split_);  // a published split may be a subset
        Omit("image(s) are not used", path, stray ? "" : "add them to the table, or move them away",
             labelled ? "no list in use has it" : "no table labels it");
      } else if (!labelled) {
        Omit("test image(s) are not used", path,
             test_split_ && SplitOf(i) != test_split_
                 ? ""
                 : "to evaluate on them, label them in a table named test.csv",
             "unlabelled");
      } else {
        Omit("validation image(s) are not used", path,
             test_named_ ? ""
                         : "to evaluate on them, set data.test_path to their directory, or to a "
                           "table of them alone",
             "there is a test split");
      }
    }
  }

  absl::Status Collect() {
    std::vector<size_t> omitted;
    for (size_t i = 0; i < images_.size(); ++i) {
      GG_ASSIGN_OR_RETURN(std::string label, LabelOf(i));
      const SplitWord split = SplitOf(i);
      const bool trains =
          !IsEvaluation(split) && (!lists_training_ || facts_[i].split.row != nullptr);
      if (label.empty() || (!trains && split != test_split_)) {
        omitted.push_back(i);
      } else {
        (trains ? result_.train : result_.test).push_back({std::move(label), i});
      }
    }
    const std::string& first = tables_.front().file.path;
    if (result_.train.empty()) {
      return absl::InvalidArgumentError(absl::StrCat(
          first,
          ": no labelled image is left to train on; set data.path to a table of training images"));
    }
    OmitImages(omitted);
    std::string causes;
    for (const auto& [kind, omission] : omissions_) {
      Warn(absl::StrCat(omission.count, " ", kind, ", such as ", omission.first), omission.remedy);
      absl::StrAppend(&causes, result_.report.warnings.back().message, "; ");
    }
    if (train_named_) return absl::OkStatus();
    const Facts& sample = facts_[result_.train.front().image];
    const LabelTable* const table =
        sample.split.table != nullptr ? sample.split.table : sample.label.table;
    const std::string& path = table != nullptr ? table->file.path : first;
    return RefuseSmallRemainder(
        path, std::ssize(result_.train), lost_,
        absl::StrCat(causes, "to train on so few, set data.path to ", path));
  }

  const LabellingRequest& request_;
  ImageNames& images_;
  std::vector<LabelTable> tables_;
  std::vector<Facts> facts_;                          // by image
  std::map<std::string, absl::string_view> classes_;  // the directory that a label stands for
  std::set<absl::string_view> table_labels_;
  bool test_named_, train_named_ = false;  // by the job
  bool tests_in_classes_ = false;          // a test directory has class directories
  bool by_directory_ = false;              // the directories are the classes
  bool lists_training_ = false;            // so an image in no list is in no split
  std::optional<SplitWord> test_split_;
  absl::Status test_problem_;
  std::map<std::string, Omission> omissions_;
  int64_t lost_ = 0;  // training samples
  Labelling result_;
};

}  // namespace

absl::StatusOr<Labelling> LabelImages(const LabellingRequest& request, ImageNames& images) {
  return Labeller(request, images).Run();
}

}  // namespace gg
