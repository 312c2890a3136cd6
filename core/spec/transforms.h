// SPDX-License-Identifier: Apache-2.0
//
// What the presets of spec.data.transform stand for, and the shape that the transforms give.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_TRANSFORMS_H_
#define GOSSIPGRAD_CORE_SPEC_TRANSFORMS_H_

#include <cstdint>
#include <vector>

#include "core/spec/job_spec.h"

namespace gg {

inline constexpr int64_t kMaxTransformSide = 16384;  // pixels

// `data` with the preset's values in every transform field, and in mean and stddev, that is at its
// default. Afterwards the preset is "none" and flip is not "auto".
// A crop that is set replaces the preset's and gives the other crops their size.
DataSpec WithPreset(DataSpec data);

// The network's input (channels, height, width) for images of `shape`, which has three values.
// Sides and `resize` are at most kMaxTransformSide.
std::vector<int64_t> TransformedShape(const DataSpec& data, std::vector<int64_t> shape);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_TRANSFORMS_H_
