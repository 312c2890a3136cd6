// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/npy/npy_array.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/formats/found_data.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr size_t kTransposeBytes = size_t{32} << 20;

// Unlike DataFile::version(), it survives a chmod or a new hard link, which must not end a job.
std::array<int64_t, 3> ArrayFileStamp(const DataFile& file) {
  struct stat info {};
  fstat(file.descriptor(), &info);
  return {info.st_size, info.st_mtim.tv_sec, info.st_mtim.tv_nsec};
}

absl::Status AddArrayFiles(const fs::path& directory, const std::string& subdirectory,
                           std::vector<ArrayLocation>& files) {
  std::error_code error, ignored;
  for (fs::directory_iterator it(directory, error), end; !error && it != end; it.increment(error)) {
    const std::string name = it->path().filename();
    if (IsHiddenName(name)) continue;
    if (it->is_directory(ignored)) {
      if (subdirectory.empty() && SplitNamed(name)) {
        GG_RETURN_IF_ERROR(AddArrayFiles(it->path(), name, files));
      }
    } else if (absl::EndsWithIgnoreCase(name, ".npy") || absl::EndsWithIgnoreCase(name, ".npz")) {
      files.push_back({it->path(), subdirectory, std::nullopt});
    }
  }
  if (!error) return absl::OkStatus();
  return absl::PermissionDeniedError(absl::StrCat(
      directory.string(), ": cannot list the directory: ", error.message(), "; make it readable"));
}

}  // namespace

std::string ArrayLocation::Name() const {
  return PrintableText(member.has_value() ? absl::StrCat(path, ": ", Stem()) : path);
}

std::string ArrayLocation::Stem() const {
  return fs::path(member.has_value() ? member->name : path).stem();
}

absl::StatusOr<std::vector<ArrayLocation>> ListArrays(const std::string& path,
                                                      const OpenOptions& options) {
  std::vector<ArrayLocation> files, arrays;
  std::error_code error;
  if (fs::is_directory(path, error)) {
    GG_RETURN_IF_ERROR(AddArrayFiles(path, "", files));
  } else {
    GG_RETURN_IF_ERROR(DataFile::Open(path).status());
    files.push_back({path, "", std::nullopt});
  }
  std::sort(files.begin(), files.end(),
            [](const ArrayLocation& a, const ArrayLocation& b) { return a.path < b.path; });
  for (const ArrayLocation& location : files) {
    GG_RETURN_IF_ERROR(options.may_continue());
    if (absl::EndsWithIgnoreCase(location.path, ".npy")) {
      arrays.push_back(location);
      continue;
    }
    GG_ASSIGN_OR_RETURN(const auto file, DataFile::Open(location.path));
    const auto read = [&](uint64_t at, absl::Span<uint8_t> out) { return file->ReadAt(at, out); };
    const auto members = ReadZipDirectory({file->size(), read});
    GG_RETURN_IF_ERROR(Annotate(members.status(), location.Name()));
    for (const ZipMember& member : *members) {
      if (absl::EndsWithIgnoreCase(member.name, ".npy") &&
          !IsHiddenName(fs::path(member.name).filename().string())) {
        arrays.push_back({location.path, location.subdirectory, member});
      }
    }
  }
  if (!arrays.empty()) return arrays;
  return absl::NotFoundError(absl::StrCat(
      path, ": no NumPy arrays; name an .npz file, or a directory with .npy or .npz files"));
}

absl::StatusOr<NpyArray> NpyArray::Open(const ArrayLocation& location, const OpenOptions& options) {
  NpyArray array;
  array.name_ = location.Name();
  GG_ASSIGN_OR_RETURN(array.file_, DataFile::Open(location.path));
  if (const absl::Status status = array.Load(location, options); !status.ok()) {
    GG_RETURN_IF_ERROR(options.may_continue());
    return Annotate(status, array.name_);
  }
  return array;
}

