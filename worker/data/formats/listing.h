// SPDX-License-Identifier: Apache-2.0
//
// The entries of a directory, by readdir's types: a file with an image's ending costs no system call.
// Hidden and system names are never reported. Links count as what they lead to.
// Errors: those of FileError. Thread-safety: pure functions of the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_LISTING_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_LISTING_H_

#include <cstdint>
#include <initializer_list>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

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

// In any letter case.
bool HasEnding(absl::string_view name, std::initializer_list<absl::string_view> endings);

// GIF, BMP, TIFF, HEIC and others that there is no decoder for.
bool HasUnreadableImageExtension(absl::string_view name);

// Whether a file begins as JPEG, PNG or WebP do. Annotations (.txt, .xml, ...) are not opened.
bool HasImageContent(const std::string& path);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_LISTING_H_
