// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/open_data.h"
#include "core/hasher.h"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <new>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/spec/data_paths.h"
#include "core/spec/transforms.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/class_targets.h"
#include "worker/data/formats/csv/csv.h"
#include "worker/data/formats/formats.h"
#include "worker/data/formats/image_folder.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/npy/npy.h"
#include "worker/data/formats/parquet/parquet.h"
#include "worker/data/formats/registry/discovery.h"
#include "worker/data/formats/registry/plausibility.h"
#include "worker/data/formats/registry/subset.h"
#include "worker/data/formats/registry/unused_files.h"
#include "worker/data/formats/table/table_files.h"
#include "worker/data/formats/table/table_folder.h"
#include "worker/data/formats/webdataset/webdataset.h"

namespace gg {
namespace {

absl::StatusOr<FoundData> OpenSynthetic(const DataSpec& spec, const OpenOptions& options) {
  DataSpec made = spec;
  if (spec.subset == "stratified") made.limit_train = made.limit_test = 0;
  FoundData found;
  for (const Split split : {Split::kTrain, Split::kTest}) {
    GG_RETURN_IF_ERROR(options.may_continue());
    absl::StatusOr<MemoryDataset> set = MakeSynthetic(made, split, options.seed);
    if (!set.ok()) return Annotate(set.status(), SplitTitle(split));
    (split == Split::kTrain ? found.train : found.test) =
        std::make_shared<MemoryDataset>(*std::move(set));
  }
  return found;
}

absl::StatusOr<FoundData> OpenImages(const DataSpec& spec, const Sighting& set,
                                     const OpenOptions& options) {
  if (IsUrl(spec.test_path)) {
    return absl::InvalidArgumentError(
        "data.test_path is a URL, but image folders must be local; name a directory");
  }
  Survey survey;
  ImageFolderPaths paths;
  if (set.evidence != Sighting::Evidence::kTables) {
    const absl::StatusOr<ImageFolderPaths> splits = survey.ImageSplitsIn(set.path);
    if (!TableAt(spec.path)) GG_RETURN_IF_ERROR(splits.status());
    paths = splits.value_or(ImageFolderPaths());
  }
  paths.searched = survey.TableDirectories(DirectoryOfData(spec.path), paths.train);
  std::vector<std::string> replaced;
  if (!spec.test_path.empty() && !TableAt(spec.test_path)) {
    replaced = std::exchange(paths.tests, {survey.Unwrapped(spec.test_path)});
    paths.test_required = true;
    std::erase_if(paths.unused, [&](const std::string& path) {
      return IsWithin(CanonicalPath(spec.test_path), CanonicalPath(path));
    });
  }
  GG_ASSIGN_OR_RETURN(FoundData found, OpenImagesWithTables(spec, paths, options));
  absl::c_copy(replaced, std::back_inserter(found.reported));
  return found;
}

// For a reader that needs only the place where its set was found.
template <auto kOpen>
absl::StatusOr<FoundData> OpenAt(const DataSpec& spec, const Sighting& set,
                                 const OpenOptions& options) {
  DataSpec located = spec;
  located.path = set.path;
  return kOpen(located, options);
}

struct Format {
  absl::string_view name;
  absl::StatusOr<FoundData> (*open)(const DataSpec&, const Sighting&, const OpenOptions&);
  // Released workers and checkpoints rely on two rules for these formats: a limit keeps the first
  // samples, and the fingerprint is PixelFingerprint.
  bool hashed_whole = false;
  bool takes_test_path = false;
};

// To add a format: its reader, a line here, and its signs in Survey::SetsIn.
constexpr Format kFormats[] = {
    {.name = "image-folder", .open = OpenImages, .takes_test_path = true},
    {.name = "webdataset", .open = OpenAt<OpenWebDataset>, .takes_test_path = true},
    {.name = "npy", .open = OpenAt<OpenNpy>},
    {.name = "csv", .open = OpenAt<OpenCsv>, .takes_test_path = true},
    {.name = "parquet", .open = OpenAt<OpenParquet>, .takes_test_path = true},
    {.name = "idx", .open = OpenAt<OpenIdx>, .hashed_whole = true},
    {.name = "cifar10", .open = OpenAt<OpenCifar10>, .hashed_whole = true},
    {.name = "cifar100", .open = OpenAt<OpenCifar100>, .hashed_whole = true},
    {.name = "synthetic", .open = OpenAt<OpenSynthetic>, .hashed_whole = true},
};

const Format* FormatNamed(absl::string_view name) {
  const auto format = absl::c_find_if(kFormats, [&](const Format& f) { return f.name == name; });
  return format == std::end(kFormats) ? nullptr : format;
}

absl::Status CheckDataFields(const DataSpec& spec) {
  if (spec.limit_train < 0 || spec.limit_test < 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "data.limit_train and data.limit_test must not be negative (0: all); they are ",
        spec.limit_train, " and ", spec.limit_test));
  }
  if (spec.subset != "auto" && spec.subset != "first" && spec.subset != "stratified") {
    return absl::InvalidArgumentError(absl::StrCat(
        "data.subset '", spec.subset, "' is unknown; choose one of auto, first, stratified"));
  }
  if (spec.task != "auto" && spec.task != "classes" && spec.task != "numbers" &&
      spec.task != "labels") {
    return absl::InvalidArgumentError(absl::StrCat(
        "data.task '", spec.task, "' is unknown; choose one of auto, classes, numbers, labels"));
  }
  if (spec.format == "auto" || FormatNamed(spec.format) != nullptr) return absl::OkStatus();
  std::string known = "auto";
  for (const Format& format : kFormats) absl::StrAppend(&known, ", ", format.name);
  return absl::InvalidArgumentError(
      absl::StrCat("data.format '", spec.format, "' is unknown; choose one of ", known));
}