absl::Status NpyArray::Load(const ArrayLocation& location, const OpenOptions& options) {
  const std::shared_ptr<const DataFile> source = file_;
  std::error_code error;
  const std::string key = absl::StrCat(fs::absolute(location.path, error).string(), "\n",
                                       location.member.has_value() ? location.member->name : "");
  stamp_ = ArrayFileStamp(*source);
  const auto use_copy = [&](absl::string_view kind,
                            absl::FunctionRef<absl::Status(AppendBytes)> make) -> absl::Status {
    GG_ASSIGN_OR_RETURN(file_,
                        CachedFile(options, absl::StrCat(kind, key), source->version(), make));
    offset_ = 0;
    stamp_.reset();
    return absl::OkStatus();
  };

  uint64_t size = source->size();
  if (location.member.has_value()) {
    const auto read = [&](uint64_t at, absl::Span<uint8_t> out) {
      GG_RETURN_IF_ERROR(options.may_continue());
      return source->ReadAt(at, out);
    };
    const ZipBytes zip{source->size(), read};
    GG_ASSIGN_OR_RETURN(offset_, ZipContentOffset(zip, *location.member));
    size = location.member->size;
    if (location.member->method == ZipMember::kDeflated) {
      GG_RETURN_IF_ERROR(use_copy("npz member ", [&](AppendBytes append) {
        return InflateZipMember(zip, *location.member, append);
      }));
    }
  }

  std::vector<uint8_t> start(std::min<uint64_t>(size, kMaxNpyHeaderBytes));
  GG_RETURN_IF_ERROR(file_->ReadAt(offset_, absl::MakeSpan(start)));
  GG_ASSIGN_OR_RETURN(header_, ParseNpyHeader(start, size));
  offset_ += header_.data_offset;
  if (header_.shape.empty() || rows() == 0 || header_.row_values() == 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        header_.Describe(), " holds no samples; save an array with one row for each sample"));
  }
  if (header_.row_bytes() > kMaxRecordBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("a row of ", header_.Describe(), " is larger than ", kMaxRecordBytes >> 20,
                     " MiB; the first dimension must count the samples"));
  }
  // With one dimension above 1, both orders are the same.
  if (!header_.fortran_order ||
      std::ranges::count_if(header_.shape, [](int64_t length) { return length > 1; }) <= 1) {
    return absl::OkStatus();
  }
  return use_copy("npy rows ",
                  [&](AppendBytes append) { return WriteInRowOrder(append, options); });
}

// In Fortran order, each position within a row is one column of rows() adjacent values.
absl::Status NpyArray::WriteInRowOrder(AppendBytes append, const OpenOptions& options) const {
  const size_t item = header_.item_bytes, row_bytes = header_.row_bytes();
  const auto all = static_cast<size_t>(rows());
  const size_t step = std::clamp<size_t>(kTransposeBytes / row_bytes, 1, all);
  std::vector<uint8_t> block, column;
  for (size_t first = 0; first < all; first += step) {
    const size_t count = std::min(step, all - first);
    block.resize(count * row_bytes);
    column.resize(count * item);
    for (size_t stored = 0; stored < header_.row_values(); ++stored) {
      if (stored % 1024 == 0) GG_RETURN_IF_ERROR(options.may_continue());
      size_t position = 0;
      for (size_t axis = 1, rest = stored; axis < header_.shape.size(); ++axis) {
        const auto length = static_cast<size_t>(header_.shape[axis]);
        position = position * length + rest % length;
        rest /= length;
      }
      GG_RETURN_IF_ERROR(
          file_->ReadAt(offset_ + (stored * all + first) * item, absl::MakeSpan(column)));
      for (size_t row = 0; row < count; ++row) {
        std::memcpy(&block[row * row_bytes + position * item], &column[row * item], item);
      }
    }
    GG_RETURN_IF_ERROR(append(block));
  }
  return absl::OkStatus();
}

absl::Status NpyArray::ReadRows(int64_t first, absl::Span<uint8_t> out) const {
  absl::Status status =
      file_->ReadAt(offset_ + static_cast<uint64_t>(first) * header_.row_bytes(), out);
  if (!stamp_.has_value() || *stamp_ == ArrayFileStamp(*file_)) return status;
  return absl::FailedPreconditionError(
      absl::StrCat(name_, ": the file changed while it was in use; start the job again"));
}

}  // namespace gg
