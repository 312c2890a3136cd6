// SPDX-License-Identifier: Apache-2.0
#include "worker/script/process/output_filters.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "platform/credentials.h"

namespace gg {
namespace {

constexpr absl::string_view kMaskPrefix = "GOSSIPGRAD_MASK_";

}  // namespace

std::map<std::string, std::string> SecretsOfWorker(
    const std::map<std::string, std::string>& environment) {
  std::map<std::string, std::string> secrets;
  for (const auto& [name, text] : environment) {
    const bool is_marked = absl::StartsWith(name, kMaskPrefix);
    const bool is_credential = NamesCredential(name);
    if (!is_marked && !is_credential) continue;
    const size_t min_bytes =
        is_marked && is_credential ? SecretMask::kMinBytes : kMinLikelySecretBytes;
    if (MayBeSecret(text, min_bytes)) secrets.emplace(name, text);
  }
  return secrets;
}

SecretMask::SecretMask(const std::map<std::string, std::string>& secrets) {
  for (const auto& [name, value] : secrets) {
    for (absl::string_view line : absl::StrSplit(value, '\n')) {
      line = absl::StripAsciiWhitespace(line);
      if (line.size() >= kMinBytes) replacements_.emplace_back(line, "***");
    }
  }
}

std::string SecretMask::Apply(absl::string_view text) const {
  return absl::StrReplaceAll(text, replacements_);
}

std::string SecretMask::Feed(absl::string_view bytes) {
  absl::StrAppend(&held_, bytes);
  const absl::string_view all = held_;
  // The cut moves left until no value, whole or begun, lies across it.
  size_t cut = all.size();
  size_t longest = 0;
  for (const auto& [value, mask] : replacements_) longest = std::max(longest, value.size());
  for (size_t at = cut; at-- > 0 && at + longest > cut && all.size() - at <= 2 * longest;) {
    for (const auto& [value, mask] : replacements_) {
      if (at + value.size() > cut && absl::StartsWith(value, all.substr(at, value.size())))
        cut = at;
    }
  }
  std::string masked = Apply(all.substr(0, cut));
  held_.erase(0, cut);
  return masked;
}

std::string FloodGate::Feed(absl::string_view bytes, absl::Time now) {
  const double seconds = absl::ToDoubleSeconds(now - std::exchange(refilled_, now));
  // A full pipe means that the time went into the log, while the script waited.
  if (bytes.size() < kKeptBytes)
    budget_ = std::min(kBurstBytes, budget_ + seconds * kBytesPerSecond);
  if (held_.empty()) {
    if (static_cast<double>(bytes.size()) <= budget_) {
      budget_ -= static_cast<double>(bytes.size());
      return std::string(bytes);
    }
    reopens_ = now + absl::Seconds(1);
  }
  absl::StrAppend(&held_, bytes);
  const size_t surplus = held_.size() - std::min(held_.size(), kKeptBytes);
  held_.erase(0, surplus);
  skipped_ += surplus;
  return now < reopens_ ? "" : Finish();
}

std::string FloodGate::Finish() {
  if (skipped_ == 0) return std::exchange(held_, "");
  return absl::StrCat("\ngossipgrad: skipped ", std::exchange(skipped_, 0),
                      " bytes here, which the script printed too fast\n", std::exchange(held_, ""));
}

}  // namespace gg
