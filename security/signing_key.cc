// SPDX-License-Identifier: Apache-2.0
#include "security/signing_key.h"

#include <openssl/err.h>

#include "absl/strings/str_cat.h"
#include "security/mac.h"
#include "security/openssl.h"

namespace gg {
namespace {

using DigestContext = std::unique_ptr<EVP_MD_CTX, openssl::Free<EVP_MD_CTX_free>>;

const unsigned char* UnsignedBytes(absl::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

}  // namespace

absl::StatusOr<SigningKey> SigningKey::Derive(absl::string_view secret) {
  const std::string seed = Mac(secret, {"gossipgrad signing key"});
  return Adopt(
      EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, UnsignedBytes(seed), seed.size()));
}

absl::StatusOr<SigningKey> SigningKey::Generate() {
  return Adopt(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
}

absl::StatusOr<SigningKey> SigningKey::Adopt(EVP_PKEY* made) {
  std::shared_ptr<EVP_PKEY> key(made, EVP_PKEY_free);
  std::string public_key(kPublicKeyBytes, '\0');
  size_t size = public_key.size();
  auto* const out = reinterpret_cast<unsigned char*>(public_key.data());
  if (made == nullptr || EVP_PKEY_get_raw_public_key(made, out, &size) != 1) {
    return absl::UnavailableError(
        absl::StrCat("OpenSSL cannot make an Ed25519 key: ", openssl::TakeError()));
  }
  return SigningKey(std::move(key), std::move(public_key));
}

std::string SigningKey::Sign(std::initializer_list<absl::string_view> texts) const {
  const std::string message = JoinWithLengths(texts);
  const DigestContext context(EVP_MD_CTX_new());
  std::string signature(kSignatureBytes, '\0');
  size_t size = signature.size();
  if (context != nullptr &&
      EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key_.get()) == 1 &&
      EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                     UnsignedBytes(message), message.size()) == 1) {
    return signature;
  }
  ERR_clear_error();
  return "";
}

bool IsSignedBy(absl::string_view public_key, absl::string_view signature,
                std::initializer_list<absl::string_view> texts) {
  if (public_key.size() != kPublicKeyBytes || signature.size() != kSignatureBytes) return false;
  const std::string message = JoinWithLengths(texts);
  const openssl::Key key(EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr,
                                                     UnsignedBytes(public_key), public_key.size()));
  const DigestContext context(EVP_MD_CTX_new());
  const bool valid =
      key != nullptr && context != nullptr &&
      EVP_DigestVerifyInit(context.get(), nullptr, nullptr, nullptr, key.get()) == 1 &&
      EVP_DigestVerify(context.get(), UnsignedBytes(signature), signature.size(),
                       UnsignedBytes(message), message.size()) == 1;
  if (!valid) ERR_clear_error();
  return valid;
}

}  // namespace gg
