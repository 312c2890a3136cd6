// SPDX-License-Identifier: Apache-2.0
//
// Choosing samples of a split: the hold-out and the limits. The results are views that keep the
// order of the samples and share their source. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_SUBSET_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_SUBSET_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "core/rng.h"
#include "worker/data/dataset.h"

namespace gg {

// By label. Samples with targets all count as class 0.
std::vector<int64_t> CountLabels(const Dataset& set);

// Marks `count` (1 .. size) random samples, in the proportions of the classes. Every class gets
// one if `count` allows it.
std::vector<bool> DrawStratified(const Dataset& set, int64_t count, Rng rng);

std::shared_ptr<const Dataset> SubsetOf(std::shared_ptr<const Dataset> set,
                                        const std::vector<bool>& chosen);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_SUBSET_H_
