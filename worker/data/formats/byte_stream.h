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
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/data/formats/cache_file.h"

namespace gg {

class ByteStream {
 public:
  // kDataLoss: the file is empty.
  static absl::StatusOr<std::unique_ptr<ByteStream>> OverFile(
      const std::shared_ptr<const DataFile>& file);

  virtual ~ByteStream() = default;

  const std::string& name() const { return name_; }
  // Bytes of unpacked content read so far.
  uint64_t offset() const { return offset_; }
  // No more than this many bytes can follow: exact for a plain file, the format's largest ratio for
  // a packed one. Checked before memory is allocated for what a header claims.
  virtual uint64_t MostThatCanFollow() const = 0;

  virtual bool packed() const = 0;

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

 protected:
  explicit ByteStream(std::string name) : name_(std::move(name)) {}
  // The next bytes of unpacked content, up to out.size(); 0 at the end.
  virtual absl::StatusOr<size_t> ReadSome(absl::Span<uint8_t> out) = 0;

 private:
  absl::Status WithName(const absl::Status& status) const;

  const std::string name_;
  Observer observer_;
  uint64_t offset_ = 0;
  std::optional<uint8_t> ahead_;  // the byte at offset_, when AtEnd() had to look
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_BYTE_STREAM_H_