std::string ShapeText(const SampleShape& shape) {
  return absl::StrCat(shape.channels, " x ", shape.height, " x ", shape.width);
}

// `path` may be DIR/train, beside a test split that the job could use.
void WarnOfTestSibling(const std::string& path, const Format& format, OpenedData& data) {
  std::filesystem::path directory = std::filesystem::path(path).lexically_normal();
  if (!directory.has_filename()) directory = directory.parent_path();
  if (IsUrl(path) || SplitNamed(directory.filename().string()) != Split::kTrain) return;
  const std::string parent = directory.has_parent_path() ? directory.parent_path().string() : ".";
  std::vector<std::string> tests = Survey().SplitDirectories(parent, Split::kTest);
  std::erase_if(tests, [&](const auto& name) {
    return !IsStorageName(name) && !AreSplitPair(name, BaseName(path));
  });
  if (tests.empty()) return;
  data.warnings.push_back({"spec.data.path",
                           absl::StrCat(PathIn(parent, tests.front()), " is not used; a share of ",
                                        path, " is held out instead"),
                           !format.hashed_whole
                               ? absl::StrCat("set data.path to ", parent, " to use it")
                               : "put the files of both splits into one directory"});
}

// `path` may be DIR/images, beside the lists of its splits.
void WarnOfListsBeside(const std::string& path, OpenedData& data) {
  const std::string parent(DirectoryOf(path));
  std::vector<TableFile> lists = FindTables(parent, {parent});
  std::erase_if(lists, [&](const TableFile& list) {
    return !IsStorageName(BaseName(path)) && !absl::StartsWith(BaseName(list.path), BaseName(path));
  });
  for (const TableFile& train : lists) {
    for (const TableFile& test : lists) {
      if (train.split != SplitWord::kTrain ||
          !AreSplitPair(BaseName(train.path), BaseName(test.path)))
        continue;
      return WarnOfData(
          data, absl::StrCat(test.path, " is not used; a share of ", path, " is held out instead"),
          absl::StrCat("set data.path to ", train.path, " to use it"));
    }
  }
}

// Names of the classes that have samples by the counts `before`, and none in `set`.
std::vector<std::string> LostClasses(const std::vector<int64_t>& before, const Dataset& set) {
  const std::vector<int64_t> after = CountLabels(set);
  std::vector<std::string> lost;
  for (size_t label = 0; label < before.size(); ++label) {
    if (before[label] == 0 || after[label] > 0) continue;
    lost.push_back(LabelName(set, static_cast<int32_t>(label)));
  }
  return lost;
}

