// SPDX-License-Identifier: Apache-2.0
#include "worker/script/protocol/declaration.h"

#include <limits>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/log_text.h"
#include "core/rng.h"
#include "core/status.h"
#include "worker/script/link/frames.h"

namespace gg {
namespace {

constexpr uint64_t kMaxDeclaredCount = std::numeric_limits<int32_t>::max();

size_t PaddedFloats(size_t floats) {
  constexpr size_t kAlignment = 64 / sizeof(float);
  return (floats + kAlignment - 1) / kAlignment * kAlignment;
}

absl::StatusOr<uint64_t> CountIn(const nlohmann::json& open, const char* key, uint64_t least) {
  const auto found = open.find(key);
  if (found == open.end() || !found->is_number_unsigned()) {
    return ProtocolViolation(absl::StrCat("open has no whole number \"", key, "\""));
  }
  const auto count = found->get<uint64_t>();
  if (count >= least && count <= kMaxDeclaredCount) return count;
  return absl::InvalidArgumentError(absl::StrCat("the script asks for ", key, " = ", count,
                                                 ": it must be from ", least, " to ",
                                                 kMaxDeclaredCount));
}

absl::StatusOr<uint64_t> CountOr(const nlohmann::json& open, const char* key, uint64_t absent) {
  return open.contains(key) ? CountIn(open, key, 0) : absent;
}

bool FlagIn(const nlohmann::json& open, const char* key) {
  const auto found = open.find(key);
  return found != open.end() && *found == true;
}

absl::Status TooManyFloats(const char* key) {
  return absl::InvalidArgumentError(absl::StrCat("the script's ", key, " have more than ",
                                                 kMaxScriptFloats,
                                                 " values: freeze parameters, or train adapters"));
}

// Returns their floats, and adds names and shapes to `text`.
absl::StatusOr<size_t> ParseTensors(const nlohmann::json& open, const char* key,
                                    std::vector<TensorInfo>& tensors, std::string& text) {
  const auto malformed = [key] {
    return ProtocolViolation(absl::StrCat("\"", key, "\" is not a list of names and shapes"));
  };
  const auto list = open.find(key);
  if (list == open.end() || !list->is_array()) return malformed();
  size_t floats = 0;
  for (const nlohmann::json& entry : *list) {
    TensorInfo tensor{.name = TextIn(entry, "name"), .shape = {}, .offset = floats, .count = 1};
    const auto shape = entry.find("shape");
    if (tensor.name.empty() || shape == entry.end() || !shape->is_array()) return malformed();
    for (const nlohmann::json& dimension : *shape) {
      if (!dimension.is_number_unsigned()) return malformed();
      if (dimension.get<uint64_t>() > kMaxScriptFloats / std::max<size_t>(1, tensor.count))
        return TooManyFloats(key);
      tensor.shape.push_back(dimension.get<int64_t>());
      tensor.count *= dimension.get<size_t>();
    }
    floats += PaddedFloats(tensor.count);
    if (floats > kMaxScriptFloats) return TooManyFloats(key);
    absl::StrAppend(&text, key, " ", tensor.name, " ", absl::StrJoin(tensor.shape, "x"), "\n");
    tensors.push_back(std::move(tensor));
  }
  return floats;
}

// `lists` has, for each weight, the values at which a shard begins.
absl::StatusOr<std::vector<size_t>> ParseCuts(const nlohmann::json& lists,
                                              const std::vector<TensorInfo>& weights) {
  const auto malformed = [] { return ProtocolViolation("\"cuts\" does not fit the weights"); };
  if (!lists.is_array() || lists.size() != weights.size()) return malformed();
  std::vector<size_t> cuts;
  for (size_t i = 0; i < weights.size(); ++i) {
    for (const nlohmann::json& cut : lists[i]) {
      if (!cut.is_number_unsigned() || cut > weights[i].count) return malformed();
      cuts.push_back(weights[i].offset + cut.get<size_t>());
    }
  }
  std::ranges::sort(cuts);
  return cuts;
}

}  // namespace

ScriptDescription ParseDescription(const nlohmann::json& request) {
  ScriptDescription description{.device = TextIn(request, "device"),
                                .set_up_results = TextIn(request, "set_up_results")};
  const auto traits = request.find("traits");
  if (traits == request.end() || !traits->is_object()) return description;
  for (const auto& trait : traits->items()) {
    if (trait.value().is_string()) trait.value().get_to(description.traits[trait.key()]);
  }
  return description;
}

absl::StatusOr<ScriptDeclaration> ParseWeights(const nlohmann::json& open) {
  ScriptDeclaration declared;
  GG_ASSIGN_OR_RETURN(declared.scratch_offset,
                      ParseTensors(open, "weights", declared.weights, declared.tensors));
  if (declared.scratch_offset == 0) {
    return absl::InvalidArgumentError(
        "the script's model has no parameter that requires a gradient");
  }
  declared.weight_floats = declared.scratch_offset;
  declared.mirrored = FlagIn(open, "mirrored");
  return declared;
}

absl::StatusOr<ScriptDeclaration> ParseDeclaration(const nlohmann::json& open) {
  GG_ASSIGN_OR_RETURN(ScriptDeclaration declared, ParseWeights(open));
  GG_ASSIGN_OR_RETURN(declared.buffer_floats,
                      ParseTensors(open, "buffers", declared.buffers, declared.tensors));
  declared.model = StableHash(TextIn(open, "layout") + declared.tensors);
  if (const std::string codec = TextIn(open, "codec"); !codec.empty())
    declared.codec = StableHash(codec);
  if (const std::string momentum = TextIn(open, "momentum"); !momentum.empty())
    declared.momentum = StableHash(momentum);
  declared.momentum_obstacle = LogLineOf(TextIn(open, "momentum_obstacle"));
  if (declared.codec != 0 && open.contains("cuts")) {
    GG_ASSIGN_OR_RETURN(declared.cuts, ParseCuts(open["cuts"], declared.weights));
  }
  declared.description = ParseDescription(open);
  declared.has_first_moments = FlagIn(open, "first_moments");
  declared.has_second_moments = FlagIn(open, "second_moments");
  declared.has_16_bits = FlagIn(open, "has_16_bits");
  declared.has_unmixed_buffers = FlagIn(open, "unmixed_buffers");
  for (int index = 0; index < std::ssize(declared.weights); ++index) {
    if (FlagIn(open["weights"][index], "exact")) declared.exact_gradients.insert(index);
  }
  GG_ASSIGN_OR_RETURN(declared.start, CountOr(open, "start", 0));
  GG_ASSIGN_OR_RETURN(const uint64_t scratch, CountIn(open, "scratch", 0));
  declared.weight_floats = declared.scratch_offset + PaddedFloats(scratch);
  if (declared.weight_floats > kMaxScriptFloats) return TooManyFloats("weights");
  GG_ASSIGN_OR_RETURN(declared.epochs, CountIn(open, "epochs", 1));
  GG_ASSIGN_OR_RETURN(const uint64_t batch_size, CountOr(open, "batch_size", 1));
  GG_ASSIGN_OR_RETURN(const uint64_t global_batch, CountOr(open, "global_batch", 0));
  GG_ASSIGN_OR_RETURN(const uint64_t least_batch, CountOr(open, "least_batch", 0));
  GG_ASSIGN_OR_RETURN(const uint64_t width, CountOr(open, "width", 1));
  if (batch_size == 0 || width == 0 || batch_size % width != 0)
    return ProtocolViolation("\"batch_size\" is no positive multiple of \"width\"");
  declared.batch_size = static_cast<int64_t>(batch_size);
  declared.rule = {.global_batch = static_cast<int64_t>(global_batch),
                   .least_batch = static_cast<int64_t>(least_batch),
                   .processes = static_cast<int64_t>(width)};
  if (open.contains("steps")) {
    GG_ASSIGN_OR_RETURN(declared.steps, CountIn(open, "steps", 1));
    declared.samples = declared.last_samples =
        static_cast<int64_t>((declared.steps + declared.epochs - 1) / declared.epochs);
    return declared;
  }
  GG_ASSIGN_OR_RETURN(const uint64_t samples, CountIn(open, "samples", 1));
  declared.samples = static_cast<int64_t>(samples);
  GG_ASSIGN_OR_RETURN(const uint64_t last_samples, CountOr(open, "last_samples", samples));
  GG_ASSIGN_OR_RETURN(declared.dataset, CountOr(open, "dataset", 0));
  if (last_samples == 0 || last_samples > samples)
    return ProtocolViolation("\"last_samples\" is not from 1 to \"samples\"");
  declared.last_samples = static_cast<int64_t>(last_samples);
  declared.rounds = FlagIn(open, "rounds");
  GG_ASSIGN_OR_RETURN(declared.start_read, CountOr(open, "start_read", 0));
  if (!open.contains("lengths")) return declared;
  const nlohmann::json& lengths = open["lengths"];
  const auto fits = [&declared](const nlohmann::json& length) {
    return length.is_number_unsigned() && length > 0 && length <= declared.samples;
  };
  if (!lengths.is_array() || lengths.size() != declared.epochs ||
      !std::all_of(lengths.begin(), lengths.end(), fits))
    return ProtocolViolation("\"lengths\" does not fit \"epochs\" and \"samples\"");
  lengths.get_to(declared.lengths);
  return declared;
}

}  // namespace gg
