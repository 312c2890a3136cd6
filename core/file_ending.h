// SPDX-License-Identifier: Apache-2.0
//
// Tells the name of a file from that of a directory, before either exists.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_CORE_FILE_ENDING_H_
#define GOSSIPGRAD_CORE_FILE_ENDING_H_

#include <string>

#include "absl/strings/ascii.h"

namespace gg {

// "model.pt" has one, and "out" and "v1.5" have none.
inline bool HasFileEnding(const std::string& path) {
  const std::string name = path.substr(path.rfind('/') + 1);
  const size_t ending = name.rfind('.') + 1;
  return ending > 1 && absl::ascii_isalpha(name[ending]);
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_FILE_ENDING_H_