int64_t ClassesPresent(const std::vector<int64_t>& counts) {
  return absl::c_count_if(counts, [](int64_t count) { return count > 0; });
}

// Both of these add what decides their choice of samples to `choice`.
absl::Status HoldOut(const DataSpec& spec, uint64_t seed, OpenedData& data, std::string& choice) {
  const int64_t size = data.train->size();
  if (!(spec.holdout > 0 && spec.holdout < 1) || size < 2) {
    return absl::InvalidArgumentError(absl::StrCat(DisplayPath(spec.path),
                                                   ": has no test split, and data.holdout ",
                                                   spec.holdout, " of ", size,
                                                   " sample(s) cannot be held out; that takes a "
                                                   "share between 0 and 1 and at least 2 samples"));
  }
  const std::vector<int64_t> counts = CountLabels(*data.train);
  // Every class stays in the training split, unless that would leave nothing to hold out.
  const int64_t share = std::llround(spec.holdout * static_cast<double>(size));
  const int64_t kept = std::min(std::max(size - share, ClassesPresent(counts)), size - 1);
  std::vector<bool> chosen = DrawStratified(*data.train, kept, Rng(seed, "data/holdout"));
  const std::shared_ptr<const Dataset> all =
      std::exchange(data.train, SubsetOf(data.train, chosen));
  chosen.flip();
  data.test = SubsetOf(all, chosen);
  data.held_out = true;
  if (const std::vector<std::string> lost = LostClasses(counts, *data.train); !lost.empty()) {
    data.warnings.push_back({"spec.data.holdout",
                             absl::StrCat("the only sample of class ", lost.front(),
                                          " is held out, so the class is not trained"),
                             "add samples, or a test split"});
  }
  absl::StrAppend(&choice, " holdout ", size - kept, " ", seed);
  return absl::OkStatus();
}

void ApplyLimit(const DataSpec& spec, bool stratified, uint64_t seed, Split split, OpenedData& data,
                std::string& choice) {
  const bool train = split == Split::kTrain;
  const std::string field = train ? "limit_train" : "limit_test";
  const int64_t limit = train ? spec.limit_train : spec.limit_test;
  std::shared_ptr<const Dataset>& set = train ? data.train : data.test;
  // Synthetic samples beyond the limit may never have been made; they are of any class.
  const bool unmade = data.format == "synthetic" && !stratified;
  if (limit == 0 || limit >= (!unmade ? set->size()
                              : train ? spec.train_samples
                                      : spec.test_samples)) {
    return;
  }
  std::vector<int64_t> before(static_cast<size_t>(set->classes), 1);
  if (!unmade) {
    before = CountLabels(*set);
    set = SubsetOf(set, stratified ? DrawStratified(*set, limit, Rng(seed, "data/" + field))
                                   : std::vector<bool>(static_cast<size_t>(limit), true));
  }
  absl::StrAppend(&choice, " ", field, " ", limit, stratified ? absl::StrCat(" ", seed) : "");

  const std::vector<std::string> missing = LostClasses(before, *set);
  if (missing.empty()) return;
  const int64_t classes = ClassesPresent(before);
  data.warnings.push_back(
      {"spec.data." + field,
       absl::StrCat(field, " keeps ", stratified ? "" : "the first ", limit,
                    " samples, which leaves out ", missing.size(), " of ", classes,
                    " classes: ", FirstNames(missing, 10)),
       absl::StrCat("data.subset: stratified keeps every class in proportion",
                    limit < classes ? absl::StrCat(" if the limit is at least ", classes) : "")});
}

void WarnOfPixelScale(const DataSpec& spec, OpenedData& data) {
  const auto above_one = [](const std::vector<double>& values) {
    return absl::c_any_of(values, [](double value) { return value > 1; });
  };
  if (data.train->encoding == RecordEncoding::kFloats || !above_one(spec.mean)) return;
  data.warnings.push_back(
      {"spec.data.mean",
       "data.mean is above 1, but pixels are scaled to 0..1 before it is subtracted",
       absl::StrCat("divide data.mean", above_one(spec.stddev) ? " and data.stddev" : "",
                    " by 255")});
}

