// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/class_targets.h"

#include <cmath>
#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "core/first_names.h"
#include "core/hasher.h"
#include "core/status.h"
#include "worker/data/formats/label_lists.h"
#include "worker/data/formats/task.h"

namespace gg {
namespace {

struct TargetsByClass {
  size_t width = 0;
  std::vector<std::string> names;                             // by target, or empty
  std::vector<std::vector<std::pair<size_t, float>>> values;  // by class: target and its value
};

class DatasetWithTargets final : public Dataset {
 public:
  DatasetWithTargets(std::shared_ptr<const Dataset> source,
                     std::shared_ptr<const TargetsByClass> table)
      : Dataset(*source), source_(std::move(source)), table_(std::move(table)) {
    targets = static_cast<int64_t>(table_->width);
    classes = targets;
    class_names = std::vector(table_->names);
  }

  int64_t size() const override { return source_->size(); }
  int32_t label(int64_t) const override { return 0; }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    GG_RETURN_IF_ERROR(source_->Read(i, record));
    const size_t first = record.size();
    if (first + target_bytes() > kMaxRecordBytes)
      return absl::DataLossError("the record is too long with its targets");
    record.resize(first + target_bytes());
    for (const auto& [target, value] : table_->values[static_cast<size_t>(source_->label(i))])
      std::memcpy(&record[first + target * sizeof(float)], &value, sizeof(float));
    return absl::OkStatus();
  }
  std::string Name(int64_t i) const override { return source_->Name(i); }
  uint64_t Length(int64_t i) const override {
    const uint64_t length = source_->Length(i);
    return length == 0 ? 0 : length + target_bytes();
  }

 private:
  size_t target_bytes() const { return table_->width * sizeof(float); }

  const std::shared_ptr<const Dataset> source_;
  const std::shared_ptr<const TargetsByClass> table_;
};

// The name of a class as numbers; none if it holds anything else.
std::vector<double> NumbersOfClass(const std::string& name, bool decimal_comma) {
  const bool replace = decimal_comma && !IsBracketedList(name);
  const std::string text = replace ? absl::StrReplaceAll(name, {{",", "."}}) : name;
  std::vector<double> numbers;
  for (const std::string& item : SplitLabelList(text, "")) {
    if (!absl::SimpleAtod(item, &numbers.emplace_back()) || !std::isfinite(numbers.back()))
      return {};
  }
  return numbers;
}

// Interprets the names of the classes.
class ClassAnswers {
 public:
  ClassAnswers(const DataSpec& spec, const ClassOrigin& origin, const FoundData& data)
      : spec_(spec), origin_(origin), counts_(static_cast<size_t>(data.train->classes)) {
    for (int32_t label = 0; label < data.train->classes; ++label)
      names_.push_back(LabelName(*data.train, label));
    facts_.declared_classes = origin.columns.empty();
    facts_.subject = "the data";
    if (origin.released) facts_.precedent = AnswerFacts::Precedent::kClasses;
    if (origin.columns.size() == 1) {
      if (spec.answer_columns.empty()) facts_.name = origin.columns[0];
      facts_.subject = "the column " + origin.columns[0];
    } else if (origin.columns.size() > 1) {
      facts_.subject = "the table of " + FirstNames(origin.columns, 3);
    }
    for (const Dataset* set : {data.train.get(), data.test.get()}) {
      for (int64_t i = 0; set != nullptr && i < set->size(); ++i)
        ++counts_[static_cast<size_t>(set->label(i))];
    }
    LookForNumbers();
    if (!facts_.numbers) LookForLists();
  }

  const AnswerFacts& facts() const { return facts_; }

  TargetsByClass Targets() const { return facts_.numbers ? NumberTargets() : LabelTargets(); }

 private:
  bool HasOwnSeparator() const {
    return spec_.label_separator != "auto" && spec_.label_separator != "none";
  }

  // "0,1" is a list and not a tenth if the job says so, or if 0 and 1 stand alone too.
  bool HasDecimalCommas() const {
    const auto may_group_thousands = [](const std::string& name) {
      const size_t comma = name.find(',');
      return comma == name.npos || comma + 4 == name.size();
    };
    if (absl::c_all_of(names_, may_group_thousands)) return false;
    return spec_.task == "numbers" ||
           (spec_.task == "auto" && !HasOwnSeparator() && FindLabelSeparator(names_, false) != ",");
  }

