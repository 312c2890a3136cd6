// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/split_files.h"

#include <filesystem>
#include <map>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/shard_count.h"

namespace gg {
namespace {

using SheetFiles = std::vector<SheetFile>;

absl::string_view StemOfTable(absl::string_view path) {
  const absl::string_view name = BaseName(path);
  return name.substr(0, name.rfind('.'));
}

SheetFile TableFileAt(std::string path, TableKind kind, SplitWord of_directory) {
  const SplitWord own = LastSplitWord(StemOfTable(path));
  return {std::move(path), own != SplitWord::kNone ? own : of_directory,
          kind == TableKind::kParquet};
}

// What the shards of one split share: "train-00001-of-00004", "part-7" and "0000" without numbers.
std::string ShardFamilyOf(const SheetFile& file) {
  const absl::string_view stem = StemOfTable(file.path);
  const size_t number = stem.find_first_of("0123456789");
  if (!file.converted || number == stem.npos) return file.path;
  return absl::StrCat(DirectoryOf(file.path), "/", stem.substr(0, number), "*",
                      static_cast<int>(file.split));
}

SheetFiles FilesWhere(const SheetFiles& files, absl::FunctionRef<bool(const SheetFile&)> holds) {
  SheetFiles chosen;
  absl::c_copy_if(files, std::back_inserter(chosen), holds);
  return chosen;
}

// `files` if they are one file, or the shards of one split.
absl::StatusOr<SheetFiles> OnlyFamily(SheetFiles files, const std::string& directory,
                                      absl::string_view field) {
  std::set<std::string> families;
  std::vector<std::string> names;
  for (const SheetFile& file : files) {
    if (families.insert(ShardFamilyOf(file)).second)
      names.emplace_back(PathBelow(directory, file.path));
  }
  if (names.size() == 1) return files;
  if (names.empty())
    return absl::NotFoundError(
        absl::StrCat(directory, ": holds no such table; set ", field, " to one"));
  return absl::InvalidArgumentError(
      absl::StrCat(directory, ": holds several tables: ", FirstNames(names, 8), "; set ", field,
                   " to the one that you mean; if one has the answers of another, join them first",
                   files[0].converted ? "" : " (paste -d, INPUTS ANSWERS > train.csv)"));
}

// The file or directory that a job's path names.
struct NamedTables {
  SheetFiles own;     // one split
  SheetFiles nearby;  // all in its directory
  std::string column;
  bool is_directory = false;
};

absl::StatusOr<NamedTables> TablesAt(const std::string& path, TableKind kind, Split split) {
  NamedTables named;
  std::error_code ignored;
  named.is_directory = std::filesystem::is_directory(path, ignored);
  if (named.is_directory) {
    named.nearby = ListTableFiles(path, kind);
    SheetFiles wanted = FilesWhere(named.nearby, [&](const SheetFile& file) {
      return split == Split::kTrain ? file.split == SplitWord::kTrain : IsEvaluation(file.split);
    });
    if (wanted.empty())
      wanted =
          FilesWhere(named.nearby, [](const auto& file) { return file.split == SplitWord::kNone; });
    GG_ASSIGN_OR_RETURN(named.own,
                        OnlyFamily(wanted.empty() ? named.nearby : wanted, path,
                                   split == Split::kTrain ? "data.path" : "data.test_path"));
    return named;
  }
  const TablePath table = TableAt(path).value_or(TablePath{path, "", ""});
  const SheetFile file = TableFileAt(table.file, kind, SplitWord::kNone);
  named.column = table.column;
  named.nearby = ListTableFiles(std::string(DirectoryOf(file.path)), kind);
  named.own = FilesWhere(named.nearby, [&](const SheetFile& other) {
    return ShardFamilyOf(other) == ShardFamilyOf(file);
  });
  // sales_2023 and sales_2024 are two tables, if the job names one of them.
  const absl::string_view stem = StemOfTable(file.path);
  const bool shard = IsDigits(stem) || HasWord(stem, {"of", "part", "train", "test", "validation"});
  if (named.own.empty() || !shard) named.own = {file};
  return named;
}

// The test and the validation files that belong to the training files.
absl::StatusOr<SheetFiles> PartnersOf(const NamedTables& train) {
  const SheetFile& first = train.own[0];
  SheetFiles partners;
  if (IsEvaluation(first.split)) return partners;
  const auto is_pair = [&](const SheetFile& file) {
    const auto name = [](const SheetFile& of) {
      const absl::string_view stem = StemOfTable(of.path);
      return stem.substr(0, of.converted ? stem.find("-0") : stem.npos);
    };
    return AreSplitPair(name(first), name(file));
  };
  for (const SplitWord split : {SplitWord::kValidation, SplitWord::kTest}) {
    const SheetFiles all =
        FilesWhere(train.nearby, [&](const auto& f) { return f.split == split; });
    SheetFiles files = FilesWhere(all, is_pair);
    if (files.empty() && train.is_directory) files = all;
    if (files.empty()) continue;
    const std::string directory(DirectoryOf(files[0].path));
    GG_ASSIGN_OR_RETURN(files, OnlyFamily(files, directory, "data.test_path"));
    absl::c_copy(files, std::back_inserter(partners));
  }
  return partners;
}

absl::StatusOr<SplitFiles> IfComplete(SplitFiles found) {
  std::map<SplitWord, std::vector<std::string>> shards;
  for (const SheetFile& file : found.files) {
    if (file.converted) shards[file.split].push_back(file.path);
  }
  for (const auto& [split, paths] : shards)
    GG_RETURN_IF_ERROR(CheckShardCount(paths, "remove -of-N from the names of these"));
  return found;
}

}  // namespace

std::vector<SheetFile> ListTableFiles(const std::string& directory, TableKind kind) {
  SheetFiles files;
  const auto add = [&](const std::string& path, SplitWord split) {
    const Listing listing = ListDirectory(path, ListingExtent::kWhole).value_or(Listing());
    for (const std::string& name : listing.files) {
      const bool fits = kind == TableKind::kCsv ? HasEnding(name, {".csv", ".tsv"})
                                                : HasEnding(name, {".parquet"});
      if (fits && !HasWord(name, {"submission", "samplesubmission", "predictions"}))
        files.push_back(TableFileAt(PathIn(path, name), kind, split));
    }
    return listing.directories;
  };
  for (const std::string& name : add(directory, SplitWord::kNone)) {
    if (SplitNamed(name) && IsStorageName(name)) add(PathIn(directory, name), LastSplitWord(name));
  }
  return files;
}

absl::StatusOr<SplitFiles> FindSplitFiles(const DataSpec& spec, TableKind kind,
                                          const OpenOptions& options) {
  if (IsUrl(spec.test_path))
    return absl::InvalidArgumentError(
        "data.test_path is a URL, but tables must be local; download it");
  GG_ASSIGN_OR_RETURN(const NamedTables train, TablesAt(spec.path, kind, Split::kTrain));
  SplitFiles found = {.files = train.own, .column = train.column, .warnings = {}};
  for (SheetFile& file : found.files) file.split = SplitWord::kTrain;
  if (options.only_evaluates && !train.is_directory) return found;
  if (train.is_directory && IsEvaluation(train.own[0].split) && !options.only_evaluates) {
    found.warnings.push_back({"spec.data.path",
                              train.own[0].path + ": is named as test data, and is trained on",
                              "name the directory or file that holds the training samples"});
  }
  if (spec.test_path.empty()) {
    GG_ASSIGN_OR_RETURN(const SheetFiles partners, PartnersOf(train));
    absl::c_copy(partners, std::back_inserter(found.files));
    return IfComplete(std::move(found));
  }
  GG_ASSIGN_OR_RETURN(NamedTables test, TablesAt(spec.test_path, kind, Split::kTest));
  if (found.column.empty()) found.column = test.column;
  for (SheetFile& file : test.own) {
    file.split = SplitWord::kTest;
    found.files.push_back(std::move(file));
  }
  return IfComplete(std::move(found));
}

}  // namespace gg
