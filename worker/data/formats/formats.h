// SPDX-License-Identifier: Apache-2.0
//
// The readers of IDX, CIFAR and synthetic data, with the errors of OpenData. Their parsers take a
// ByteStream, so that tests and fuzzing need no files. For IDX and CIFAR, FoundData::fingerprint
// stands for the versions of the files; OpenData replaces it with a hash of the samples in use.
// Thread-safety: pure functions of their arguments and the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_FORMATS_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_FORMATS_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "worker/data/dataset.h"
#include "worker/data/formats/byte_stream.h"
#include "worker/data/formats/data_folder.h"
#include "worker/data/formats/found_data.h"

namespace gg {

// Begins an error of one split.
inline absl::string_view SplitTitle(Split split) {
  return split == Split::kTrain ? "training data" : "test data";
}

// LeCun's IDX, as MNIST is published: an image file and a label file per split. spec.path is as in
// FindIdxSet. With format auto and the default data.classes, the labels tell the classes.
absl::StatusOr<FoundData> OpenIdx(const DataSpec& spec, const OpenOptions& options);

// Cached as bytes, so it has no padding.
struct IdxImageHeader {
  uint64_t count = 0;
  SampleShape shape;
  uint64_t interleaved = 0;  // 1: stored as (H,W,C)
  uint64_t first_byte = 0;   // of the pixels
};
// Both check the whole file.
absl::StatusOr<IdxImageHeader> ParseIdxImages(ByteStream& in);
absl::StatusOr<std::vector<uint8_t>> ParseIdxLabels(ByteStream& in, uint64_t images,
                                                    absl::string_view images_name, int64_t classes);

// The binary versions of CIFAR-10 and CIFAR-100 (fine labels): records of label bytes and 3x32x32
// pixels. spec.path is the directory of the files.
DataFiles Cifar10Files(Split split);
DataFiles Cifar100Files(Split split);
absl::StatusOr<FoundData> OpenCifar10(const DataSpec& spec, const OpenOptions& options);
absl::StatusOr<FoundData> OpenCifar100(const DataSpec& spec, const OpenOptions& options);

struct CifarLayout {
  int label_bytes;  // the last one counts
  int64_t classes;
};
inline constexpr CifarLayout kCifar10{.label_bytes = 1, .classes = 10};
inline constexpr CifarLayout kCifar100{.label_bytes = 2, .classes = 100};
// Checks the whole file and returns its labels.
absl::StatusOr<std::vector<uint8_t>> ParseCifar(ByteStream& file, const CifarLayout& layout);

// Images drawn from `seed`: a smooth pattern per class, the same in both splits, and noise per
// sample. It makes only as many as the split's limit.
absl::StatusOr<MemoryDataset> MakeSynthetic(const DataSpec& spec, Split split, uint64_t seed);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_FORMATS_H_
