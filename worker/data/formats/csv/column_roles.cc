// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/column_roles.h"

#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/data/formats/label_lists.h"
#include "worker/data/formats/name_words.h"

namespace gg {
namespace {

// The preferred first.
constexpr absl::string_view kAnswerHeaders[] = {"label", "labels",  "target",    "targets",
                                                "class", "classes", "classname", "classlabel"};
// In fewer rows, a feature may count up by chance.
constexpr int64_t kMinCountedRows = 8;
constexpr size_t kShownColumns = 12;

using Columns = std::vector<size_t>;

// With a wrong delimiter, one name is a whole line.
std::string ShownColumns(const Sheet& sheet) {
  constexpr size_t kMaxBytes = 400;
  const std::string names = FirstNames(sheet.names(), kShownColumns);
  return names.size() > kMaxBytes ? names.substr(0, kMaxBytes) + "..." : names;
}

std::string ColumnKey(absl::string_view name) {
  return absl::StrJoin(WordsOf(name), "");
}

bool MayNameAnswer(absl::string_view name) {
  return HasWord(name, {"label", "labels", "target", "class", "outcome", "response", "species",
                        "diagnosis", "survived", "churn", "price", "quality"});
}

// Row numbers and keys, as pandas, R and databases write them.
bool NamesRowIndex(absl::string_view name) {
  const std::string key = ColumnKey(name);
  constexpr absl::string_view kKeys[] = {"",      "id",        "index",    "idx",         "row",
                                         "rowid", "rownumber", "rownames", "indexlevel0", "level0"};
  return absl::c_linear_search(kKeys, key) || WordsOf(name)[0] == "unnamed";
}

bool NamesIdentifier(absl::string_view name) {
  const std::vector<std::string> words = WordsOf(name);
  return !words.empty() && (words.back() == "id" || words.back() == "uuid" || words[0] == "id");
}

// The words of "species_code", "label_name" and "y2" without what tells them from their answer.
std::vector<std::string> StemOfColumn(absl::string_view name) {
  std::vector<std::string> words = WordsOf(name);
  if (words.size() > 1 && HasWord(words.back(), {"id", "name", "names", "text", "code", "index",
                                                 "idx", "num", "encoded"}))
    words.pop_back();
  return words;
}

class RoleAssigner {
 public:
  RoleAssigner(const Sheet& sheet, const std::vector<ColumnProfile>& profiles, const Sheet* test,
               const ColumnRequest& request, ColumnNames names)
      : sheet_(sheet),
        profiles_(profiles),
        test_(test),
        request_(request),
        reads_names_(names == ColumnNames::kGuessed || names == ColumnNames::kStored),
        skips_index_(names != ColumnNames::kStored),
        open_(profiles.size()) {
    std::iota(open_.begin(), open_.end(), 0);
  }

  absl::StatusOr<ColumnRoles> Run() {
    if (!request_.features.empty()) {
      GG_ASSIGN_OR_RETURN(roles_.features, FindColumns(sheet_, request_.features));
      Close(roles_.features);
    }
    GG_ASSIGN_OR_RETURN(const Columns ignored, IgnoredColumns());
    Close(ignored);
    const Columns index = Open([&](size_t c) {
      return skips_index_ && absl::c_linear_search(request_.index_columns, Name(c));
    });
    Close(index);
    if (request_.wants_answers) {
      GG_ASSIGN_OR_RETURN(roles_.answers, ChooseAnswers());
      Close(roles_.answers);
      const Columns splits = Open([&](size_t c) { return IsSplitNames(c); });
      if (!splits.empty()) roles_.split = splits[0];
      Close(splits);
    }
    roles_.report.answer_columns = Names(roles_.answers);
    if (request_.wants_features && request_.features.empty()) {
      Skip(WithoutAnswers(ignored), "in data.ignored_columns", "");
      NoteColumns(WithoutAnswers(index), "the index");
      GG_RETURN_IF_ERROR(FindFeatures());
    }
    return std::move(roles_);
  }

 private:
  const std::string& Name(size_t column) const { return sheet_.names()[column]; }
  std::vector<std::string> Names(const Columns& columns) const {
    std::vector<std::string> names;
    for (const size_t c : columns) names.push_back(Name(c).empty() ? absl::StrCat(c + 1) : Name(c));
    return names;
  }
  absl::Status Refuse(const auto&... parts) const {
    return absl::InvalidArgumentError(absl::StrCat(sheet_.file().path, ": ", parts...));
  }
  std::string HowToName() const {
    if (sheet_.file().is_shard) return "name it in data.answer_columns, or with --answer";
    return absl::StrCat("set data.path to ", sheet_.file().path, "#COLUMN");
  }

