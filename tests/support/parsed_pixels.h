// SPDX-License-Identifier: Apache-2.0
//
// What the IDX and CIFAR parsers let through, as samples in memory with their pixels as stored.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_PARSED_PIXELS_H_
#define GOSSIPGRAD_TESTS_SUPPORT_PARSED_PIXELS_H_

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <memory>
#include <vector>

#include "core/status.h"
#include "worker/data/formats/formats.h"

namespace gg {

inline absl::StatusOr<std::unique_ptr<ByteStream>> StreamOver(const char* name,
                                                              absl::Span<const uint8_t> content) {
  const int descriptor = memfd_create(name, MFD_CLOEXEC);
  if (descriptor < 0) return FileError(errno, name);
  const ssize_t written = write(descriptor, content.data(), content.size());
  const auto file = std::make_shared<const DataFile>(descriptor, name);
  if (written != static_cast<ssize_t>(content.size())) return absl::InternalError("short write");
  return ByteStream::OverFile(file);
}

inline absl::StatusOr<MemoryDataset> ParsedIdx(absl::Span<const uint8_t> image_file,
                                               absl::Span<const uint8_t> label_file,
                                               int64_t classes = 10) {
  MemoryDataset set;
  GG_ASSIGN_OR_RETURN(const auto images, StreamOver("the-images", image_file));
  GG_ASSIGN_OR_RETURN(const auto labels, StreamOver("the-labels", label_file));
  images->SetObserver([&](absl::Span<const uint8_t> bytes) {
    set.pixels.insert(set.pixels.end(), bytes.begin(), bytes.end());
    return absl::OkStatus();
  });
  GG_ASSIGN_OR_RETURN(const IdxImageHeader header, ParseIdxImages(*images));
  GG_ASSIGN_OR_RETURN(const auto bytes,
                      ParseIdxLabels(*labels, header.count, images->name(), classes));
  set.pixels.erase(set.pixels.begin(),
                   set.pixels.begin() + static_cast<ptrdiff_t>(header.first_byte));
  set.labels.assign(bytes.begin(), bytes.end());
  set.shape = header.shape;
  set.classes = classes;
  return set;
}

inline absl::StatusOr<MemoryDataset> ParsedCifar(absl::Span<const uint8_t> file,
                                                 const CifarLayout& layout) {
  MemoryDataset set;
  GG_ASSIGN_OR_RETURN(const auto in, StreamOver("the-batch", file));
  in->SetObserver([&](absl::Span<const uint8_t> record) {
    set.pixels.insert(set.pixels.end(), record.begin() + layout.label_bytes, record.end());
    return absl::OkStatus();
  });
  GG_ASSIGN_OR_RETURN(const auto bytes, ParseCifar(*in, layout));
  set.labels.assign(bytes.begin(), bytes.end());
  set.shape = {.channels = 3, .height = 32, .width = 32};
  set.classes = layout.classes;
  return set;
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_PARSED_PIXELS_H_
