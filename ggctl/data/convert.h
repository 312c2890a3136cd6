// SPDX-License-Identifier: Apache-2.0
//
// Writes a data set as shuffled WebDataset shards: train-000000.tar ..., test-000000.tar ... and
// classes.txt. The same source and options give the same bytes, also across interruptions: until the
// end, the file convert.incomplete names them and says which shards are complete.
// Thread-safety: decodes on all CPUs; one process at a time may write a directory.
#ifndef GOSSIPGRAD_GGCTL_DATA_CONVERT_H_
#define GOSSIPGRAD_GGCTL_DATA_CONVERT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "ggctl/data/records.h"
#include "worker/data/formats/open_data.h"

namespace gg {

struct ConvertOptions {
  uint64_t seed = 1;
  int64_t shard_bytes = int64_t{256} << 20;  // only a shard of one sample is larger
  int64_t samples_per_shard = 0;             // if not 0, it replaces `shard_bytes`
  bool skip_bad = false;
  RecordProgress progress = nullptr;
};

struct ConvertedSplit {
  int64_t consumed = 0;  // records of the shuffled source, bad ones included
  int64_t samples = 0, shards = 0, bytes = 0;
};

struct ConvertResult {
  static constexpr size_t kMaxBadListed = 1000;

  ConvertedSplit train, test;
  std::vector<UnreadableRecord> bad;  // control characters are escaped
  int64_t resumed_shards = 0;         // that an earlier run had written

  int64_t bad_count() const {
    return train.consumed - train.samples + test.consumed - test.samples;
  }
};

// kInvalidArgument: `directory` lies in `source`, where the shards would become part of the data.
absl::Status CheckOutsideSource(const std::string& source, const std::string& directory);

// kInvalidArgument: the samples are not labelled grey or colour images. kAlreadyExists: `directory`
// holds other files, or a conversion of another source or with other options. kDataLoss: a bad
// record. Also the errors of ConvertDirectory and Dataset::Read.
absl::StatusOr<ConvertResult> ConvertToShards(const OpenedData& data, const std::string& directory,
                                              const ConvertOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_CONVERT_H_
