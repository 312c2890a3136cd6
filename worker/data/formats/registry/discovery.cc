// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/registry/discovery.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/formats.h"
#include "worker/data/formats/idx_names.h"
#include "worker/data/formats/registry/unreadable.h"

namespace gg {
namespace {

constexpr int kMaxSearchDepth = 3;
constexpr size_t kMaxSearchedDirectories = 1000;

struct Expectation {
  std::string what, remedy;
  bool is_file = false;  // `what` is the name of one
};

Expectation ExpectedFor(absl::string_view format) {
  if (format == "idx") return {"train-images-idx3-ubyte", std::string(kIdxRemedy), true};
  if (format == "cifar10" || format == "cifar100") {
    const DataFiles files = (format == "cifar10" ? Cifar10Files : Cifar100Files)(Split::kTrain);
    return {files.names.front(), std::string(files.remedy), true};
  }
  if (format == "webdataset") return {".tar shards", "`ggctl data convert` writes them"};
  if (format == "npy") return {".npy or .npz files", "save the arrays with numpy.savez"};
  const std::string classes = "put the images of each class into a directory of its own";
  if (format == "image-folder") return {"class directories with images", classes};
  return {"class directories with images, .tar shards, or .npy, IDX or CIFAR files", classes};
}

bool Wanted(const DataSpec& spec, const Sighting& set) {
  return spec.format == "auto" || spec.format == set.format;
}

absl::Status OtherFormat(const DataSpec& spec, const Sighting& set) {
  return absl::NotFoundError(absl::StrCat(DisplayPath(set.path), ": holds data of format ",
                                          set.format, ", but data.format is ", spec.format,
                                          "; set data.format: ", set.format, " (or auto)"));
}

absl::StatusOr<Sighting> OnlySet(const DataSpec& spec, const std::vector<Sighting>& sets) {
  if (sets.size() == 1) return sets.front();
  std::vector<std::string> names;
  for (const Sighting& set : sets) names.push_back(absl::StrCat(set.path, " (", set.format, ")"));
  const bool classes = absl::c_all_of(
      sets, [](const Sighting& set) { return set.evidence == Sighting::Evidence::kClasses; });
  const bool together = sets.front().path == sets.back().path;
  return absl::InvalidArgumentError(absl::StrCat(
      spec.path, ": holds ", sets.size(), " data sets: ", FirstNames(names, 8), "; set ",
      together ? "data.format" : "data.path", " to the one that you mean",
      classes && spec.format == "auto" ? ", or data.format: image-folder if they are classes"
                                       : ""));
}

absl::StatusOr<Sighting> IdentifyFile(const DataSpec& spec) {
  const std::string name = std::filesystem::path(spec.path).filename().string();
  Sighting set = {"", spec.path};
  if (IsIdxName(name)) set.format = "idx";
  if (HasEnding(name, {".npy", ".npz"})) set.format = "npy";
  if (HasEnding(name, {".tar"}) && !IsPlainTarArchive(spec.path)) set.format = "webdataset";
  if (!set.format.empty()) {
    if (Wanted(spec, set)) return set;
    return OtherFormat(spec, set);
  }
  if (const auto hint = UnreadableFileHint(name)) {
    if (spec.format != "webdataset" || !HasEnding(name, {".tar"})) {
      return absl::InvalidArgumentError(absl::StrCat(spec.path, ": ", *hint));
    }
  }
  if (spec.format == "webdataset" || spec.format == "npy") return Sighting{spec.format, spec.path};
  return absl::InvalidArgumentError(
      absl::StrCat(spec.path, ": is not a directory; data.path must name the directory that holds ",
                   ExpectedFor(spec.format).what));
}

// Breadth first, so that the least deep set wins.
class DataSearch {
 public:
  DataSearch(const DataSpec& spec, const OpenOptions& options) : spec_(spec), options_(options) {}

  absl::StatusOr<Sighting> Run() {
    GG_ASSIGN_OR_RETURN(Listing top, ListDirectory(spec_.path, ListingExtent::kWhole));
    survey_.SetListing(spec_.path, std::move(top));
    Enqueue(spec_.path, false);
    std::vector<Sighting> weak;
    for (int depth = 0; depth <= kMaxSearchDepth; ++depth) {
      std::vector<Sighting> sure, doubtful;
      for (const Place& place : std::exchange(next_, {})) {
        GG_RETURN_IF_ERROR(options_.may_continue());
        for (Sighting& set : Visit(place, depth < kMaxSearchDepth)) {
          (set.evidence == Sighting::Evidence::kWeak ? doubtful : sure).push_back(std::move(set));
        }
      }
      if (!sure.empty()) return OnlySet(spec_, sure);
      if (weak.empty()) weak = std::move(doubtful);
    }
    if (!weak.empty()) return OnlySet(spec_, weak);
    return NothingFound();
  }

