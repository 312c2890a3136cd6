// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/name_words.h"

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "worker/data/formats/found_data.h"

namespace gg {
namespace {

constexpr absl::string_view kImageWords[] = {"image", "images", "img",        "imgs",  "jpg",
                                             "jpeg",  "png",    "jpegimages", "input", "frames"};
constexpr absl::string_view kMaskWords[] = {
    "mask",    "masks",        "seg",           "gt",    "ground", "truth",      "groundtruth",
    "trimaps", "segmentation", "segmentations", "label", "labels", "annotation", "annotations"};
constexpr absl::string_view kPartWords[] = {
    "part", "batch", "chunk",   "shard",  "fold",  "split",   "subset", "set", "folder",
    "vol",  "data",  "dataset", "volume", "files", "archive", "disk",   "dir"};
constexpr absl::string_view kFigureDirectories[] = {
    "docs", "figures", "figs", "plots", "assets", "preview", "previews", "examples", "samples"};

template <typename Words>
bool HasAnyOf(absl::string_view name, const Words& words) {
  return absl::c_any_of(
      WordsOf(name), [&](const std::string& word) { return absl::c_linear_search(words, word); });
}

bool IsStorageWord(absl::string_view word) {
  return absl::c_linear_search(kImageWords, word) || absl::c_linear_search(kPartWords, word) ||
         SplitNamed(word);
}

// The words that say what the images show.
std::vector<std::string> SubjectOf(absl::string_view name) {
  std::vector<std::string> words = WordsOf(name);
  std::erase_if(words, [](const std::string& word) {
    return IsStorageWord(word) || absl::c_linear_search(kMaskWords, word) || IsDigits(word) ||
           word.size() == 1;
  });
  return words;
}

bool IsPartName(absl::string_view name) {
  const std::vector<std::string> words = WordsOf(name);
  return absl::c_adjacent_find(words, [](const std::string& word, const std::string& next) {
           return IsStorageWord(word) && (IsDigits(next) || next.size() == 1);
         }) != words.end();
}

}  // namespace

std::vector<std::string> WordsOf(absl::string_view name) {
  const auto in_word = [](char c) { return absl::ascii_isalnum(c) || !absl::ascii_isascii(c); };
  std::vector<std::string> words;
  char last = ' ';
  for (const char c : name) {
    if (in_word(c)) {
      if (!in_word(last) || absl::ascii_isdigit(last) != absl::ascii_isdigit(c) ||
          absl::ascii_isascii(last) != absl::ascii_isascii(c) ||
          (absl::ascii_islower(last) && absl::ascii_isupper(c))) {
        words.emplace_back();
      }
      words.back() += absl::ascii_tolower(c);
    }
    last = c;
  }
  return words;
}

bool HasWord(absl::string_view name, std::initializer_list<absl::string_view> words) {
  return HasAnyOf(name, words);
}

bool IsDigits(absl::string_view text) {
  return !text.empty() && absl::c_all_of(text, absl::ascii_isdigit);
}

bool IsStorageName(absl::string_view name) {
  return SubjectOf(name).empty() && absl::c_any_of(WordsOf(name), IsStorageWord);
}

bool IsMaskName(absl::string_view name) {
  return HasAnyOf(name, kMaskWords);
}

bool AreSplitPair(absl::string_view a, absl::string_view b) {
  return SplitNamed(a) && SplitNamed(b) && LastSplitWord(a) != LastSplitWord(b) &&
         SubjectOf(a) == SubjectOf(b);
}

std::optional<NotClasses> WhyNotClasses(const std::vector<std::string>& names) {
  using Kind = NotClasses::Kind;
  constexpr size_t kMaxCompared = 64;
  std::vector<std::string> suspects;
  for (const std::string& name : names) {
    if (suspects.size() == kMaxCompared) break;
    if (IsMaskName(name) || absl::c_any_of(WordsOf(name), IsStorageWord)) suspects.push_back(name);
  }
  for (const std::string& a : suspects) {
    for (const std::string& b : suspects) {
      if (a == b || SubjectOf(a) != SubjectOf(b)) continue;
      const std::string both = absl::StrCat(a, " and ", b, " look like ");
      if (AreSplitPair(a, b)) return NotClasses{Kind::kSplits, both + "splits"};
      if (IsPartName(a) && IsPartName(b))
        return NotClasses{Kind::kOther, both + "parts of a download"};
      if (HasAnyOf(a, kImageWords) && !IsMaskName(a) && IsMaskName(b) &&
          (names.size() <= 3 || b.back() == 's')) {
        return NotClasses{Kind::kMasks, both + "images and their masks"};
      }
    }
  }
  // Not "train", "valid", "raw" or "all", which real classes are called.
  for (const std::string& name : names) {
    const bool storage = IsStorageName(name) && !IsMaskName(name) &&
                         HasWord(name, {"images", "imgs", "jpegimages", "dataset", "test",
                                        "testing", "val", "validation"});
    if (storage || HasWord(name, {"unlabeled", "unlabelled", "unsorted", "thumbnails"}) ||
        absl::c_linear_search(kFigureDirectories, name)) {
      return NotClasses{Kind::kOther, absl::StrCat(name, " does not look like a class")};
    }
  }
  return std::nullopt;
}

}  // namespace gg
