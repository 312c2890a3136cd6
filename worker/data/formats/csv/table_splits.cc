// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/table_splits.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "core/first_names.h"
#include "core/hasher.h"
#include "core/status.h"
#include "worker/data/formats/class_targets.h"
#include "worker/data/formats/label_lists.h"
#include "worker/data/formats/task.h"

namespace gg {
namespace {

constexpr int64_t kFingerprintedRows = 16;

// What the answers of a table become.
struct RowAnswerPlan {
  std::vector<std::string> names;  // of the classes or targets
  std::vector<int32_t> labels;     // by row; none if the answers are targets
};

absl::Span<const double> AnswersOfRow(const NumberTable& table, size_t row) {
  const size_t width = table.answer_names.size();
  return absl::MakeConstSpan(table.answers).subspan(row * width, width);
}

class TableRows final : public Dataset {
 public:
  static absl::StatusOr<std::shared_ptr<TableRows>> Make(const TableSamples& samples,
                                                         std::vector<size_t> rows,
                                                         const RowAnswerPlan& plan) {
    const auto set = std::make_shared<TableRows>(samples, std::move(rows));
    const NumberTable& table = samples.stored->table;
    set->encoding = samples.read_image ? RecordEncoding::kImage : RecordEncoding::kFloats;
    set->shape = {std::ssize(table.feature_names), 1, 1};
    if (samples.read_image) {
      GG_ASSIGN_OR_RETURN(set->shape, UsualImageShape(*set));
    }
    set->feature_names = table.feature_names;
    for (const std::string& name : plan.names) set->class_names.push_back(PrintableText(name));
    set->classes = std::max<int64_t>(1, std::ssize(plan.names));
    if (plan.labels.empty()) {
      set->targets = std::ssize(plan.names);
    } else {
      for (const size_t row : set->rows_) set->labels_.push_back(plan.labels[row]);
    }
    return set;
  }

  TableRows(TableSamples samples, std::vector<size_t> rows)
      : samples_(std::move(samples)), rows_(std::move(rows)) {}

  int64_t size() const override { return std::ssize(rows_); }
  int32_t label(int64_t i) const override {
    return labels_.empty() ? 0 : labels_[static_cast<size_t>(i)];
  }
  std::string Name(int64_t i) const override { return samples_.stored->NameOf(RowOf(i)); }

  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    const StoredTable& stored = *samples_.stored;
    GG_RETURN_IF_ERROR(samples_.read_image
                           ? samples_.read_image(stored.table.rows[RowOf(i)], record)
                           : stored.ReadFeatures(RowOf(i), record));
    if (targets == 0) return absl::OkStatus();
    for (const double answer : AnswersOfRow(stored.table, RowOf(i))) {
      const auto target = static_cast<float>(answer);
      absl::c_copy(ObjectBytes(target), std::back_inserter(record));
    }
    return absl::OkStatus();
  }
  uint64_t Length(int64_t i) const override {
    if (!samples_.image_bytes) return record_bytes();
    return samples_.image_bytes(samples_.stored->table.rows[RowOf(i)]) +
           static_cast<size_t>(targets) * sizeof(float);
  }

  absl::Status AddTo(Hasher& fingerprint) const {
    fingerprint.AddNumber(rows_.size());
    for (const std::string& name : class_names) fingerprint.AddText(name);
    for (const size_t row : rows_) {
      fingerprint.AddNumber(row);
      for (const double answer : AnswersOfRow(samples_.stored->table, row))
        fingerprint.AddBytes(ObjectBytes(answer));
    }
    std::vector<uint8_t> record;
    for (int64_t k = 0; k < kFingerprintedRows; ++k) {
      const absl::Status read = Read(k * size() / kFingerprintedRows, record);
      if (absl::IsDataLoss(read)) continue;  // left to the job's policy for bad records
      GG_RETURN_IF_ERROR(read);
      fingerprint.AddBytes(record);
    }
    return absl::OkStatus();
  }

 private:
  size_t RowOf(int64_t i) const { return rows_[static_cast<size_t>(i)]; }

