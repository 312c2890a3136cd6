// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/job_credentials.h"

#include <unistd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "platform/credentials.h"

namespace gg {
namespace {

using Credentials = std::map<std::string, std::string>;

bool HoldsCredential(const std::string& name, const std::string& value) {
  // The job's rules demand such a name of a secret.
  const auto is_plain = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_'; };
  if (!NamesCredential(name) || !std::ranges::all_of(name, is_plain) ||
      absl::ascii_isdigit(static_cast<unsigned char>(name[0])))
    return false;
  if (NamesPassword(name)) return MayBeSecret(value, 1);
  const bool is_of_tokenizer = value.starts_with('<') && value.ends_with('>');  // <|image|>
  return !is_of_tokenizer && MayBeSecret(value, kMinLikelySecretBytes);
}

Credentials CredentialsOfProcess() {
  Credentials found;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::pair<std::string, std::string> variable =
        absl::StrSplit(*entry, absl::MaxSplits('=', 1));
    if (HoldsCredential(variable.first, variable.second)) found.insert(variable);
  }
  return found;
}

Credentials TakeFromEnv(ScriptSpec& script) {
  Credentials taken;
  for (const auto& [name, value] : script.env) {
    const auto is_referred_to = [&value](const std::string& secret) {
      return absl::StrContains(value, SecretReference(secret));
    };
    if (HoldsCredential(name, value) && std::ranges::none_of(script.secrets, is_referred_to))
      taken.emplace(name, value);
  }
  for (const auto& [name, value] : taken) script.env.erase(name);
  return taken;
}

}  // namespace

Credentials TakeCredentials(ScriptSpec& script) {
  Credentials taken = TakeFromEnv(script);
  Credentials known = taken;
  known.merge(CredentialsOfProcess());
  std::erase_if(known, [&](const auto& variable) {
    return variable.second.size() < kMinLikelySecretBytes || script.env.contains(variable.first) ||
           std::ranges::contains(script.secrets, variable.first);
  });

  std::vector<std::pair<std::string, std::string>> replacements;
  replacements.reserve(known.size());
  for (const auto& [name, value] : known) replacements.emplace_back(value, SecretReference(name));
  const auto replace = [&](std::string& text) {
    if (absl::StrReplaceAll(replacements, &text) == 0) return;
    for (const auto& variable : known) {
      if (absl::StrContains(text, SecretReference(variable.first))) taken.insert(variable);
    }
  };
  std::ranges::for_each(script.command, replace);
  replace(script.setup);
  for (auto& [name, value] : script.env) replace(value);
  for (const auto& [name, value] : taken) script.secrets.push_back(name);
  return taken;
}

}  // namespace gg
