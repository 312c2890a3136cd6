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
#include "worker/data/formats/csv/image_columns.h"
#include "worker/data/formats/csv/split_files.h"
#include "worker/data/formats/formats.h"
#include "worker/data/formats/idx_names.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/registry/unreadable.h"
#include "worker/data/formats/table/table_files.h"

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
  if (format == "csv") return {".csv or .tsv files", "set data.path to the table itself"};
  if (format == "parquet")
    return {".parquet files", "download them, with `git lfs pull` in a clone"};
  const std::string classes = "put the images of each class into a directory of its own";
  if (format == "image-folder") return {"class directories with images", classes};
  return {"class directories with images, .tar shards, or .npy, CSV, Parquet, IDX or CIFAR files",
          classes};
}

bool Wanted(const DataSpec& spec, const Sighting& set) {
  return spec.format == "auto" || spec.format == set.format;
}

absl::Status OtherFormat(const DataSpec& spec, const Sighting& set) {
  return absl::NotFoundError(absl::StrCat(DisplayPath(set.path), ": holds data of format ",
                                          set.format, ", but data.format is ", spec.format,
                                          "; set data.format: ", set.format, " (or auto)"));
}

absl::StatusOr<Sighting> OnlySet(const DataSpec& spec, std::vector<Sighting> sets) {
  const auto is_masks = [](const Sighting& set) {
    return set.format == "image-folder" && IsMaskName(BaseName(set.path));
  };
  if (sets.size() == 2 && absl::c_any_of(sets, [&](const Sighting& set) {
        return IsStorageName(BaseName(set.path)) && !is_masks(set);
      })) {
    std::erase_if(sets, is_masks);
  }
  if (sets.size() == 1) return sets.front();
  std::vector<std::string> names;
  for (const Sighting& set : sets) names.push_back(absl::StrCat(set.path, " (", set.format, ")"));
  const bool classes = absl::c_all_of(
      sets, [](const Sighting& set) { return set.evidence == Sighting::Evidence::kClasses; });
  std::string remedy = classes ? absl::StrCat("; ", kInnermostRemedy) : "";
  for (const TableFile& table : FindTables(spec.path, Survey().TableDirectories(spec.path, ""))) {
    if (!classes || IsEvaluation(table.split) || !IsAnnotationName(BaseName(table.path))) continue;
    remedy = absl::StrCat("; if the labels are in ", table.path, ", set data.path to that");
    break;
  }
  const bool together = sets.front().path == sets.back().path;
  return absl::InvalidArgumentError(absl::StrCat(
      spec.path, ": holds ", sets.size(), " data sets: ", FirstNames(names, 8), "; set ",
      together ? "data.format" : "data.path", " to the one that you mean",
      classes && spec.format == "auto" ? ", or data.format: image-folder if they are classes" : "",
      remedy));
}

