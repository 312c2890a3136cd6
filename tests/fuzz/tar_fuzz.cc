// SPDX-License-Identifier: Apache-2.0
//
// An input is a shard. It is also read with the checksums of its blocks repaired, so that mutations
// reach the fields behind them.
#include <cstdlib>
#include <cstring>
#include <numeric>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "tests/fuzz/fuzz_target.h"
#include "worker/data/formats/webdataset/tar_samples.h"

namespace gg {
namespace {

// What the reader makes of the shard, as text. A file skips ahead; a download does not.
std::string Outcome(absl::Span<const uint8_t> tar, size_t chunk, bool skip) {
  TarSamples samples;
  TarReader reader("shard", tar.size(), samples);
  absl::Status status;
  for (size_t at = 0; at < tar.size() && status.ok(); at = skip ? reader.position() : at + chunk) {
    status = reader.Feed(at, tar.subspan(at, chunk));
  }
  if (status.ok()) status = reader.Finish();
  if (!status.ok() && !absl::IsDataLoss(status) && !absl::IsInvalidArgument(status)) std::abort();
  std::string outcome = status.ToString();
  for (const auto& [image, label] : samples.Take().samples) {
    if (image.offset > tar.size() || image.size > tar.size() - image.offset) std::abort();
    if (label < 0 || label > kMaxShardLabel) std::abort();
    absl::StrAppend(&outcome, image.name, " ", image.offset, " ", label);
  }
  return outcome;
}

void CheckShard(absl::Span<const uint8_t> tar) {
  if (Outcome(tar, 333, false) != Outcome(tar, 1024, true)) std::abort();
}

}  // namespace

int FuzzOne(const uint8_t* data, size_t size) {
  std::vector<uint8_t> tar(data, data + size);
  CheckShard(tar);
  for (size_t at = 0; at + 512 <= size; at += 512) {
    uint8_t* block = &tar[at];
    if (std::memcmp(block + 257, "ustar", 5) != 0) continue;
    std::memset(block + 148, ' ', 8);
    absl::StrFormat("%07o", std::accumulate(block, block + 512, 0))
        .copy(reinterpret_cast<char*>(block) + 148, 7);
  }
  CheckShard(tar);
  return 0;
}

}  // namespace gg
