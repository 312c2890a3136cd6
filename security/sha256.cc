// SPDX-License-Identifier: Apache-2.0
#include "security/sha256.h"

#include <openssl/evp.h>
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

absl::StatusOr<std::string> NewSecret() {
  constexpr int kSecretBytes = 32;
  std::string secret(kSecretBytes, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(secret.data()), kSecretBytes) == 1) return secret;
  return absl::InternalError("the system gives no random numbers");
}

}  // namespace gg
