// SPDX-License-Identifier: Apache-2.0
#include "worker/trade/trade.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"

namespace gg {
namespace {

constexpr int kNumberBytes = 4;
constexpr size_t kHeadBytes = 2 * kNumberBytes;  // of a sample
constexpr uint32_t kUnreadable = 0xffffffff;
constexpr size_t kMaxBodyBytes = kMaxRecordBytes;

struct SampleHead {
  uint32_t label_or_length;
  SampleId id;
};

SampleHead HeadOf(absl::Span<const uint8_t> message, size_t sample) {
  const uint8_t* at = message.data() + sample * kHeadBytes;
  const auto first = static_cast<uint32_t>(TakeLittleEndian(at, kNumberBytes));
  return {first, static_cast<SampleId>(TakeLittleEndian(at, kNumberBytes))};
}

}  // namespace

size_t TradeMessageBytes(int64_t samples, const Dataset& data) {
  return static_cast<size_t>(samples) * (kHeadBytes + data.record_bytes());
}

size_t TradeBodyBytes(absl::Span<const uint8_t> message) {
  size_t bytes = 0;
  for (size_t i = 0; i < message.size() / kHeadBytes; ++i) {
    bytes += HeadOf(message, i).label_or_length;
  }
  return bytes <= kMaxBodyBytes ? bytes : 0;
}

void PackSamples(ShardStore& store, absl::Span<const int64_t> slots, absl::Span<uint8_t> message,
                 std::vector<uint8_t>& body) {
  const size_t record_bytes = store.dataset().record_bytes();
  uint8_t* head = message.data();
  uint8_t* records = head + slots.size() * kHeadBytes;
  body.clear();
  for (const int64_t slot : slots) {
    uint64_t first = kUnreadable;
    if (record_bytes == 0) {
      first = store.AppendResident(slot, kMaxBodyBytes - body.size(), body);
    } else {
      if (store.Read(slot, body).ok() && body.size() == record_bytes) {
        first = static_cast<uint32_t>(store.label(slot));
        std::copy(body.begin(), body.end(), records);
      }
      records += record_bytes;
      body.clear();
    }
    PutLittleEndian(head, first, kNumberBytes);
    PutLittleEndian(head, store.id(slot), kNumberBytes);
  }
}

absl::Status UnpackSamples(absl::Span<const uint8_t> message, absl::Span<const uint8_t> body,
                           absl::Span<const int64_t> slots, ShardStore& store) {
  for (size_t i = 0; i < slots.size(); ++i) {
    if (const SampleId id = HeadOf(message, i).id; id >= store.dataset().size()) {
      return absl::InvalidArgumentError(absl::StrCat("sample ring: the neighbour sent sample ", id,
                                                     " of only ", store.dataset().size()));
    }
  }
  const size_t record_bytes = store.dataset().record_bytes();
  absl::Span<const uint8_t> records =
      record_bytes > 0 ? message.subspan(slots.size() * kHeadBytes) : body;
  for (size_t i = 0; i < slots.size(); ++i) {
    const SampleHead head = HeadOf(message, i);
    const absl::Span<const uint8_t> record =
        records.subspan(0, record_bytes > 0 ? record_bytes : head.label_or_length);
    records.remove_prefix(record.size());
    store.Replace(slots[i], head.id,
                  head.label_or_length == kUnreadable ? absl::Span<const uint8_t>() : record);
  }
  return absl::OkStatus();
}

}  // namespace gg
