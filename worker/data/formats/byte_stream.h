// SPDX-License-Identifier: Apache-2.0
//
// The content of one file, front to back, gunzipped on the way when it begins with gzip's magic
// number (whatever the file is called: browsers unpack files and keep the name). Memory use does
// not depend on the file. Offsets in messages are those of the unpacked content, which is what a
// format's description speaks of. Errors: kDataLoss names the file, the offset, what was expected
// and found. A read error is kFailedPrecondition. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_BYTE_STREAM_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_BYTE_STREAM_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/data/formats/cache_file.h"

struct gzFile_s;  // NOLINT(readability-identifier-naming): the name is zlib's.

namespace gg {

class ByteStream {
 public:
  // A file may have one stream at a time, which moves its descriptor's offset. Bytes after the last
  // gzip member are ignored. kDataLoss: the file is empty.
  static absl::StatusOr<std::unique_ptr<ByteStream>> OverFile(
      const std::shared_ptr<const DataFile>& file);

  ByteStream(const ByteStream&) = delete;
  ByteStream& operator=(const ByteStream&) = delete;
  ~ByteStream();

  const std::string& name() const { return name_; }
  // Bytes of unpacked content read so far.
  uint64_t offset() const { return offset_; }
  // No more than this many bytes can follow: exact for a plain file, the format's largest ratio for
  // a packed one. Checked before memory is allocated for what a header claims.
  uint64_t MostThatCanFollow() const;

  bool packed() const { return packed_; }

  // `observer` gets all content that is read or skipped from here on; its error ends the read.
  using Observer = std::function<absl::Status(absl::Span<const uint8_t>)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }

  // Exactly out.size() bytes. `what` names them in the message: "pixels".
  absl::Status Read(absl::Span<uint8_t> out, absl::string_view what);
  absl::Status Skip(uint64_t count, absl::string_view what);
  // Whether the content ends here; a packed file's checksum has then been verified.
  absl::StatusOr<bool> AtEnd();
  // kDataLoss unless the content ends here and its checksum (gzip) is right.
  absl::Status ExpectEnd();

  // kDataLoss: "<file>: byte <offset>: <what>: expected <expected>, found <found>; <remedy>".
  absl::Status Damage(uint64_t offset, absl::string_view what, absl::string_view expected,
                      absl::string_view found) const;

 private:
  ByteStream(const DataFile& file, gzFile_s* content);  // takes `content`
  // Why zlib has delivered too little; OK at the regular end.
  absl::Status LastError() const;
  void NoteEarlyEnd();  // Call it after each of zlib's reads that has got all its bytes.

  const std::string name_;
  const uint64_t stored_bytes_;
  gzFile_s* const content_;
  const bool packed_;
  Observer observer_;
  uint64_t offset_ = 0;
  bool is_cut_short_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_BYTE_STREAM_H_