  void LookForNumbers() {
    const bool decimal_comma = HasDecimalCommas();
    NumberTally tally;
    for (size_t k = 0; k < names_.size(); ++k) {
      const std::vector<double>& row = rows_.emplace_back(NumbersOfClass(names_[k], decimal_comma));
      if (row.empty() || row.size() != rows_[0].size()) {
        facts_.example = names_[k];
        return;
      }
      tally.Add(row, counts_[k]);
    }
    // One whole number, or several in one cell, may as well be the numbers of labels.
    const bool numbers_labels = tally.width == 1
                                    ? spec_.task == "labels"
                                    : origin_.columns.size() <= 1 && spec_.task != "numbers";
    if (!numbers_labels || !tally.whole || tally.flags) facts_.numbers = std::move(tally);
    if (facts_.numbers && facts_.numbers->width > 1)
      facts_.why_not_classes = facts_.subject + " holds several values for each sample";
  }

  void LookForLists() {
    if (HasOwnSeparator()) {
      separator_ = spec_.label_separator;
    } else if (origin_.columns.empty()) {
      return;
    } else if (spec_.label_separator == "auto") {
      separator_ = FindLabelSeparator(names_, spec_.task == "labels");
    }
    const auto list = absl::c_find_if(names_, [&](const std::string& name) {
      return SplitLabelList(name, separator_).size() > 1;
    });
    const auto bracketed = absl::c_find_if(names_, IsBracketedList);
    if (list == names_.end() && bracketed == names_.end()) return;
    facts_.example = list != names_.end() ? *list : *bracketed;
    const bool guessed = !HasOwnSeparator() && (separator_ == " " || separator_ == ",");
    facts_.lists = guessed ? AnswerFacts::Lists::kPerhaps : AnswerFacts::Lists::kCertain;
    if (HasOwnSeparator()) facts_.precedent = AnswerFacts::Precedent::kNone;
  }

  TargetsByClass NumberTargets() const {
    TargetsByClass table;
    table.width = rows_[0].size();
    if (origin_.columns.size() == table.width) table.names = origin_.columns;
    for (const std::vector<double>& row : rows_) {
      auto& values = table.values.emplace_back();
      for (size_t t = 0; t < row.size(); ++t) values.emplace_back(t, static_cast<float>(row[t]));
    }
    return table;
  }

  TargetsByClass LabelTargets() const {
    TargetsByClass table;
    table.names = origin_.declared_labels;
    std::set<std::string> known(table.names.begin(), table.names.end());
    for (const std::string& name : names_) {
      for (const std::string& label : SplitLabelList(name, separator_)) {
        if (known.insert(label).second) table.names.push_back(label);
      }
    }
    // A format's own classes keep their order.
    if (origin_.declared_labels.empty() && (!origin_.columns.empty() || !separator_.empty()))
      absl::c_sort(table.names, PrecedesAsLabel);
    table.width = table.names.size();
    std::map<absl::string_view, size_t> targets;
    for (size_t t = 0; t < table.width; ++t) targets.emplace(table.names[t], t);
    for (const std::string& name : names_) {
      auto& values = table.values.emplace_back();
      for (const std::string& label : SplitLabelList(name, separator_))
        values.emplace_back(targets.at(label), 1.0F);
    }
    return table;
  }

  const DataSpec& spec_;
  const ClassOrigin& origin_;
  // By class.
  std::vector<std::string> names_;
  std::vector<int64_t> counts_;
  std::vector<std::vector<double>> rows_;  // complete only if the answers are numbers

  std::string separator_;
  AnswerFacts facts_;
};

}  // namespace

absl::Status SettleTaskOfClasses(const DataSpec& spec, const ClassOrigin& origin,
                                 const OpenOptions& options, FoundData& data) {
  const ClassAnswers answers(spec, origin, data);
  GG_ASSIGN_OR_RETURN(const Task task, DecideTask(spec.task, answers.facts(), options, data));
  if (task == Task::kClasses) return absl::OkStatus();
  const auto table = std::make_shared<const TargetsByClass>(answers.Targets());
  if (table->width == 0) return absl::InvalidArgumentError("no sample has a label; add the labels");
  Hasher fingerprint;
  fingerprint.AddNumber(data.fingerprint).AddNumber(table->width);
  for (const std::string& name : table->names) fingerprint.AddText(name);
  data.fingerprint = fingerprint.value();
  data.train = std::make_shared<DatasetWithTargets>(data.train, table);
  if (data.test != nullptr) data.test = std::make_shared<DatasetWithTargets>(data.test, table);
  return absl::OkStatus();
}

}  // namespace gg
