// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/listing.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/image/image.h"

namespace gg {
namespace {

constexpr int64_t kMaxGlancedImages = 256;
constexpr size_t kMaxGlancedNames = 4096;
constexpr size_t kMaxSniffedFiles = 4;  // of a Listing

struct DirectoryCloser {
  void operator()(DIR* stream) const { closedir(stream); }
};

EntryKind KindOfEntry(DIR* stream, const dirent& entry) {
  unsigned type = entry.d_type;
  const bool indirect = type == DT_LNK || type == DT_UNKNOWN;
  if ((type == DT_REG || indirect) && HasImageExtension(entry.d_name)) return EntryKind::kImage;
  if (indirect) {
    struct stat info {};
    if (fstatat(dirfd(stream), entry.d_name, &info, 0) != 0) return EntryKind::kBrokenLink;
    type = IFTODT(info.st_mode);
  }
  if (type == DT_DIR) return EntryKind::kDirectory;
  return type == DT_REG ? EntryKind::kFile : EntryKind::kSpecial;
}

}  // namespace

absl::Status ForEachEntry(const std::string& directory,
                          absl::FunctionRef<bool(absl::string_view name, EntryKind kind)> visit) {
  const std::unique_ptr<DIR, DirectoryCloser> stream(opendir(directory.c_str()));
  while (stream != nullptr) {
    errno = 0;
    const dirent* const entry = readdir(stream.get());
    if (entry == nullptr) break;
    if (!IsHiddenName(entry->d_name) && !visit(entry->d_name, KindOfEntry(stream.get(), *entry))) {
      return absl::OkStatus();
    }
  }
  const int error = errno;
  if (error == 0) return absl::OkStatus();
  return FileError(error, directory + ": cannot list the directory");
}

absl::StatusOr<Listing> ListDirectory(const std::string& directory, ListingExtent extent) {
  Listing listing;
  size_t sniffed = 0;
  GG_RETURN_IF_ERROR(ForEachEntry(directory, [&](absl::string_view name, EntryKind kind) {
    if (kind == EntryKind::kDirectory) {
      listing.directories.emplace_back(name);
    } else if (kind == EntryKind::kImage || HasUnreadableImageExtension(name) ||
               (kind == EntryKind::kFile && sniffed++ < kMaxSniffedFiles &&
                HasImageContent(PathIn(directory, name)))) {
      ++listing.images;
    } else {
      listing.files.emplace_back(name);
    }
    return extent == ListingExtent::kWhole ||
           (listing.images < kMaxGlancedImages &&
            listing.directories.size() + listing.files.size() < kMaxGlancedNames);
  }));
  std::sort(listing.directories.begin(), listing.directories.end());
  std::sort(listing.files.begin(), listing.files.end());
  return listing;
}

std::string PathIn(absl::string_view directory, absl::string_view name) {
  return absl::StrCat(directory, absl::EndsWith(directory, "/") ? "" : "/", name);
}

absl::string_view BaseName(absl::string_view path) {
  return path.substr(path.rfind('/') + 1);
}

absl::string_view DirectoryOf(absl::string_view path) {
  const size_t slash = path.rfind('/');
  return path.substr(0, slash == path.npos ? 0 : slash);
}

bool IsWithin(absl::string_view path, absl::string_view directory) {
  return absl::ConsumePrefix(&path, absl::StripSuffix(directory, "/")) &&
         (path.empty() || path[0] == '/');
}

absl::string_view PathBelow(absl::string_view directory, absl::string_view path) {
  return absl::StripPrefix(absl::StripPrefix(path, directory), "/");
}

std::optional<TablePath> TableAt(const std::string& path) {
  struct stat info {};
  if (stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode)) return std::nullopt;
  return ParseTablePath(path);
}

std::string DirectoryOfData(const std::string& path) {
  const std::optional<TablePath> table = TableAt(path);
  return table ? table->root : path;
}

bool HasEnding(absl::string_view name, std::initializer_list<absl::string_view> endings) {
  return std::any_of(endings.begin(), endings.end(), [&](absl::string_view ending) {
    return absl::EndsWithIgnoreCase(name, ending);
  });
}

bool HasUnreadableImageExtension(absl::string_view name) {
  return HasEnding(name, {".heic", ".heif", ".avif", ".pbm", ".pnm", ".jp2", ".jxl", ".tga", ".svg",
                          ".dcm", ".dng", ".cr2", ".nef", ".exr", ".psd"});
}

bool HasImageContent(const std::string& path) {
  // Raw photographs begin as TIFF does.
  if (IsDocumentName(path) || HasEnding(path, {".cls", ".npy", ".dng", ".cr2", ".nef", ".arw"}))
    return false;
  const int descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (descriptor < 0) return false;
  uint8_t bytes[32] = {};
  const ssize_t n = read(descriptor, bytes, sizeof(bytes));
  close(descriptor);
  return n > 0 && HasImageSignature({bytes, static_cast<size_t>(n)});
}

}  // namespace gg
