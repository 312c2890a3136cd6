// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/table/table_folder.h"

#include <sys/stat.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/class_targets.h"
#include "worker/data/formats/label_lists.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/table/labelling.h"
#include "worker/data/formats/table/table_files.h"

namespace gg {
namespace {

// Change it with the rules of this directory, so that cached results are made again.
constexpr absl::string_view kTableRulesVersion = "4";
// A smaller file cannot name a hundredth of the images, and is not worth a second walk.
constexpr int64_t kMaxImagesPerTableByte = 20;

// An index's only note, as CBOR because names are any bytes.
struct SplitNote {
  std::string root, split_column;
  std::vector<std::string> classes, tables, columns, answer_columns;
  std::vector<int64_t> class_ends;
  std::vector<std::pair<std::string, std::string>> warnings;
  int64_t skipped_count = 0;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(SplitNote, root, classes, tables, columns, class_ends, warnings,
                                 skipped_count, answer_columns, split_column)
};

class TableFolder {
 public:
  TableFolder(const DataSpec& spec, const ImageFolderPaths& paths, RowAnswers answers,
              bool reads_names, const OpenOptions& options)
      : spec_(spec),
        paths_(paths),
        answers_(answers),
        rules_{.encoding = spec.encoding,
               .answer_columns = spec.answer_columns,
               .split_column = spec.split_column,
               .reads_names = reads_names,
               .one_hot = spec.task == "classes"},
        options_(options),
        top_(DirectoryOfData(spec.path)) {}

  // The columns whose cells are the names of the classes; known after Open.
  const std::vector<std::string>& columns() const { return columns_; }

  // Each different answer is a class.
  absl::StatusOr<FoundData> Open() {
    GG_RETURN_IF_ERROR(ListTables());
    for (TableFile& table : request_.tables) {
      table.answers = answers_;
      table.rules = rules_;
    }
    if (request_.tables.empty()) return OpenImageFolder(paths_, options_);
    GG_RETURN_IF_ERROR(IndexRoots());
    FoundData found;
    GG_ASSIGN_OR_RETURN(ClassTree train, CachedSplit(Split::kTrain, found));
    if (train.classes.empty()) {
      absl::StatusOr<FoundData> plain = OpenImageFolder(paths_, options_);
      if (plain.ok()) absl::c_move(found.warnings, std::back_inserter(plain->warnings));
      if (!absl::IsInvalidArgument(plain.status()) || found.warnings.empty()) return plain;
      const DataWarning& table = found.warnings.front();
      return Annotate(plain.status(), absl::StrCat(table.message, table.remedy.empty() ? "" : "; ",
                                                   table.remedy, ". With the directories"));
    }
    GG_ASSIGN_OR_RETURN(ClassTree test, CachedSplit(Split::kTest, found));
    std::vector<std::string> classes = train.classes;
    const std::set known(classes.begin(), classes.end());
    absl::c_copy_if(test.classes, std::back_inserter(classes),
                    [&](const std::string& name) { return !known.contains(name); });
    for (const ClassTree& root : roots_) found.sources.push_back(root.root);
    GG_RETURN_IF_ERROR(SetImageSplits(std::move(train), std::move(test), classes, found));
    return found;
  }

 private:
  absl::Status ListTables() {
    if (const auto table = TableAt(spec_.path)) {
      request_.tables.push_back({table->file, table->column,
                                 std::min(SplitOfTable(BaseName(table->file)), SplitWord::kTrain),
                                 true});
    }
    if (const auto table = TableAt(spec_.test_path)) {
      request_.tables.push_back({table->file, table->column, SplitWord::kTest, true});
    } else {
      request_.test_directory = spec_.test_path;
    }
    std::vector<TableFile> found = FindTables(top_, paths_.searched);
    if (!request_.test_directory.empty() && !IsWithin(spec_.test_path, top_)) {
      for (const TableFile& file : FindTables(spec_.test_path, {spec_.test_path})) {
        found.push_back({.path = file.path, .split = SplitWord::kTest});
      }
    }
    if (found.empty() && request_.tables.empty()) return absl::OkStatus();
    if (!paths_.train.empty()) {
      GG_ASSIGN_OR_RETURN(tree_, IndexClassTree(paths_.train, options_));
      request_.plausible_classes = tree_.classes.size() >= 2 && !WhyNotClasses(tree_.classes) &&
                                   tree_.loose_images <= tree_.index->size();
    }
    const int64_t min_bytes =
        request_.plausible_classes ? tree_.index->size() / kMaxImagesPerTableByte : 0;
    for (TableFile& file : found) {
      struct stat info {};
      if ((stat(file.path.c_str(), &info) != 0 || info.st_size >= min_bytes) &&
          absl::c_none_of(request_.tables,
                          [&](const TableFile& f) { return f.path == file.path; })) {
        request_.tables.push_back(std::move(file));
      }
    }
    return absl::OkStatus();
  }