absl::StatusOr<Sighting> IdentifyFile(const DataSpec& spec) {
  const std::string name = std::filesystem::path(spec.path).filename().string();
  Sighting set = {"", spec.path};
  if (IsIdxName(name)) set.format = "idx";
  if (HasEnding(name, {".npy", ".npz"})) set.format = "npy";
  if (IsShardName(name) && KindOfTar(spec.path) != TarKind::kArchive) set.format = "webdataset";
  if (!set.format.empty()) {
    if (Wanted(spec, set)) return set;
    return OtherFormat(spec, set);
  }
  if (const auto hint = UnreadableFileHint(name)) {
    if (spec.format != "webdataset" || !IsShardName(name)) {
      return absl::InvalidArgumentError(absl::StrCat(spec.path, ": ", *hint));
    }
  }
  if (spec.format == "webdataset" || spec.format == "npy" || spec.format == "csv" ||
      spec.format == "parquet")
    return Sighting{spec.format, spec.path};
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
    std::vector<Sighting> weak;  // the least deep of those with the best evidence
    // A doubled directory adds no depth.
    for (int depth = 0; !next_.empty(); depth += next_.size() > 1) {
      std::vector<Sighting> sure, doubtful;
      for (const Place& place : std::exchange(next_, {})) {
        GG_RETURN_IF_ERROR(options_.may_continue());
        for (Sighting& set : Visit(place, depth < kMaxSearchDepth)) {
          if (set.evidence > Sighting::Evidence::kWeak) {
            sure.push_back(std::move(set));
          } else if (doubtful.empty() || set.evidence == doubtful[0].evidence) {
            doubtful.push_back(std::move(set));
          } else if (set.evidence > doubtful[0].evidence) {
            doubtful = {std::move(set)};
          }
        }
      }
      if (!sure.empty()) return OnlySet(spec_, sure);
      if (weak.empty() || (!doubtful.empty() && doubtful[0].evidence > weak[0].evidence))
        weak = std::move(doubtful);
    }
    const Sighting flat = {"image-folder", spec_.path, Sighting::Evidence::kTables};
    if ((weak.empty() || weak[0].evidence < flat.evidence) && HasImagesAndTables()) {
      if (Wanted(spec_, flat)) return flat;
      other_ = other_.value_or(flat);
    }
    if (!weak.empty()) return OnlySet(spec_, weak);
    const std::vector<Sighting> tables = Tables();
    return tables.empty() ? NothingFound() : OnlySet(spec_, tables);
  }

  // After Run: the least deep directories with Parquet files, or else with CSV files. Downloads of
  // every format hold such files, so they count only where there is nothing else.
  std::vector<Sighting> Tables() {
    std::vector<Sighting> sets;
    for (const TableKind kind : {TableKind::kParquet, TableKind::kCsv}) {
      for (const std::string& path : searched_) {
        if (!sets.empty() && absl::c_count(path, '/') > absl::c_count(sets[0].path, '/')) break;
        if (ListTableFiles(path, kind).empty()) continue;
        const Sighting set = {kind == TableKind::kCsv ? "csv" : "parquet", path};
        if (Wanted(spec_, set)) sets.push_back(set);
        other_ = other_.value_or(set);
      }
      if (!sets.empty()) break;
    }
    return sets;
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
      } else if (!other_.has_value() || (other_->evidence <= Sighting::Evidence::kWeak &&
                                         set.evidence > other_->evidence)) {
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

  bool HasImagesAndTables() {
    return absl::c_any_of(searched_, [&](const auto& path) { return survey_.HoldsImages(path); }) &&
           !FindTables(spec_.path, survey_.TableDirectories(spec_.path, "")).empty();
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

bool HasImagesBelow(const std::string& directory, const OpenOptions& options) {
  if (directory.empty()) return false;
  const absl::StatusOr<ClassTree> images = IndexAllImages(directory, options);
  return images.ok() && images->index->size() > 0;
}

bool MayLabelImages(const TablePath& table, const DataSpec& spec, const OpenOptions& options) {
  return MayHaveImageColumn(table.file, options.encoding) &&
         (HasImagesBelow(table.root, options) ||
          HasImagesBelow(DirectoryOfData(spec.test_path), options));
}

absl::StatusOr<Sighting> FindDataOfTable(const TablePath& table, const DataSpec& spec,
                                         const OpenOptions& options) {
  GG_RETURN_IF_ERROR(DataFile::Open(table.file).status());
  if (HasEnding(table.file, {".parquet"})) {
    const Sighting set = {"parquet", spec.path};
    if (Wanted(spec, set)) return set;
    return OtherFormat(spec, set);
  }
  const Sighting numbers = {"csv", spec.path};
  if (spec.format == "csv") return numbers;
  if (spec.format != "image-folder" && !MayLabelImages(table, spec, options)) {
    if (Wanted(spec, numbers)) return numbers;
    return OtherFormat(spec, numbers);
  }
  DataSpec root = spec;
  root.format = "image-folder";
  root.path = table.root;
  const Sighting flat = {root.format, root.path, Sighting::Evidence::kTables};
  if (!Wanted(spec, flat)) return OtherFormat(spec, flat);
  return DataSearch(root, options).Run().value_or(flat);
}

}  // namespace

absl::StatusOr<Sighting> DiscoverTable(const DataSpec& spec, const OpenOptions& options) {
  if (TableAt(spec.path)) return Sighting{"csv", spec.path};
  DataSearch search(spec, options);
  search.Run().IgnoreError();
  const std::vector<Sighting> tables = search.Tables();
  if (tables.empty()) return absl::NotFoundError(spec.path + ": holds no table");
  return OnlySet(spec, tables);
}

absl::StatusOr<Sighting> DiscoverData(const DataSpec& spec, const OpenOptions& options) {
  const Expectation expected = ExpectedFor(spec.format);
  if (spec.path.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("data.path is empty; set it to the directory that holds ", expected.what, "; ",
                     expected.remedy));
  }
  if (const std::optional<TablePath> table = TableAt(spec.path))
    return FindDataOfTable(*table, spec, options);
  struct stat info {};
  if (!IsUrl(spec.path) && stat(spec.path.c_str(), &info) == 0) {
    return S_ISDIR(info.st_mode) ? DataSearch(spec, options).Run() : IdentifyFile(spec);
  }
  const int error = errno;
  if (IsUrl(spec.path) || (absl::StrContains(spec.path, '{') &&
                           (spec.format == "webdataset" || absl::StrContains(spec.path, ".tar") ||
                            IsShardName(spec.path)))) {
    const Sighting shards = {"webdataset", spec.path};
    if (Wanted(spec, shards)) return shards;
    return absl::InvalidArgumentError(absl::StrCat(
        DisplayPath(spec.path), ": only tar shards can be named by a URL or a brace pattern, but ",
        "data.format is ", spec.format,
        "; set data.format: webdataset, or name a local directory"));
  }
  const size_t columns = spec.path.rfind('#');
  const std::string directory = spec.path.substr(0, columns);
  if (columns != std::string::npos && stat(directory.c_str(), &info) == 0 &&
      S_ISDIR(info.st_mode)) {
    return absl::InvalidArgumentError(
        absl::StrCat(spec.path, ": a column follows the name of a table, as in ",
                     PathIn(directory, "train.csv"), spec.path.substr(columns),
                     "; for a directory, name it in data.answer_columns or with --answer"));
  }
  if (error == ENOENT || error == ENOTDIR) {
    return absl::NotFoundError(
        absl::StrCat(spec.path, ": no such directory (data.path); ",
                     expected.is_file ? expected.remedy : "set it to where the data set lies"));
  }
  return FileError(error, spec.path + ": cannot examine the directory (data.path)");
}

}  // namespace gg
