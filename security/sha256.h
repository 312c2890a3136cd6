// SPDX-License-Identifier: Apache-2.0
//
// SHA-256 of a stream, and secrets.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_SECURITY_SHA256_H_
#define GOSSIPGRAD_SECURITY_SHA256_H_

#include <memory>
#include <string>
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

class Sha256 {
 public:
  Sha256();
  void Add(absl::string_view bytes);
  // 64 hexadecimal digits. The next Add begins another stream.
  std::string Finish();

 private:
  std::unique_ptr<void, void (*)(void*)> context_;  // OpenSSL's
};

std::string Sha256Of(absl::string_view bytes);

// These two return raw bytes, for protocols that prescribe them. MD5 is empty where the system forbids it.
std::string HmacSha256(absl::string_view key, absl::string_view message);
std::string Md5Of(absl::string_view bytes);

// 32 bytes that nobody can guess. kInternal: the system has no entropy.
absl::StatusOr<std::string> NewSecret();

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_SHA256_H_