  absl::Status IndexRoots() {
    GG_ASSIGN_OR_RETURN(roots_.emplace_back(), IndexAllImages(top_, options_));
    const std::string tests = DirectoryOfData(spec_.test_path);
    if (!tests.empty() && !IsWithin(tests, top_)) {
      GG_ASSIGN_OR_RETURN(roots_.emplace_back(), IndexAllImages(tests, options_));
    }
    for (const ClassTree& root : roots_) {
      absl::StrAppend(&version_, " ", root.index->checksum(), " ", root.index->skipped_count());
    }
    for (const TableFile& file : request_.tables) {
      struct stat info {};
      if (stat(file.path.c_str(), &info) == 0) AwaitStableVersion(info);
      absl::StrAppend(&version_, "\n", file.path, " ", FileVersion(info));
    }
    return absl::OkStatus();
  }

  // The class and the split that a directory stands for.
  std::pair<absl::string_view, SplitWord> MeaningOf(absl::string_view directory,
                                                    absl::string_view root) const {
    absl::string_view name;
    std::vector<std::string> splits = paths_.tests;
    if (!paths_.train.empty()) splits.push_back(paths_.train);
    for (const std::string& split : splits) {
      if (!IsWithin(directory, split)) continue;
      const absl::string_view below = PathBelow(split, directory);
      const auto known = absl::c_lower_bound(tree_.classes, below.substr(0, below.find('/')));
      if (known != tree_.classes.end() && IsWithin(below, *known)) name = *known;
      if (split != paths_.train && paths_.test_required) return {name, SplitWord::kTest};
      if (request_.plausible_classes) directory = split;  // a class may be called "train"
      break;
    }
    return {name, LastSplitWord(PathBelow(root, directory))};
  }

  absl::Status Label() {
    std::vector<NamedImage> all;
    for (const ClassTree& root : roots_) {
      std::pair<absl::string_view, SplitWord> meaning;
      for (int64_t i = 0; i < root.index->size(); ++i) {
        std::string path = PathIn(root.root, root.index->entry(i).name);
        if (root.root != top_ && IsWithin(path, top_)) continue;
        if (all.empty() || DirectoryOf(all.back().path) != DirectoryOf(path)) {
          GG_RETURN_IF_ERROR(options_.may_continue());
          meaning = MeaningOf(DirectoryOf(path), root.root);
        }
        request_.directory_classes.push_back(meaning.first);
        all.push_back({std::move(path), meaning.second});
      }
    }
    GG_ASSIGN_OR_RETURN(labelling_, LabelImages(request_, images_.emplace(std::move(all))));
    FoundData& report = labelling_.report;
    const ClassTree& root = roots_.front();
    const int64_t count =
        report.skipped_count + root.index->skipped_count() -
        absl::c_count_if(labelling_.tables, [&](const auto& t) { return IsWithin(t, top_); });
    for (const SkippedFile& file : root.index->skipped()) {
      const std::string path = PathIn(top_, file.name);
      if (!absl::c_linear_search(labelling_.tables, path)) NoteSkipped(report, path, file.reason);
    }
    report.skipped_count = count;
    return absl::OkStatus();
  }

  absl::Status WriteSplit(Split split, IndexBuilder& builder) {
    if (!images_) GG_RETURN_IF_ERROR(Label());
    auto& samples = split == Split::kTrain ? labelling_.train : labelling_.test;
    const bool numbers = !labelling_.by_directory;
    absl::c_stable_sort(samples, [&](const auto& a, const auto& b) {
      return numbers ? PrecedesAsLabel(a.label, b.label) : a.label < b.label;
    });
    // Names below the deepest common directory, so that the way to the data does not count.
    SplitNote note;
    for (const auto& sample : samples) {
      const std::string& path = (*images_)[sample.image].path;
      if (&sample == samples.data()) note.root = std::string(DirectoryOf(path));
      while (!IsWithin(path, note.root)) note.root = std::string(DirectoryOf(note.root));
    }
    for (const auto& [label, image] : samples) {
      if (note.classes.empty() || note.classes.back() != label) {
        note.classes.push_back(label);
        note.class_ends.push_back(note.class_ends.empty() ? 0 : note.class_ends.back());
      }
      ++note.class_ends.back();
      builder.Add({.name = PathBelow(note.root, (*images_)[image].path),
                   .label = static_cast<int32_t>(note.classes.size() - 1)});
    }
    if (split == Split::kTrain) {
      const FoundData& report = labelling_.report;
      for (const SkippedFile& file : report.skipped) builder.Skip(file.name, file.reason);
      for (const DataWarning& w : report.warnings) note.warnings.emplace_back(w.message, w.remedy);
      note.skipped_count = report.skipped_count;
      note.tables = report.tables;
      note.columns = labelling_.columns;
      note.answer_columns = report.answer_columns;
      note.split_column = report.split_column;
    }
    const std::vector<uint8_t> bytes = nlohmann::json::to_cbor(note);
    builder.SetNotes({std::string(bytes.begin(), bytes.end())});
    return absl::OkStatus();
  }

