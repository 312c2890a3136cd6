// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/registry/survey.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>
#include <tuple>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/idx_names.h"
#include "worker/data/formats/webdataset/webdataset.h"

namespace gg {
namespace {

constexpr size_t kMaxProbedClasses = 64;  // directories of a directory that are looked into
constexpr size_t kMaxProbedNested = 16;   // directories within one of those
constexpr size_t kMaxProbedTars = 4;
constexpr int kMaxProbedMembers = 64;

bool IsPlainSplitName(absl::string_view name) {
  return absl::c_any_of(std::array{"train", "test", "val", "valid", "validation"},
                        [&](const char* word) { return absl::EqualsIgnoreCase(name, word); });
}

}  // namespace

bool IsPlainTarArchive(const std::string& path) {
  const auto file = DataFile::Open(path);
  if (!file.ok()) return false;
  std::array<uint8_t, 512> block;
  const char* const header = reinterpret_cast<const char*>(block.data());
  std::vector<std::string> keys;
  uint64_t offset = 0;
  for (int i = 0; i < kMaxProbedMembers && (*file)->ReadAt(offset, absl::MakeSpan(block)).ok();
       ++i) {
    uint64_t size = 0;  // octal, at byte 124 of a header; the type is at 156
    if (std::from_chars(header + 124, header + 136, size, 8).ec != std::errc()) break;
    offset += block.size() + (size + block.size() - 1) / block.size() * block.size();
    const std::string name(header, std::find(header, header + 100, '\0'));
    const size_t base = name.rfind('/') + 1;
    if ((header[156] != '0' && header[156] != '\0') || IsHiddenName(name.substr(base))) continue;
    // A sample's members share all up to the first dot, but so do cat.1.jpg and cat.2.jpg.
    std::string key = name.substr(0, name.find('.', base));
    if (HasEnding(name, {".cls", ".json"})) return false;
    if (!HasImageExtension(name) && !keys.empty() && keys.back() == key) return false;
    keys.push_back(std::move(key));
  }
  return keys.size() >= 2;
}

const Listing& Survey::List(const std::string& directory) {
  const auto [entry, added] = listings_.try_emplace(directory);
  if (added) entry->second = ListDirectory(directory, ListingExtent::kGlance).value_or(Listing());
  return entry->second;
}

std::vector<std::string> Survey::SplitDirectories(const std::string& directory, Split split) {
  std::vector<std::string> names;
  for (const std::string& name : List(directory).directories) {
    if (SplitNamed(name) == split) names.push_back(name);
  }
  const auto order = [](const std::string& name) {
    return std::tuple(!IsPlainSplitName(name), !NamesTestProper(name));
  };
  absl::c_stable_sort(
      names, [&](const std::string& a, const std::string& b) { return order(a) < order(b); });
  return names;
}

bool Survey::HoldsImages(const std::string& directory) {
  std::vector<std::string> pending = {directory};
  for (size_t probed = 0; probed < kMaxProbedNested && !pending.empty(); ++probed) {
    const std::string path = std::move(pending.back());
    pending.pop_back();
    const Listing& listing = List(path);
    if (listing.images > 0) return true;
    for (const std::string& name :
         absl::MakeSpan(listing.directories).subspan(0, kMaxProbedNested)) {
      pending.push_back(PathIn(path, name));
    }
  }
  return false;
}

bool Survey::HoldsShards(const std::string& directory) {
  size_t probed = 0;
  return absl::c_any_of(List(directory).files, [&](const std::string& name) {
    return HasEnding(name, {".tar"}) && probed++ < kMaxProbedTars &&
           !IsPlainTarArchive(PathIn(directory, name));
  });
}

std::vector<std::string> Survey::ImageDirectories(const std::string& directory) {
  std::vector<std::string> names;
  for (const std::string& name :
       absl::MakeSpan(List(directory).directories).subspan(0, kMaxProbedClasses)) {
    if (HoldsImages(PathIn(directory, name))) names.push_back(name);
  }
  return names;
}

// Unzipping often doubles a directory: seg_train/seg_train/CLASS.
std::string Survey::Unwrapped(const std::string& split_directory) {
  const Listing& listing = List(split_directory);
  if (listing.directories.size() != 1 || listing.images > 0) return split_directory;
  const std::string inner = PathIn(split_directory, listing.directories.front());
  const bool wrapper = SplitNamed(listing.directories.front()) ||
                       absl::EqualsIgnoreCase(listing.directories.front(), "images");
  return wrapper && List(inner).images == 0 ? inner : split_directory;
}

// A directory "train" is a split if it holds class directories; otherwise it may be a class.
std::vector<std::string> Survey::TrainingSplits(const std::string& directory) {
  std::vector<std::string> paths;
  for (const std::string& name : SplitDirectories(directory, Split::kTrain)) {
    const std::string path = Unwrapped(PathIn(directory, name));
    const std::vector<std::string> classes = ImageDirectories(path);
    const bool flat = classes.size() == 1 &&
                      (SplitNamed(classes[0]) || absl::EqualsIgnoreCase(classes[0], "images"));
    if (classes.empty() || flat) continue;
    if (IsPlainSplitName(name)) {
      paths = {path};
      break;
    }
    paths.push_back(path);
  }
  if (paths.empty() || !SplitDirectories(directory, Split::kTest).empty()) return paths;
  // bus/1.jpg, car/1.jpg and train/steam/1.jpg are three classes.
  const auto other_classes = absl::c_count_if(ImageDirectories(directory), [&](const auto& name) {
    return !SplitNamed(name) && List(PathIn(directory, name)).images > 0;
  });
  if (other_classes >= 2) paths.clear();
  return paths;
}

void Survey::AddImageFolder(const std::string& directory, absl::string_view format,
                            std::vector<Sighting>& sets) {
  if (!TrainingSplits(directory).empty()) {
    sets.push_back({"image-folder", directory});
    return;
  }
  size_t direct = 0, splits = 0, class_roots = 0;
  const std::vector<std::string> names = ImageDirectories(directory);
  // Two directories of figures are no data set if a real one lies beside or below them.
  bool set_below =
      absl::c_any_of(absl::MakeSpan(List(directory).directories).subspan(0, kMaxProbedClasses),
                     [&](const std::string& name) {
                       const Listing& other = List(PathIn(directory, name));
                       return !absl::c_binary_search(names, name) &&
                              !(other.files.empty() && other.directories.empty());
                     });
  for (const std::string& name : names) {
    const std::string path = PathIn(directory, name);
    splits += SplitNamed(name).has_value();
    direct += List(path).images > 0;
    const std::vector<std::string> inner = ImageDirectories(path);
    class_roots += inner.size() >= 2;
    set_below |= !TrainingSplits(path).empty() || absl::c_any_of(inner, [&](const auto& below) {
      return !TrainingSplits(PathIn(path, below)).empty();
    });
  }
  if (names.size() < 2 || (splits >= 2 && 2 * splits > names.size())) return;
  // a/x/1.jpg, a/y/1.jpg, b/x/1.jpg, ... are two classes or two data sets: the job must tell.
  const bool told =
      format == "image-folder" ||
      IsPlainSplitName(std::filesystem::path(CanonicalPath(directory)).filename().string());
  if (direct == 0 && class_roots >= 2 && !told) return;
  sets.push_back(
      {"image-folder", directory,
       direct >= 2 && !set_below ? Sighting::Evidence::kClasses : Sighting::Evidence::kWeak});
}

std::vector<Sighting> Survey::SetsIn(const std::string& directory, absl::string_view format) {
  const Listing& listing = List(directory);
  const auto has = [&](const std::string& name) {
    return absl::c_binary_search(listing.files, name) ||
           absl::c_binary_search(listing.files, name + ".gz");
  };
  const auto count = [&](absl::string_view ending) {
    return absl::c_count_if(listing.files,
                            [&](const std::string& name) { return HasEnding(name, {ending}); });
  };
  std::vector<Sighting> sets;
  const auto add = [&](const char* name, bool sure, bool possible) {
    if (sure || (possible && format == name)) sets.push_back({name, directory});
  };
  add("idx",
      absl::c_any_of(listing.files, IsIdxName) || absl::c_any_of(listing.directories, IsIdxName),
      false);
  add("cifar10", has("data_batch_1.bin") || has("test_batch.bin"), false);
  add("cifar100", has("train.bin") && (has("test.bin") || has("fine_label_names.txt")),
      has("train.bin") || has("test.bin"));
  const bool shards =
      HoldsShards(directory) ||
      absl::c_any_of(SplitDirectories(directory, Split::kTrain),
                     [&](const auto& name) { return HoldsShards(PathIn(directory, name)); });
  if (shards || has(std::string(kIncompleteConversionFile))) {
    sets.push_back({"webdataset", directory});
  } else if (format == "webdataset" && count(".tar") > 0) {
    sets.push_back({"webdataset", directory, Sighting::Evidence::kWeak});
  }
  if (const auto arrays = count(".npy") + 2 * count(".npz"); arrays > 0) {
    sets.push_back(
        {"npy", directory, arrays > 1 ? Sighting::Evidence::kNames : Sighting::Evidence::kWeak});
  }
  AddImageFolder(directory, format, sets);
  return sets;
}

absl::StatusOr<ImageFolderPaths> Survey::ImageSplitsIn(const std::string& directory) {
  const std::vector<std::string> trains = TrainingSplits(directory);
  if (trains.size() > 1) {
    return absl::InvalidArgumentError(
        absl::StrCat(directory, ": has several training splits: ", FirstNames(trains, 8),
                     "; set data.path to one, and data.test_path to its test split"));
  }
  ImageFolderPaths paths;
  paths.train = trains.empty() ? directory : trains.front();
  if (trains.empty()) return paths;
  for (const std::string& name : SplitDirectories(directory, Split::kTest)) {
    paths.tests.push_back(Unwrapped(PathIn(directory, name)));
  }
  for (const std::string& name : ImageDirectories(directory)) {
    const std::string path = PathIn(directory, name);
    if (SplitNamed(name) != Split::kTest && Unwrapped(path) != paths.train) {
      paths.unused.push_back(path);
    }
  }
  return paths;
}

}  // namespace gg
