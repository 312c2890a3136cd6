// SPDX-License-Identifier: Apache-2.0
//
// Numbers and times of messages in documents, where what is not known is null.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_JSON_VALUES_H_
#define GOSSIPGRAD_PROTO_JSON_VALUES_H_

#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <string>

#include "google/protobuf/timestamp.pb.h"
#include "proto/json/text.h"

namespace gg {

// JSON has no infinity and no NaN.
inline nlohmann::ordered_json NumberToJson(double value) {
  return std::isfinite(value) ? nlohmann::ordered_json(value) : nlohmann::ordered_json(nullptr);
}

// Where the contract says that a negative number stands for "not known".
inline nlohmann::ordered_json KnownToJson(double value) {
  return value >= 0 ? NumberToJson(value) : nlohmann::ordered_json(nullptr);
}

template <typename Message>
nlohmann::ordered_json TestLossToJson(const Message& message) {
  return KnownToJson(message.has_test_loss() ? message.test_loss() : -1);
}

// `json` with the key "logged", if a script has logged numbers in `message`.
template <typename Message>
nlohmann::ordered_json WithLogged(const Message& message, nlohmann::ordered_json json) {
  // The map of protobuf has no order.
  const std::map<std::string, double> sorted(message.logged().begin(), message.logged().end());
  for (const auto& [name, value] : sorted) json["logged"][name] = NumberToJson(value);
  return json;
}

inline nlohmann::ordered_json TimeToJson(bool has, const google::protobuf::Timestamp& time) {
  const std::string text = has ? Rfc3339(time) : "";
  return text.empty() ? nlohmann::ordered_json(nullptr) : nlohmann::ordered_json(text);
}

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_JSON_VALUES_H_