  const TableSamples samples_;
  const std::vector<size_t> rows_;
  std::vector<int32_t> labels_;
};

// A text that is a number stands for that one of the `declared` names.
RowAnswerPlan ClassesOfTexts(const NumberTable& table, const std::vector<std::string>& declared) {
  std::vector<std::string> texts = table.answer_texts;
  for (std::string& text : texts) {
    if (size_t k = 0; absl::SimpleAtoi(text, &k) && k < declared.size()) text = declared[k];
  }
  RowAnswerPlan plan = {.names = texts, .labels = {}};
  absl::c_sort(plan.names, PrecedesAsLabel);
  std::vector<int32_t> label_of_text;
  for (const std::string& text : texts) {
    const auto found = absl::c_lower_bound(plan.names, text, PrecedesAsLabel);
    label_of_text.push_back(static_cast<int32_t>(found - plan.names.begin()));
  }
  for (const double text : table.answers)
    plan.labels.push_back(label_of_text[static_cast<size_t>(text)]);
  return plan;
}

// `declared` names the classes from 0, or is empty.
absl::StatusOr<RowAnswerPlan> ClassesOfNumbers(const StoredTable& stored,
                                               const std::vector<std::string>& declared) {
  const NumberTable& table = stored.table;
  RowAnswerPlan plan;
  if (table.answer_names.size() > 1) {
    plan.names = table.answer_names;
    for (size_t row = 0; row < table.rows.size(); ++row) {
      const absl::Span<const double> marks = AnswersOfRow(table, row);
      plan.labels.push_back(static_cast<int32_t>(absl::c_find(marks, 1.0) - marks.begin()));
    }
    return plan;
  }
  std::map<double, int32_t> labels;
  for (size_t k = 0; k < declared.size(); ++k) labels[static_cast<double>(k)] = 0;
  for (size_t row = 0; row < table.rows.size(); ++row) {
    if (!labels.try_emplace(table.answers[row]).second || declared.empty()) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(stored.NameOf(row), ": has the label ", table.answers[row], ", but only ",
                     declared.size(), " classes are declared; correct the label"));
  }
  for (auto& [value, label] : labels) {
    label = static_cast<int32_t>(plan.names.size());
    plan.names.push_back(declared.empty() ? absl::StrFormat("%.0f", value)
                                          : declared[plan.names.size()]);
  }
  for (const double value : table.answers) plan.labels.push_back(labels[value]);
  return plan;
}

// Also sets the task in `found`.
absl::StatusOr<RowAnswerPlan> PlanOfNumbers(const DataSpec& spec, const StoredTable& stored,
                                            const std::vector<std::string>& declared,
                                            const OpenOptions& options, FoundData& found) {
  const NumberTable& table = stored.table;
  const bool one = table.answer_names.size() == 1;
  AnswerFacts facts = {
      .subject = (one ? "the column " : "the table of ") + FirstNames(table.answer_names, 3),
      .name =
          one && (spec.answer_columns.empty() || options.guess_task) ? table.answer_names[0] : "",
      .numbers = NumberTally(),
      .declared_classes = !declared.empty()};
  for (size_t row = 0; row < table.rows.size(); ++row) facts.numbers->Add(AnswersOfRow(table, row));
  const absl::StatusOr<Task> task = DecideTask(spec.task, facts, options, found);
  GG_RETURN_IF_ERROR(Annotate(task.status(), stored.files[0].path));
  if (*task == Task::kClasses) return ClassesOfNumbers(stored, declared);
  return RowAnswerPlan{.names = table.answer_names, .labels = {}};
}

