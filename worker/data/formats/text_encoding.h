// SPDX-License-Identifier: Apache-2.0
//
// Turns the bytes of a text file into UTF-8. It guesses no encoding. Thread-safety: a pure function.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TEXT_ENCODING_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TEXT_ENCODING_H_

#include <string>

#include "absl/status/statusor.h"

namespace gg {

// A byte-order mark decides, and is removed. Without one, `encoding` is a name for iconv, or "" for
// UTF-8. kInvalidArgument, with the line but not the file: the bytes are no text in that encoding,
// or iconv does not know it.
absl::StatusOr<std::string> DecodeText(std::string bytes, std::string encoding);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TEXT_ENCODING_H_