  // The columns without a role for which `holds` is true.
  Columns Open(absl::FunctionRef<bool(size_t)> holds) const {
    Columns columns;
    absl::c_copy_if(open_, std::back_inserter(columns), holds);
    return columns;
  }
  void Close(const Columns& columns) {
    const std::set<size_t> closed(columns.begin(), columns.end());
    std::erase_if(open_, [&](size_t column) { return closed.contains(column); });
  }

  Columns WithoutAnswers(Columns columns) const {
    std::erase_if(columns, [&](size_t c) { return absl::c_linear_search(roles_.answers, c); });
    return columns;
  }

  absl::StatusOr<Columns> IgnoredColumns() const {
    std::set<absl::string_view> names;
    for (const std::string& name : request_.ignored) {
      const std::optional<size_t> column = sheet_.Find(name);
      if (!column) {
        return Refuse("has no column ", name, " (its columns are ", ShownColumns(sheet_),
                      "); correct data.ignored_columns");
      }
      names.insert(Name(*column));
    }
    return Open([&](size_t c) { return names.contains(Name(c)); });
  }

  bool IsSplitNames(size_t c) const { return profiles_[c].names_splits && !profiles_[c].empty(); }
  bool CountsRows(size_t c) const {
    return profiles_[c].counts_rows && profiles_[c].numbers >= kMinCountedRows;
  }
  bool MayBeAnswer(size_t c) const {
    if (profiles_[c].empty() || IsSplitNames(c) || Name(c).empty()) return false;
    return !reads_names_ ||
           (!NamesRowIndex(Name(c)) && (!NamesIdentifier(Name(c)) || MayNameAnswer(Name(c))));
  }

  absl::StatusOr<Columns> ChooseAnswers() {
    const std::vector<std::string>& known = request_.known_answers;
    const auto is_column = [&](const std::string& name) { return sheet_.Find(name).has_value(); };
    const bool is_open = request_.answer.empty() && request_.answers.empty();
    if (!sheet_.has_header() || absl::c_none_of(known, is_column))
      return is_open ? FindAnswers() : NamedAnswers();
    if (is_open) return FindColumns(sheet_, known);
    GG_ASSIGN_OR_RETURN(const Columns named, NamedAnswers());
    if (named.size() != known.size()) {
      return Refuse("the model answers ", FirstNames(known, kShownColumns),
                    "; name a column for each, or none");
    }
    // Other columns stand for the model's in the order given, and its own in any order.
    return absl::c_is_permutation(Names(named), known) ? FindColumns(sheet_, known) : named;
  }

  absl::StatusOr<Columns> NamedAnswers() const {
    const bool whole = sheet_.Find(request_.answer).has_value();
    Columns answers;
    for (const std::string& name : request_.answer.empty()
                                       ? request_.answers
                                       : SplitLabelList(request_.answer, whole ? "" : ",")) {
      std::optional<size_t> column = sheet_.Find(name);
      if (size_t number = 0; !column && absl::SimpleAtoi(name, &number) && number > 0 &&
                             number <= profiles_.size() && !sheet_.file().converted) {
        column = number - 1;
      }
      if (!column) {
        const Columns others = Open([&](size_t c) { return MayBeAnswer(c); });
        return Refuse(
            "has no column ", name,
            others.empty() ? "; add it" : "; name one of " + FirstNames(Names(others), 16));
      }
      if (absl::c_linear_search(roles_.features, *column))
        return Refuse("the column ", name, " is an input of the model; name another answer");
      answers.push_back(*column);
    }
    if (answers.empty()) return Refuse("no column follows the #; ", HowToName());
    return answers;
  }

  // Those whose names leave no doubt.
  Columns CertainAnswers() const {
    for (const absl::string_view header : kAnswerHeaders) {
      if (!reads_names_) break;
      const Columns named = Open([&](size_t c) { return ColumnKey(Name(c)) == header; });
      if (!named.empty()) return {named[0]};
    }
    const Columns declared =
        Open([&](size_t c) { return absl::c_linear_search(request_.class_columns, Name(c)); });
    if (declared.size() == 1) return declared;
    if (!reads_names_) return {};
    // Beside an x, a y may be a coordinate.
    const Columns y = Open([&](size_t c) { return ColumnKey(Name(c)) == "y"; });
    return y.size() == 1 && (y[0] == open_.back() || !sheet_.Find("x")) ? y : Columns();
  }

