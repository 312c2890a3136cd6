// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/task.h"

#include <cmath>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/formats/name_words.h"

namespace gg {
namespace {

constexpr size_t kMaxTalliedValues = 100000;
// Up to so many different values are classes, unless something speaks against it.
constexpr int64_t kFewValues = 20;
// Larger numbers that do not count from 0 or 1 are amounts.
constexpr double kMaxClassCode = 999;
// Amounts repeat by chance. Many numbers that are scattered may be classes only if they come so often.
constexpr int64_t kMinSamplesPerCode = 4;

struct TaskChoice {
  Task task;
  std::string reason;
  bool ambiguous = false;
};

absl::string_view NameOfTask(Task task) {
  if (task == Task::kClasses) return "classes";
  return task == Task::kNumbers ? "numbers" : "labels";
}

bool SuggestsClasses(absl::string_view name) {
  return HasWord(name, {"label", "labels", "class", "classes", "cls", "category", "id", "type",
                        "species", "digit"});
}

bool SuggestsAmounts(absl::string_view name) {
  return HasWord(name, {"price", "cost", "amount", "count", "cnt", "age", "year", "score", "rating",
                        "stars", "quality", "sales", "salary", "income", "weight", "height"});
}

// Classes have similar sizes, whereas amounts get rare towards their extremes.
bool AreEvenlyFrequent(const std::map<double, int64_t>& counts) {
  std::vector<int64_t> sizes;
  for (const auto& [value, count] : counts) sizes.push_back(count);
  absl::c_sort(sizes);
  return 3 * sizes[sizes.size() / 4] >= sizes[3 * sizes.size() / 4];
}

// For one whole number a sample.
TaskChoice GuessFromWholeNumbers(const AnswerFacts& facts) {
  const NumberTally& tally = *facts.numbers;
  const int64_t distinct = std::ssize(tally.counts);
  const double least = tally.counts.begin()->first;
  const double greatest = tally.counts.rbegin()->first;
  const std::string reason =
      absl::StrCat(facts.subject, " holds ", distinct, " different whole numbers from ", least,
                   " to ", greatest);
  const bool few = distinct <= kFewValues;
  const bool repeated = tally.samples >= 2 * distinct;
  const bool numbered =
      (least == 0 || least == 1) && 4 * static_cast<double>(distinct) >= 3 * (greatest - least + 1);
  const bool may_be_classes =
      few || numbered || SuggestsClasses(facts.name) ||
      (tally.samples >= kMinSamplesPerCode * distinct && !SuggestsAmounts(facts.name));
  if (!may_be_classes) return {Task::kNumbers, reason};
  if (!facts.why_not_classes.empty()) return {Task::kNumbers, reason, true};
  if (distinct <= 2) return {Task::kClasses, reason};
  if (SuggestsAmounts(facts.name)) return {Task::kNumbers, reason, true};
  if (SuggestsClasses(facts.name) && (few || repeated)) return {Task::kClasses, reason};
  if (few && numbered) return {Task::kClasses, reason, least != 0};
  const bool classes =
      few ? greatest <= kMaxClassCode : numbered && AreEvenlyFrequent(tally.counts);
  return {classes && repeated ? Task::kClasses : Task::kNumbers, reason, true};
}

TaskChoice MostPlausibleTask(const AnswerFacts& facts) {
  const auto because = [&](const auto&... parts) { return absl::StrCat(facts.subject, parts...); };
  if (facts.lists != AnswerFacts::Lists::kNone) {
    return {Task::kLabels, because(" holds lists, such as \"", facts.example, "\""),
            facts.lists == AnswerFacts::Lists::kPerhaps};
  }
  if (facts.declared_classes || !facts.numbers)
    return {Task::kClasses, because(" gives each sample one class")};
  const NumberTally& tally = *facts.numbers;
  if (tally.width == 1) {
    if (tally.whole) return GuessFromWholeNumbers(facts);
    return {Task::kNumbers, because(" holds fractions")};
  }
  if (tally.one_hot && facts.why_not_classes.empty())
    return {Task::kClasses, because(" marks one of ", tally.width, " classes for each sample")};
  if (tally.flags)
    return {Task::kLabels, because(" marks any of ", tally.width, " labels with 0 and 1")};
  return {Task::kNumbers, because(" holds ", tally.width, " numbers for each sample")};
}

// For `auto` in a job, whose loss settles what the data leaves open.
Task TaskUnderLoss(const AnswerFacts& facts, const TaskChoice& plausible,
                   const OpenOptions& options) {
  const bool takes_labels = options.float_targets && !options.squared_error;
  if (facts.precedent == AnswerFacts::Precedent::kTargets)
    return takes_labels && facts.numbers->flags ? Task::kLabels : Task::kNumbers;
  if (facts.lists != AnswerFacts::Lists::kNone && takes_labels) return Task::kLabels;
  if (facts.precedent == AnswerFacts::Precedent::kClasses) return Task::kClasses;
  if (options.squared_error && facts.numbers && !facts.declared_classes) return Task::kNumbers;
  if (options.float_targets || !plausible.ambiguous) return plausible.task;
  const bool mostly_unique =
      facts.numbers && facts.numbers->samples < 4 * std::ssize(facts.numbers->counts);
  return mostly_unique ? plausible.task : Task::kClasses;
}

// Says why the answers cannot be read for `task`, or is "".
std::string ObstacleToTask(Task task, const AnswerFacts& facts) {
  const std::optional<NumberTally>& tally = facts.numbers;
  if (task == Task::kNumbers) {
    if (tally) return "";
    return absl::StrCat(facts.subject, " holds \"", facts.example, "\", which is no number");
  }
  if (task == Task::kLabels) {
    if (!tally || tally->flags) return "";
    return facts.subject + " holds other numbers than 0 and 1";
  }
  if (facts.declared_classes || facts.precedent == AnswerFacts::Precedent::kClasses) return "";
  if (!facts.why_not_classes.empty() || !tally) return facts.why_not_classes;
  if (tally->width > 1)
    return tally->one_hot ? "" : facts.subject + " does not mark one class for each sample";
  return tally->whole ? "" : facts.subject + " holds fractions";
}

absl::Status CheckLossTakes(const TaskChoice& choice, const AnswerFacts& facts,
                            const OpenOptions& options) {
  if (choice.task == Task::kClasses || options.float_targets || options.guess_task)
    return absl::OkStatus();
  const bool may_be_classes = ObstacleToTask(Task::kClasses, facts).empty();
  return absl::InvalidArgumentError(
      absl::StrCat("the task is ", NameOfTask(choice.task), " (", choice.reason,
                   "), but softmax-cross-entropy needs classes; set model.loss to ",
                   choice.task == Task::kNumbers ? "mean-squared-error" : "binary-cross-entropy",
                   may_be_classes ? ", or data.task to classes" : ""));
}

}  // namespace

void NumberTally::Add(absl::Span<const double> row, int64_t count) {
  width = row.size();
  samples += count;
  const auto ones = absl::c_count(row, 1.0);
  whole = whole && absl::c_all_of(row, [](double value) { return value == std::floor(value); });
  flags = flags && ones + absl::c_count(row, 0.0) == std::ssize(row);
  one_hot = one_hot && flags && ones == 1;
  if (width == 1 && whole && (counts.size() < kMaxTalliedValues || counts.contains(row[0])))
    counts[row[0]] += count;
}

absl::StatusOr<Task> DecideTask(absl::string_view wanted, const AnswerFacts& facts,
                                const OpenOptions& options, OpenedData& data) {
  TaskChoice choice = MostPlausibleTask(facts);
  for (const Task task : {Task::kClasses, Task::kNumbers, Task::kLabels}) {
    if (wanted == NameOfTask(task)) choice = {task, "data.task says so"};
  }
  if (wanted == "auto" && !options.guess_task) {
    const Task task = TaskUnderLoss(facts, choice, options);
    AnswerFacts nameless = facts;
    nameless.name.clear();
    if (options.starts_job() &&
        task != TaskUnderLoss(nameless, MostPlausibleTask(nameless), options)) {
      return absl::InvalidArgumentError(absl::StrCat(
          choice.reason, ", which may be classes or numbers, and a job does not go by its name; ",
          "set data.task: ", NameOfTask(task), ", or write the job file with `ggctl init`"));
    }
    if (task != choice.task) absl::StrAppend(&choice.reason, ", and model.loss decides");
    choice.task = task;
  }
  if (const std::string obstacle = ObstacleToTask(choice.task, facts); !obstacle.empty()) {
    const absl::string_view fitting = NameOfTask(MostPlausibleTask(facts).task);
    return absl::InvalidArgumentError(absl::StrCat(
        "the task cannot be ", NameOfTask(choice.task), ": ", obstacle,
        "; correct the data, or set data.task to ", fitting, " and choose a model.loss for that"));
  }
  GG_RETURN_IF_ERROR(CheckLossTakes(choice, facts, options));
  const bool binary_loss = options.float_targets && !options.squared_error && !options.guess_task;
  if (wanted == "auto" && binary_loss && choice.task == Task::kNumbers && facts.numbers->whole &&
      !facts.numbers->flags) {
    data.warnings.push_back(
        {"spec.model.loss",
         absl::StrCat("binary-cross-entropy needs targets from 0 to 1, but ", choice.reason),
         "set model.loss to mean-squared-error, or write the answers as 0 and 1"});
  }
  data.task = std::string(NameOfTask(choice.task));
  data.task_reason = std::move(choice.reason);
  data.task_is_ambiguous = choice.ambiguous;
  return choice.task;
}

}  // namespace gg