  absl::StatusOr<ClassTree> CachedSplit(Split split, FoundData& found) {
    ClassTree tree;
    const std::string key =
        absl::StrCat("tables ", split == Split::kTrain, " ", spec_.path, "\n", spec_.test_path,
                     "\n", paths_.train, "\n", static_cast<int>(answers_), rules_.reads_names,
                     rules_.one_hot, "\n", rules_.encoding, "\n", rules_.split_column, "\n",
                     absl::StrJoin(rules_.answer_columns, "\n"));
    GG_ASSIGN_OR_RETURN(tree.index,
                        RecordIndex::Cached(options_, key, version_, [&](IndexBuilder& builder) {
                          return WriteSplit(split, builder);
                        }));
    auto note = nlohmann::json::from_cbor(tree.index->notes().front()).get<SplitNote>();
    tree.root = note.root;
    tree.classes = std::move(note.classes);
    tree.class_ends = std::move(note.class_ends);
    for (auto& [message, remedy] : note.warnings)
      found.warnings.push_back({"spec.data.path", message, remedy});
    absl::c_copy(tree.index->skipped(), std::back_inserter(found.skipped));
    found.skipped_count += note.skipped_count;
    if (split == Split::kTrain) {
      found.answer_columns = note.answer_columns;
      found.split_column = note.split_column;
    }
    for (const std::string& table : note.tables) found.tables.push_back(PrintableText(table));
    for (const std::string& column : note.columns) columns_.push_back(PrintableText(column));
    return tree;
  }

  const DataSpec& spec_;
  const ImageFolderPaths& paths_;
  const RowAnswers answers_;
  const TableRules rules_;
  const OpenOptions& options_;
  const std::string top_;
  ClassTree tree_;  // of the training split's class directories
  std::vector<ClassTree>
      roots_;  // all images of data.path, and of data.test_path if it lies outside
  std::string version_{kTableRulesVersion};
  LabellingRequest request_;
  std::optional<ImageNames> images_;  // set once the tables have been read
  Labelling labelling_;
  std::vector<std::string> columns_;
};

absl::StatusOr<FoundData> OpenImagesAs(RowAnswers answers, bool reads_names, const DataSpec& spec,
                                       const ImageFolderPaths& paths, const OpenOptions& options) {
  TableFolder folder(spec, paths, answers, reads_names, options);
  GG_ASSIGN_OR_RETURN(FoundData found, folder.Open());
  const ClassOrigin origin = {.columns = folder.columns(),
                              .released = answers == RowAnswers::kOneClass};
  GG_RETURN_IF_ERROR(Annotate(SettleTaskOfClasses(spec, origin, options, found), spec.path));
  return found;
}

absl::StatusOr<FoundData> OpenImagesForTask(bool reads_names, const DataSpec& spec,
                                            const ImageFolderPaths& paths,
                                            const OpenOptions& options) {
  if (spec.task == "labels")
    return OpenImagesAs(RowAnswers::kLabels, reads_names, spec, paths, options);
  if (spec.task == "numbers")
    return OpenImagesAs(RowAnswers::kAny, reads_names, spec, paths, options);
  // Classes come first, because other answers change which of several tables counts.
  absl::StatusOr<FoundData> found =
      OpenImagesAs(RowAnswers::kOneClass, reads_names, spec, paths, options);
  if (spec.task == "classes") return found;
  if (absl::IsInvalidArgument(found.status())) {
    absl::StatusOr<FoundData> other =
        OpenImagesAs(RowAnswers::kAny, reads_names, spec, paths, options);
    if (other.ok() && other->task == "classes") return found;  // numbers with a word among them
    found = std::move(other);
  }
  // Only now is it known that an empty cell or a second row of an image means something.
  const bool loss_takes_labels = options.float_targets && !options.squared_error;
  if (found.ok() ? found->task != "labels"
                 : !loss_takes_labels || !absl::IsInvalidArgument(found.status())) {
    return found;
  }
  DataSpec labelled = spec;
  labelled.task = "labels";
  GG_ASSIGN_OR_RETURN(FoundData labels,
                      OpenImagesAs(RowAnswers::kLabels, reads_names, labelled, paths, options));
  labels.task_reason = found.ok() ? found->task_reason : "the table gives an image several labels";
  labels.task_is_ambiguous = found.ok() && found->task_is_ambiguous;
  return labels;
}

}  // namespace

absl::StatusOr<FoundData> OpenImagesWithTables(const DataSpec& spec, const ImageFolderPaths& paths,
                                               const OpenOptions& options) {
  const bool reads_names =
      spec.answer_columns.empty() || options.guess_task || options.only_evaluates;
  GG_ASSIGN_OR_RETURN(FoundData found, OpenImagesForTask(reads_names, spec, paths, options));
  if (!reads_names || !options.starts_job() || found.tables.empty()) return found;
  const absl::StatusOr<FoundData> nameless = OpenImagesForTask(false, spec, paths, options);
  if (nameless.ok() && nameless->fingerprint == found.fingerprint) return found;
  return RefuseOpenColumns(spec.path, found);
}

}  // namespace gg
