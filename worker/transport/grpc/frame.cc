// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/frame.h"

#include <google/protobuf/wire_format_lite.h>
#include <grpc/slice.h>
#include <xxhash.h>
#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h>  // the same functions with the widest vectors that this CPU has
#endif

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "core/fail_points.h"
#include "core/hasher.h"
#include "core/status.h"

namespace gg {
namespace {

using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;

constexpr uint32_t Key(int field, WireFormatLite::WireType type) {
  return static_cast<uint32_t>(field) << 3 | type;
}
constexpr uint32_t kHello = Key(1, WireFormatLite::WIRETYPE_LENGTH_DELIMITED);
constexpr uint32_t kChannel = Key(2, WireFormatLite::WIRETYPE_VARINT);
constexpr uint32_t kStep = Key(3, WireFormatLite::WIRETYPE_VARINT);
constexpr uint32_t kBlock = Key(4, WireFormatLite::WIRETYPE_VARINT);
constexpr uint32_t kMessageBytes = Key(5, WireFormatLite::WIRETYPE_VARINT);
constexpr uint32_t kOffset = Key(6, WireFormatLite::WIRETYPE_VARINT);
constexpr uint32_t kChecksum = Key(7, WireFormatLite::WIRETYPE_FIXED64);
constexpr uint32_t kRingBytes = Key(8, WireFormatLite::WIRETYPE_VARINT);
constexpr uint32_t kIdleKey = Key(9, WireFormatLite::WIRETYPE_VARINT);
constexpr uint32_t kSequenceKey = Key(10, WireFormatLite::WIRETYPE_VARINT);
constexpr uint32_t kChunk = Key(15, WireFormatLite::WIRETYPE_LENGTH_DELIMITED);
constexpr uint32_t kMaxHelloBytes = 4096;
// What is copied is hashed next, and shall still be in the first-level cache then.
constexpr uint64_t kPiece = 16 << 10;

uint8_t* PutVarint(uint32_t key, uint64_t value, uint8_t* out) {
  if (value == 0) return out;  // proto3: the default is not written
  out = CodedOutputStream::WriteTagToArray(key, out);
  return CodedOutputStream::WriteVarint64ToArray(value, out);
}

absl::Status Malformed(absl::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("malformed frame: ", what));
}

// Copies pieces of a chunk and hashes them.
class HashingCopier {
 public:
  // `into` may be null: nothing is copied.
  explicit HashingCopier(uint8_t* into) : into_(into) {}

  void Add(const uint8_t* data, uint64_t bytes) {
    for (uint64_t at = 0; at < bytes; at += kPiece) {
      const uint64_t size = std::min(kPiece, bytes - at);
      if (into_ != nullptr) {
        std::memcpy(into_, data + at, size);
        into_ += size;
      }
      hash_.AddBytes({data + at, size});
    }
  }
  uint64_t checksum() const { return hash_.value(); }

 private:
  uint8_t* into_;
  Hasher hash_;
};

}  // namespace

uint64_t ChunkChecksum(const uint8_t* data, size_t bytes) {
  return XXH3_64bits(data, bytes);
}

grpc::Slice CopyChunk(const uint8_t* data, size_t bytes, uint64_t* checksum) {
  grpc_slice copy = grpc_slice_malloc(bytes);
  HashingCopier copier(GRPC_SLICE_START_PTR(copy));
  copier.Add(data, bytes);
  *checksum = copier.checksum();
  return grpc::Slice(copy, grpc::Slice::STEAL_REF);
}

grpc::ByteBuffer EncodeHello(const gossipgrad::v1::Hello& hello) {
  gossipgrad::v1::Frame frame;
  *frame.mutable_hello() = hello;
  const grpc::Slice slice(frame.SerializeAsString());
  return grpc::ByteBuffer(&slice, 1);
}

grpc::ByteBuffer EncodeIdle(uint64_t sequence) {
  gossipgrad::v1::Frame frame;
  frame.set_idle(true);
  frame.set_sequence(sequence);
  const grpc::Slice slice(frame.SerializeAsString());
  return grpc::ByteBuffer(&slice, 1);
}

grpc::ByteBuffer EncodeChunk(const FrameHeader& header, const grpc::Slice& chunk) {
  uint8_t bytes[104];  // nine fields of at most 11 bytes
  uint8_t* end = PutVarint(kChannel, header.channel, bytes);
  end = PutVarint(kStep, header.step, end);
  end = PutVarint(kBlock, header.block, end);
  end = PutVarint(kMessageBytes, header.message_bytes, end);
  end = PutVarint(kOffset, header.offset, end);
  end = CodedOutputStream::WriteTagToArray(kChecksum, end);
  end = CodedOutputStream::WriteLittleEndian64ToArray(header.checksum, end);
  end = PutVarint(kRingBytes, header.ring_bytes, end);
  end = PutVarint(kSequenceKey, header.sequence, end);
  if (header.chunk_bytes > 0) {
    end = CodedOutputStream::WriteTagToArray(kChunk, end);
    end = CodedOutputStream::WriteVarint64ToArray(header.chunk_bytes, end);
  }
  const grpc::Slice slices[] = {grpc::Slice(bytes, end - bytes), chunk};
  return grpc::ByteBuffer(slices, header.chunk_bytes > 0 ? 2 : 1);
}

