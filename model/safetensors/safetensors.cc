// SPDX-License-Identifier: Apache-2.0
#include "model/safetensors/safetensors.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/half.h"
#include "core/status.h"
#include "model/safetensors/header.h"
#include "platform/file.h"

namespace gg::model {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr size_t kLengthBytes = 8;
// Readers map files: data begins on a multiple of this.
constexpr size_t kAlign = 8;

template <typename... Parts>
absl::Status Refuse(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

// Of one element; 0: no type of the format, or of less than a byte.
int64_t BytesOf(absl::string_view type) {
  struct Type {
    absl::string_view name;
    int64_t bytes;
  };
  static constexpr Type kTypes[] = {
      {"BOOL", 1}, {"U8", 1},  {"I8", 1},  {"F8_E4M3", 1}, {"F8_E5M2", 1}, {"F8_E8M0", 1},
      {"I16", 2},  {"U16", 2}, {"F16", 2}, {"BF16", 2},    {"I32", 4},     {"U32", 4},
      {"F32", 4},  {"I64", 8}, {"U64", 8}, {"F64", 8},     {"C64", 8}};
  for (const Type& known : kTypes) {
    if (known.name == type) return known.bytes;
  }
  return 0;
}

absl::Status CheckTensor(const StoredTensor& tensor) {
  const int64_t bytes = BytesOf(tensor.type);
  if (bytes == 0) return Refuse("dtype \"", tensor.type, "\" is unknown to this program");
  if (Elements(tensor.shape) > kMostElements) {
    return Refuse("is ", ToString(tensor.shape), ": a tensor has at most 2^40 elements");
  }
  const int64_t needed = Elements(tensor.shape) * bytes;
  if (tensor.end < tensor.begin || tensor.end - tensor.begin != needed) {
    return Refuse("is ", ToString(tensor.shape), " of ", tensor.type, ", ", needed,
                  " bytes, its data_offsets are ", tensor.begin, " to ", tensor.end);
  }
  return absl::OkStatus();
}

// Of a file of `bytes` bytes that begins with `first`.
absl::StatusOr<int64_t> HeaderLength(absl::string_view first, int64_t bytes) {
  if (first.size() < kLengthBytes) {
    return Refuse("is not a safetensors file: it has ", bytes, " bytes");
  }
  uint64_t length = 0;
  std::memcpy(&length, first.data(), sizeof(length));
  if (length > static_cast<uint64_t>(kMostSafetensorsHeader) ||
      length > static_cast<uint64_t>(bytes) - kLengthBytes) {
    return Refuse("is not a safetensors file, or is truncated: its header of ", length,
                  " bytes does not fit into its ", bytes);
  }
  return static_cast<int64_t>(length);
}

// The header whose text is `json`, of a file of `bytes` bytes.
absl::StatusOr<SafetensorsHeader> CheckedHeader(absl::string_view json, int64_t bytes) {
  if (json.empty() || json[0] != '{') {
    return Refuse("is not a safetensors file: its header must begin with {");
  }
  GG_ASSIGN_OR_RETURN(SafetensorsHeader header, safetensors::ParseHeader(json));
  header.data_at = static_cast<int64_t>(kLengthBytes + json.size());
  for (const StoredTensor& tensor : header.tensors) {
    GG_RETURN_IF_ERROR(Annotate(CheckTensor(tensor), absl::StrCat("tensor \"", tensor.name, "\"")));
  }
  std::stable_sort(header.tensors.begin(), header.tensors.end(),
                   [](const StoredTensor& a, const StoredTensor& b) {
                     return std::pair(a.begin, a.end) < std::pair(b.begin, b.end);
                   });
  int64_t at = 0;
  for (const StoredTensor& tensor : header.tensors) {
    if (tensor.begin != at) {
      return Refuse("tensor \"", tensor.name, "\": its data begins at ", tensor.begin, ", ",
                    tensor.begin < at ? "inside the tensor before it, which ends at "
                                      : "after a hole, the tensor before it ends at ",
                    at);
    }
    at = tensor.end;
  }
  const int64_t data = bytes - header.data_at;
  if (at != data) {
    return Refuse("its tensors take ", at, " bytes of data, the file has ", data,
                  at > data ? ": it is truncated" : "");
  }
  return header;
}

template <typename From, typename Convert>
std::vector<float> Convert16(absl::string_view data, Convert convert) {
  std::vector<float> values(data.size() / sizeof(From));
  for (size_t i = 0; i < values.size(); ++i) {
    From bits;
    std::memcpy(&bits, data.data() + i * sizeof(From), sizeof(From));
    values[i] = convert(bits);
  }
  return values;
}

}  // namespace

absl::StatusOr<SafetensorsHeader> ReadSafetensorsHeader(absl::string_view file) {
  const auto bytes = static_cast<int64_t>(file.size());
  GG_ASSIGN_OR_RETURN(const int64_t length, HeaderLength(file, bytes));
  return CheckedHeader(file.substr(kLengthBytes, static_cast<size_t>(length)), bytes);
}

absl::StatusOr<SafetensorsHeader> ReadSafetensorsHeaderOf(const std::string& path) {
  GG_ASSIGN_OR_RETURN(const int64_t bytes, platform::FileBytes(path));
  constexpr auto kFirst = static_cast<int64_t>(kLengthBytes);
  GG_ASSIGN_OR_RETURN(const std::string first,
                      platform::ReadRange(path, 0, std::min(bytes, kFirst), kFirst));
  const auto length = HeaderLength(first, bytes);
  if (!length.ok()) return Annotate(length.status(), path);
  GG_ASSIGN_OR_RETURN(const std::string json,
                      platform::ReadRange(path, kFirst, *length, kMostSafetensorsHeader));
  auto header = CheckedHeader(json, bytes);
  if (!header.ok()) return Annotate(header.status(), path);
  return header;
}

absl::StatusOr<std::vector<float>> ReadTensor(absl::string_view file,
                                              const SafetensorsHeader& header,
                                              const StoredTensor& tensor) {
  const absl::string_view data = file.substr(static_cast<size_t>(header.data_at + tensor.begin),
                                             static_cast<size_t>(tensor.end - tensor.begin));
  if (tensor.type == "F16") return Convert16<uint16_t>(data, FloatOfFp16);
  if (tensor.type == "BF16") return Convert16<uint16_t>(data, FloatOfBf16);
  if (tensor.type != "F32") {
    return Refuse("tensor \"", tensor.name, "\" is of type ", tensor.type,
                  ": weights are read from F32, F16 and BF16, convert it");
  }
  std::vector<float> values(data.size() / sizeof(float));
  if (!data.empty()) std::memcpy(values.data(), data.data(), data.size());
  return values;
}

absl::StatusOr<std::string> BeginSafetensors(absl::Span<const TensorToStore> tensors,
                                             const std::map<std::string, std::string>& metadata) {
  nlohmann::ordered_json header = nlohmann::ordered_json::object();
  if (!metadata.empty()) header["__metadata__"] = metadata;
  std::set<absl::string_view> names = {"__metadata__"};
  int64_t at = 0;
  for (const TensorToStore& tensor : tensors) {
    if (!names.insert(tensor.name).second) {
      return Refuse("tensor \"", tensor.name, "\": the name is taken");
    }
    if (static_cast<int64_t>(tensor.values.size()) != Elements(tensor.shape)) {
      return Refuse("tensor \"", tensor.name, "\" has ", tensor.values.size(), " values, ",
                    ToString(tensor.shape), " holds ", Elements(tensor.shape));
    }
    const int64_t end = at + static_cast<int64_t>(tensor.values.size() * sizeof(float));
    header[tensor.name] = {{"dtype", "F32"}, {"shape", tensor.shape}, {"data_offsets", {at, end}}};
    at = end;
  }
  std::string json = header.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
  json.resize((json.size() + kAlign - 1) / kAlign * kAlign, ' ');
  const uint64_t length = json.size();
  std::string begin;
  begin.reserve(kLengthBytes + json.size());
  begin.append(reinterpret_cast<const char*>(&length), sizeof(length));
  begin += json;
  return begin;
}

absl::StatusOr<std::string> WriteSafetensors(absl::Span<const TensorToStore> tensors,
                                             const std::map<std::string, std::string>& metadata) {
  GG_ASSIGN_OR_RETURN(std::string file, BeginSafetensors(tensors, metadata));
  size_t floats = 0;
  for (const TensorToStore& tensor : tensors) floats += tensor.values.size();
  file.reserve(file.size() + floats * sizeof(float));
  for (const TensorToStore& tensor : tensors) {
    file.append(reinterpret_cast<const char*>(tensor.values.data()),
                tensor.values.size() * sizeof(float));
  }
  return file;
}

}  // namespace gg::model
