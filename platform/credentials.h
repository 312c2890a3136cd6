// SPDX-License-Identifier: Apache-2.0
//
// Recognises environment variables that hold a credential, and spells references to a job's secrets
// (docs/security.md#secrets).
// Thread-safety: pure functions, except that MayBeSecret looks at the root directory.
#ifndef GOSSIPGRAD_PLATFORM_CREDENTIALS_H_
#define GOSSIPGRAD_PLATFORM_CREDENTIALS_H_

#include <algorithm>
#include <filesystem>
#include <string>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace gg {

// A name alone may mislead, and a shorter value is more likely a setting such as "prod".
inline constexpr size_t kMinLikelySecretBytes = 8;

// Returns whether the name is like DB_PASSWORD or AWS_SECRET_ACCESS_KEY.
inline bool NamesPassword(absl::string_view variable) {
  const std::string name = absl::StrCat("_", absl::AsciiStrToUpper(variable), "_");
  const auto ends_name = [&](absl::string_view ending) { return absl::EndsWith(name, ending); };
  const auto is_in_name = [&](absl::string_view part) { return absl::StrContains(name, part); };
  // These say where a password is kept.
  constexpr absl::string_view kPlaces[] = {"FILE_", "_PATH_", "_DIR_", "_NAME_", "_ARN_"};
  constexpr absl::string_view kParts[] = {"PASSWORD", "PASSWD", "PASSPHRASE", "_SECRET", "SECRET_"};
  return std::ranges::any_of(kParts, is_in_name) && std::ranges::none_of(kPlaces, ends_name);
}

// Returns whether the name is like HF_TOKEN or WANDB_API_KEY, or a password's. MAX_TOKENS is not.
inline bool NamesCredential(absl::string_view variable) {
  std::string name = "_" + absl::AsciiStrToUpper(variable);
  name.erase(name.find_last_not_of("_0123456789") + 1);  // HF_TOKEN_2
  const auto ends_name = [&](absl::string_view ending) { return absl::EndsWith(name, ending); };
  constexpr absl::string_view kTokenizerEndings[] = {"_BOS_TOKEN", "_EOS_TOKEN", "_PAD_TOKEN",
                                                     "_UNK_TOKEN"};
  constexpr absl::string_view kEndings[] = {
      "TOKEN",      "SECRET",      "_PASS",       "CREDENTIALS", "APIKEY",           "API_KEY",
      "ACCESS_KEY", "ACCOUNT_KEY", "PRIVATE_KEY", "STORAGE_KEY", "CONNECTION_STRING"};
  return NamesPassword(variable) || (std::ranges::any_of(kEndings, ends_name) &&
                                     std::ranges::none_of(kTokenizerEndings, ends_name));
}

// Returns false for a short value, a boolean, and a path below a directory of this machine.
inline bool MayBeSecret(absl::string_view text, size_t min_bytes) {
  const absl::string_view value = absl::StripAsciiWhitespace(text);
  if (value.size() < min_bytes || absl::EqualsIgnoreCase(value, "true") ||
      absl::EqualsIgnoreCase(value, "false"))
    return false;
  if (!absl::StartsWith(value, "/") || absl::StartsWith(value, "//")) return true;
  // A key in Base64 may begin with a slash too, so the first directory must exist.
  std::error_code ignored;
  return !std::filesystem::exists(std::string(value.substr(0, value.find('/', 1))), ignored);
}

// Returns what stands for a secret in a script's command, set-up command and variables. The worker
// replaces it by the value.
inline std::string SecretReference(absl::string_view name) {
  return absl::StrCat("$(", name, ")");
}

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_CREDENTIALS_H_
