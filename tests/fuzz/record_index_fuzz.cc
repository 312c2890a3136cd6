// SPDX-License-Identifier: Apache-2.0
//
// An input is an index file without its checksum, which is added so that mutations reach the
// bounds checks behind it.
#include <cstdlib>
#include <vector>

#include "core/hasher.h"
#include "tests/fuzz/fuzz_target.h"
#include "worker/data/formats/record_index.h"

namespace gg {

int FuzzOne(const uint8_t* data, size_t size) {
  std::vector<uint8_t> file(data, data + size);
  const uint64_t checksum = Hasher().AddBytes(file).value();
  for (const uint8_t byte : ObjectBytes(checksum)) file.push_back(byte);
  const auto index = RecordIndex::Parse(file);
  if (!index.ok()) {
    if (!absl::IsDataLoss(index.status())) std::abort();
    return 0;
  }
  for (int64_t i = 0; i < (*index)->size(); ++i) {
    const auto name = TextBytes((*index)->entry(i).name);
    if (name.begin() < file.data() || name.end() > file.data() + size) std::abort();
  }
  if ((*index)->skipped_count() < std::ssize((*index)->skipped())) std::abort();
  return 0;
}

}  // namespace gg
