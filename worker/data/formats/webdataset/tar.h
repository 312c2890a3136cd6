// SPDX-License-Identifier: Apache-2.0
//
// Tar archives: POSIX ustar and pax, with GNU's long names and base-256 sizes. The reader tells
// where each member lies, so that it can be read in place later.
// Thread-safety: a TarReader is thread-compatible; the functions are pure.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_TAR_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_TAR_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace gg {

struct TarMember {
  std::string name;
  uint64_t offset = 0, size = 0;  // of its content, which lies within the archive
  bool regular = true;            // false: a link, a device or a sparse file
};

// The caller pushes bytes in, so a file can skip to position() while a download passes all it gets.
class TarReader {
 public:
  static constexpr uint64_t kMaxContentBytes = uint64_t{1} << 20;

  class Visitor {
   public:
    virtual ~Visitor() = default;
    // Every member but directories, in order. True asks for OnContent, which follows if the member
    // is regular and has at most kMaxContentBytes.
    virtual bool OnMember(const TarMember& member) = 0;
    virtual void OnContent(absl::string_view content) = 0;
  };

  // `name` is for messages, and `size` is that of the archive. `visitor` outlives the reader.
  TarReader(std::string name, uint64_t size, Visitor& visitor);

  // The offset of the next byte that is needed; the size of the archive if none is.
  uint64_t position() const { return start_ + pending_.size(); }
  // `bytes` begin at `offset`, which is at most position(). kDataLoss names archive and offset;
  // kInvalidArgument: it is compressed. Either ends the use of the reader.
  absl::Status Feed(uint64_t offset, absl::Span<const uint8_t> bytes);
  // After the last byte. kDataLoss: the archive lacks its end marker.
  absl::Status Finish() const;

 private:
  enum class Part { kHeader, kPaxRecords, kLongName, kContent };
  // What extension headers have said about the next member.
  struct Overrides {
    std::optional<std::string> name;
    std::optional<uint64_t> size;
    bool sparse = false;
  };

  void Expect(Part part, uint64_t start, uint64_t length);
  absl::Status TakePart();
  absl::Status TakeHeader();
  absl::Status TakePaxRecords();
  absl::Status Corrupt(uint64_t offset, absl::string_view what) const;

  const std::string name_;
  const uint64_t size_;
  Visitor& visitor_;
  Part part_ = Part::kHeader;
  uint64_t start_ = 0, length_ = 0;  // of the part
  std::string pending_;              // what has arrived of it
  Overrides overrides_;
  bool ended_ = false;  // the last block was an end marker
};

// Appends a regular file of less than 8 GiB, with a pax header if its name is long. Owner and time
// are 0, so equal input gives equal bytes.
void AppendTarMember(absl::string_view name, absl::Span<const uint8_t> content, std::string& out);
void AppendTarEnd(std::string& out);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_TAR_H_