  // The likeliest among `candidates`, and why; none if they are equally likely.
  std::pair<Columns, std::string> LikelyAnswers(const Columns& candidates) const {
    const auto among = [&](absl::FunctionRef<bool(size_t)> holds) {
      return Open([&](size_t c) { return absl::c_binary_search(candidates, c) && holds(c); });
    };
    if (test_ != nullptr && test_->has_header()) {
      const Columns lacking = among([&](size_t c) { return !test_->Find(Name(c)); });
      if (!lacking.empty() && 2 * lacking.size() <= candidates.size())
        return {lacking, test_->file().path + " has no such column"};
    }
    const Columns family = among([&](size_t c) {
      const std::vector<std::string> words = WordsOf(Name(c));
      return reads_names_ && profiles_[c].numeric() && words.size() == 2 &&
             (HasWord(words[0], {"label", "labels", "target"}) ||
              (words[0] == "y" && IsDigits(words[1])));
    });
    if (family.size() > 1 && family.size() < candidates.size()) return {family, "of their names"};
    const Columns named = among([&](size_t c) { return reads_names_ && MayNameAnswer(Name(c)); });
    if (named.size() == 1) return {named, "of its name"};
    if (!request_.wants_features) {
      const Columns flags = among([&](size_t c) { return profiles_[c].flags; });
      return {named.empty() && flags.size() > 1 ? flags : Columns(), "they hold 0 and 1"};
    }
    const Columns texts = among([&](size_t c) { return !profiles_[c].numeric(); });
    if (!sheet_.has_header() && texts.size() == 1) return {texts, "it alone holds text"};
    const Columns own = among([&](size_t c) { return c < sheet_.own_columns(); });
    if (own.empty() || (reads_names_ && profiles_[own.back()].constant)) return {};
    const bool is_last = own.back() + 1 == sheet_.own_columns();
    return {{own.back()}, is_last ? "it is the last" : "it is the last that can be one"};
  }

  absl::StatusOr<Columns> FindAnswers() {
    if (Columns certain = CertainAnswers(); !certain.empty()) return certain;
    const Columns candidates = Open([&](size_t c) { return MayBeAnswer(c); });
    if (candidates.empty())
      return Refuse("has no column for the answer; add one, or ", HowToName());
    const bool inputs_known = !request_.wants_features || !request_.features.empty();
    if (candidates.size() == 1 && inputs_known) return candidates;
    const auto [answers, why] = LikelyAnswers(candidates);
    if (answers.empty()) {
      return Refuse("the answer may be in any of the columns ",
                    FirstNames(Names(candidates), kShownColumns), "; ", HowToName());
    }
    WarnOfData(
        roles_.report,
        absl::StrCat(sheet_.file().path, ": no column is named label or target, so ",
                     answers.size() == 1 ? "the column " : "the columns ",
                     FirstNames(Names(answers), kShownColumns),
                     answers.size() == 1 ? " is" : " are", " taken as the answer, because ", why),
        "to confirm or change that, " + HowToName());
    return answers;
  }

  bool RestatesAnswer(size_t column) const {
    const std::vector<std::string> stem = StemOfColumn(Name(column));
    return absl::c_linear_search(kAnswerHeaders, absl::StrJoin(stem, "")) ||
           absl::c_any_of(roles_.answers,
                          [&](size_t answer) { return StemOfColumn(Name(answer)) == stem; });
  }

  void NoteColumns(const Columns& columns, const std::string& why) {
    for (const std::string& name : Names(columns))
      NoteSkipped(roles_.report, absl::StrCat(sheet_.file().path, "#", name), why);
  }

  // Warns unless `remedy` is empty.
  void Skip(const Columns& columns, const std::string& why, const std::string& remedy) {
    if (columns.empty()) return;
    const std::vector<std::string> names = Names(columns);
    NoteColumns(columns, why);
    for (const size_t c : columns) {
      if (!Name(c).empty()) roles_.report.ignored_columns.push_back(Name(c));
    }
    Close(columns);
    if (remedy.empty()) return;
    const ColumnProfile::Example& cell = profiles_[columns[0]].any;
    WarnOfData(roles_.report,
               absl::StrCat(FirstNames(names, kShownColumns),
                            names.size() == 1 ? " is no input (" : " are no inputs (", why,
                            "): ", sheet_.Where(cell.line, columns[0]), " is \"", cell.text, "\""),
               remedy);
  }

