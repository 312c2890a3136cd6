// SPDX-License-Identifier: Apache-2.0
#include "security/mac.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "absl/strings/str_cat.h"

namespace gg {

std::string JoinWithLengths(std::initializer_list<absl::string_view> texts) {
  std::string message;
  for (const absl::string_view text : texts) absl::StrAppend(&message, text.size(), ":", text);
  return message;
}

std::string Mac(absl::string_view key, std::initializer_list<absl::string_view> texts) {
  const std::string message = JoinWithLengths(texts);
  std::string mac(kMacBytes, '\0');
  unsigned int size = kMacBytes;
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
       reinterpret_cast<const unsigned char*>(message.data()), message.size(),
       reinterpret_cast<unsigned char*>(mac.data()), &size);
  return mac;
}

bool SameMac(absl::string_view a, absl::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace gg