 private:
  struct Place {
    std::string path;
    bool in_class;  // of a possible image folder, so directories of images here are no set
  };

  void Enqueue(const std::string& path, bool in_class) {
    struct stat info {};
    if (searched_.size() >= kMaxSearchedDirectories || stat(path.c_str(), &info) != 0 ||
        !seen_.emplace(info.st_dev, info.st_ino).second) {
      return;
    }
    searched_.push_back(path);
    next_.push_back({path, in_class});
  }

  // Returns the sets of the wanted format.
  std::vector<Sighting> Visit(const Place& place, bool descend) {
    std::vector<Sighting> wanted;
    bool in_class = place.in_class;
    for (Sighting& set : survey_.SetsIn(place.path, spec_.format)) {
      if (set.format == "image-folder") {
        if (place.in_class && set.evidence != Sighting::Evidence::kNames) continue;
        in_class = true;
      }
      if (Wanted(spec_, set)) {
        wanted.push_back(std::move(set));
      } else if (!other_.has_value() || (other_->evidence == Sighting::Evidence::kWeak &&
                                         set.evidence != Sighting::Evidence::kWeak)) {
        other_ = std::move(set);
      }
    }
    if (!descend) return wanted;
    // A test split must not become the training data because the training split is unusable.
    const bool has_train = !survey_.SplitDirectories(place.path, Split::kTrain).empty();
    for (const std::string& name : survey_.List(place.path).directories) {
      if (IsIdxName(name) || (has_train && SplitNamed(name) == Split::kTest)) continue;
      Enqueue(PathIn(place.path, name), in_class);
    }
    return wanted;
  }

  absl::Status NothingFound() {
    if (other_.has_value()) return OtherFormat(spec_, *other_);
    const Expectation expected = ExpectedFor(spec_.format);
    const std::string remedy = UnreadableDataHint(survey_, searched_).value_or(expected.remedy);
    if (expected.is_file) return MissingDataFile(spec_.path, expected.what, remedy);
    return absl::NotFoundError(absl::StrCat(spec_.path, ": found no data set (", expected.what,
                                            "); the directory ", DescribeContent(spec_.path), "; ",
                                            remedy));
  }

  const DataSpec& spec_;
  const OpenOptions& options_;
  Survey survey_;
  std::vector<Place> next_;
  std::vector<std::string> searched_;
  std::set<std::pair<dev_t, ino_t>> seen_;
  std::optional<Sighting> other_;  // the first set of another format
};

}  // namespace

absl::StatusOr<Sighting> DiscoverData(const DataSpec& spec, const OpenOptions& options) {
  const Expectation expected = ExpectedFor(spec.format);
  if (spec.path.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("data.path is empty; set it to the directory that holds ", expected.what, "; ",
                     expected.remedy));
  }
  struct stat info {};
  if (!IsUrl(spec.path) && stat(spec.path.c_str(), &info) == 0) {
    return S_ISDIR(info.st_mode) ? DataSearch(spec, options).Run() : IdentifyFile(spec);
  }
  const int error = errno;
  if (IsUrl(spec.path) || (absl::StrContains(spec.path, '{') &&
                           (spec.format == "webdataset" || absl::StrContains(spec.path, ".tar")))) {
    const Sighting shards = {"webdataset", spec.path};
    if (Wanted(spec, shards)) return shards;
    return absl::InvalidArgumentError(absl::StrCat(
        DisplayPath(spec.path), ": only tar shards can be named by a URL or a brace pattern, but ",
        "data.format is ", spec.format,
        "; set data.format: webdataset, or name a local directory"));
  }
  if (error == ENOENT || error == ENOTDIR) {
    return absl::NotFoundError(
        absl::StrCat(spec.path, ": no such directory (data.path); ",
                     expected.is_file ? expected.remedy : "set it to where the data set lies"));
  }
  return FileError(error, spec.path + ": cannot examine the directory (data.path)");
}

}  // namespace gg
