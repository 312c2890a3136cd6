// SPDX-License-Identifier: Apache-2.0
//
// A graph with all its attributes, for a program in another language to build the same network.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_BENCH_ENGINE_DESCRIBE_H_
#define GOSSIPGRAD_BENCH_ENGINE_DESCRIBE_H_

#include <nlohmann/json.hpp>

#include "absl/status/statusor.h"
#include "model/graph.h"

namespace gg::bench {

// "input": a value; "shape" of a sample; "classes"; "multiply_adds" of a sample, forward and backward; "parameters": how many; "nodes": each
// with "kind", "inputs", "output", "of" (shape of the first input, batch 1), "attributes"; "heads": "value", "weight".
// kUnimplemented: an op or a loss that is not known here; it is named.
absl::StatusOr<nlohmann::json> Describe(const model::Graph& graph);

// Of the forward and backward passes over one sample.
absl::StatusOr<int64_t> TrainingMultiplyAdds(const model::Graph& graph);

}  // namespace gg::bench

#endif  // GOSSIPGRAD_BENCH_ENGINE_DESCRIBE_H_
