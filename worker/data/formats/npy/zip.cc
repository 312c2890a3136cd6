// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/npy/zip.h"

#include <zlib.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr uint64_t kMaxZipDirectoryBytes = uint64_t{16} << 20;
constexpr size_t kZipEndBytes = 22, kZipLocatorBytes = 20, kZip64EndBytes = 56, kZipEntryBytes = 46,
                 kZipLocalBytes = 30;

absl::Status CorruptZip(uint64_t offset, absl::string_view what) {
  return absl::DataLossError(
      absl::StrCat("byte ", offset, ": ", what, "; replace the file with an intact copy"));
}

uint64_t ZipField(absl::Span<const uint8_t> record, size_t offset, int bytes) {
  const uint8_t* from = record.data() + offset;
  return TakeLittleEndian(from, bytes);
}

absl::StatusOr<std::vector<uint8_t>> ReadZipPart(const ZipBytes& zip, uint64_t offset,
                                                 uint64_t length, absl::string_view what) {
  if (offset > zip.size || length > zip.size - offset) {
    return CorruptZip(offset, absl::StrCat(what, " ends behind the file"));
  }
  std::vector<uint8_t> bytes(length);
  GG_RETURN_IF_ERROR(zip.read(offset, absl::MakeSpan(bytes)));
  return bytes;
}

struct ZipExtent {
  uint64_t offset, length;
};

absl::StatusOr<ZipExtent> FindZipDirectory(const ZipBytes& zip) {
  // A comment of up to 65,535 bytes may follow the end record.
  const uint64_t length = std::min<uint64_t>(zip.size, kZipLocatorBytes + kZipEndBytes + 0xFFFF);
  GG_ASSIGN_OR_RETURN(const auto tail, ReadZipPart(zip, zip.size - length, length, "the end"));
  for (size_t end = tail.size(); end >= kZipEndBytes; --end) {
    const size_t at = end - kZipEndBytes;
    if (ZipField(tail, at, 4) != 0x06054b50 || ZipField(tail, at + 20, 2) > tail.size() - end) {
      continue;
    }
    if (at < kZipLocatorBytes || ZipField(tail, at - kZipLocatorBytes, 4) != 0x07064b50) {
      return ZipExtent{ZipField(tail, at + 16, 4), ZipField(tail, at + 12, 4)};
    }
    const uint64_t offset = ZipField(tail, at - kZipLocatorBytes + 8, 8);
    GG_ASSIGN_OR_RETURN(const auto record,
                        ReadZipPart(zip, offset, kZip64EndBytes, "the zip64 end record"));
    if (ZipField(record, 0, 4) != 0x06064b50) return CorruptZip(offset, "no zip64 end record");
    return ZipExtent{ZipField(record, 48, 8), ZipField(record, 40, 8)};
  }
  return CorruptZip(zip.size, "no zip directory: the file is truncated, or is not an .npz file");
}

// The zip64 field holds, in this order, those values that did not fit into 32 bits.
void ApplyZip64(absl::Span<const uint8_t> extra, ZipMember& member) {
  while (extra.size() >= 4) {
    absl::Span<const uint8_t> field = extra.subspan(4, ZipField(extra, 2, 2));
    const bool zip64 = ZipField(extra, 0, 2) == 1;
    extra.remove_prefix(4 + field.size());
    for (uint64_t* value : {&member.size, &member.packed_size, &member.header_offset}) {
      if (!zip64 || *value != 0xFFFFFFFF || field.size() < 8) continue;
      *value = ZipField(field, 0, 8);
      field.remove_prefix(8);
    }
  }
}

}  // namespace

