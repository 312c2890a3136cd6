// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/idx_names.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <system_error>
#include <tuple>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/data/formats/data_folder.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/listing.h"

namespace gg {
namespace {

struct IdxName {
  std::string set;    // "emnist-digits", or ""
  std::string split;  // "train", "t10k" or "val"
  bool images;
};

// [SET-]SPLIT-(images|labels)-idx[N][-ubyte][.gz], with any of "-_." between the words.
std::optional<IdxName> ParseIdxName(absl::string_view name) {
  if (name.find_first_of("xX") == absl::string_view::npos) return std::nullopt;  // the common case
  std::vector<std::string> words =
      absl::StrSplit(absl::AsciiStrToLower(name), absl::ByAnyChar("-_."), absl::SkipEmpty());
  for (const char* optional : {"gz", "ubyte"}) {
    if (!words.empty() && words.back() == optional) words.pop_back();
  }
  if (words.size() < 3 || !absl::StartsWith(words.back(), "idx")) return std::nullopt;
  const std::string &content = words.end()[-2], &split = words.end()[-3];
  if ((content != "images" && content != "labels") || !SplitNamed(split)) return std::nullopt;
  const char* const test = NamesTestProper(split) ? "t10k" : "val";
  return IdxName{.set = absl::StrJoin(words.begin(), words.end() - 3, "-"),
                 .split = SplitNamed(split) == Split::kTrain ? "train" : test,
                 .images = content == "images"};
}

// The IDX file in a directory that has an IDX name; the directory itself if it has none.
std::string IdxFileWithin(const std::string& directory) {
  const absl::StatusOr<Listing> listing = ListDirectory(directory, ListingExtent::kGlance);
  if (!listing.ok()) return directory;
  const auto file = std::find_if(listing->files.begin(), listing->files.end(), IsIdxName);
  return file == listing->files.end() ? directory : PathIn(directory, *file);
}

using IdxSets = std::map<std::string, std::map<std::string, IdxPair>>;  // by set, then by split

absl::StatusOr<IdxSets> ListIdxSets(const std::string& directory) {
  // Of two spellings the first wins: a file, unpacked, under the published name.
  std::vector<std::tuple<bool, bool, bool, std::string>> names;
  GG_RETURN_IF_ERROR(ForEachEntry(directory, [&](absl::string_view name, EntryKind kind) {
    if (kind != EntryKind::kImage && IsIdxName(name)) {
      const bool published = absl::StartsWith(name, "train-") || absl::StartsWith(name, "t10k-");
      names.emplace_back(kind == EntryKind::kDirectory, HasEnding(name, {".gz"}), !published, name);
    }
    return true;
  }));
  std::sort(names.begin(), names.end());
  IdxSets sets;
  for (const auto& [is_directory, gzipped, renamed, name] : names) {
    const IdxName parsed = *ParseIdxName(name);
    IdxPair& pair = sets[parsed.set][parsed.split];
    std::string& path = parsed.images ? pair.images : pair.labels;
    if (!path.empty()) continue;
    path = is_directory ? IdxFileWithin(PathIn(directory, name)) : PathIn(directory, name);
  }
  return sets;
}

// The set that a job means by naming only the directory.
absl::StatusOr<std::string> ChooseIdxSet(const DataSpec& spec, IdxSets& sets,
                                         std::vector<DataWarning>& warnings) {
  std::string chosen = sets.empty() ? "" : sets.begin()->first;
  std::vector<std::string> files;
  for (auto& [set, splits] : sets) {
    if (splits["train"].images.empty()) continue;
    if (files.empty()) chosen = set;
    files.push_back(splits["train"].images);
  }
  if (files.size() < 2) return chosen;
  const std::string message =
      absl::StrCat(spec.path, ": holds ", files.size(), " IDX sets: ", FirstNames(files, 8));
  const std::string remedy = "set data.path to the training image file of one";
  // Released jobs name such a directory, and mean the set without a prefix.
  if (spec.format != "idx" || !chosen.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(message, "; ", remedy));
  }
  warnings.push_back({"spec.data.path", message + "; the first is used", remedy});
  return chosen;
}

}  // namespace

bool IsIdxName(absl::string_view name) {
  return ParseIdxName(name).has_value();
}

absl::StatusOr<std::vector<IdxPair>> FindIdxSet(const DataSpec& spec,
                                                std::vector<DataWarning>& warnings) {
  const std::filesystem::path path(spec.path);
  std::error_code error;
  std::optional<IdxName> named;
  std::string directory = spec.path;
  if (!std::filesystem::is_directory(path, error)) {
    named = ParseIdxName(path.filename().string());
    if (!named.has_value() || named->split != "train" || !named->images) {
      return absl::InvalidArgumentError(absl::StrCat(
          spec.path, ": is not a directory; data.path must name the directory that holds ",
          "train-images-idx3-ubyte, or that file"));
    }
    std::filesystem::path parent = path.parent_path();
    if (IsIdxName(parent.filename().string())) parent = parent.parent_path();
    directory = parent.empty() ? "." : parent.string();
  }
  GG_ASSIGN_OR_RETURN(IdxSets sets, ListIdxSets(directory));
  std::string set;
  if (named.has_value()) {
    set = named->set;
    sets[set]["train"].images = spec.path;
  } else {
    GG_ASSIGN_OR_RETURN(set, ChooseIdxSet(spec, sets, warnings));
  }

  std::map<std::string, IdxPair>& splits = sets[set];
  std::vector<std::string> used = {"train"};
  if (splits.contains("t10k") || splits.contains("val")) {
    used.emplace_back(splits.contains("t10k") ? "t10k" : "val");
  }
  if (splits.contains("t10k") && splits.contains("val")) {
    warnings.push_back({"spec.data.path",
                        directory + ": the validation files are not used, as there are test files",
                        "move the test files away to evaluate on the validation split"});
  }
  std::vector<IdxPair> pairs;
  for (const std::string& split : used) {
    const IdxPair& pair = pairs.emplace_back(splits[split]);
    if (!pair.images.empty() && !pair.labels.empty()) continue;
    return MissingDataFile(
        directory,
        absl::StrCat(set, set.empty() ? "" : "-", split,
                     pair.images.empty() ? "-images-idx3-ubyte" : "-labels-idx1-ubyte"),
        kIdxRemedy);
  }
  return pairs;
}

}  // namespace gg
