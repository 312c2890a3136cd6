// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/tar.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "core/status.h"
#include "worker/data/formats/found_data.h"

namespace gg {
namespace {

constexpr size_t kTarBlock = 512;

struct TarField {
  size_t offset, length;
  absl::string_view Raw(absl::string_view header) const { return header.substr(offset, length); }
  absl::string_view Text(absl::string_view header) const {
    return Raw(header).substr(0, Raw(header).find('\0'));
  }
  void Put(absl::string_view text, std::string& header) const {
    text = text.substr(0, length);
    std::copy(text.begin(), text.end(), header.data() + offset);
  }
};
constexpr TarField kTarName{0, 100}, kTarMode{100, 8}, kTarUser{108, 8}, kTarGroup{116, 8},
    kTarSize{124, 12}, kTarTime{136, 12}, kTarChecksum{148, 8}, kTarType{156, 1}, kTarMagic{257, 6},
    kTarVersion{263, 2}, kTarPrefix{345, 155};

uint64_t WholeBlocks(uint64_t bytes) {
  return (bytes + kTarBlock - 1) / kTarBlock * kTarBlock;
}

std::optional<uint64_t> TarNumber(absl::string_view header, TarField field) {
  uint64_t value = 0;
  if (field.Raw(header).front() == '\x80') {
    for (const char digit : field.Raw(header).substr(1)) {
      if (value >> 55 != 0) return std::nullopt;
      value = value << 8 | static_cast<uint8_t>(digit);
    }
    return value;
  }
  for (const char digit : absl::StripAsciiWhitespace(field.Text(header))) {
    if (digit < '0' || digit > '7') return std::nullopt;
    value = value * 8 + static_cast<uint64_t>(digit - '0');
  }
  return value;
}

// The checksum's own field counts as spaces. Some old programs sum signed bytes.
template <typename Byte>
uint64_t TarSum(absl::string_view header) {
  int64_t sum = 0;
  for (const char byte : header) sum += static_cast<Byte>(byte);
  for (const char byte : kTarChecksum.Raw(header)) sum += ' ' - static_cast<Byte>(byte);
  return static_cast<uint64_t>(sum);
}

bool IsCompressed(absl::string_view start) {
  return std::ranges::any_of(
      std::initializer_list<absl::string_view>{"\x1f\x8b", "BZh", "\3757zXZ", "\x28\xb5\x2f\xfd",
                                               "PK\3\4"},
      [&](absl::string_view magic) { return absl::StartsWith(start, magic); });
}

void AppendTarEntry(absl::string_view name, absl::string_view type, absl::string_view content,
                    std::string& out) {
  std::string header(kTarBlock, '\0');
  kTarName.Put(name, header);
  kTarMode.Put("0000644", header);
  kTarUser.Put("0000000", header);
  kTarGroup.Put("0000000", header);
  kTarSize.Put(absl::StrFormat("%011o", content.size()), header);
  kTarTime.Put("00000000000", header);
  kTarType.Put(type, header);
  kTarMagic.Put("ustar", header);
  kTarVersion.Put("00", header);
  kTarChecksum.Put(absl::StrFormat("%06o%c ", TarSum<uint8_t>(header), '\0'), header);
  absl::StrAppend(&out, header, content);
  out.append(WholeBlocks(content.size()) - content.size(), '\0');
}

}  // namespace

TarReader::TarReader(std::string name, uint64_t size, Visitor& visitor)
    : name_(std::move(name)), size_(size), visitor_(visitor) {
  Expect(Part::kHeader, 0, kTarBlock);
}

void TarReader::Expect(Part part, uint64_t start, uint64_t length) {
  part_ = part;
  start_ = std::min(start, size_);
  length_ = std::min(length, size_ - start_);
  pending_.clear();
}

absl::Status TarReader::Feed(uint64_t offset, absl::Span<const uint8_t> bytes) {
  while (position() < size_ && position() - offset < bytes.size()) {
    const auto fresh = bytes.subspan(position() - offset, length_ - pending_.size());
    pending_.append(reinterpret_cast<const char*>(fresh.data()), fresh.size());
    if (pending_.size() == length_) GG_RETURN_IF_ERROR(TakePart());
  }
  return absl::OkStatus();
}

absl::Status TarReader::Finish() const {
  if (ended_) return absl::OkStatus();
  if (size_ == 0) return Corrupt(0, "the file is empty");
  return Corrupt(size_, "no end marker: the file is truncated, or its writer was not closed");
}

absl::Status TarReader::TakePart() {
  if (part_ == Part::kHeader) return TakeHeader();
  if (part_ == Part::kPaxRecords) GG_RETURN_IF_ERROR(TakePaxRecords());
  if (part_ == Part::kLongName) overrides_.name = pending_.substr(0, pending_.find('\0'));
  if (part_ == Part::kContent) visitor_.OnContent(pending_);
  Expect(Part::kHeader, start_ + WholeBlocks(length_), kTarBlock);
  return absl::OkStatus();
}

absl::Status TarReader::TakeHeader() {
  const absl::string_view header = pending_;
  const bool whole = header.size() == kTarBlock;
  const uint64_t content = start_ + kTarBlock;
  if (whole && header.find_first_not_of('\0') == absl::string_view::npos) {
    // Reading continues, because `cat a.tar b.tar` puts members behind an end marker.
    ended_ = true;
    Expect(Part::kHeader, content, kTarBlock);
    return absl::OkStatus();
  }
  const std::optional<uint64_t> sum = whole ? TarNumber(header, kTarChecksum) : std::nullopt;
  if (!sum.has_value() || (*sum != TarSum<uint8_t>(header) && *sum != TarSum<int8_t>(header))) {
    if (ended_) {  // padding need not be zero
      Expect(Part::kHeader, size_, 0);
      return absl::OkStatus();
    }
    if (start_ == 0 && IsCompressed(header)) {
      return absl::InvalidArgumentError(absl::StrCat(
          name_,
          ": is compressed, so its records cannot be read in place; decompress it to a "
          "plain .tar file"));
    }
    if (start_ == 0) return Corrupt(0, "not a tar archive");
    return Corrupt(start_, whole ? "header checksum mismatch" : "truncated inside a header");
  }
  ended_ = false;

  const char type = kTarType.Raw(header).front();
  const bool extension = absl::StrContains("xXgLK", type);
  std::optional<uint64_t> size = TarNumber(header, kTarSize);
  if (!extension && overrides_.size.has_value()) size = overrides_.size;
  if (type >= '1' && type <= '6') size = 0;  // links, devices and directories have no content
  if (!size.has_value()) return Corrupt(start_, "the header has an invalid size");

  std::string name(kTarName.Text(header));
  // GNU's own format, whose magic ends in a space, keeps other things where the prefix is.
  if (kTarMagic.Text(header) == "ustar" && !kTarPrefix.Text(header).empty()) {
    name = absl::StrCat(kTarPrefix.Text(header), "/", name);
  }
  name = overrides_.name.value_or(name);
  if (*size > size_ - content) {
    return Corrupt(content, absl::StrCat("truncated: ", PrintableText(name), " has ", *size,
                                         " bytes, and the file ends after ", size_ - content));
  }

  std::optional<Part> part;
  if (extension) {
    if (*size > kMaxContentBytes) return Corrupt(start_, "an extended header exceeds 1 MiB");
    if (type == 'x' || type == 'X') part = Part::kPaxRecords;
    if (type == 'L') part = Part::kLongName;
  } else {
    const bool regular = (type == '0' || type == '\0' || type == '7') && !overrides_.sparse;
    overrides_ = {};
    const bool directory = type == '5' || absl::EndsWith(name, "/");
    if (!directory && visitor_.OnMember({std::move(name), content, *size, regular}) && regular &&
        *size <= kMaxContentBytes) {
      part = Part::kContent;
      if (*size == 0) visitor_.OnContent("");
    }
  }
  if (part.has_value() && *size > 0) {
    Expect(*part, content, *size);
  } else {
    Expect(Part::kHeader, content + WholeBlocks(*size), kTarBlock);
  }
  return absl::OkStatus();
}

// Each record is "<its length> <key>=<value>\n".
absl::Status TarReader::TakePaxRecords() {
  for (absl::string_view rest = pending_; !rest.empty() && rest.front() != '\0';) {
    const auto invalid = [&] { return Corrupt(position() - rest.size(), "invalid pax record"); };
    const size_t space = rest.find(' ');
    size_t length = 0;
    if (!absl::SimpleAtoi(rest.substr(0, space), &length) || length > rest.size() ||
        length <= space || rest[length - 1] != '\n') {
      return invalid();
    }
    absl::string_view record = rest.substr(space + 1, length - space - 2);
    if (absl::ConsumePrefix(&record, "path=") || absl::ConsumePrefix(&record, "GNU.sparse.name=")) {
      overrides_.name = std::string(record);
    } else if (absl::ConsumePrefix(&record, "size=")) {
      if (!absl::SimpleAtoi(record, &overrides_.size.emplace())) return invalid();
    } else if (absl::StartsWith(record, "GNU.sparse.")) {
      overrides_.sparse = true;
    }
    rest.remove_prefix(length);
  }
  return absl::OkStatus();
}

absl::Status TarReader::Corrupt(uint64_t offset, absl::string_view what) const {
  return absl::DataLossError(
      absl::StrCat(name_, ": byte ", offset, ": ", what, "; replace the file with an intact copy"));
}

void AppendTarMember(absl::string_view name, absl::Span<const uint8_t> content, std::string& out) {
  if (name.size() > kTarName.length) {
    const std::string record = absl::StrCat(" path=", name, "\n");
    size_t length = record.size();  // counts its own digits
    while (length != record.size() + std::to_string(length).size()) ++length;
    AppendTarEntry("PaxHeader", "x", absl::StrCat(length, record), out);
  }
  AppendTarEntry(name, "0", {reinterpret_cast<const char*>(content.data()), content.size()}, out);
}

void AppendTarEnd(std::string& out) {
  out.append(2 * kTarBlock, '\0');
}

}  // namespace gg
