// SPDX-License-Identifier: Apache-2.0
//
// A shuffled training batch as one picture: after the job's transforms, without its normalisation.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_GGCTL_DATA_PREVIEW_H_
#define GOSSIPGRAD_GGCTL_DATA_PREVIEW_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "worker/data/dataset.h"
#include "worker/data/image/image.h"

namespace gg {

inline constexpr int64_t kMaxPreviewSamples = 64;
inline constexpr int kPreviewGap = 2;  // white pixels between and around the samples

// A grid, filled row by row; bad records are skipped. kInvalidArgument: the samples are no grey or
// colour images. kDataLoss: no valid record was found. Also the errors of SampleDecoder::Make.
absl::StatusOr<Image> DrawPreview(const DataSpec& spec, const Dataset& train, uint64_t seed);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_PREVIEW_H_
