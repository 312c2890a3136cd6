// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/tensorboard.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <array>
#include <bit>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace gg {
namespace {

constexpr uint32_t kCastagnoli = 0x82f63b78;  // reversed
constexpr uint32_t kMaskDelta = 0xa282ead8;   // of record_writer.h: checksums of checksums are weak

// A message of which no generated class is at hand, field by field.
class WireMessage {
 public:
  void AddVarint(int field, uint64_t value) {
    Write(field, 0, [&](auto& out) { out.WriteVarint64(value); });
  }
  void AddDouble(int field, double value) {
    Write(field, 1, [&](auto& out) { out.WriteLittleEndian64(std::bit_cast<uint64_t>(value)); });
  }
  void AddFloat(int field, float value) {
    Write(field, 5, [&](auto& out) { out.WriteLittleEndian32(std::bit_cast<uint32_t>(value)); });
  }
  void AddBytes(int field, const std::string& value) {
    Write(field, 2, [&](auto& out) {
      out.WriteVarint32(static_cast<uint32_t>(value.size()));
      out.WriteString(value);
    });
  }
  const std::string& bytes() const { return bytes_; }

 private:
  template <typename Value>
  void Write(int field, int wire_type, Value value) {
    google::protobuf::io::StringOutputStream stream(&bytes_);
    google::protobuf::io::CodedOutputStream out(&stream);
    out.WriteTag(static_cast<uint32_t>(field << 3 | wire_type));
    value(out);
  }

  std::string bytes_;
};

std::string LittleEndian(uint64_t value, int bytes) {
  std::string out;
  for (int i = 0; i < bytes; ++i) out += static_cast<char>(value >> (8 * i) & 0xff);
  return out;
}

std::string MaskedChecksum(absl::string_view bytes) {
  return LittleEndian(std::rotr(Crc32c(bytes), 15) + kMaskDelta, 4);
}

void AppendRecord(const std::string& content, std::string* out) {
  const std::string length = LittleEndian(content.size(), 8);
  absl::StrAppend(out, length, MaskedChecksum(length), content, MaskedChecksum(content));
}

double WallSeconds(absl::Time time) {
  return absl::ToDoubleSeconds(time - absl::UnixEpoch());
}

absl::Time Begin(const JobMetrics& metrics) {
  return metrics.points.empty() ? absl::UnixEpoch() : metrics.points.front().time;
}

}  // namespace

uint32_t Crc32c(absl::string_view bytes) {
  static constexpr std::array<uint32_t, 256> kTable = [] {
    std::array<uint32_t, 256> table = {};
    for (uint32_t i = 0; i < table.size(); ++i) {
      uint32_t crc = i;
      for (int bit = 0; bit < 8; ++bit) crc = (crc & 1) != 0 ? crc >> 1 ^ kCastagnoli : crc >> 1;
      table[i] = crc;
    }
    return table;
  }();
  uint32_t crc = ~uint32_t{0};
  for (const char c : bytes) crc = kTable[(crc ^ static_cast<uint8_t>(c)) & 0xff] ^ crc >> 8;
  return ~crc;
}

std::string MetricsToEvents(const JobMetrics& metrics) {
  std::string out;
  WireMessage first;
  first.AddDouble(1, WallSeconds(Begin(metrics)));
  first.AddBytes(3, "brain.Event:2");
  AppendRecord(first.bytes(), &out);
  for (const JobMetrics::Point& point : metrics.points) {
    WireMessage summary;
    for (size_t i = 0; i < metrics.metrics.size(); ++i) {
      if (std::isnan(point.values[i])) continue;
      WireMessage value;
      value.AddBytes(1, metrics.metrics[i].tag);
      value.AddFloat(2, static_cast<float>(point.values[i]));
      summary.AddBytes(1, value.bytes());
    }
    WireMessage event;
    event.AddDouble(1, WallSeconds(point.time));
    event.AddVarint(2, point.steps_run);
    event.AddBytes(5, summary.bytes());
    AppendRecord(event.bytes(), &out);
  }
  return out;
}

}  // namespace gg
