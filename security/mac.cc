// SPDX-License-Identifier: Apache-2.0
#include "security/mac.h"

#include <openssl/crypto.h>

#include "absl/strings/str_cat.h"
#include "security/sha256.h"

namespace gg {

std::string JoinWithLengths(std::initializer_list<absl::string_view> texts) {
  std::string message;
  for (const absl::string_view text : texts) absl::StrAppend(&message, text.size(), ":", text);
  return message;
}

std::string Mac(absl::string_view key, std::initializer_list<absl::string_view> texts) {
  return HmacSha256(key, JoinWithLengths(texts));
}

bool SameMac(absl::string_view a, absl::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace gg
