// SPDX-License-Identifier: Apache-2.0
//
// The entries of a directory, by readdir's types: a file with an image's ending costs no system call.
// Hidden and system names are never reported. Links count as what they lead to.
// Errors: those of FileError. Thread-safety: pure functions of the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_LISTING_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_LISTING_H_

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/data_paths.h"

namespace gg {

enum class EntryKind {
  kDirectory,
  kImage,  // by its ending alone
  kFile,
  kBrokenLink,
  kSpecial,  // a pipe, socket or device
};

// In the file system's order, until `visit` returns false.
absl::Status ForEachEntry(const std::string& directory,
                          absl::FunctionRef<bool(absl::string_view name, EntryKind kind)> visit);

// Enough of a directory to tell what it holds.
struct Listing {
  std::vector<std::string> directories, files;  // sorted; `files` has no names of images
  int64_t images = 0;                           // also of kinds that cannot be read
};

enum class ListingExtent { kWhole, kGlance };  // a glance stops early in a large directory
absl::StatusOr<Listing> ListDirectory(const std::string& directory, ListingExtent extent);

std::string PathIn(absl::string_view directory, absl::string_view name);
// These take paths as text, without a slash at the end. A directory is within itself.
absl::string_view BaseName(absl::string_view path);
absl::string_view DirectoryOf(absl::string_view path);
bool IsWithin(absl::string_view path, absl::string_view directory);
absl::string_view PathBelow(absl::string_view directory, absl::string_view path);

// The table that a job's path names, unless a directory has that name.
std::optional<TablePath> TableAt(const std::string& path);
// The root of that table, or else the path.
std::string DirectoryOfData(const std::string& path);

// In any letter case.
bool HasEnding(absl::string_view name, std::initializer_list<absl::string_view> endings);

// HEIC, DICOM and others that there is no decoder for.
bool HasUnreadableImageExtension(absl::string_view name);

// Whether a file begins as a readable image does. Annotations (.txt, .xml, ...) are not opened.
bool HasImageContent(const std::string& path);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_LISTING_H_
