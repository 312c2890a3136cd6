// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/manifest.h"

#include <xxhash.h>

#include <cmath>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <type_traits>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "core/status.h"
#include "worker/samples/sample_set.h"

namespace gg {
namespace {

using Json = nlohmann::json;

constexpr uint64_t kVersion = 1;
constexpr int64_t kMostSamples = int64_t{1} << 40;
constexpr int kMostWorkers = 1 << 20;  // above any spec.workers.max

std::string Hex(uint64_t value) {
  return absl::StrCat(absl::Hex(value, absl::kZeroPad16));
}

// The first thing that is wrong with a text.
class Problem {
 public:
  void Set(absl::string_view field) {
    if (field_.empty()) field_ = std::string(field);
  }
  absl::Status status() const {
    if (field_.empty()) return absl::OkStatus();
    return absl::DataLossError(absl::StrCat("\"", field_, "\" is missing or invalid"));
  }

 private:
  std::string field_;
};

// The two directions in which the lists of fields below are gone through.
class Put {
 public:
  explicit Put(Json& json) : json_(json) {}
  template <typename T>
  void IfPresent(const char* name, const T& value) {
    (*this)(name, value);
  }
  // JSON has only finite numbers.
  void IfPresent(const char* name, const NamedNumbers& numbers) {
    for (const auto& [key, value] : numbers) {
      if (std::isfinite(value)) json_[name][key] = value;
    }
  }
  template <typename T>
  void operator()(const char* name, const T& value) {
    if constexpr (std::is_same_v<T, absl::Duration>) {
      json_[name] = absl::ToInt64Nanoseconds(value);
    } else if constexpr (std::is_floating_point_v<T>) {
      json_[name] = std::isfinite(value) ? value : T{-1};  // JSON has no other numbers
    } else {
      json_[name] = value;
    }
  }

 private:
  Json& json_;
};

class Take {
 public:
  Take(const Json& json, Problem& problem) : json_(json), problem_(problem) {}
  // For a key that older checkpoints lack: `value` then keeps its default.
  template <typename T>
  void IfPresent(const char* name, T& value) {
    if (json_.contains(name)) (*this)(name, value);
  }
  template <typename T>
  void operator()(const char* name, T& value) {
    const auto found = json_.find(name);
    if (found == json_.end() || !Read(*found, value)) problem_.Set(name);
  }

 private:
  static bool Read(const Json& json, bool& value) {
    return json.is_boolean() && (value = json.get<bool>(), true);
  }
  static bool Read(const Json& json, std::string& value) {
    return json.is_string() && (value = json.get<std::string>(), true);
  }
  static bool Read(const Json& json, absl::Duration& value) {
    return json.is_number_integer() && (value = absl::Nanoseconds(json.get<int64_t>()), true);
  }
  template <typename T>
  static bool Read(const Json& json, std::map<std::string, T>& values) {
    if (!json.is_object()) return false;
    for (const auto& entry : json.items()) {
      if (!Read(entry.value(), values[entry.key()])) return false;
    }
    return true;
  }
  template <typename T>
  static bool Read(const Json& json, T& value) {
    if constexpr (std::is_floating_point_v<T>) {
      return json.is_number() && (value = json.get<T>(), std::isfinite(value));
    } else {
      if (!json.is_number_unsigned()) return false;
      const auto number = json.get<uint64_t>();
      value = static_cast<T>(number);
      return number <= static_cast<uint64_t>(std::numeric_limits<T>::max());
    }
  }

