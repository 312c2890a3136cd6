// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/registry/survey.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>
#include <set>
#include <tuple>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "worker/data/formats/byte_stream.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/idx_names.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/npy/array_names.h"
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

// As "train" is beside "test", and "bullet_train" is not beside "test_tube".
bool IsPairedSplit(const std::string& name, const std::vector<std::string>& siblings) {
  return SplitNamed(name) &&
         absl::c_any_of(siblings, [&](const auto& other) { return AreSplitPair(name, other); });
}

}  // namespace

TarKind KindOfTar(const std::string& path) {
  constexpr uint64_t kMaxUnpackedBytes = 16 << 20;
  const auto file = DataFile::Open(path);
  if (!file.ok()) return TarKind::kUnknown;
  const bool packed = !HasEnding(path, {".tar"});
  const auto stream = packed ? ByteStream::OverFile(*file).value_or(nullptr) : nullptr;
  std::array<uint8_t, 512> block;
  const auto read_header = [&](uint64_t at) {
    if (stream == nullptr) return (*file)->ReadAt(at, absl::MakeSpan(block)).ok();
    return at < kMaxUnpackedBytes && stream->Skip(at - stream->offset(), "").ok() &&
           stream->Read(absl::MakeSpan(block), "").ok();
  };
  const char* const header = reinterpret_cast<const char*>(block.data());
  std::set<std::string> images, labels;
  uint64_t offset = 0, files = 0;
  for (int i = 0; i < kMaxProbedMembers && read_header(offset); ++i) {
    uint64_t size = 0;  // octal, at byte 124 of a header; the type is at 156
    if (std::from_chars(header + 124, header + 136, size, 8).ec != std::errc()) break;
    offset += block.size() + (size + block.size() - 1) / block.size() * block.size();
    const std::string name(header, std::find(header, header + 100, '\0'));
    const size_t base = name.rfind('/') + 1;
    if ((header[156] != '0' && header[156] != '\0') || IsHiddenName(name.substr(base))) continue;
    if (HasEnding(name, {".cls"})) return TarKind::kShard;
    const std::string key = name.substr(0, name.find('.', base));
    if (HasImageExtension(name)) images.insert(key);
    // A header holds only the beginning of a long name.
    if (HasEnding(name, {".json", ".txt", ".label"}) || name.size() >= 99) labels.insert(key);
    // A download of images with captions looks alike, and often lies beside what it unpacks to.
    if (images.contains(key) && labels.contains(key))
      return packed ? TarKind::kUnknown : TarKind::kShard;
    ++files;
  }
  return (packed || files >= 2) && labels.size() * 2 <= files ? TarKind::kArchive
                                                              : TarKind::kUnknown;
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

// The most shard-like of its first tar files, and of those in its training directories.
TarKind Survey::TarsIn(const std::string& directory, int depth) {
  TarKind kind = TarKind::kArchive;
  size_t probed = 0;
  for (const std::string& name : List(directory).files) {
    if (kind == TarKind::kShard || !IsShardName(name) || probed++ >= kMaxProbedTars) continue;
    kind = std::max(kind, KindOfTar(PathIn(directory, name)));
  }
  if (depth == 2) return kind;
  const auto below =
      depth == 0 ? SplitDirectories(directory, Split::kTrain) : List(directory).directories;
  for (const std::string& name : absl::MakeSpan(below).subspan(0, kMaxProbedTars)) {
    kind = std::max(kind, TarsIn(PathIn(directory, name), depth + 1));
  }
  return kind;
}

void Survey::AddArrays(const std::string& directory, std::vector<Sighting>& sets) {
  const auto holds_arrays = [&](const std::string& path) {
    return absl::c_any_of(List(path).files, [](const auto& name) {
      return HasEnding(name, {".npy", ".npz"});
    });
  };
  if (!holds_arrays(directory) &&
      absl::c_none_of(SplitDirectories(directory, Split::kTrain),
                      [&](const auto& name) { return holds_arrays(PathIn(directory, name)); })) {
    return;
  }
  // The reader reports a file that cannot be listed.
  const auto arrays = ListArrays(directory, {});
  sets.push_back({"npy", directory,
                  !arrays.ok() || HasInputsAndLabels(*arrays) ? Sighting::Evidence::kNames
                                                              : Sighting::Evidence::kStray});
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
std::string Survey::Unwrapped(std::string split_directory) {
  for (size_t depth = 0; depth < kMaxProbedNested; ++depth) {
    const Listing& listing = List(split_directory);
    const std::vector<std::string> names =
        listing.directories.size() > 3 ? listing.directories : ImageDirectories(split_directory);
    if (names.size() != 1 || listing.images > 0) break;
    const std::string& name = names.front();
    const std::string inner = PathIn(split_directory, name);
    const bool wrapper = SplitNamed(name) || IsStorageName(name) ||
                         absl::StrContains(split_directory + "/", absl::StrCat("/", name, "/"));
    if (!wrapper || List(inner).images > 0) break;
    split_directory = inner;
  }
  return split_directory;
}

std::vector<std::string> Survey::TableDirectories(const std::string& top,
                                                  const std::string& classes) {
  std::vector<std::string> paths = {top};
  for (size_t i = 0; i < paths.size(); ++i) {
    const std::vector<std::string>& names = List(paths[i]).directories;
    const bool any = classes.empty() || (paths[i] == classes && WhyNotClasses(names));
    for (const std::string& name : names) {
      const std::string path = PathIn(paths[i], name);
      if (IsWithin(classes, path) ||
          (paths.size() < kMaxProbedClasses && (any || SplitNamed(name) || IsStorageName(name)))) {
        paths.push_back(path);
      }
    }
  }
  return paths;
}

// pets/CLASS beside pets-test/CLASS.
std::vector<std::string> Survey::UnnamedTrainingSplit(const std::string& directory) {
  const std::vector<std::string> tests = SplitDirectories(directory, Split::kTest);
  if (tests.empty()) return {};
  std::vector<std::string> names = ImageDirectories(directory);
  std::erase_if(names, [&](const std::string& name) { return absl::c_linear_search(tests, name); });
  if (names.size() != 1) return {};
  const std::string path = Unwrapped(PathIn(directory, names[0]));
  const std::vector<std::string> classes = ImageDirectories(path);
  if (classes.size() < 2 || classes != ImageDirectories(Unwrapped(PathIn(directory, tests[0]))))
    return {};
  return {path};
}

// A directory "train" is a split if it holds class directories; otherwise it may be a class.
std::vector<std::string> Survey::TrainingSplits(const std::string& directory) {
  std::vector<std::string> paths;
  for (const std::string& name : SplitDirectories(directory, Split::kTrain)) {
    const std::string path = Unwrapped(PathIn(directory, name));
    const std::vector<std::string> classes = ImageDirectories(path);
    const bool flat = classes.size() == 1 && (SplitNamed(classes[0]) || IsStorageName(classes[0]));
    if (classes.empty() || flat) continue;
    if (IsPlainSplitName(name)) {
      paths = {path};
      break;
    }
    paths.push_back(path);
  }
  if (paths.empty()) return UnnamedTrainingSplit(directory);
  // bus/1.jpg, car/1.jpg and train/steam/1.jpg are three classes.
  const std::vector<std::string>& names = List(directory).directories;
  if (absl::c_any_of(names, [&](const auto& name) {
        return IsPairedSplit(name, names) ||
               (SplitNamed(name) == Split::kTest && IsStorageName(name));
      }))
    return paths;
  const bool plain = IsStorageName(PathBelow(directory, paths.front()));
  const auto other_classes = absl::c_count_if(ImageDirectories(directory), [&](const auto& name) {
    const std::string path = PathIn(directory, name);
    return !IsWithin(paths.front(), path) && !IsStorageName(name) &&
           (!plain || List(path).images > 0);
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
    splits += IsPairedSplit(name, names);
    direct += List(path).images > 0;
    const std::vector<std::string> inner = ImageDirectories(path),
                                   classes = ImageDirectories(Unwrapped(path));
    class_roots += classes.size() > 3 || (classes.size() >= 2 && !WhyNotClasses(classes));
    set_below |= !TrainingSplits(path).empty() || absl::c_any_of(inner, [&](const auto& below) {
      return !TrainingSplits(PathIn(path, below)).empty();
    });
  }
  if (names.size() < 2 || (splits >= 2 && 2 * splits > names.size())) return;
  // images/CLASS beside masks/CLASS or docs/figure.png.
  if (direct < 2 && class_roots > 0 && names.size() <= 4 && WhyNotClasses(names)) return;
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
  const TarKind tars = TarsIn(directory, 0);
  if (tars == TarKind::kShard || has(std::string(kIncompleteConversionFile))) {
    sets.push_back({"webdataset", directory});
  } else if (tars == TarKind::kUnknown ||
             (format == "webdataset" && absl::c_any_of(listing.files, IsShardName))) {
    sets.push_back({"webdataset", directory, Sighting::Evidence::kStray});
  }
  AddArrays(directory, sets);
  AddImageFolder(directory, format, sets);
  return sets;
}

absl::StatusOr<ImageFolderPaths> Survey::ImageSplitsIn(const std::string& directory) {
  const std::vector<std::string> trains = TrainingSplits(directory);
  if (trains.size() > 1) {
    return absl::InvalidArgumentError(absl::StrCat(
        directory, ": has several training splits: ", FirstNames(trains, 8),
        "; set data.path to one, and data.test_path to its test split; ", kInnermostRemedy));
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
