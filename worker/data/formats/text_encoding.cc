// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/text_encoding.h"

#include <iconv.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "core/utf8.h"

namespace gg {
namespace {

// The mark of UTF-32LE begins with that of UTF-16LE.
constexpr std::pair<absl::string_view, const char*> kByteOrderMarks[] = {
    {"\xEF\xBB\xBF", ""},
    {{"\xFF\xFE\0\0", 4}, "UTF-32LE"},
    {{"\0\0\xFE\xFF", 4}, "UTF-32BE"},
    {"\xFF\xFE", "UTF-16LE"},
    {"\xFE\xFF", "UTF-16BE"}};

// `before` is the text up to the first byte that cannot be read.
absl::Status NotEncodedAs(absl::string_view encoding, absl::string_view before,
                          absl::string_view detail = "") {
  return absl::InvalidArgumentError(absl::StrCat(
      "line ", std::ranges::count(before, '\n') + 1, ": is not text in ", encoding, detail,
      "; save the file as UTF-8, or name its encoding in data.encoding (--encoding for a command "
      "without a job file), such as windows-1252 or utf-16le"));
}

absl::StatusOr<std::string> ConvertToUtf8(std::string bytes, const std::string& encoding) {
  iconv_t converter = iconv_open("UTF-8", encoding.c_str());
  if (reinterpret_cast<intptr_t>(converter) == -1) {
    return absl::InvalidArgumentError(
        absl::StrCat("data.encoding ", encoding, " is unknown; `iconv -l` lists the names"));
  }
  std::string text;
  std::array<char, 1 << 16> block{};
  char* from = bytes.data();
  size_t unread = bytes.size();
  for (bool is_full = true; is_full;) {
    char* to = block.data();
    size_t room = block.size();
    is_full = iconv(converter, &from, &unread, &to, &room) == SIZE_MAX && errno == E2BIG;
    // Some encodings hold back their last character.
    if (unread == 0) is_full = iconv(converter, nullptr, nullptr, &to, &room) == SIZE_MAX;
    text.append(block.data(), to);
  }
  iconv_close(converter);
  if (unread > 0) return NotEncodedAs(encoding, text);
  return text;
}

}  // namespace

absl::StatusOr<std::string> DecodeText(std::string bytes, std::string encoding) {
  for (const auto& [mark, marked] : kByteOrderMarks) {
    if (!absl::StartsWith(bytes, mark)) continue;
    bytes.erase(0, mark.size());
    encoding = marked;
    break;
  }
  if (!encoding.empty()) {
    GG_ASSIGN_OR_RETURN(bytes, ConvertToUtf8(std::move(bytes), encoding));
  }
  const absl::string_view text = bytes;
  for (size_t at = 0; at < text.size();) {
    const auto byte = static_cast<uint8_t>(text[at]);
    const size_t length = byte < 0x80 ? 1 : Utf8CharacterLength(text.substr(at));
    // UTF-16 without a mark is valid UTF-8, but for its zeros.
    if (length == 0 || byte == 0)
      return NotEncodedAs(encoding.empty() ? "UTF-8" : encoding, text.substr(0, at),
                          byte == 0 ? " (it has a zero byte)" : "");
    at += length;
  }
  return bytes;
}

}  // namespace gg
