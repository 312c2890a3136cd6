// SPDX-License-Identifier: Apache-2.0
//
// One row for each value of spec.exchange.algorithm. Only the rows and the factories of worker and
// simulator name an algorithm; other code reads a property, here or in exchange/plan.h.
// Thread-safety: immutable data that lives as long as the process.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_ALGORITHMS_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_ALGORITHMS_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"

namespace gg {

// A field of spec.exchange has this value or, with `negated`, any other.
struct FieldCondition {
  absl::string_view field, value;
  bool negated = false;
  friend bool operator==(const FieldCondition&, const FieldCondition&) = default;
};

// Fields of spec.exchange that are read while all conditions hold.
struct FieldUse {
  std::vector<absl::string_view> fields;
  std::vector<FieldCondition> conditions = {};
};

struct Algorithm {
  enum class Maturity { kRecommended, kBaseline, kExperimental };
  enum class Peers { kNone, kOne, kNeighbours, kAll };
  enum class Waits { kNever, kForPartners, kForAll, kForAllIfSynchronous };
  enum class Sends { kGradients, kWeights, kWeightsOrMomentum, kAnyPayload, kWholeState };
  enum class Fragments { kNone, kOnePerExchange, kAllPerPeriod, kOnePerStep };
  static constexpr int64_t kLog2Period = -1;  // log2 of the number of workers, rounded up

  absl::string_view name;
  Maturity maturity = Maturity::kExperimental;
  Peers peers = Peers::kAll;  // of one exchange
  Waits waits = Waits::kForAll;
  Sends sends = Sends::kWeights;
  int64_t default_period = 0;  // steps; 0 = it has none
  Fragments fragments = Fragments::kNone;
  bool layerwise = false;            // always sends during the backward pass
  bool shards_optimizer = false;     // each worker updates one slice of the weights
  bool splits_layers = false;        // groups of workers share the linear layers
  bool push_sum = false;             // replicas carry a weight, and are scaled around their update
  bool has_centre = false;           // the result is a shared centre, not the replicas' mean
  bool sends_signs = false;          // of each replica's lead over a common anchor (signs.h)
  bool may_code = false;             // takes the encodings of coded.h
  std::vector<FieldUse> reads = {};  // a field that no row lists is read by all
  // Why a script cannot use it, and what it can use; empty if it can.
  absl::string_view not_for_scripts = {}, scripts_use = {};

  // Null if it reads the field under no condition.
  const FieldUse* UseOf(absl::string_view field) const;
};

const std::vector<Algorithm>& Algorithms();
std::vector<absl::string_view> AlgorithmNames();
// An unknown name gets a row without a name and fields, so that validation can go on to report it.
const Algorithm& AlgorithmOf(absl::string_view name);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_ALGORITHMS_H_
