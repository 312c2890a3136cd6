// SPDX-License-Identifier: Apache-2.0
//
// HMAC-SHA256 over several texts, such that no two lists of texts are the same bytes.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_SECURITY_MAC_H_
#define GOSSIPGRAD_SECURITY_MAC_H_

#include <cstddef>
#include <initializer_list>
#include <string>

#include "absl/strings/string_view.h"

namespace gg {

inline constexpr size_t kMacBytes = 32;

// No two lists of texts give the same bytes.
std::string JoinWithLengths(std::initializer_list<absl::string_view> texts);

std::string Mac(absl::string_view key, std::initializer_list<absl::string_view> texts);
// Takes as long for a near miss as for nonsense.
bool SameMac(absl::string_view a, absl::string_view b);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_MAC_H_
