// SPDX-License-Identifier: Apache-2.0
#include "security/sha256.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include "absl/strings/escaping.h"

namespace gg {

Sha256::Sha256()
    : context_(EVP_MD_CTX_new(),
               [](void* own) { EVP_MD_CTX_free(static_cast<EVP_MD_CTX*>(own)); }) {
  EVP_DigestInit(static_cast<EVP_MD_CTX*>(context_.get()), EVP_sha256());
}

void Sha256::Add(absl::string_view bytes) {
  EVP_DigestUpdate(static_cast<EVP_MD_CTX*>(context_.get()), bytes.data(), bytes.size());
}

std::string Sha256::Finish() {
  std::string digest(32, '\0');
  EVP_DigestFinal(static_cast<EVP_MD_CTX*>(context_.get()),
                  reinterpret_cast<unsigned char*>(digest.data()), nullptr);
  *this = Sha256();
  return absl::BytesToHexString(digest);
}

std::string Sha256Of(absl::string_view bytes) {
  Sha256 hash;
  hash.Add(bytes);
  return hash.Finish();
}

std::string HmacSha256(absl::string_view key, absl::string_view message) {
  std::string mac(32, '\0');
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
       reinterpret_cast<const unsigned char*>(message.data()), message.size(),
       reinterpret_cast<unsigned char*>(mac.data()), nullptr);
  return mac;
}

std::string Md5Of(absl::string_view bytes) {
  std::string digest(16, '\0');
  auto* const out = reinterpret_cast<unsigned char*>(digest.data());
  return EVP_Digest(bytes.data(), bytes.size(), out, nullptr, EVP_md5(), nullptr) == 1 ? digest
                                                                                       : "";
}

absl::StatusOr<std::string> NewSecret() {
  constexpr int kSecretBytes = 32;
  std::string secret(kSecretBytes, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(secret.data()), kSecretBytes) == 1) return secret;
  return absl::InternalError("the system gives no random numbers");
}

}  // namespace gg
