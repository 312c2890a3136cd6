// SPDX-License-Identifier: Apache-2.0
//
// What a worker has measured travels as notes behind the texts WorkerStatus.transport and
// Reach.detail, which the coordinator passes on:
//   grpc over tcp 10.0.0.2:7080; site: east; link: to worker-2, round trip 60 ms, ...
// A note has no semicolon. web/page/links.js reads the same format.
// Thread-safety: pure functions. Their results point into `text`.
#ifndef GOSSIPGRAD_PROTO_CODEC_LINK_NOTES_H_
#define GOSSIPGRAD_PROTO_CODEC_LINK_NOTES_H_

#include <algorithm>

#include "absl/strings/string_view.h"

namespace gg {

inline constexpr absl::string_view kSiteNote = "; site: ";
inline constexpr absl::string_view kLinkNote = "; link: ";

// Returns the note of that kind, or "" if there is none.
inline absl::string_view LinkNoteIn(absl::string_view text, absl::string_view kind = kLinkNote) {
  const size_t at = text.find(kind);
  if (at == absl::string_view::npos) return "";
  text.remove_prefix(at + kind.size());
  return text.substr(0, text.find(';'));
}

inline absl::string_view WithoutLinkNotes(absl::string_view text) {
  return text.substr(0, std::min(text.find(kSiteNote), text.find(kLinkNote)));
}

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_CODEC_LINK_NOTES_H_
