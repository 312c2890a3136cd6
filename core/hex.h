// SPDX-License-Identifier: Apache-2.0
//
// Decodes hexadecimal text. Abseil's own function has no form that both Debian 12's version and the
// current one accept without a warning.
// Thread-safety: pure function.
#ifndef GOSSIPGRAD_CORE_HEX_H_
#define GOSSIPGRAD_CORE_HEX_H_

#include <charconv>
#include <string>

#include "absl/strings/string_view.h"

namespace gg {

inline bool IsSha256(absl::string_view hex) {
  return hex.size() == 64 && hex.find_first_not_of("0123456789abcdef") == absl::string_view::npos;
}

// One byte per pair of digits. The caller has checked that `hex` holds only hexadecimal digits.
inline std::string BytesFromHex(absl::string_view hex) {
  std::string bytes;
  for (; hex.size() >= 2; hex.remove_prefix(2)) {
    unsigned char byte = 0;
    std::from_chars(hex.data(), hex.data() + 2, byte, 16);
    bytes.push_back(static_cast<char>(byte));
  }
  return bytes;
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_HEX_H_