absl::Status WarnOfImageSize(const DataSpec& spec, OpenedData& data) {
  const TransformSpec transform = WithPreset(spec).transform;
  if (data.train->encoding != RecordEncoding::kImage || !transform.resize.empty() ||
      !transform.center_crop.empty() || !transform.random_resized_crop.empty() ||
      !transform.random_crop.empty()) {
    return absl::OkStatus();
  }
  const SampleShape used = data.train->shape;
  for (const Dataset* set : {data.train.get(), data.test.get()}) {
    if (set == nullptr) continue;
    GG_ASSIGN_OR_RETURN(const std::vector<SampleShape> shapes, ProbeImageShapes(*set));
    const auto other = absl::c_find_if(shapes, [&](const SampleShape& s) { return s != used; });
    if (other == shapes.end()) continue;
    data.warnings.push_back(
        {"spec.data.transform",
         absl::StrCat("some images have another size, such as ", other->height, " x ", other->width,
                      ", and the job names no resize or crop, so all are scaled to ", used.height,
                      " x ", used.width, " (height x width)"),
         "set data.transform.resize and center_crop, or data.transform.preset: imagenet"});
    break;
  }
  return absl::OkStatus();
}

// Released checkpoints and workers carry this value, so it must never change.
absl::StatusOr<uint64_t> PixelFingerprint(const OpenedData& data, const OpenOptions& options) {
  Hasher hash;
  std::vector<uint8_t> record;
  for (const Dataset* set : {data.train.get(), data.test.get()}) {
    for (const int64_t number :
         {set->shape.channels, set->shape.height, set->shape.width, set->classes, set->size()}) {
      hash.AddBytes(ObjectBytes(number));
    }
    for (int64_t i = 0; i < set->size(); ++i) hash.AddBytes(ObjectBytes(set->label(i)));
    hash.AddNumber(static_cast<uint64_t>(set->size()) * set->shape.bytes());
    for (int64_t i = 0; i < set->size(); ++i) {
      if (i % 256 == 0) GG_RETURN_IF_ERROR(options.may_continue());
      if (const absl::Status read = set->Read(i, record); !read.ok()) {
        return Annotate(read, set->Name(i));
      }
      hash.AddBytes(record);
    }
  }
  return hash.value();
}

// data.fingerprint stands for the versions of the files. The cached file is the value and its hash.
absl::StatusOr<uint64_t> CachedPixelFingerprint(const OpenedData& data, const std::string& path,
                                                const std::string& choice,
                                                const OpenOptions& options) {
  uint64_t words[2] = {};
  const auto make = [&](AppendBytes append) -> absl::Status {
    GG_ASSIGN_OR_RETURN(words[0], PixelFingerprint(data, options));
    words[1] = Hasher().AddNumber(words[0]).value();
    return append(ObjectBytes(words));
  };
  const auto usable = [&](const DataFile& file) {
    return file.ReadAt(0, {reinterpret_cast<uint8_t*>(words), sizeof(words)}).ok() &&
           words[1] == Hasher().AddNumber(words[0]).value();
  };
  const std::string key =
      absl::StrCat("fingerprint ", data.format, " ", data.train->classes,
                   data.train->targets > 0 ? data.task : "", choice, " of ", CanonicalPath(path));
  GG_RETURN_IF_ERROR(
      CachedFile(options, key, absl::StrCat(data.fingerprint), make, usable).status());
  return words[0];
}

// Before a share is held out, and before the limits.
absl::Status CheckWhole(const DataSpec& spec, const Sighting& set, OpenedData& data,
                        const OpenOptions& options) {
  if (!options.only_evaluates) CheckClassesAndLabels(data);
  // Otherwise the first bad record fails the job.
  if (spec.bad_records == "skip" && data.train->encoding == RecordEncoding::kImage) {
    GG_ASSIGN_OR_RETURN(const auto readable, ProbeImageShapes(*data.train));
    GG_RETURN_IF_ERROR(
        RefuseSmallRemainder(DisplayPath(spec.path), std::ssize(readable),
                             std::min(data.train->size(), kProbedImages) - std::ssize(readable),
                             "they cannot be read; `ggctl data inspect DIR` lists them",
                             "of the images that were tried"));
  }
  std::error_code ignored;
  if (!std::filesystem::is_directory(spec.path, ignored)) return absl::OkStatus();
  return CountUnusedFiles(spec.path, set.path, data, options);
}

