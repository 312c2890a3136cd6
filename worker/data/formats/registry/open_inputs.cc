// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/open_inputs.h"

#include <filesystem>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/class_tree.h"
#include "worker/data/formats/csv/csv.h"
#include "worker/data/formats/csv/split_files.h"
#include "worker/data/formats/data_folder.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/npy/npy.h"
#include "worker/data/formats/parquet/parquet.h"
#include "worker/data/formats/registry/unreadable.h"

namespace gg {
namespace {

enum class InputKind { kImages, kArray, kCsv, kParquet };

class ListedImages final : public Dataset {
 public:
  explicit ListedImages(std::vector<std::string> paths) : paths_(std::move(paths)) {
    encoding = RecordEncoding::kImage;
    classes = 1;
  }

  int64_t size() const override { return std::ssize(paths_); }
  int32_t label(int64_t) const override { return 0; }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    const auto file = DataFile::Open(paths_[static_cast<size_t>(i)]);
    if (!file.ok()) return absl::DataLossError("cannot open the file");
    if ((*file)->size() > kMaxRecordBytes) return absl::DataLossError("the file is too long");
    record.resize((*file)->size());
    return (*file)->ReadAt(0, absl::MakeSpan(record));
  }
  std::string Name(int64_t i) const override {
    return PrintableText(paths_[static_cast<size_t>(i)]);
  }

 private:
  const std::vector<std::string> paths_;
};

bool IsInputDirectory(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_directory(path, ignored);
}

// Images win, because a table beside them holds their labels.
absl::StatusOr<InputKind> KindOfDirectory(const std::string& path, const OpenOptions& options) {
  for (const TableKind kind : {TableKind::kParquet, TableKind::kCsv}) {
    const std::vector<SheetFile> tables = ListTableFiles(path, kind);
    if (tables.empty()) continue;
    GG_ASSIGN_OR_RETURN(const ClassTree tree, IndexAllImages(path, options));
    if (tree.index->size() > 0) break;
    for (const SheetFile& table : tables) {
      if (table.split == tables[0].split) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(path, ": holds tables of several splits, such as ", tables[0].path, " and ",
                       table.path, "; name the files or the directory of one"));
    }
    return kind == TableKind::kCsv ? InputKind::kCsv : InputKind::kParquet;
  }
  return InputKind::kImages;
}

absl::StatusOr<InputKind> KindOfInput(const std::string& path, const OpenOptions& options) {
  if (IsInputDirectory(path)) return KindOfDirectory(path, options);
  GG_RETURN_IF_ERROR(DataFile::Open(path).status());
  if (HasEnding(path, {".npy", ".npz"})) return InputKind::kArray;
  if (HasEnding(path, {".parquet"})) return InputKind::kParquet;
  if (IsTableName(path)) return InputKind::kCsv;
  if (HasImageExtension(path) || HasImageContent(path)) return InputKind::kImages;
  return absl::InvalidArgumentError(absl::StrCat(
      path, ": ",
      UnreadableFileHint(BaseName(path))
          .value_or(
              "is no input that can be read; name images, or a .npy, .npz, CSV or Parquet file")));
}

absl::StatusOr<std::vector<std::string>> ImagesAt(const std::string& path,
                                                  const OpenOptions& options) {
  if (!IsInputDirectory(path)) return std::vector{path};
  GG_ASSIGN_OR_RETURN(const ClassTree tree, IndexAllImages(path, options));
  std::vector<std::string> images;
  for (int64_t i = 0; i < tree.index->size(); ++i)
    images.push_back(PathIn(path, tree.index->entry(i).name));
  absl::c_sort(images);
  if (!images.empty()) return images;
  return absl::NotFoundError(absl::StrCat(path, ": found no images or tables; the directory ",
                                          DescribeContent(path),
                                          "; to read an array, name its file"));
}

absl::StatusOr<std::shared_ptr<const Dataset>> OpenImageInputs(
    const std::vector<std::string>& paths, const OpenOptions& options) {
  std::vector<std::string> all;
  for (const std::string& path : paths) {
    GG_ASSIGN_OR_RETURN(std::vector<std::string> images, ImagesAt(path, options));
    absl::c_move(images, std::back_inserter(all));
  }
  const auto inputs = std::make_shared<ListedImages>(std::move(all));
  GG_ASSIGN_OR_RETURN(inputs->shape, UsualImageShape(*inputs));
  return inputs;
}

absl::StatusOr<std::shared_ptr<const Dataset>> OpenInputsByKind(
    const std::vector<std::string>& paths, const OpenOptions& options) {
  if (paths.empty())
    return absl::InvalidArgumentError("no input is named; name a file or directory");
  GG_ASSIGN_OR_RETURN(const InputKind kind, KindOfInput(paths[0], options));
  for (const std::string& path : absl::MakeConstSpan(paths).subspan(1)) {
    GG_ASSIGN_OR_RETURN(const InputKind other, KindOfInput(path, options));
    if (other == kind && kind != InputKind::kArray) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        paths[0], " and ", path, " cannot be read together; name images, tables, or one array"));
  }
  if (kind == InputKind::kArray) return OpenNpyInputs(paths[0], options);
  if (kind == InputKind::kCsv) return OpenCsvInputs(paths, options);
  if (kind == InputKind::kParquet) return OpenParquetInputs(paths, options);
  return OpenImageInputs(paths, options);
}

}  // namespace

absl::StatusOr<std::shared_ptr<const Dataset>> OpenInputs(const std::vector<std::string>& paths,
                                                          const OpenOptions& options) {
  auto inputs = OpenInputsByKind(paths, options);
  if (inputs.ok()) return inputs;
  return WithMessage(inputs.status(), PrintableText(inputs.status().message()));
}

}  // namespace gg
