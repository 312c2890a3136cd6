// SPDX-License-Identifier: Apache-2.0
//
// What two ends of a pair say to each other, and its form on the wire: alike over the base transport (control_line.h) and over
// verbs (connection.h).
//
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_VERBS_RECORD_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_VERBS_RECORD_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/transport/transport.h"

namespace gg::verbs {

struct Record {
  enum class Kind : uint8_t {
    // Sessions, over the base; `number` is the session.
    kCall = 1,    // begin one: the one of this number is lost, or there was none (0)
    kBegin = 2,   // this one is in force
    kJoined = 3,  // it is known here too
    // Connections, over the base; `number` is the connection.
    kWish = 4,    // offer one; `offset` 1: ahead of any message, if that costs nobody a connection
    kOffer = 5,   // with an endpoint; `offset` likewise
    kAccept = 6,  // with an endpoint
    kReady = 7,   // both ends may send
    kClosed = 8,  // with the reason; `offset` 1: not to be tried again soon
    // Messages, over either; `number` counts those of one direction.
    kMessage = 9,  // one of `tag` with `bytes` is to come
    kWhole = 10,   // likewise, and its bytes follow this record; verbs only
    // Answers to a message, over the way on which it was told of.
    kPlace = 11,  // verbs: write `bytes` from `offset` on to `address`, with `key`, over `rail`
    kPull = 12,   // base: send it from `offset` on
    kHave = 13,   // nothing of it is wanted any more: it is here, or will not be read
    // Verbs: nothing but `returned`.
    kCredits = 14,
  };
  Kind kind = Kind::kCredits;
  uint16_t returned = 0;  // buffers that are posted again for the other end; verbs only
  uint64_t number = 0;
  Tag tag{Channel::kExchange, 0, 0};
  uint64_t bytes = 0, offset = 0, address = 0;
  uint32_t key = 0;
  uint8_t rail = 0;
  friend bool operator==(const Record&, const Record&) = default;
};

constexpr size_t kRecordBytes = 54;

// The fields in their order, little-endian, in 1 2 8 2 8 4 8 8 8 4 1 bytes.
void EncodeRecord(const Record& record, uint8_t* into);  // kRecordBytes
// Of bytes that anybody may have sent; what follows the record is not looked at. kInvalidArgument: too few, or a kind or channel
// that there is not.
absl::StatusOr<Record> DecodeRecord(absl::Span<const uint8_t> bytes);

// A record over the base, with text or an endpoint: always kLineBytes.
constexpr size_t kLineBytes = 256;
constexpr size_t kMostLineText = kLineBytes - kRecordBytes - 1;
struct LineRecord {
  Record record;
  std::string text = "";  // cut at kMostLineText
  friend bool operator==(const LineRecord&, const LineRecord&) = default;
};
std::string EncodeLine(const LineRecord& line);
absl::StatusOr<LineRecord> DecodeLine(absl::Span<const uint8_t> bytes);

}  // namespace gg::verbs

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_VERBS_RECORD_H_