absl::StatusOr<OpenedData> OpenSet(const DataSpec& spec, const Sighting& set,
                                   const OpenOptions& options) {
  const Format& format = *FormatNamed(set.format);
  if (!spec.test_path.empty() && !format.takes_test_path) {
    return absl::InvalidArgumentError(absl::StrCat(
        "data.test_path is for image-folder, webdataset, csv and parquet, but the data has format ",
        format.name, "; remove it, and keep both splits under data.path"));
  }
  GG_ASSIGN_OR_RETURN(OpenedData data, format.open(spec, set, options));
  data.format = set.format;
  if (!spec.answer_columns.empty() && data.answer_columns.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat(DisplayPath(set.path), ": the answers come from no table with the column(s) ",
                     FirstNames(spec.answer_columns, 8),
                     "; correct data.answer_columns, or set data.path to the table"));
  }
  if (!spec.split_column.empty() && data.split_column.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        DisplayPath(set.path), ": the split comes from no table of images with the column ",
        spec.split_column, "; correct or remove data.split_column"));
  }
  // The other readers know only classes.
  if (data.task.empty())
    GG_RETURN_IF_ERROR(
        Annotate(SettleTaskOfClasses(spec, {}, options, data), DisplayPath(set.path)));
  return data;
}

// A table that names none of the images near it may hold the samples itself; `set` then becomes it.
absl::StatusOr<OpenedData> OpenSetOrItsTable(const DataSpec& spec, Sighting& set,
                                             const OpenOptions& options) {
  absl::StatusOr<OpenedData> data = OpenSet(spec, set, options);
  const bool by_table = set.format == "image-folder" &&
                        (set.evidence == Sighting::Evidence::kTables || TableAt(spec.path));
  if (!absl::IsNotFound(data.status()) || spec.format != "auto" || !by_table) return data;
  const absl::StatusOr<Sighting> table = DiscoverTable(spec, options);
  if (!table.ok()) return data;
  set = *table;
  absl::StatusOr<OpenedData> samples = OpenSet(spec, set, options);
  if (samples.ok()) return samples;
  return WithMessage(data.status(), absl::StrCat(data.status().message(), ". As format ",
                                                 set.format, ": ", samples.status().message()));
}

absl::StatusOr<OpenedData> FindAndOpen(DataSpec spec, const OpenOptions& options) {
  // Paths are compared as text.
  for (std::string* const path : {&spec.path, &spec.test_path}) {
    if (path->empty() || HasScheme(*path)) continue;
    std::error_code ignored;
    *path = std::filesystem::absolute(*path, ignored);
    while (path->size() > 1 && path->back() == '/') path->pop_back();
  }
  GG_RETURN_IF_ERROR(CheckDataFields(spec));
  const bool synthetic = spec.format == "synthetic";
  Sighting set = {spec.format, spec.path};
  if (!synthetic) {
    GG_ASSIGN_OR_RETURN(set, DiscoverData(spec, options));
  }
  GG_ASSIGN_OR_RETURN(OpenedData data, OpenSetOrItsTable(spec, set, options));
  const Format& format = *FormatNamed(set.format);
  if (data.test != nullptr && data.test->shape != data.train->shape) {
    return absl::InvalidArgumentError(absl::StrCat(
        DisplayPath(set.path), ": training samples are ", ShapeText(data.train->shape),
        ", but test samples are ", ShapeText(data.test->shape), "; use the two splits of one set"));
  }
  if (spec.classes != DataSpec().classes && spec.classes != data.train->classes) {
    data.warnings.push_back({"spec.data.classes",
                             absl::StrCat("data.classes is ", spec.classes, " and is ignored: the ",
                                          format.name, " data has ", data.train->classes),
                             "remove data.classes, or check data.path"});
  }
  if (!synthetic) GG_RETURN_IF_ERROR(CheckWhole(spec, set, data, options));
  WarnOfPixelScale(spec, data);
  GG_RETURN_IF_ERROR(WarnOfImageSize(spec, data));

  std::string choice;
  if (data.test == nullptr) {
    GG_RETURN_IF_ERROR(HoldOut(spec, options.seed, data, choice));
    WarnOfTestSibling(set.path, format, data);
    if (data.class_root == spec.path) WarnOfListsBeside(spec.path, data);
  }
  if (!synthetic)
    GG_RETURN_IF_ERROR(CheckRecords(data, IsUrl(spec.path) || IsUrl(spec.test_path), options));
  if (data.task == "labels") data.binary_targets = true;
  const bool stratified = spec.subset == "auto" ? !format.hashed_whole : spec.subset != "first";
  for (const Split split : {Split::kTrain, Split::kTest}) {
    ApplyLimit(spec, stratified, options.seed, split, data, choice);
  }
  if (synthetic) {
    GG_ASSIGN_OR_RETURN(data.fingerprint, PixelFingerprint(data, options));
  } else if (format.hashed_whole) {
    GG_ASSIGN_OR_RETURN(data.fingerprint, CachedPixelFingerprint(data, set.path, choice, options));
  } else if (!choice.empty()) {
    data.fingerprint = Hasher().AddNumber(data.fingerprint).AddText(choice).value();
  }
  return data;
}

