// SPDX-License-Identifier: Apache-2.0
#include "security/join_token.h"

#include <algorithm>
#include <vector>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "platform/host.h"
#include "security/authority.h"
#include "security/sha256.h"

namespace gg {
namespace {

constexpr absl::string_view kJoinPrefix = "ggjoin1.";
constexpr size_t kJoinChecksumDigits = 8;

// Without the characters of Base64 that shells and URLs treat specially.
std::string PemToWord(absl::string_view pem) {
  const std::vector<absl::string_view> parts = absl::StrSplit(pem, "-----");
  std::string bytes;
  if (parts.size() < 3 || !absl::Base64Unescape(parts[2], &bytes)) return "";
  return absl::WebSafeBase64Escape(bytes);
}

std::string WordToBytes(absl::string_view word) {
  std::string bytes;
  return absl::WebSafeBase64Unescape(word, &bytes) ? bytes : "";
}

std::string WordToPem(absl::string_view word, absl::string_view kind) {
  const std::string text = absl::Base64Escape(WordToBytes(word));
  return absl::StrCat("-----BEGIN ", kind, "-----\n",
                      absl::StrJoin(absl::StrSplit(text, absl::ByLength(64)), "\n"), "\n-----END ",
                      kind, "-----\n");
}

std::string JoinChecksum(const std::vector<std::string>& words) {
  return Sha256Of(absl::StrJoin(words, ".")).substr(0, kJoinChecksumDigits);
}

}  // namespace

absl::StatusOr<std::string> MakeJoinToken(const std::string& ca_directory,
                                          const std::string& coordinator, Role role,
                                          absl::Duration valid, absl::Time now) {
  if (role == Role::kCoordinator || role == Role::kJoin)
    return absl::InvalidArgumentError("a join token is for worker, observe, submit or admin");
  if (valid < absl::Seconds(1) || valid > kMaxJoinTokenLife)
    return absl::InvalidArgumentError("a join token is valid for 1s to 720h");
  GG_RETURN_IF_ERROR(ParseHostPort(coordinator).status());
  GG_ASSIGN_OR_RETURN(
      const TlsIdentity identity,
      SignCertificate(ca_directory,
                      {.name = std::string(Name(role)), .role = Role::kJoin, .valid = valid}, now));
  const std::vector<std::string> words = {absl::WebSafeBase64Escape(coordinator),
                                          PemToWord(identity.authority),
                                          PemToWord(identity.certificate), PemToWord(identity.key)};
  return absl::StrCat(kJoinPrefix, absl::StrJoin(words, "."), ".", JoinChecksum(words));
}

absl::StatusOr<JoinToken> ParseJoinToken(absl::string_view text) {
  std::string dense(text);
  // The zeros are those of UTF-16, in which Windows' shell saves output.
  std::erase_if(dense, [](unsigned char c) { return c <= ' ' || c == '\\'; });
  const size_t begin = dense.find(kJoinPrefix.data(), 0, kJoinPrefix.size());
  if (begin == std::string::npos) {
    return absl::InvalidArgumentError(
        "found no join token, which begins with ggjoin1; `ggctl join-command` prints one. For a "
        "file, use `gg-worker --join-file FILE` or `ggctl login - < FILE`");
  }
  std::vector<std::string> words =
      absl::StrSplit(dense.substr(begin + kJoinPrefix.size()), absl::MaxSplits('.', 4));
  const std::string checksum = words.back();
  words.pop_back();
  if (words.size() != 4 || !absl::StartsWith(checksum, JoinChecksum(words)))
    return absl::InvalidArgumentError("the join token is incomplete or altered: copy it again");
  JoinToken token;
  token.coordinator = WordToBytes(words[0]);
  token.identity.authority = WordToPem(words[1], "CERTIFICATE");
  token.identity.certificate = WordToPem(words[2], "CERTIFICATE");
  token.identity.key = WordToPem(words[3], "PRIVATE KEY");
  GG_ASSIGN_OR_RETURN(token.identity.own, ParseCertificate(token.identity.certificate));
  GG_ASSIGN_OR_RETURN(token.role, ParseRole(token.identity.own.name));
  return token;
}

std::string JoinedName(Role role, std::string holder) {
  constexpr size_t kMaxHolderName = 50;  // X.509 allows 64 bytes, with the role.
  holder.resize(std::min(holder.size(), kMaxHolderName));
  std::ranges::replace_if(
      holder, [](unsigned char c) { return !absl::ascii_isalnum(c); }, '-');
  return absl::StrCat(Name(role), "@", holder);
}

std::string MaskJoinTokens(std::string text) {
  for (size_t at = 0;
       (at = text.find(kJoinPrefix.data(), at, kJoinPrefix.size())) != std::string::npos;)
    text.replace(at, text.find_first_of(" \n\"'", at) - at, "TOKEN");
  return text;
}

}  // namespace gg
