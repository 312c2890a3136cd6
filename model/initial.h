// SPDX-License-Identifier: Apache-2.0
//
// The values that a network begins with. They depend on the job's seed and the parameter's name alone, so that every worker
// draws the same ones, and a file of them is what training would begin with.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_MODEL_INITIAL_H_
#define GOSSIPGRAD_MODEL_INITIAL_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "model/graph.h"
#include "model/op.h"

namespace gg::model {

// From the stream "init/<parameter>" of `seed`, in the order of the elements.
void FillInitial(const Initializer& initial, absl::string_view parameter, uint64_t seed,
                 absl::Span<float> values);

// Gives values to the parameters and buffers that have none. kResourceExhausted: they have more than `most_floats` elements
// together.
inline constexpr int64_t kMostInitialFloats = int64_t{1} << 31;
absl::Status GiveInitialValues(uint64_t seed, Graph* graph,
                               int64_t most_floats = kMostInitialFloats);

// Takes the values from what is drawn or filled at the beginning: parameters and running statistics of layers. A parameter that
// is a value of its own (op `parameter`: tokens, positions, scales) keeps them, for nothing says how such a one begins.
// So does a fixed one (core/fixed_parameters.h).
void ForgetValues(Graph* graph);

}  // namespace gg::model

#endif  // GOSSIPGRAD_MODEL_INITIAL_H_