// A job of release 0.6.0 names no columns, and has skipped the rows of a Parquet table whose class
// is a word such as NA. It resumes without them. A worker that joins has no checkpoint by which to
// tell a new job from such a one, so a new job must name its answer if that makes a difference.
absl::StatusOr<OpenedData> OpenAsTrained(const DataSpec& spec, OpenOptions options) {
  absl::StatusOr<OpenedData> data = FindAndOpen(spec, options);
  if (options.guess_task || options.only_evaluates || !spec.answer_columns.empty()) return data;
  const bool may_differ =
      data.ok() ? data->format == "parquet" && data->fingerprint != options.stored_fingerprint
                : options.resumes && absl::IsInvalidArgument(data.status());
  if (!may_differ || (spec.bad_records != "skip" && options.stored_fingerprint == 0)) return data;
  options.na_is_missing = true;
  absl::StatusOr<OpenedData> without = FindAndOpen(spec, options);
  if (!without.ok() || (data.ok() && without->fingerprint == data->fingerprint)) return data;
  if (options.resumes) return without;
  return absl::InvalidArgumentError(
      absl::StrCat(DisplayPath(spec.path),
                   ": has cells such as NA, which only a job that names its answer takes ",
                   "for values; set data.answer_columns: [", FirstNames(data->answer_columns, 32),
                   "], or store null in them to skip their rows"));
}

}  // namespace

absl::StatusOr<OpenedData> OpenData(const DataSpec& spec, const OpenOptions& options) {
  // Readers add context to errors, but the caller gets its own back as it gave it.
  absl::Status stopped;
  OpenOptions watched = options;
  const auto may_continue = [&] {
    if (stopped.ok()) stopped = options.may_continue();
    return stopped;
  };
  watched.may_continue = may_continue;
  watched.encoding = spec.encoding;
  absl::StatusOr<OpenedData> data;
  try {
    data = OpenAsTrained(spec, watched);
  } catch (const std::bad_alloc&) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "data of format ", spec.format,
        ": not enough memory to hold all samples; set data.limit_train and data.limit_test"));
  }
  GG_RETURN_IF_ERROR(stopped);
  if (!data.ok()) return absl::Status(data.status().code(), PrintableText(data.status().message()));
  for (DataWarning& warning : data->warnings) {
    warning.message = PrintableText(warning.message);
    warning.remedy = PrintableText(warning.remedy);
  }
  for (SkippedFile& file : data->skipped)
    file = {PrintableText(file.name), PrintableText(file.reason)};
  data->task_reason = PrintableText(data->task_reason);
  data->sources = data->reported = data->class_subdirectories = {};
  return data;
}

}  // namespace gg