absl::StatusOr<std::vector<ZipMember>> ReadZipDirectory(const ZipBytes& zip) {
  GG_ASSIGN_OR_RETURN(const ZipExtent extent, FindZipDirectory(zip));
  if (extent.length > kMaxZipDirectoryBytes) {
    return CorruptZip(extent.offset, "the zip directory exceeds 16 MiB");
  }
  GG_ASSIGN_OR_RETURN(const auto directory,
                      ReadZipPart(zip, extent.offset, extent.length, "the zip directory"));
  std::vector<ZipMember> members;
  for (absl::Span<const uint8_t> rest = directory; !rest.empty();) {
    const auto invalid = [&] {
      return CorruptZip(extent.offset + extent.length - rest.size(), "invalid zip directory entry");
    };
    if (rest.size() < kZipEntryBytes || ZipField(rest, 0, 4) != 0x02014b50) return invalid();
    const size_t name = ZipField(rest, 28, 2), extra = ZipField(rest, 30, 2);
    const size_t length = kZipEntryBytes + name + extra + ZipField(rest, 32, 2);
    if (length > rest.size()) return invalid();
    ZipMember& member = members.emplace_back();
    member.name.assign(reinterpret_cast<const char*>(rest.data()) + kZipEntryBytes, name);
    member.encrypted = (ZipField(rest, 8, 2) & 1) != 0;
    member.method = static_cast<int>(ZipField(rest, 10, 2));
    member.crc = static_cast<uint32_t>(ZipField(rest, 16, 4));
    member.packed_size = ZipField(rest, 20, 4);
    member.size = ZipField(rest, 24, 4);
    member.header_offset = ZipField(rest, 42, 4);
    ApplyZip64(rest.subspan(kZipEntryBytes + name, extra), member);
    rest.remove_prefix(length);
  }
  return members;
}

absl::StatusOr<uint64_t> ZipContentOffset(const ZipBytes& zip, const ZipMember& member) {
  const bool stored = member.method == ZipMember::kStored;
  if (member.encrypted || (!stored && member.method != ZipMember::kDeflated)) {
    return absl::InvalidArgumentError(absl::StrCat(
        member.encrypted ? "is encrypted" : absl::StrCat("uses zip method ", member.method),
        "; unzip the file, or save it with numpy.savez or numpy.savez_compressed"));
  }
  GG_ASSIGN_OR_RETURN(const auto header, ReadZipPart(zip, member.header_offset, kZipLocalBytes,
                                                     "the member's header"));
  const uint64_t offset =
      member.header_offset + kZipLocalBytes + ZipField(header, 26, 2) + ZipField(header, 28, 2);
  if (ZipField(header, 0, 4) != 0x04034b50 || offset > zip.size ||
      member.packed_size > zip.size - offset || (stored && member.size != member.packed_size)) {
    return CorruptZip(member.header_offset, "invalid header or size of a zip member");
  }
  return offset;
}

absl::Status InflateZipMember(const ZipBytes& zip, const ZipMember& member, AppendBytes append) {
  GG_ASSIGN_OR_RETURN(const uint64_t first, ZipContentOffset(zip, member));
  z_stream z{};
  if (inflateInit2(&z, -MAX_WBITS) != Z_OK) {
    return absl::ResourceExhaustedError("no memory for zlib");
  }
  const std::unique_ptr<z_stream, int (*)(z_stream*)> cleanup(&z, inflateEnd);
  constexpr uint64_t kInflateBytes = 256 << 10;
  std::vector<uint8_t> in(std::min(kInflateBytes, member.packed_size));
  std::vector<uint8_t> out(std::min(kInflateBytes, member.size) + 1);
  uint64_t read = 0, written = 0;
  uLong crc = 0;
  for (int result = Z_OK; result != Z_STREAM_END;) {
    if (z.avail_in == 0 && read < member.packed_size) {
      const auto chunk = absl::MakeSpan(in).subspan(0, member.packed_size - read);
      GG_RETURN_IF_ERROR(zip.read(first + read, chunk));
      read += chunk.size();
      z.next_in = chunk.data();
      z.avail_in = static_cast<uInt>(chunk.size());
    }
    z.next_out = out.data();
    z.avail_out = static_cast<uInt>(out.size());
    result = inflate(&z, Z_NO_FLUSH);
    const size_t count = out.size() - z.avail_out;
    written += count;
    if ((result != Z_OK && result != Z_STREAM_END) || written > member.size) {
      return CorruptZip(first + read - z.avail_in, "invalid compressed data");
    }
    crc = crc32(crc, out.data(), static_cast<uInt>(count));
    GG_RETURN_IF_ERROR(append(absl::MakeConstSpan(out).first(count)));
  }
  if (written != member.size || crc != member.crc) return CorruptZip(first, "checksum mismatch");
  return absl::OkStatus();
}

}  // namespace gg
