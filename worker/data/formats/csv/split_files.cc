// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/split_files.h"

#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/first_names.h"
#include "core/status.h"
#include "core/utf8.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/shard_count.h"

namespace gg {
namespace {

using SheetFiles = std::vector<SheetFile>;
using Partition = std::pair<std::string, std::string>;

// Ends a cycle of links.
constexpr int kMaxPartitionDepth = 8;

absl::string_view StemOfTable(absl::string_view path) {
  const absl::string_view name = BaseName(path);
  return name.substr(0, name.rfind('.'));
}

SheetFile TableFileAt(std::string path, TableKind kind, SplitWord of_directory) {
  const SplitWord own = LastSplitWord(StemOfTable(path));
  return {std::move(path), own != SplitWord::kNone ? own : of_directory,
          kind == TableKind::kParquet};
}

// The key and value of a directory such as "city=New%20York", as Hive, Spark and pyarrow name it.
std::optional<Partition> PartitionNamed(absl::string_view name) {
  const size_t equals = name.find('=');
  if (equals == 0 || equals == name.npos) return std::nullopt;
  const auto unescaped = [](absl::string_view text) {
    std::string plain;
    for (size_t i = 0; i < text.size(); ++i) {
      const absl::string_view hex = text.substr(i + 1, 2);
      const bool escape =
          text[i] == '%' && hex.size() == 2 && absl::c_all_of(hex, absl::ascii_isxdigit);
      plain += escape ? static_cast<char>(std::stoi(std::string(hex), nullptr, 16)) : text[i];
      if (escape) i += 2;
    }
    return ValidUtf8(plain);
  };
  const absl::string_view value = name.substr(equals + 1);
  return Partition(unescaped(name.substr(0, equals)),
                   value == "__HIVE_DEFAULT_PARTITION__" ? "" : unescaped(value));
}

// "train", the hub's "partial-train", and Spark's "train.parquet".
bool IsSplitDirectoryName(absl::string_view name) {
  absl::ConsumePrefix(&name, "partial-");
  if (HasEnding(name, {".csv", ".tsv", ".parquet"})) name = StemOfTable(name);
  return SplitNamed(name) && IsStorageName(name);
}

// `place` is a directory, with the split and the partitions that its path gives.
void AddTableFiles(const SheetFile& place, TableKind kind, int depth, SheetFiles& files) {
  const Listing listing = ListDirectory(place.path, ListingExtent::kWhole).value_or(Listing());
  const size_t before = files.size();
  for (const std::string& name : listing.files) {
    const bool fits =
        kind == TableKind::kCsv ? HasEnding(name, {".csv", ".tsv"}) : HasEnding(name, {".parquet"});
    if (!fits || HasWord(name, {"submission", "samplesubmission", "predictions"})) continue;
    files.push_back(TableFileAt(PathIn(place.path, name), kind, place.split));
    files.back().partitions = place.partitions;
  }
  const bool has_tables = files.size() > before;
  for (const std::string& name : listing.directories) {
    SheetFile below = place;
    below.path = PathIn(place.path, name);
    const std::optional<Partition> partition = PartitionNamed(name);
    if (place.split == SplitWord::kNone && IsSplitDirectoryName(name)) {
      below.split = LastSplitWord(name);
    } else if (partition && !has_tables && depth < kMaxPartitionDepth) {
      below.partitions.push_back(*partition);
    } else {
      continue;
    }
    AddTableFiles(below, kind, depth + 1, files);
  }
}

// pyarrow and Polars begin the names of their files with a GUID.
bool BeginsWithGuid(absl::string_view stem) {
  return std::min(stem.find_first_not_of("0123456789abcdef-"), stem.size()) >= 32;
}

// The text before the first number: "train-00001-of-00004", "part-7" and "0000" are numbered.
std::optional<absl::string_view> PrefixOfNumbered(absl::string_view stem) {
  const size_t number = BeginsWithGuid(stem) ? 0 : stem.find_first_of("0123456789");
  return number == stem.npos ? std::nullopt : std::optional(stem.substr(0, number));
}

// As a program names a shard, and no person a version or a year: programs count from 0.
bool IsNamedAsShard(const SheetFile& file) {
  const absl::string_view stem = StemOfTable(file.path);
  const std::vector<std::string> words = WordsOf(stem);
  const auto number = absl::c_find_if(words, IsDigits);
  return BeginsWithGuid(stem) ||
         (number != words.end() && (number->find_first_not_of('0') == std::string::npos ||
                                    HasWord(stem, {"of", "part", "shard"})));
}

// What the shards of one split share.
std::string ShardFamilyOf(const SheetFile& file) {
  const auto split = static_cast<int>(file.split);
  if (!file.partitions.empty()) return absl::StrCat("=", split);
  const std::optional<absl::string_view> prefix = PrefixOfNumbered(StemOfTable(file.path));
  return prefix ? absl::StrCat(DirectoryOf(file.path), "/", *prefix, "*", split) : file.path;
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
  const bool may_be_shards = absl::c_any_of(files, [](const SheetFile& file) {
    return file.converted || !file.partitions.empty() || IsNamedAsShard(file);
  });
  for (SheetFile& file : files) {
    file.is_shard = files.size() > 1;
    if (families.insert(ShardFamilyOf(file)).second || !may_be_shards)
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
  std::vector<DataWarning> warnings;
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
  const bool brings_shards =
      file.converted && !BeginsWithGuid(stem) &&
      (IsDigits(stem) || HasWord(stem, {"of", "part", "train", "test", "validation"}));
  if (!brings_shards && named.own.size() > 1 && absl::c_any_of(named.own, IsNamedAsShard)) {
    named.warnings.push_back({split == Split::kTrain ? "spec.data.path" : "spec.data.test_path",
                              absl::StrCat(file.path, ": is one of ", named.own.size(),
                                           " shards, and the others are not used"),
                              "to use all, name their directory"});
  }
  if (named.own.empty() || !brings_shards) named.own = {file};
  for (SheetFile& shard : named.own) shard.is_shard = named.own.size() > 1;
  return named;
}

// The test and the validation files that belong to the training files.
absl::StatusOr<SheetFiles> PartnersOf(const NamedTables& train) {
  const SheetFile& first = train.own[0];
  SheetFiles partners;
  if (IsEvaluation(first.split)) return partners;
  const auto is_pair = [&](const SheetFile& file) {
    const auto name = [&](const SheetFile& of) {
      const absl::string_view stem = StemOfTable(of.path);
      return stem.substr(0, of.converted || first.is_shard ? stem.find("-0") : stem.npos);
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

absl::StatusOr<SplitFiles> CompleteSplits(SplitFiles found) {
  std::map<SplitWord, std::vector<std::string>> shards;
  for (const SheetFile& file : found.files) {
    if (file.converted || file.is_shard) shards[file.split].push_back(file.path);
  }
  for (const auto& [split, paths] : shards)
    GG_RETURN_IF_ERROR(CheckShardCount(paths, "remove -of-N from the names of these"));
  // A key with one value says nothing about a row.
  std::map<std::string, std::set<std::string>> values;
  for (const SheetFile& file : found.files) {
    for (const auto& [key, value] : file.partitions) values[key].insert(value);
  }
  for (SheetFile& file : found.files)
    std::erase_if(file.partitions, [&](const Partition& p) { return values[p.first].size() == 1; });
  return found;
}

}  // namespace

std::vector<SheetFile> ListTableFiles(const std::string& directory, TableKind kind) {
  SheetFiles files;
  AddTableFiles({.path = directory, .split = SplitWord::kNone}, kind, 0, files);
  return files;
}

std::vector<SheetFile> InputFiles(const std::vector<std::string>& paths, TableKind kind,
                                  const OpenOptions& options) {
  SheetFiles files;
  for (const std::string& path : paths) {
    std::error_code ignored;
    SheetFiles parts = {{.path = path}};
    if (std::filesystem::is_directory(path, ignored)) parts = ListTableFiles(path, kind);
    for (const SheetFile& part : parts) {
      files.push_back({.path = part.path,
                       .converted = kind == TableKind::kParquet,
                       .is_shard = parts.size() > 1});
    }
  }
  for (SheetFile& file : files) {
    const std::string directory(DirectoryOf(CanonicalPath(file.path)));
    for (const absl::string_view name : absl::StrSplit(directory, '/')) {
      const std::optional<Partition> partition = PartitionNamed(name);
      if (partition && absl::c_linear_search(options.feature_names, partition->first))
        file.partitions.push_back(*partition);
    }
  }
  return files;
}

absl::StatusOr<SplitFiles> FindSplitFiles(const DataSpec& spec, TableKind kind,
                                          const OpenOptions& options) {
  if (IsUrl(spec.test_path))
    return absl::InvalidArgumentError(
        "data.test_path is a URL, but tables must be local; download it");
  GG_ASSIGN_OR_RETURN(const NamedTables train, TablesAt(spec.path, kind, Split::kTrain));
  SplitFiles found = {.files = train.own, .column = train.column, .warnings = train.warnings};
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
    return CompleteSplits(std::move(found));
  }
  GG_ASSIGN_OR_RETURN(NamedTables test, TablesAt(spec.test_path, kind, Split::kTest));
  absl::c_copy(test.warnings, std::back_inserter(found.warnings));
  if (found.column.empty()) found.column = test.column;
  for (SheetFile& file : test.own) {
    file.split = SplitWord::kTest;
    found.files.push_back(std::move(file));
  }
  return CompleteSplits(std::move(found));
}

}  // namespace gg
