// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/table/table_choice.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/table/table_files.h"

namespace gg {
namespace {

// What train1.txt shares with test1.txt.
std::vector<std::string> WordsBesideSplit(const TableFile& file) {
  const absl::string_view name = BaseName(file.path);
  std::vector<std::string> words = WordsOf(name.substr(0, name.rfind('.')));
  std::erase_if(words, [](const std::string& word) {
    return SplitNamed(word) || HasWord(word, {"trainval", "list", "split", "set"});
  });
  return words;
}

// A table that the job names displaces the others of its split, and brings its own test table.
std::vector<TableFile> WithoutRivals(std::vector<TableFile> files) {
  const TableFile first = files.front();
  const bool train_named = first.named_by_job && first.split == SplitWord::kTrain;
  const auto is_partner = [&](const TableFile& file) {
    return train_named && IsEvaluation(file.split) &&
           WordsBesideSplit(file) == WordsBesideSplit(first);
  };
  const bool paired = absl::c_any_of(files, is_partner);
  const bool test_named = absl::c_any_of(
      files, [](const TableFile& f) { return f.named_by_job && IsEvaluation(f.split); });
  std::erase_if(files, [&](const TableFile& file) {
    if (file.named_by_job) return false;
    if (IsEvaluation(file.split)) return test_named || (paired && !is_partner(file));
    return train_named && file.split == SplitWord::kTrain;
  });
  return files;
}

absl::Status AddTable(TableFile file, size_t classes, ImageNames& images, ChosenTables& chosen) {
  const bool evaluation = IsEvaluation(file.split);
  const bool inherits = evaluation && file.column.empty() && !chosen.tables.empty();
  if (inherits) file.column = chosen.tables[0].file.column;
  absl::StatusOr<LabelTable> table = ReadLabelTable(file, images);
  if (!table.ok() && inherits && !std::exchange(file.column, "").empty()) {
    table = ReadLabelTable(file, images);
  }
  if (file.named_by_job) GG_RETURN_IF_ERROR(table.ok() ? table->label_problem : table.status());
  const absl::string_view name = BaseName(file.path);
  if (table.ok()) {
    if (file.named_by_job && !table->has_labels) {  // a list of the images to train on
      for (LabelTable::Row& row : table->rows) row.split = std::max(row.split, SplitWord::kTrain);
    }
    chosen.tables.push_back(*std::move(table));
    return absl::OkStatus();
  }
  const absl::StatusOr<std::string> text = ReadTableText(file.path, file.rules.encoding);
  // A file that cannot be read may hold labels or splits, unless it looks like notes.
  if (IsAnnotationName(name) ? !absl::IsNotFound(table.status())
                             : !text.ok() && !HasEnding(name, {".txt"})) {
    if (!evaluation) chosen.problem.Update(table.status());
    WarnOfData(chosen.report, absl::StrCat("a table is not used: ", table.status().message()), "");
  } else if (evaluation) {
    chosen.test_problem.Update(table.status());
  } else {
    if (chosen.unrelated.ok() || IsAnnotationName(name)) chosen.unrelated = table.status();
    // A shorter one lists the classes.
    if (classes > 0 && IsAnnotationName(name) && text.ok() &&
        static_cast<size_t>(absl::c_count(*text, '\n')) >
            std::max(2 * classes, images.size() / 8) &&
        !HasEnding(name, {".txt"}) && !HasWord(name, {"log", "history", "metrics", "results"})) {
      WarnOfData(chosen.report,
                 absl::StrCat("the directories are taken as the classes, and not ",
                              table.status().message()),
                 "");
    }
  }
  return absl::OkStatus();
}

// How surely a table is the one with the labels.
int RankOf(const LabelTable& table) {
  if (!table.has_labels && table.label_problem.ok()) return 0;
  if (table.file.named_by_job) return 4;
  if (table.has_labels && table.labels_named) return 3;
  return IsAnnotationName(BaseName(table.file.path)) || table.labels_named ? 2 : 1;
}

void ChooseLabelTables(bool has_classes, ChosenTables& chosen) {
  const LabelTable* best = nullptr;
  for (const LabelTable& table : chosen.tables) {
    if (!IsEvaluation(table.file.split) && RankOf(table) > (best ? RankOf(*best) : 0))
      best = &table;
  }
  const int top = best != nullptr ? RankOf(*best) : 0;
  if (top >= 3) chosen.problem = absl::OkStatus();
  for (LabelTable& table : chosen.tables) {
    if (IsEvaluation(table.file.split)) {
      // A competition's test table has all columns but the label, or a placeholder there.
      const bool other_column = top >= 3 && RankOf(table) < 3 && !table.label_header.empty() &&
                                table.label_header != best->label_header;
      if (other_column ||
          absl::c_all_of(table.rows, [](const auto& row) { return row.label == "-1"; }))
        table.has_labels = false;
      if (top < 3 || table.choices.empty()) chosen.test_problem.Update(table.label_problem);
    } else if (RankOf(table) < top) {
      table.has_labels = false;
    } else {
      chosen.problem.Update(table.label_problem);
      chosen.label_training |= table.has_labels;
    }
  }
  if (top == 1 && !has_classes && !best->label_header.empty()) {
    WarnOfData(chosen.report,
               absl::StrCat(best->file.path, ": the column ", best->label_header,
                            " is taken as the label"),
               "if that is right, set data.path to this table");
  }
}

// valid_images.txt and test_errors.txt are no splits.
void DropLoneLists(const ImageNames& images, ChosenTables& chosen) {
  if (absl::c_any_of(chosen.tables,
                     [](const auto& t) { return t.file.split == SplitWord::kTrain; }))
    return;
  std::erase_if(chosen.tables, [&](const LabelTable& table) {
    const auto moves = [&](const LabelTable::Row& row) {
      return !IsEvaluation(images[row.image].split);
    };
    if (!IsEvaluation(table.file.split) || table.file.named_by_job ||
        absl::c_none_of(table.rows, moves) || (chosen.label_training && table.has_labels) ||
        (WordsBesideSplit(table.file).empty() && 2 * table.rows.size() <= images.size())) {
      return false;
    }
    WarnOfData(chosen.report, table.file.path + ": lists images, and is not used",
               "if it is the test split, set data.test_path to it");
    return true;
  });
}

}  // namespace

absl::StatusOr<ChosenTables> ChooseTables(const std::vector<TableFile>& files, size_t classes,
                                          ImageNames& images) {
  ChosenTables chosen;
  for (const TableFile& file : WithoutRivals(files)) {
    GG_RETURN_IF_ERROR(AddTable(file, classes, images, chosen));
  }
  ChooseLabelTables(classes > 0, chosen);
  DropLoneLists(images, chosen);
  return chosen;
}

}  // namespace gg
