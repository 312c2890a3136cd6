// SPDX-License-Identifier: Apache-2.0
#include "model/safetensors/header.h"

#include <limits>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"

namespace gg::model::safetensors {
namespace {

using Json = nlohmann::json;

constexpr size_t kMostTensors = 1'000'000;
constexpr size_t kMostRank = 64;
constexpr char kMetadata[] = "__metadata__";

// Reads events instead of a document: a document keeps one of two equal keys and says nothing. Depth 1 is the header, 2 a tensor
// or the metadata, 3 a list of a tensor.
class Reader : public nlohmann::json_sax<Json> {
 public:
  absl::StatusOr<SafetensorsHeader> Result() && {
    if (!error_.empty()) return absl::InvalidArgumentError(error_);
    return std::move(header_);
  }

  bool key(string_t& name) override {
    key_ = name;
    if (depth_ == 1) {
      if (!names_.insert(name).second) return Wrong("is there twice");
      in_metadata_ = name == kMetadata;
      tensor_ = {};
      tensor_.name = name;
      fields_ = {};
      return in_metadata_ || names_.size() <= kMostTensors ||
             Wrong(absl::StrCat("is one of more than ", kMostTensors, " tensors"));
    }
    if (in_metadata_) return header_.metadata.emplace(name, "").second || Wrong("is there twice");
    if (!fields_.insert(name).second) return Wrong("is there twice");
    return name == "dtype" || name == "shape" || name == "data_offsets" ||
           Wrong("is unknown: a tensor has dtype, shape and data_offsets");
  }

  bool start_object(size_t) override {
    ++depth_;
    if (depth_ == 1 || depth_ == 2) return true;
    return Wrong("is an object");
  }

  bool end_object() override {
    --depth_;
    if (depth_ != 1 || in_metadata_) return true;
    if (fields_.size() != 3 || offsets_ != 2) {
      key_ = tensor_.name;
      return Wrong("must have dtype, shape and two data_offsets");
    }
    header_.tensors.push_back(std::move(tensor_));
    offsets_ = 0;
    return true;
  }

  bool start_array(size_t) override {
    const bool expected =
        depth_ == 2 && !in_metadata_ && (key_ == "shape" || key_ == "data_offsets");
    if (!expected) return Wrong("is a list");
    ++depth_;
    return true;
  }
  bool end_array() override {
    --depth_;
    return true;
  }

  bool number_unsigned(number_unsigned_t value) override {
    constexpr auto kMost = static_cast<number_unsigned_t>(std::numeric_limits<int64_t>::max());
    if (depth_ != 3 || value > kMost) return Wrong(absl::StrCat("is the number ", value));
    const auto number = static_cast<int64_t>(value);
    if (key_ == "shape") {
      if (tensor_.shape.size() >= kMostRank) return Wrong("has too many dimensions");
      tensor_.shape.push_back(number);
      return true;
    }
    if (++offsets_ > 2) return Wrong("has more than two numbers");
    (offsets_ == 1 ? tensor_.begin : tensor_.end) = number;
    return true;
  }

  bool string(string_t& value) override {
    if (depth_ == 2 && in_metadata_) {
      header_.metadata[key_] = value;
      return true;
    }
    if (depth_ != 2 || key_ != "dtype") return Wrong("is text");
    tensor_.type = value;
    return true;
  }

  bool null() override { return Wrong("is null"); }
  bool boolean(bool) override { return Wrong("is a truth value"); }
  bool number_integer(number_integer_t value) override {
    return Wrong(absl::StrCat("is the number ", value));
  }
  bool number_float(number_float_t, const string_t& text) override {
    return Wrong(absl::StrCat("is the number ", text));
  }
  bool binary(binary_t&) override { return Wrong("is binary"); }

  bool parse_error(size_t position, const std::string&, const Json::exception&) override {
    error_ = absl::StrCat("its header is not valid JSON at byte ", position);
    return false;
  }

 private:
  bool Wrong(absl::string_view what) {
    error_ = depth_ == 0 ? absl::StrCat("its header ", what, ", must be an object")
             : depth_ == 1 || in_metadata_
                 ? absl::StrCat("its header: \"", key_, "\" ", what)
                 : absl::StrCat("tensor \"", tensor_.name, "\": \"", key_, "\" ", what);
    return false;
  }

  SafetensorsHeader header_;
  std::string error_;
  int depth_ = 0, offsets_ = 0;
  bool in_metadata_ = false;
  std::string key_;
  StoredTensor tensor_;
  std::set<std::string> names_, fields_;
};

}  // namespace

absl::StatusOr<SafetensorsHeader> ParseHeader(absl::string_view json) {
  Reader reader;
  Json::sax_parse(json.begin(), json.end(), &reader);
  return std::move(reader).Result();
}

}  // namespace gg::model::safetensors
