// SPDX-License-Identifier: Apache-2.0
//
// Ed25519 signatures (RFC 8032) over several texts, such that no two lists of texts are the same
// bytes. Thread-safety: thread-safe; copies share the key.
#ifndef GOSSIPGRAD_SECURITY_SIGNING_KEY_H_
#define GOSSIPGRAD_SECURITY_SIGNING_KEY_H_

#include <initializer_list>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

struct evp_pkey_st;  // NOLINT(readability-identifier-naming): the library's name

namespace gg {

inline constexpr size_t kPublicKeyBytes = 32;
inline constexpr size_t kSignatureBytes = 64;

class SigningKey {
 public:
  // The same secret gives the same key. kUnavailable, of both: OpenSSL does not offer Ed25519.
  static absl::StatusOr<SigningKey> Derive(absl::string_view secret);
  static absl::StatusOr<SigningKey> Generate();

  const std::string& public_key() const { return public_key_; }
  // Empty, which nobody accepts, if OpenSSL fails.
  std::string Sign(std::initializer_list<absl::string_view> texts) const;

 private:
  SigningKey(std::shared_ptr<evp_pkey_st> key, std::string public_key)
      : key_(std::move(key)), public_key_(std::move(public_key)) {}
  static absl::StatusOr<SigningKey> Adopt(evp_pkey_st* made);

  std::shared_ptr<evp_pkey_st> key_;
  std::string public_key_;
};

bool IsSignedBy(absl::string_view public_key, absl::string_view signature,
                std::initializer_list<absl::string_view> texts);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_SIGNING_KEY_H_