  absl::Status FindFeatures() {
    const Columns images = Open([&](size_t c) { return HasImageExtension(profiles_[c].any.text); });
    Skip(Open([&](size_t c) { return profiles_[c].empty(); }), "an empty column", "");
    Skip(Open([&](size_t c) {
           if (!reads_names_) return c == 0 && Name(c).empty();
           return NamesRowIndex(Name(c)) && (c == 0 || !ColumnKey(Name(c)).empty());
         }),
         "an index", "");
    Skip(Open([&](size_t c) { return Name(c).empty(); }), "no name", "to use it, name it");
    if (reads_names_) {
      const std::string remedy =
          "a job with data.answer_columns uses it unless it is in data.ignored_columns";
      Skip(Open([&](size_t c) { return RestatesAnswer(c); }), "named like an answer", remedy);
      Skip(Open([&](size_t c) { return NamesIdentifier(Name(c)); }), "an ID", remedy);
    }
    Skip(Open([&](size_t c) { return !profiles_[c].numeric(); }), "text",
         "to use it, write numbers; pandas.get_dummies does that for categories");
    const Columns counters = Open([&](size_t c) { return CountsRows(c); });
    if (counters.size() < open_.size())
      Skip(counters, "it counts the rows", "to use it, shuffle the rows");
    roles_.features = open_;
    // A table of labels may have a few sizes, ages or marks too.
    if (!images.empty() && request_.wants_answers &&
        absl::c_all_of(open_, [&](size_t c) { return profiles_[c].whole; })) {
      return Refuse("the column ", Names(images)[0], " names images, such as ",
                    profiles_[images[0]].any.text,
                    ", but none of them was found; unpack them beside or below the table, or "
                    "delete that column to train on the numbers");
    }
    if (!open_.empty()) return absl::OkStatus();
    return Refuse(
        "has no column of numbers to use as inputs (its columns are ", ShownColumns(sheet_),
        "); if it labels images, unpack them beside or below it; if it holds sentences, save their "
        "token IDs with numpy.savez(FILE, input_ids=ids, labels=labels)");
  }

  const Sheet& sheet_;
  const std::vector<ColumnProfile>& profiles_;
  const Sheet* const test_;
  const ColumnRequest& request_;
  const bool reads_names_, skips_index_;
  Columns open_;  // without a role so far, in ascending order
  ColumnRoles roles_;
};

}  // namespace

absl::StatusOr<std::vector<size_t>> FindColumns(const Sheet& sheet,
                                                const std::vector<std::string>& names) {
  Columns columns(names.size());
  std::iota(columns.begin(), columns.end(), 0);
  if (!sheet.has_header() && sheet.names().size() == names.size()) return columns;
  std::multimap<absl::string_view, size_t> by_name;
  for (size_t c = 0; c < sheet.names().size(); ++c) by_name.emplace(sheet.names()[c], c);
  for (size_t i = 0; i < names.size(); ++i) {
    const auto exact = by_name.find(names[i]);
    const std::optional<size_t> column =
        exact != by_name.end() ? exact->second : sheet.Find(names[i]);
    if (!column) {
      return absl::InvalidArgumentError(
          absl::StrCat(sheet.file().path, ": has no column ", names[i], " (its columns are ",
                       ShownColumns(sheet), "); give it a header with the columns ",
                       FirstNames(names, kShownColumns)));
    }
    if (by_name.count(names[i]) > 1) {
      return absl::InvalidArgumentError(absl::StrCat(
          sheet.file().path, ": several columns are named ", names[i], "; rename or delete one"));
    }
    columns[i] = *column;
  }
  return columns;
}

absl::StatusOr<ColumnRoles> AssignColumnRoles(const Sheet& sheet,
                                              const std::vector<ColumnProfile>& profiles,
                                              const Sheet* test, const ColumnRequest& request) {
  const auto assign = [&](ColumnNames names) {
    return RoleAssigner(sheet, profiles, test, request, names).Run();
  };
  if (request.names != ColumnNames::kChecked) return assign(request.names);
  GG_ASSIGN_OR_RETURN(ColumnRoles stored, assign(ColumnNames::kStored));
  const absl::StatusOr<ColumnRoles> nameless = assign(ColumnNames::kIgnored);
  if (nameless.ok() && nameless->features == stored.features &&
      nameless->answers == stored.answers && !sheet.header_is_guessed()) {
    return stored;
  }
  GG_ASSIGN_OR_RETURN(const ColumnRoles guessed, assign(ColumnNames::kGuessed));
  return RefuseOpenColumns(sheet.file().path, guessed.report);
}

}  // namespace gg
