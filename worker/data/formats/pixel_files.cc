// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/pixel_files.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/formats/found_data.h"

namespace gg {
namespace {

// The cached file is the unpacked content (if the file is gzipped), the summary, and this.
struct SummaryTrailer {
  uint64_t bytes, checksum;
};

std::optional<std::vector<uint8_t>> ReadSummary(const DataFile& file) {
  SummaryTrailer trailer = {};
  if (file.size() < sizeof(trailer)) return std::nullopt;
  const uint64_t end = file.size() - sizeof(trailer);
  if (!file.ReadAt(end, {reinterpret_cast<uint8_t*>(&trailer), sizeof(trailer)}).ok() ||
      trailer.bytes > end) {
    return std::nullopt;
  }
  std::vector<uint8_t> summary(trailer.bytes);
  if (!file.ReadAt(end - trailer.bytes, absl::MakeSpan(summary)).ok() ||
      Hasher().AddBytes(summary).value() != trailer.checksum) {
    return std::nullopt;
  }
  return summary;
}

}  // namespace

absl::StatusOr<CheckedFile> OpenChecked(
    const std::string& path, absl::string_view format, const OpenOptions& options, Hasher& versions,
    absl::FunctionRef<absl::StatusOr<std::vector<uint8_t>>(ByteStream&)> check) {
  GG_ASSIGN_OR_RETURN(const std::shared_ptr<const DataFile> file, DataFile::Open(path));
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<ByteStream> in, ByteStream::OverFile(file));
  versions.AddText(file->version());
  std::optional<std::vector<uint8_t>> summary;
  const auto make = [&](AppendBytes append) -> absl::Status {
    in->SetObserver([&](absl::Span<const uint8_t> bytes) {
      return in->packed() ? append(bytes) : options.may_continue();
    });
    GG_ASSIGN_OR_RETURN(summary, check(*in));
    GG_RETURN_IF_ERROR(append(*summary));
    const SummaryTrailer trailer = {summary->size(), Hasher().AddBytes(*summary).value()};
    return append(ObjectBytes(trailer));
  };
  const auto usable = [&](const DataFile& cached) {
    summary = ReadSummary(cached);
    return summary.has_value();
  };
  GG_ASSIGN_OR_RETURN(
      const std::shared_ptr<const DataFile> cached,
      CachedFile(options, absl::StrCat("checked ", format, " ", CanonicalPath(path)),
                 file->version(), make, usable));
  return CheckedFile{.content = in->packed() ? cached : file, .summary = *std::move(summary)};
}

absl::Status PixelFiles::Read(int64_t i, std::vector<uint8_t>& record) const {
  const size_t per_file = labels.size() / files.size(), sample = static_cast<size_t>(i);
  record.resize(shape.bytes());
  GG_RETURN_IF_ERROR(files[sample / per_file].content->ReadAt(
      first_byte + sample % per_file * stride, absl::MakeSpan(record)));
  if (!interleaved) return absl::OkStatus();
  const std::vector<uint8_t> stored = record;
  const size_t channels = static_cast<size_t>(shape.channels), plane = stored.size() / channels;
  for (size_t c = 0; c < channels; ++c) {
    for (size_t p = 0; p < plane; ++p) record[c * plane + p] = stored[p * channels + c];
  }
  return absl::OkStatus();
}

std::string PixelFiles::Name(int64_t i) const {
  const size_t per_file = labels.size() / files.size(), sample = static_cast<size_t>(i);
  return absl::StrCat(PrintableText(files[sample / per_file].path), ": sample ", sample % per_file);
}

}  // namespace gg
