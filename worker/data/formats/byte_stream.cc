// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/byte_stream.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr size_t kChunk = 256 << 10;
// Deflate's best: a 258-byte match in 2 bits, rounded up.
constexpr uint64_t kMostInflation = 1032;
constexpr absl::string_view kCorruptFileRemedy = "replace the file with an intact copy";

// Reads up to out.size() bytes at `*at` and advances it; 0 at the end of the file.
absl::StatusOr<size_t> ReadStored(const DataFile& file, uint64_t* at, absl::Span<uint8_t> out) {
  out = out.subspan(0, file.size() - *at);
  const absl::Status status = file.ReadAt(*at, out);
  if (!status.ok()) return absl::FailedPreconditionError(status.message());
  *at += out.size();
  return out.size();
}

class PlainStream final : public ByteStream {
 public:
  explicit PlainStream(std::shared_ptr<const DataFile> file)
      : ByteStream(file->name()), file_(std::move(file)) {}

  uint64_t MostThatCanFollow() const override { return file_->size() - offset(); }

 private:
  absl::StatusOr<size_t> ReadSome(absl::Span<uint8_t> out) override {
    return ReadStored(*file_, &read_, out);
  }
  bool packed() const override { return false; }

  const std::shared_ptr<const DataFile> file_;
  uint64_t read_ = 0;
};

// One or several gzip members, one after another, as gzip(1) reads them.
class GzipStream final : public ByteStream {
 public:
  explicit GzipStream(std::shared_ptr<const DataFile> file)
      : ByteStream(file->name()),
        file_(std::move(file)),
        in_(std::min<uint64_t>(file_->size(), kChunk)) {
    // 16: a gzip header is required, and its checksum and length are verified at the end.
    ready_ = inflateInit2(&z_, MAX_WBITS + 16) == Z_OK;
  }
  ~GzipStream() override {
    if (ready_) inflateEnd(&z_);
  }

  uint64_t MostThatCanFollow() const override {
    const uint64_t unread = file_->size() - read_;
    // What zlib holds back of its input so far is bounded by its window.
    return (unread + z_.avail_in + 64) * kMostInflation + (1 << MAX_WBITS);
  }

 private:
  absl::StatusOr<size_t> ReadSome(absl::Span<uint8_t> out) override {
    if (!ready_) return absl::ResourceExhaustedError("no memory for zlib");
    z_.next_out = out.data();
    z_.avail_out = static_cast<uInt>(std::min<size_t>(out.size(), 1 << 30));
    const uInt room = z_.avail_out;
    while (z_.avail_out == room) {
      GG_RETURN_IF_ERROR(Refill());
      const bool at_end = z_.avail_in == 0;
      if (between_members_) {
        if (at_end) return 0;
        inflateReset(&z_);
        between_members_ = false;
        after_first_member_ = true;
      }
      const int result = inflate(&z_, Z_NO_FLUSH);
      if (result == Z_STREAM_END) {
        between_members_ = true;
      } else if (result == Z_BUF_ERROR && at_end) {
        return Damage(offset(), absl::StrCat("gzip data end early, after ", read_, " stored bytes"),
                      "more data and a checksum", "the end of the file");
      } else if (result == Z_MEM_ERROR) {
        return absl::ResourceExhaustedError("no memory for zlib");
      } else if (result != Z_OK && result != Z_BUF_ERROR) {
        const uint64_t stored_at = read_ - z_.avail_in;
        return Damage(offset(), absl::StrCat("gzip data near stored byte ", stored_at),
                      after_first_member_ ? "the end of the file or valid data" : "valid data",
                      absl::StrCat("an error (zlib: ", z_.msg != nullptr ? z_.msg : "?", ")"));
      }
    }
    return room - z_.avail_out;
  }
  bool packed() const override { return true; }

  absl::Status Refill() {
    if (z_.avail_in > 0) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const size_t n, ReadStored(*file_, &read_, absl::MakeSpan(in_)));
    z_.next_in = in_.data();
    z_.avail_in = static_cast<uInt>(n);
    return absl::OkStatus();
  }

  const std::shared_ptr<const DataFile> file_;
  std::vector<uint8_t> in_;
  uint64_t read_ = 0;  // bytes taken from file_
  z_stream z_{};
  bool ready_ = false;
  bool between_members_ = false;
  bool after_first_member_ = false;
};

}  // namespace

absl::Status ByteStream::Damage(uint64_t offset, absl::string_view what, absl::string_view expected,
                                absl::string_view found) const {
  return absl::DataLossError(
      absl::StrCat(name_, ": byte ", offset, packed() ? " of the unpacked content: " : ": ", what,
                   ": expected ", expected, ", found ", found, "; ", kCorruptFileRemedy));
}

absl::Status ByteStream::Read(absl::Span<uint8_t> out, absl::string_view what) {
  const uint64_t begin = offset_;
  const absl::Span<const uint8_t> all = out;
  if (ahead_.has_value() && !out.empty()) {
    out.front() = *ahead_;
    ahead_.reset();
    ++offset_;
    out.remove_prefix(1);
  }
  while (!out.empty()) {
    absl::StatusOr<size_t> n = ReadSome(out);
    if (!n.ok()) return WithName(n.status());
    if (*n == 0) {
      return Damage(offset_, absl::StrCat("the file ends inside its ", what),
                    absl::StrCat(all.size(), " bytes of ", what, " from byte ", begin, " on"),
                    absl::StrCat("only ", offset_ - begin));
    }
    offset_ += *n;
    out.remove_prefix(*n);
  }
  return observer_ ? observer_(all) : absl::OkStatus();
}

absl::Status ByteStream::Skip(uint64_t count, absl::string_view what) {
  std::vector<uint8_t> scratch(std::min<uint64_t>(count, kChunk));
  while (count > 0) {
    const uint64_t n = std::min<uint64_t>(count, scratch.size());
    GG_RETURN_IF_ERROR(Read(absl::MakeSpan(scratch).first(n), what));
    count -= n;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> ByteStream::AtEnd() {
  if (ahead_.has_value()) return false;
  uint8_t next = 0;
  absl::StatusOr<size_t> n = ReadSome(absl::MakeSpan(&next, 1));
  if (!n.ok()) return WithName(n.status());
  if (*n == 0) return true;
  ahead_ = next;
  return false;
}

absl::Status ByteStream::ExpectEnd() {
  GG_ASSIGN_OR_RETURN(const bool at_end, AtEnd());
  if (at_end) return absl::OkStatus();
  return Damage(
      offset_, "bytes after the last sample", "the end of the file",
      packed() ? std::string("more content") : absl::StrCat(MostThatCanFollow(), " more bytes"));
}

absl::Status ByteStream::WithName(const absl::Status& status) const {
  // Damage() has named the file; a failed read has not.
  return status.code() == absl::StatusCode::kDataLoss ? status : Annotate(status, name_);
}

absl::StatusOr<std::unique_ptr<ByteStream>> ByteStream::OverFile(
    const std::shared_ptr<const DataFile>& file) {
  if (file->size() == 0) {
    return absl::DataLossError(
        absl::StrCat(file->name(), ": byte 0: the file is empty; ", kCorruptFileRemedy));
  }
  std::array<uint8_t, 2> magic{};
  uint64_t at = 0;
  GG_RETURN_IF_ERROR(
      Annotate(ReadStored(*file, &at, absl::MakeSpan(magic)).status(), file->name()));
  if (magic[0] == 0x1f && magic[1] == 0x8b) return std::make_unique<GzipStream>(file);
  return std::make_unique<PlainStream>(file);
}

}  // namespace gg
