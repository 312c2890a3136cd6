// SPDX-License-Identifier: Apache-2.0
#include "worker/optim/param_ranges.h"

#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "core/fixed_parameters.h"
#include "core/spec/param_patterns.h"
#include "core/status.h"

namespace gg {
namespace {

std::vector<absl::string_view> NamesOf(const ParamArena& arena) {
  std::vector<absl::string_view> names;
  for (BlockIndex b = 0; b < arena.block_count(); ++b) {
    for (const TensorInfo& tensor : arena.block(b).tensors) names.push_back(tensor.name);
  }
  return names;
}

absl::StatusOr<std::vector<double>> ValuesOf(const char* field,
                                             const std::map<std::string, double>& patterns,
                                             double otherwise,
                                             const std::vector<absl::string_view>& names) {
  auto values = ValuesByPattern(patterns, otherwise, names);
  if (!values.ok()) return Annotate(values.status(), absl::StrCat("spec.optimizer.", field));
  return values;
}

}  // namespace

absl::StatusOr<std::vector<ParamRange>> RangesOfParameters(const OptimizerSpec& spec,
                                                           const ParamArena& arena) {
  const std::vector<absl::string_view> names = NamesOf(arena);
  GG_ASSIGN_OR_RETURN(const std::vector<double> decays,
                      ValuesOf("weight_decays", spec.weight_decays, spec.weight_decay, names));
  GG_ASSIGN_OR_RETURN(const std::vector<double> factors,
                      ValuesOf("rate_factors", spec.rate_factors, 1, names));
  std::vector<ParamRange> ranges;
  for (BlockIndex b = 0; b < arena.block_count(); ++b) {
    const BlockInfo& block = arena.block(b);
    for (const TensorInfo& tensor : block.tensors) {
      const size_t i = ranges.size();
      const bool last = &tensor == &block.tensors.back();
      const size_t end = last ? block.offset + block.count : tensor.offset + tensor.count;
      const double factor = IsFixedParameter(tensor.name) ? 0 : factors[i];
      ranges.push_back({tensor.offset, end - tensor.offset, decays[i], factor});
    }
  }
  return ranges;
}

std::vector<ParamRange> Joined(const std::vector<ParamRange>& ranges) {
  std::vector<ParamRange> joined;
  for (const ParamRange& range : ranges) {
    if (!joined.empty() && joined.back().weight_decay == range.weight_decay &&
        joined.back().rate_factor == range.rate_factor) {
      joined.back().count += range.count;
    } else {
      joined.push_back(range);
    }
  }
  return joined;
}

}  // namespace gg
