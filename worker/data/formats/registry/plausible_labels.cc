// SPDX-License-Identifier: Apache-2.0
#include <unistd.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/first_names.h"
#include "core/utf8.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/registry/plausibility.h"
#include "worker/data/formats/registry/subset.h"

namespace gg {
namespace {

// Without letter case, separators and a final full stop. "A+" and "A-" stay apart, as do "a" and "A".
std::string SpellingKey(const std::string& name) {
  std::string composed = NormalizedUtf8(name);
  const auto begins_letter = [](unsigned char c) { return absl::ascii_isalpha(c) || c >= 0xC0; };
  if (absl::c_count_if(composed, begins_letter) < 3) return composed;
  return absl::StrReplaceAll(LowerCaseUtf8(absl::StripSuffix(name, ".")), {{" ", ""}, {"_", ""}});
}

// Of a table, where each cell is typed by itself.
void CheckForTypos(OpenedData& data) {
  constexpr int64_t kMinOrdinarySamples = 5;
  const std::vector<std::string>& names = data.train->class_names;
  const std::vector<int64_t> counts = CountLabels(*data.train);
  std::vector<std::string> single, words;
  for (size_t label = 0; label < names.size(); ++label) {
    if (counts[label] == 1) single.push_back(absl::StrCat("\"", names[label], "\""));
    if (!IsDigits(names[label])) words.push_back(absl::StrCat("\"", names[label], "\""));
  }
  const bool long_tail = 2 * single.size() > names.size() || absl::c_any_of(counts, [](int64_t n) {
                           return n > 1 && n < kMinOrdinarySamples;
                         });
  const std::string remedy = "if that is no class, correct or empty its cells";
  if (!single.empty() && !long_tail) {
    WarnOfData(data, "a label has only one sample: " + FirstNames(single, 4), remedy);
  } else if (words.size() == 1 && names.size() > 2) {
    WarnOfData(data, "all labels are numbers from 0, except " + words[0], remedy);
  }
}

void CheckClassNames(OpenedData& data) {
  const std::vector<std::string>& names = data.train->class_names;
  std::map<std::string, absl::string_view> spellings;
  for (const std::string& name : names) {
    const absl::string_view first = spellings.try_emplace(SpellingKey(name), name).first->second;
    if (first == name) continue;
    return WarnOfData(data,
                      absl::StrCat("the classes \"", first, "\" and \"", name,
                                   "\" differ only in letter case, punctuation or Unicode form"),
                      "if they are one class, give it one spelling");
  }
  std::vector<std::string> lists, longer;
  for (const std::string& name : names) {
    const std::vector<std::string> parts =
        absl::StrSplit(name, absl::ByAnyChar(" ,;|"), absl::SkipEmpty());
    const size_t last = name.find_last_of(" ,;|");
    if (last != name.npos && spellings.contains(SpellingKey(name.substr(0, last))))
      longer.push_back(absl::StrCat("\"", name, "\""));
    if (parts.size() > 1 &&
        absl::c_all_of(parts, [&](const auto& p) { return spellings.contains(SpellingKey(p)); })) {
      lists.push_back(absl::StrCat("\"", name, "\""));
    }
  }
  // Some tags never stand alone.
  if (data.class_root.empty() && longer.size() > std::max<size_t>(1, names.size() / 4))
    lists = longer;
  // Among many classes, a "tiger cat" is no list.
  if (lists.size() * 10 <= names.size()) return;
  WarnOfData(
      data, absl::StrCat("lists of labels count as classes of their own: ", FirstNames(lists, 3)),
      "for several labels a sample, set data.task: labels and model.loss: binary-cross-entropy");
}

void CheckClassDirectories(OpenedData& data) {
  const std::string& root = data.class_root;
  const std::vector<std::string>& classes = data.train->class_names;
  if (const auto why = WhyNotClasses(classes)) {
    return WarnOfData(
        data, absl::StrCat(root, ": its directories are taken as the classes, but ", why->message),
        "set data.path to the directory of the classes or to a table of labels, or move "
        "away what is no class");
  }
  const std::set<absl::string_view> known(classes.begin(), classes.end());
  std::map<absl::string_view, std::vector<std::string>> children;
  for (const std::string& path : data.class_subdirectories) {
    children[DirectoryOf(path)].emplace_back(BaseName(path));
  }
  std::map<absl::string_view, absl::string_view> copies;  // by class
  for (const auto& [directory, names] : children) {
    const absl::string_view own = directory.substr(0, directory.find('/'));
    const auto others =
        absl::c_count_if(names, [&](const auto& n) { return n != own && known.contains(n); });
    if (others >= std::min<int64_t>(2, std::ssize(classes) - 1)) copies.emplace(own, directory);
    const auto why = WhyNotClasses(names);
    if (!why) continue;
    const std::string message =
        absl::StrCat(PathIn(root, directory), ": all of it is trained on, but ", why->message);
    if (why->kind == NotClasses::Kind::kMasks)
      return WarnOfData(data, message, "move the masks out of " + root);
    if (why->kind != NotClasses::Kind::kSplits || data.test != nullptr) continue;
    const auto test =
        absl::c_find_if(names, [](const auto& n) { return SplitNamed(n) == Split::kTest; });
    return WarnOfData(data, message,
                      absl::StrCat("to use them, run in ", root, ": find . -type f -path '*/",
                                   *test, "/*' > test.txt"));
  }
  // Classes 1, 2 and 3 may each have the directories 1, 2 and 3.
  if (copies.empty() || 2 * copies.size() > classes.size()) return;
  const auto [own, directory] = *copies.begin();
  WarnOfData(
      data,
      absl::StrCat(
          "the class ", own,
          " looks like a copy of the set: it holds directories named like the other classes"),
      absl::StrCat("set data.path to ", PathIn(root, directory), ", or move that directory away"));
}

// 1_mask.png beside 1.png.
void CheckForMaskFiles(OpenedData& data) {
  constexpr int64_t kProbedNames = 32;
  for (int64_t k = 0; k < kProbedNames; ++k) {
    const std::string path = data.train->Name(
        (k / 2 * 2 * data.train->size() / kProbedNames + k % 2) % data.train->size());
    const size_t dot = path.rfind('.'), suffix = path.find_last_of("_-./", dot - 1);
    if (dot == path.npos || suffix == path.npos || !IsMaskName(path.substr(suffix, dot - suffix)))
      continue;
    for (const std::string& ending : {path.substr(dot), std::string(".jpg"), std::string(".png")}) {
      const std::string image = path.substr(0, suffix) + ending;
      if (access(image.c_str(), F_OK) != 0) continue;
      return WarnOfData(
          data, absl::StrCat(path, ": is trained on, but looks like the mask of ", BaseName(image)),
          "move the masks out of " + data.class_root);
    }
  }
}

// train_1.jpg beside test_1.jpg.
void CheckForSplitsInNames(OpenedData& data) {
  constexpr int64_t kProbedNames =
      61;  // a prime, so that equal classes are met at different places
  std::map<Split, std::string> names;
  for (int64_t k = 0; k < kProbedNames; ++k) {
    const std::string name(BaseName(data.train->Name(k * data.train->size() / kProbedNames)));
    const absl::string_view stem =
        absl::string_view(name).substr(0, name.find_first_of(".0123456789"));
    if (IsStorageName(stem) && SplitNamed(stem)) names.emplace(*SplitNamed(stem), stem);
  }
  if (names.size() < 2) return;
  WarnOfData(data,
             absl::StrCat("images named ", names[Split::kTest],
                          "* are trained on like those named ", names[Split::kTrain], "*"),
             absl::StrCat("to test on them, run in the data's directory: find . -type f -name '",
                          names[Split::kTest], "*' > test.txt"));
}

void CheckLabels(OpenedData& data) {
  constexpr int64_t kMaxUnsuspiciousClasses = 10, kMinTestsPerClass = 2;
  const Dataset& train = *data.train;
  const std::vector<int64_t> trained = CountLabels(train);
  const auto tested =
      data.test != nullptr ? CountLabels(*data.test) : std::vector<int64_t>(trained.size());
  const int64_t tests = data.test != nullptr ? data.test->size() : 0;
  std::vector<std::string> in_train, in_test, untrained;
  int64_t span = 0, untested_samples = 0;
  for (size_t label = 0; label < trained.size(); ++label) {
    if (trained[label] + tested[label] == 0) continue;
    const std::string name = LabelName(train, static_cast<int32_t>(label));
    span = static_cast<int64_t>(label) + 1;
    (trained[label] > 0 ? in_train : untrained).push_back(name);
    if (tested[label] > 0) in_test.push_back(name);
    if (tested[label] == 0) untested_samples += trained[label];
  }
  const int64_t present = std::ssize(in_train) + std::ssize(untrained),
                samples = train.size() + tests;
  const bool gaps = train.class_names.empty() && 4 * (span - present) > span;
  if (in_train.size() == 1) {
    WarnOfData(data,
               absl::StrCat("all training samples have the label ", in_train[0], ", such as ",
                            train.Name(0)),
               "training needs at least 2 classes; check where the labels come from");
  } else if (span > kMaxUnsuspiciousClasses && (gaps || 2 * present > samples)) {
    WarnOfData(
        data,
        absl::StrCat(train.class_names.empty() ? "whole numbers" : "names",
                     " are taken as class labels, which gives ", span, " classes (", span - present,
                     " empty) for ", samples, " samples: ", FirstNames(in_train, 3)),
        "if they are classes, number them from 0; for regression, set data.task: numbers and "
        "model.loss: mean-squared-error");
  } else if (!untrained.empty()) {
    WarnOfData(
        data,
        absl::StrCat("the test split has labels that no training sample has: ",
                     FirstNames(untrained, 8), " (training has ", FirstNames(in_train, 8), ")"),
        "label both splits alike, or the accuracy means little");
  } else if (tests >= kMinTestsPerClass * present &&
             (in_test.size() == 1 || 2 * untested_samples > train.size())) {
    WarnOfData(data,
               absl::StrCat("the test split has only ", in_test.size(), " of ", present,
                            " classes: ", FirstNames(in_test, 8)),
               "if its labels are placeholders, remove the split, and a share of the training "
               "samples is held out");
  }
}

}  // namespace

void CheckClassesAndLabels(OpenedData& data) {
  if (data.train->targets > 0) return;
  const size_t before = data.warnings.size();
  if (!data.class_root.empty()) {
    CheckClassDirectories(data);
    CheckForMaskFiles(data);
  }
  // Elsewhere names are only shown, and may repeat: ImageNet has two cranes.
  if (data.format == "image-folder") {
    if (data.warnings.size() == before) CheckClassNames(data);
    if (data.warnings.size() == before && data.class_root.empty()) CheckForTypos(data);
    if (data.warnings.size() == before && data.test == nullptr) CheckForSplitsInNames(data);
  }
  if (data.format == "csv") CheckClassNames(data);
  if (data.format == "csv" && data.warnings.size() == before) CheckForTypos(data);
  CheckLabels(data);
}

}  // namespace gg