FrameReader::FrameReader(grpc::ByteBuffer* buffer)
    : source_(buffer), in_(&source_), total_bytes_(static_cast<int>(buffer->Length())) {}

absl::Status FrameReader::ReadHeader() {
  if (!source_.status().ok()) return Malformed("unreadable");
  GG_RETURN_IF_ERROR(ReadFields());
  const uint64_t rest = total_bytes_ - in_.CurrentPosition();
  if (header_.chunk_bytes != rest) return Malformed("the chunk is not the last field");
  if (header_.chunk_bytes > 0 && header_.ring_bytes > 0) {
    return Malformed("a chunk both in the frame and in the ring");
  }
  if (header_.chunk_bytes > kMaxFrameChunkBytes) {
    return Malformed(absl::StrCat("a chunk of ", header_.chunk_bytes, " bytes, at most ",
                                  kMaxFrameChunkBytes, " are allowed"));
  }
  return absl::OkStatus();
}

absl::Status FrameReader::ReadFields() {
  for (;;) {
    const uint32_t key = in_.ReadTag();
    bool ok = true;
    switch (key) {
      case 0:
        return in_.ConsumedEntireMessage() ? absl::OkStatus() : Malformed("a field's number");
      case kHello: {
        uint32_t bytes = 0;
        std::string text;
        ok = in_.ReadVarint32(&bytes) && bytes <= kMaxHelloBytes && in_.ReadString(&text, bytes) &&
             hello_.emplace().ParseFromString(text);
        break;
      }
      case kChannel:
        ok = in_.ReadVarint64(&header_.channel);
        break;
      case kStep:
        ok = in_.ReadVarint64(&header_.step);
        break;
      case kBlock:
        ok = in_.ReadVarint64(&header_.block);
        break;
      case kMessageBytes:
        ok = in_.ReadVarint64(&header_.message_bytes);
        break;
      case kOffset:
        ok = in_.ReadVarint64(&header_.offset);
        break;
      case kChecksum:
        ok = in_.ReadLittleEndian64(&header_.checksum);
        break;
      case kRingBytes:
        ok = in_.ReadVarint64(&header_.ring_bytes);
        break;
      case kSequenceKey:
        ok = in_.ReadVarint64(&header_.sequence);
        break;
      case kIdleKey: {
        uint64_t idle = 0;
        ok = in_.ReadVarint64(&idle);
        header_.idle = idle != 0;
        break;
      }
      case kChunk:
        if (!in_.ReadVarint64(&header_.chunk_bytes)) return Malformed("the chunk's length");
        return absl::OkStatus();
      default:
        ok = WireFormatLite::SkipField(&in_, key);  // a newer sender's field
    }
    if (!ok) return Malformed(absl::StrCat("field ", key >> 3));
  }
}

absl::StatusOr<uint64_t> FrameReader::CopyOut(uint8_t* into) {
  HashingCopier copier(into);
  uint64_t left = header_.chunk_bytes;
  while (left > 0) {
    const void* piece = nullptr;
    int size = 0;
    if (!in_.GetDirectBufferPointer(&piece, &size)) return Malformed("cut off");
    size = static_cast<int>(std::min(static_cast<uint64_t>(size), left));
    copier.Add(static_cast<const uint8_t*>(piece), size);
    if (!in_.Skip(size)) return Malformed("cut off");
    left -= size;
  }
  return copier.checksum();
}

absl::Status FrameReader::ReadChunk(uint8_t* into, SharedRing* ring) {
  // Even a chunk that fails has to be taken from the ring, or all later ones would be misplaced.
  const absl::Status injected = FailAt(FailPoint::kMessageRead);
  bool intact = true;
  if (header_.ring_bytes > 0) {
    if (ring == nullptr) return Malformed("a chunk in a ring that this stream does not have");
    GG_RETURN_IF_ERROR(ring->Read(into, header_.ring_bytes));
  } else {
    GG_ASSIGN_OR_RETURN(const uint64_t checksum, CopyOut(into));
    intact = checksum == header_.checksum;
  }
  GG_RETURN_IF_ERROR(injected);
  if (!intact || !FailAt(FailPoint::kMessageCheck).ok()) {
    return absl::DataLossError(absl::StrCat("checksum differs in the chunk at offset ",
                                            header_.offset, " of ", header_.message_bytes,
                                            " bytes: damaged between sender and receiver"));
  }
  return absl::OkStatus();
}

}  // namespace gg
