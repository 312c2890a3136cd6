// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/table/table_files.h"

#include <unistd.h>

#include <map>
#include <set>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/name_words.h"
#include "worker/data/formats/table/text_table.h"

namespace gg {
namespace {

constexpr uint64_t kMaxTableBytes = uint64_t{1} << 30;
// More in one directory are captions or boxes, one file for each image.
constexpr size_t kMaxTablesInDirectory = 40;
// CUB-200 and NABirds refer to images by the IDs of an images.txt.
constexpr absl::string_view kSplitsById = "train_test_split.txt";

void AddTablesIn(const std::string& directory, int depth, std::set<std::string>& paths) {
  const Listing listing = ListDirectory(directory, ListingExtent::kWhole).value_or(Listing());
  std::vector<std::string> names = listing.files;
  std::erase_if(names, [](const std::string& name) {
    return !IsTableName(name) || HasWord(name, {"submission", "samplesubmission", "predictions",
                                                "readme", "license", "licence"});
  });
  for (const std::string& name : names) {
    const bool joint = HasWord(name, {"trainval"}) && absl::c_any_of(names, [](const auto& other) {
                         return HasWord(other, {"train"});
                       });
    const auto has_image = [&](const char* ending) {
      return access(PathIn(directory, name.substr(0, name.rfind('.')) + ending).c_str(), F_OK) == 0;
    };
    const bool sidecar =
        HasEnding(name, {".txt"}) && !(IsAnnotationName(name) && WordsOf(name).size() == 2) &&
        (names.size() > kMaxTablesInDirectory || HasWord(name, {"classes", "map"}) ||
         has_image(".jpg") || has_image(".png"));
    if (!joint && !sidecar) paths.insert(PathIn(directory, name));
  }
  if (depth == 0) return;
  for (const std::string& name : listing.directories) {
    if (IsAnnotationDirectory(name)) AddTablesIn(PathIn(directory, name), depth - 1, paths);
  }
}

// Lines of "ID 1" and of "ID PATH" give lines of "PATH<tab>train".
std::string JoinSplitsById(absl::string_view splits, absl::string_view ids) {
  using Pair = std::pair<absl::string_view, absl::string_view>;
  std::map<absl::string_view, absl::string_view> paths;
  for (const absl::string_view line : absl::StrSplit(ids, '\n')) {
    paths.insert(Pair(absl::StrSplit(line, absl::MaxSplits(' ', 1))));
  }
  std::string text;
  for (const absl::string_view line : absl::StrSplit(splits, '\n', absl::SkipWhitespace())) {
    const Pair row = absl::StrSplit(line, ' ');
    if (!paths.contains(row.first) || (row.second != "0" && row.second != "1"))
      return std::string(splits);
    absl::StrAppend(&text, paths[row.first], row.second == "1" ? "\ttrain\n" : "\ttest\n");
  }
  return text;
}

}  // namespace

absl::StatusOr<std::string> ReadTableText(const std::string& path, const std::string& encoding) {
  GG_ASSIGN_OR_RETURN(const auto file, DataFile::Open(path));
  if (file->size() > kMaxTableBytes) {
    return absl::InvalidArgumentError(
        path +
        ": is larger than 1 GiB; keep the columns that you need, or save its "
        "numbers with numpy.savez");
  }
  std::string bytes(file->size(), '\0');
  GG_RETURN_IF_ERROR(
      Annotate(file->ReadAt(0, {reinterpret_cast<uint8_t*>(bytes.data()), bytes.size()}), path));
  absl::StatusOr<std::string> text = DecodeTableText(std::move(bytes), encoding);
  GG_RETURN_IF_ERROR(Annotate(text.status(), path));
  return text;
}

SplitWord SplitOfTable(absl::string_view path) {
  if (HasWord(BaseName(path), {"partition"})) return SplitWord::kNone;
  std::set<SplitWord> splits;
  for (const std::string& word : WordsOf(BaseName(path))) {
    splits.insert(word == "trainval" ? SplitWord::kTrain : LastSplitWord(word));
  }
  splits.erase(SplitWord::kNone);
  if (splits.empty()) return LastSplitWord(DirectoryOf(path));
  return splits.size() > 1 && splits.contains(SplitWord::kTest) ? SplitWord::kNone
                                                                : *splits.begin();
}

bool IsAnnotationName(absl::string_view name) {
  return SplitNamed(name) ||
         HasWord(name, {"label", "labels", "imagelabels", "metadata", "annotations", "annos",
                        "truth", "gt", "split", "splits", "setid", "partition", "trainval"});
}

std::vector<TableFile> FindTables(const std::string& top,
                                  const std::vector<std::string>& directories) {
  std::set<std::string> paths;
  for (const std::string& directory : std::set(directories.begin(), directories.end())) {
    AddTablesIn(directory, 2, paths);
  }
  std::vector<TableFile> tables;
  for (const std::string& path : paths) {
    tables.push_back({.path = path, .split = SplitOfTable(path.substr(top.size()))});
  }
  return tables;
}

absl::StatusOr<LabelTable> ReadLabelTable(const TableFile& file, ImageNames& images) {
  const std::string& encoding = file.rules.encoding;
  GG_ASSIGN_OR_RETURN(std::string text, ReadTableText(file.path, encoding));
  if (BaseName(file.path) == kSplitsById) {
    const std::string ids = PathIn(DirectoryOf(file.path), "images.txt");
    text = JoinSplitsById(text, ReadTableText(ids, encoding).value_or(""));
  }
  if (BaseName(file.path) != "list_eval_partition.txt") return ParseLabelTable(file, text, images);
  // CelebA's has no header, so a job cannot name its column.
  TableFile celeba = file;
  celeba.rules.reads_names = true;
  GG_ASSIGN_OR_RETURN(LabelTable table,
                      ParseLabelTable(celeba, "image partition\n" + text, images));
  table.split_column.clear();
  return table;
}

}  // namespace gg
