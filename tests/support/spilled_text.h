// SPDX-License-Identifier: Apache-2.0
//
// Text as the state that a workload hands over.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_SPILLED_TEXT_H_
#define GOSSIPGRAD_TESTS_SUPPORT_SPILLED_TEXT_H_

#include <algorithm>
#include <memory>
#include <string>

#include "core/status.h"
#include "worker/arena/spill_file.h"

namespace gg {

inline absl::StatusOr<std::shared_ptr<SpillFile>> Spilled(const absl::StatusOr<std::string>& text) {
  GG_RETURN_IF_ERROR(text.status());
  GG_ASSIGN_OR_RETURN(std::shared_ptr<SpillFile> file, SpillFile::Create({}, text->size()));
  GG_RETURN_IF_ERROR(file->Map(text->size()));
  std::ranges::copy(*text, file->bytes().begin());
  return file;
}

inline std::string TextOf(const SpillFile& file) {
  return {file.bytes().begin(), file.bytes().end()};
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_SPILLED_TEXT_H_
