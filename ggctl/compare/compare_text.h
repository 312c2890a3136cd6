// SPDX-License-Identifier: Apache-2.0
//
// A comparison as a JSON document and as a table; docs/ggctl.md has the keys.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_COMPARE_COMPARE_TEXT_H_
#define GOSSIPGRAD_GGCTL_COMPARE_COMPARE_TEXT_H_

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "ggctl/compare/comparison.h"
#include "ggctl/output/tables.h"

namespace gg {

// {"interrupted", "results": [a run: what `local run -o json` prints, with label, settings and curve], "summary",
// "target", "spec"}; for a script also "ranked_by" and "ranking"
nlohmann::ordered_json ComparisonToJson(const Comparison& comparison);

// A row for each item: "mean+-deviation" over the seeds, without spaces inside a cell. For a script, logged
// numbers replace accuracy, loss and target, and the rows are in the order of RankedItems.
Rows ComparisonTable(const Comparison& comparison);

// A row for each item whose workers traded samples: what the ring cost beside the exchange. None
// without such items.
Rows RingTable(const Comparison& comparison);

// A row for each rate and part of the optimizer that an item has for itself; none where all have those of the job.
Rows DepartureTable(const Comparison& comparison);

// A row for each run that did not succeed, with its reason; none without such runs.
Rows FailureTable(const Comparison& comparison);

// "interrupted after 3 of 8 runs: partial results"; "" when all runs were made.
std::string InterruptedText(const Comparison& comparison);

// "88.12+-0.20%"; one value has no deviation, none is "".
std::string SpreadPercent(const SeedSpread& spread, int digits);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMPARE_COMPARE_TEXT_H_
