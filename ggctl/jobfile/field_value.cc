// SPDX-License-Identifier: Apache-2.0
#include "ggctl/jobfile/field_value.h"

#include <cstdint>
#include <map>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "core/spec/scalar_text.h"

namespace gg {
namespace {

std::string TypePhrase(FieldType type) {
  const absl::string_view name = FieldTypeName(type);
  return absl::StrCat(name[0] == 'i' || name[0] == 'u' ? "an " : "a ", name);
}

class FieldReader {
 public:
  explicit FieldReader(const Field& field) : field_(field) {}

  ReadValue Run(const YamlNode& node) && {
    const bool is_list = node.kind == YamlNode::Kind::kList;
    // A single value stands for a list of one.
    const bool fits_list = is_list || node.kind == YamlNode::Kind::kScalar;
    if (field_.type == FieldType::kStringMap) {
      Map<std::string>(node);
    } else if (field_.type == FieldType::kFloatMap) {
      Map<double>(node);
    } else if (field_.type == FieldType::kIntList && fits_list) {
      List<int64_t>(node);
    } else if ((field_.type == FieldType::kFloatList && fits_list) ||
               (field_.type == FieldType::kFloatOrList && is_list)) {
      List<double>(node);
    } else if (field_.type == FieldType::kStringList && is_list) {
      Words(node);
    } else if (node.kind != YamlNode::Kind::kScalar) {
      Add(node, absl::StrCat("expected ", TypePhrase(field_.type), ", got ", KindName(node.kind)));
    } else if (auto value = ParseScalar(field_, node.text); value.ok()) {
      read_.value = *std::move(value);
    } else {
      Add(node, std::string(value.status().message()));
    }
    return std::move(read_);
  }

 private:
  void Add(const YamlNode& node, std::string message, std::string suggestion = "") {
    read_.problems.push_back({node.position, std::move(message), std::move(suggestion)});
  }

  template <typename Number>
  void List(const YamlNode& node) {
    constexpr bool kFloat = std::is_same_v<Number, double>;
    const bool is_list = node.kind == YamlNode::Kind::kList;
    const std::string wanted = absl::StrCat(kFloat ? "a number" : "a whole number",
                                            is_list ? " in the list" : " or a list in brackets");
    const auto parse = [&](const YamlNode& item) -> absl::StatusOr<Number> {
      if (item.kind != YamlNode::Kind::kScalar)
        return absl::InvalidArgumentError(
            absl::StrCat("expected ", wanted, ", got ", KindName(item.kind)));
      if constexpr (kFloat) {
        return ParseFloat(item.text, wanted);
      } else {
        return ParseInteger<Number>(item.text, wanted);
      }
    };
    std::vector<Number> list;
    for (const YamlNode& item :
         is_list ? absl::MakeConstSpan(node.items) : absl::MakeConstSpan(&node, 1)) {
      if (const absl::StatusOr<Number> number = parse(item); number.ok()) {
        list.push_back(*number);
      } else {
        Add(item, std::string(number.status().message()));
      }
    }
    if (is_list || !list.empty()) read_.value = std::move(list);
  }

  // As typed: 3, 010 and yes are text here.
  void Words(const YamlNode& node) {
    std::vector<std::string> words;
    for (const YamlNode& item : node.items) {
      if (item.kind == YamlNode::Kind::kScalar) {
        words.push_back(item.text);
      } else {
        Add(item, absl::StrCat("expected a word in the list, got ", KindName(item.kind)),
            "put it in quotes");
      }
    }
    read_.value = std::move(words);
  }

  template <typename Value>
  static absl::StatusOr<Value> OfKey(const YamlNode& node) {
    if constexpr (std::is_same_v<Value, double>) {
      return ParseFloat(node.text);
    } else {
      return node.text;
    }
  }

  template <typename Value>
  void Map(const YamlNode& node) {
    if (node.kind != YamlNode::Kind::kMap) {
      Add(node, absl::StrCat("expected key: value pairs, got ", KindName(node.kind)));
      return;
    }
    std::map<std::string, Value> map;
    for (size_t i = 0; i + 1 < node.items.size(); i += 2) {
      const YamlNode& key = node.items[i];
      const YamlNode& value = node.items[i + 1];
      if (key.kind != YamlNode::Kind::kScalar || value.kind != YamlNode::Kind::kScalar) {
        Add(key, "expected a single value for each key");
        continue;
      }
      const absl::StatusOr<Value> read = OfKey<Value>(value);
      if (!read.ok()) {
        Add(value, absl::StrCat("key \"", key.text, "\": ", read.status().message()));
      } else if (!map.emplace(key.text, *read).second) {
        Add(key, absl::StrCat("key \"", key.text, "\" given twice"), "remove one of them");
      }
    }
    read_.value = std::move(map);
  }

  const Field& field_;
  ReadValue read_;
};

}  // namespace

ReadValue ReadFieldValue(const Field& field, const YamlNode& node) {
  return FieldReader(field).Run(node);
}

}  // namespace gg