// The rows for training, and those of the test split or else of the validation split.
std::pair<std::vector<size_t>, std::vector<size_t>> RowsOfSplits(const StoredTable& stored,
                                                                 FoundData& found) {
  std::map<SplitWord, std::vector<size_t>> rows;
  for (size_t row = 0; row < stored.table.rows.size(); ++row)
    rows[stored.table.rows[row].split].push_back(row);
  const std::vector<size_t>& validation = rows[SplitWord::kValidation];
  const std::vector<size_t>& test = rows[SplitWord::kTest];
  if (!test.empty() && !validation.empty()) {
    WarnOfData(found,
               absl::StrCat(validation.size(), " validation row(s) are not used, such as ",
                            stored.NameOf(validation[0]), ", because there is a test split"),
               "to evaluate on them, set data.test_path to a table of them alone");
  }
  return {rows[SplitWord::kTrain], test.empty() ? validation : test};
}

ColumnNames UseOfColumnNames(const DataSpec& spec, const OpenOptions& options) {
  if (options.guess_task || options.only_evaluates) return ColumnNames::kGuessed;
  if (!spec.answer_columns.empty()) return ColumnNames::kIgnored;
  return options.resumes ? ColumnNames::kStored : ColumnNames::kChecked;
}

}  // namespace

TableRequest RequestOfJob(const DataSpec& spec, const std::string& column,
                          const OpenOptions& options) {
  const bool lists =
      spec.task == "labels" ||
      (spec.task == "auto" && spec.label_separator != "auto" && spec.label_separator != "none");
  return {.columns = {.names = UseOfColumnNames(spec, options),
                      .answer = column,
                      .answers = spec.answer_columns,
                      .ignored = spec.ignored_columns,
                      .features = options.feature_names,
                      .known_answers = options.answer_names},
          .answer_is_text = lists,
          .empty_is_label_list = lists,
          .skip_bad_rows = spec.bad_records == "skip"};
}

absl::StatusOr<FoundData> SplitsOfTable(const DataSpec& spec, const TableSamples& samples,
                                        const OpenOptions& options) {
  const StoredTable& stored = *samples.stored;
  const NumberTable& table = stored.table;
  const std::string& path = stored.files[0].path;
  const auto named = samples.declared_names.find(table.answer_names[0]);
  std::vector<std::string> declared;
  if (named != samples.declared_names.end() && table.answer_names.size() == 1)
    declared = named->second;

  FoundData found = table.report;
  RowAnswerPlan plan;
  if (table.answer_texts.empty()) {
    GG_ASSIGN_OR_RETURN(plan, PlanOfNumbers(spec, stored, declared, options, found));
  } else {
    plan = ClassesOfTexts(table, declared);
  }
  auto [train_rows, test_rows] = RowsOfSplits(stored, found);
  Hasher fingerprint;
  fingerprint.AddNumber(table.checksum).AddNumber(plan.labels.size());
  GG_ASSIGN_OR_RETURN(const auto train, TableRows::Make(samples, std::move(train_rows), plan));
  GG_RETURN_IF_ERROR(train->AddTo(fingerprint));
  found.train = train;
  if (!test_rows.empty()) {
    GG_ASSIGN_OR_RETURN(const auto test, TableRows::Make(samples, std::move(test_rows), plan));
    test->shape = train->shape;
    GG_RETURN_IF_ERROR(test->AddTo(fingerprint));
    found.test = test;
  }
  found.fingerprint = fingerprint.value();
  found.integer_features = table.integer_features && !samples.read_image;
  found.tables = {
      PrintableText(absl::StrCat(path, "#", FirstNames(table.answer_names, 8), " (answer)"))};
  for (const SheetFile& file : stored.files) found.sources.push_back(file.path);
  if (table.answer_texts.empty()) return found;
  const ClassOrigin origin = {
      .columns = table.answer_names, .declared_labels = declared, .released = false};
  GG_RETURN_IF_ERROR(Annotate(SettleTaskOfClasses(spec, origin, options, found), path));
  return found;
}

absl::StatusOr<std::shared_ptr<const Dataset>> InputsOfTable(const TableSamples& samples) {
  std::vector<size_t> rows(samples.stored->table.rows.size());
  std::iota(rows.begin(), rows.end(), 0);
  GG_ASSIGN_OR_RETURN(std::shared_ptr<const Dataset> inputs,
                      TableRows::Make(samples, std::move(rows), {}));
  return inputs;
}

}  // namespace gg
