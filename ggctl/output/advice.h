// SPDX-License-Identifier: Apache-2.0
//
// What errors say of a word that is none of those that would do.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_ADVICE_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_ADVICE_H_

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "core/spec/suggest.h"

namespace gg {

// `did you mean "lenet"?` where one of `known` is near; else `otherwise`, or without that all of them.
inline std::string AdviceFor(absl::string_view word, absl::Span<const std::string> known,
                             absl::string_view otherwise = "") {
  if (const std::string near = Nearest(word, known); !near.empty())
    return absl::StrCat("did you mean \"", near, "\"?");
  return otherwise.empty() ? absl::StrCat("known: ", absl::StrJoin(known, ", "))
                           : std::string(otherwise);
}

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_ADVICE_H_
