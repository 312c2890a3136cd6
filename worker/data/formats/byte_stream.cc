// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/byte_stream.h"

#include <fcntl.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr size_t kChunk = 256 << 10;
// Deflate's best: a 258-byte match in 2 bits, rounded up.
constexpr uint64_t kMostInflation = 1032;
constexpr absl::string_view kCorruptFileRemedy = "replace the file with an intact copy";

}  // namespace

ByteStream::ByteStream(const DataFile& file, gzFile_s* content)
    : name_(file.name()),
      stored_bytes_(file.size()),
      content_(content),
      packed_(gzdirect(content) == 0) {}

ByteStream::~ByteStream() {
  gzclose(content_);
}

uint64_t ByteStream::MostThatCanFollow() const {
  const uint64_t total = packed_ ? stored_bytes_ * kMostInflation : stored_bytes_;
  return total - std::min(total, offset_);
}

// zlib reads ahead. Since 1.3.2, each call forgets that the one before has met the file's end early.
void ByteStream::NoteEarlyEnd() {
  int code = Z_OK;
  gzerror(content_, &code);
  is_cut_short_ |= code == Z_BUF_ERROR;
}

absl::Status ByteStream::LastError() const {
  int code = Z_OK;
  const absl::string_view message = gzerror(content_, &code);
  if (code == Z_OK && !is_cut_short_) return absl::OkStatus();
  if (code == Z_OK)
    return Damage(offset_, "gzip data", "valid data", "an error (zlib: unexpected end of file)");
  // zlib begins with "<fd:3>: ".
  const absl::string_view reason = message.substr(message.find(' ') + 1);
  if (code == Z_MEM_ERROR) return absl::ResourceExhaustedError(name_ + ": no memory for zlib");
  if (code == Z_ERRNO) return absl::FailedPreconditionError(absl::StrCat(name_, ": ", reason));
  return Damage(offset_, "gzip data", "valid data", absl::StrCat("an error (zlib: ", reason, ")"));
}

absl::Status ByteStream::Damage(uint64_t offset, absl::string_view what, absl::string_view expected,
                                absl::string_view found) const {
  return absl::DataLossError(
      absl::StrCat(name_, ": byte ", offset, packed() ? " of the unpacked content: " : ": ", what,
                   ": expected ", expected, ", found ", found, "; ", kCorruptFileRemedy));
}

absl::Status ByteStream::Read(absl::Span<uint8_t> out, absl::string_view what) {
  const size_t count = gzfread(out.data(), 1, out.size(), content_);
  if (count == out.size()) NoteEarlyEnd();
  offset_ += count;
  if (count == out.size()) return observer_ ? observer_(out) : absl::OkStatus();
  GG_RETURN_IF_ERROR(LastError());
  return Damage(offset_, absl::StrCat("the file ends inside its ", what),
                absl::StrCat(out.size(), " bytes of ", what, " from byte ", offset_ - count, " on"),
                absl::StrCat("only ", count));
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
  const int next = (gzgetc)(content_);
  if (next >= 0) NoteEarlyEnd();
  // This also clears an early end that zlib 1.3.2 reports behind a whole file that fills its buffer.
  if (gzungetc(next, content_) >= 0) return false;
  GG_RETURN_IF_ERROR(LastError());
  return true;
}

absl::Status ByteStream::ExpectEnd() {
  GG_ASSIGN_OR_RETURN(const bool at_end, AtEnd());
  if (at_end) return absl::OkStatus();
  return Damage(
      offset_, "bytes after the last sample", "the end of the file",
      packed() ? std::string("more content") : absl::StrCat(MostThatCanFollow(), " more bytes"));
}

absl::StatusOr<std::unique_ptr<ByteStream>> ByteStream::OverFile(
    const std::shared_ptr<const DataFile>& file) {
  if (file->size() == 0) {
    return absl::DataLossError(
        absl::StrCat(file->name(), ": byte 0: the file is empty; ", kCorruptFileRemedy));
  }
  // zlib closes the descriptor that it gets.
  const int descriptor = fcntl(file->descriptor(), F_DUPFD_CLOEXEC, 0);
  if (descriptor < 0) return FileError(errno, file->name());
  lseek(descriptor, 0, SEEK_SET);
  gzFile content = gzdopen(descriptor, "rb");
  if (content == nullptr) {
    close(descriptor);
    return absl::ResourceExhaustedError(file->name() + ": no memory for zlib");
  }
  gzbuffer(content, static_cast<unsigned>(std::clamp<uint64_t>(file->size(), 64, kChunk)));
  return std::unique_ptr<ByteStream>(new ByteStream(*file, content));
}

}  // namespace gg
