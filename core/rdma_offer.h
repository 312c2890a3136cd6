// SPDX-License-Identifier: Apache-2.0
//
// The one reader of a worker's `rdma` field: "LINK ADDRESS", "none: REASON" or empty.
// Thread-safety: pure function.
#ifndef GOSSIPGRAD_CORE_RDMA_OFFER_H_
#define GOSSIPGRAD_CORE_RDMA_OFFER_H_

#include <utility>

#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"

namespace gg {

// Views of the parsed text.
struct RdmaOffer {
  absl::string_view link = {}, address = {};  // both empty: the worker has no RDMA
  absl::string_view why_none = {};            // may be empty even then
};

inline RdmaOffer ParseRdmaOffer(absl::string_view text) {
  const std::pair<absl::string_view, absl::string_view> words =
      absl::StrSplit(text, absl::MaxSplits(' ', 1));
  if (words.first == "none:" || words.first == "none") return {.why_none = words.second};
  return {words.first, words.second};
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_RDMA_OFFER_H_