  const Json& json_;
  Problem& problem_;
};

template <typename T, typename Of>
concept Is = std::is_same_v<std::remove_const_t<T>, Of>;

template <typename Visit, Is<ExchangeStats> T>
void Fields(Visit visit, T& s) {
  visit("messages_sent", s.messages_sent);
  visit("bytes_sent", s.bytes_sent);
  visit("exchanges_done", s.exchanges_done);
  visit("exchanges_skipped", s.exchanges_skipped);
  visit("waited", s.waited);
  visit("mixed", s.mixed);
  visit("partner_distance", s.partner_distance);
}

template <typename Visit, Is<TradeStats> T>
void Fields(Visit visit, T& s) {
  visit("trades_begun", s.trades_begun);
  visit("trades_committed", s.trades_committed);
  visit("trades_late", s.trades_late);
  visit("trades_skipped", s.trades_skipped);
  visit("samples_sent", s.samples_sent);
  visit("samples_received", s.samples_received);
  visit("messages_sent", s.messages_sent);
  visit("bytes_sent", s.bytes_sent);
  visit("messages_damaged", s.messages_damaged);
  visit("messages_repeated", s.messages_repeated);
  visit("samples_in_doubt", s.samples_in_doubt);
  visit("waited", s.waited);
}

template <typename Visit, Is<PhaseTotals> T>
void Fields(Visit visit, T& s) {
  for (const Phase phase : kAllPhases) {
    visit(std::string(PhaseName(phase)).c_str(), s.spent[static_cast<size_t>(phase)]);
  }
  visit("ring_wait", s.ring_wait);
  visit("wall", s.wall);
}

template <typename Visit, Is<EpochSummary> T>
void Fields(Visit visit, T& s) {
  visit("epoch", s.epoch);
  visit("train_loss", s.train_loss);
  visit("evaluated", s.evaluated);
  visit("test_correct", s.test_correct);
  visit("test_samples", s.test_samples);
  visit.IfPresent("test_loss_sum", s.test_loss_sum);
  visit.IfPresent("regression", s.regression);
  visit.IfPresent("logged", s.logged);
  visit("step", s.step);
  visit("train_seconds", s.train_seconds);
  visit("wait_seconds", s.wait_seconds);
  visit("ring_wait_seconds", s.ring_wait_seconds);
  visit("sent_bytes", s.sent_bytes);
  visit("ring_bytes", s.ring_bytes);
  visit("partner_distance", s.partner_distance);
}

// Those of a state that are plain values.
template <typename Visit, Is<TrainingState> T>
void Fields(Visit visit, T& s) {
  visit("unfinished_epoch", s.standing.epoch);
  visit("updates", s.standing.updates);
  visit("checkpoints", s.standing.checkpoints);
  visit("broken_off", s.standing.broken_off);
  visit("step", s.step);
  visit("samples_trained", s.samples);
  visit("evaluation", s.evaluation);
  visit("loss_scale", s.loss_scale);
  visit("epoch", s.epoch);
  visit("epoch_loss", s.epoch_loss);
  visit("epoch_steps", s.epoch_steps);
}

template <typename Visit, Is<CheckpointManifest> T>
void Fields(Visit visit, T& s) {
  visit("job", s.job);
  visit("replica", s.replica);
  visit("workers", s.workers);
  visit("epochs", s.epochs);
  visit("samples", s.samples);
}

template <typename Visit, Is<Recipe> T>
void Fields(Visit visit, T& s) {
  visit("model", s.model);
  visit("settings", s.settings);
  visit("rate_factors", s.rate_factors);
}

template <typename T>
Json ToJson(const T& value) {
  Json json = Json::object();
  Fields(Put(json), value);
  return json;
}

template <typename T>
void FromJson(const Json& json, const char* name, Problem& problem, T& value) {
  const auto found = json.find(name);
  if (found == json.end() || !found->is_object()) return problem.Set(name);
  Fields(Take(*found, problem), value);
}

Json ReadSets(const Standing& standing) {
  Json sets = Json::array();
  for (const auto& [epoch, read] : standing.read) {
    if (epoch < standing.epoch || read.count() == 0) continue;
    std::string bytes(SampleSet::WireBytes(read.total()), '\0');
    read.Write(absl::MakeSpan(reinterpret_cast<uint8_t*>(bytes.data()), bytes.size()));
    sets.push_back({{"epoch", epoch}, {"samples", absl::Base64Escape(bytes)}});
  }
  return sets;
}

void TakeSets(const Json& json, int64_t samples, Problem& problem, Standing& standing) {
  const auto found = json.find("read");
  if (found == json.end() || !found->is_array()) return problem.Set("read");
  for (const Json& entry : *found) {
    uint64_t epoch = 0;
    std::string text, bytes;
    Take take(entry, problem);
    take("epoch", epoch);
    take("samples", text);
    if (!problem.status().ok()) return;
    if (!absl::Base64Unescape(text, &bytes)) return problem.Set("read");
    absl::StatusOr<SampleSet> set = SampleSet::Read(
        samples, absl::MakeConstSpan(reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()));
    if (!set.ok() || !standing.read.emplace(epoch, *std::move(set)).second) {
      return problem.Set("read");
    }
  }
}

Json HashesToJson(const std::vector<CheckpointFile>& files) {
  Json list = Json::array();
  for (const CheckpointFile& file : files) {
    list.push_back({{"name", file.name}, {"bytes", file.bytes}, {"xxh3", Hex(file.checksum)}});
  }
  return list;
}

bool ReadHex(const Json& json, const char* name, uint64_t& value) {
  const auto found = json.find(name);
  return found != json.end() && found->is_string() &&
         absl::SimpleHexAtoi(found->get_ref<const std::string&>(), &value);
}

void TakeFiles(const Json& json, Problem& problem, std::vector<CheckpointFile>& files) {
  const auto found = json.find("files");
  if (found == json.end() || !found->is_array()) return problem.Set("files");
  for (const Json& entry : *found) {
    CheckpointFile& file = files.emplace_back();
    Take take(entry, problem);
    take("name", file.name);
    take("bytes", file.bytes);
    // Nothing outside the folder.
    const bool plain = !file.name.empty() && file.name.find('/') == std::string::npos;
    if (!plain || !ReadHex(entry, "xxh3", file.checksum)) return problem.Set("files");
  }
}

std::string Seal(const Json& content) {
  const std::string text = content.dump();
  const Json sealed = {{"manifest", content}, {"xxh3", Hex(XXH3_64bits(text.data(), text.size()))}};
  return sealed.dump(1) + "\n";
}

}  // namespace

std::string WriteManifest(const CheckpointManifest& manifest) {
  Json json = ToJson(manifest);
  json["version"] = kVersion;
  if (manifest.writers > 0) json["writers"] = manifest.writers;
  json["data_fingerprint"] = Hex(manifest.data_fingerprint);
  json["files"] = HashesToJson(manifest.files);
  if (manifest.recipe.has_value()) {
    json["recipe"] = ToJson(*manifest.recipe);
    json["recipe"]["graph"] = Hex(manifest.recipe->graph);
  }
  const TrainingState& state = manifest.state;
  json["state"] = ToJson(state);
  json["read"] = ReadSets(state.standing);
  json["exchange"] = ToJson(state.exchange);
  json["ring"] = ToJson(state.ring);
  json["phases"] = ToJson(state.phases);
  json["curve"] = Json::array();
  for (const EpochSummary& epoch : state.epochs) json["curve"].push_back(ToJson(epoch));
  return Seal(json);
}

absl::StatusOr<CheckpointManifest> ReadManifest(absl::string_view text) {
  const Json sealed = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  uint64_t checksum = 0;
  const auto found = sealed.find("manifest");
  if (!sealed.is_object() || found == sealed.end() || !found->is_object() ||
      !ReadHex(sealed, "xxh3", checksum)) {
    return absl::DataLossError("is not a checkpoint manifest, or is truncated");
  }
  const Json& json = *found;
  const std::string content = json.dump();
  if (XXH3_64bits(content.data(), content.size()) != checksum) {
    return absl::DataLossError("is corrupt: checksum mismatch");
  }
  Problem problem;
  uint64_t version = 0;
  Take(json, problem)("version", version);
  if (version > kVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        "is of version ", version, ", this program reads up to ", kVersion, ": use a newer one"));
  }
  CheckpointManifest manifest;
  Fields(Take(json, problem), manifest);
  if (!ReadHex(json, "data_fingerprint", manifest.data_fingerprint))
    problem.Set("data_fingerprint");
  if (manifest.samples > kMostSamples) problem.Set("samples");
  if (manifest.workers < 1 || manifest.workers > kMostWorkers) problem.Set("workers");
  if (manifest.replica >= manifest.workers) problem.Set("replica");
  Take(json, problem).IfPresent("writers", manifest.writers);
  if (manifest.writers > manifest.workers) problem.Set("writers");
  TakeFiles(json, problem, manifest.files);
  if (json.contains("recipe")) {
    Recipe& recipe = manifest.recipe.emplace();
    FromJson(json, "recipe", problem, recipe);
    if (!ReadHex(json["recipe"], "graph", recipe.graph)) problem.Set("graph");
  }
  TrainingState& state = manifest.state;
  FromJson(json, "state", problem, state);
  GG_RETURN_IF_ERROR(problem.status());
  TakeSets(json, manifest.samples, problem, state.standing);
  FromJson(json, "exchange", problem, state.exchange);
  FromJson(json, "ring", problem, state.ring);
  FromJson(json, "phases", problem, state.phases);
  const auto curve = json.find("curve");
  if (curve == json.end() || !curve->is_array()) return absl::DataLossError("\"curve\" is missing");
  for (const Json& epoch : *curve) Fields(Take(epoch, problem), state.epochs.emplace_back());
  GG_RETURN_IF_ERROR(problem.status());
  return manifest;
}

std::string SealManifest(absl::string_view content) {
  return Seal(Json::parse(content, nullptr, /*allow_exceptions=*/false));
}

}  // namespace gg
