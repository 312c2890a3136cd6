// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/decode.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>

#include <cstring>
#include <limits>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/half.h"
#include "core/status.h"
#include "model/onnx/protobuf_silencer.h"
#include "platform/file.h"

namespace gg::model::onnx {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::io::CodedInputStream;

constexpr int kOldestOpset = 9, kNewestOpset = 29;
constexpr int64_t kOldestIr = 3;
constexpr int kMostDepth = 100;  // as protobuf's parser

template <typename... Parts>
absl::Status RefuseFile(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

absl::Status NotOnnx(absl::string_view why) {
  return RefuseFile("is not an ONNX model: ", why);
}

// Counts what the parser would make, without making it.
class PartCounter {
 public:
  absl::Status Count(absl::string_view bytes) {
    CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                        static_cast<int>(bytes.size()));
    in.SetTotalBytesLimit(std::numeric_limits<int>::max());
    const bool read = CountMessage(*pb::Model::descriptor(), in, 0);
    if (parts_ > kMostParts) {
      return RefuseFile("has more than ", kMostParts, " nodes, attributes, names and other parts");
    }
    return read ? absl::OkStatus() : NotOnnx("its bytes are no message");
  }

 private:
  bool CountMessage(const Descriptor& type, CodedInputStream& in, int depth) {
    if (depth > kMostDepth) return false;
    while (const uint32_t tag = in.ReadTag()) {
      if (!CountField(type, tag, in, depth)) return false;
    }
    return in.ConsumedEntireMessage();
  }

  bool CountField(const Descriptor& type, uint32_t tag, CodedInputStream& in, int depth) {
    enum { kVarint = 0, kFixed64 = 1, kBytes = 2, kFixed32 = 5 };
    uint64_t ignored = 0;
    uint32_t size = 0;
    // Groups are no part of ONNX.
    switch (tag & 7) {
      case kVarint:
        return in.ReadVarint64(&ignored);
      case kFixed64:
        return in.Skip(8);
      case kFixed32:
        return in.Skip(4);
      case kBytes:
        break;
      default:
        return false;
    }
    if (!in.ReadVarint32(&size) ||
        size > static_cast<uint32_t>(in.BytesUntilLimit() >= 0 ? in.BytesUntilLimit()
                                                               : std::numeric_limits<int>::max())) {
      return false;
    }
    const FieldDescriptor* field = type.FindFieldByNumber(static_cast<int>(tag >> 3));
    if (++parts_ > kMostParts) return false;
    if (field == nullptr || field->type() != FieldDescriptor::TYPE_MESSAGE) {
      return in.Skip(static_cast<int>(size));
    }
    const auto limit = in.PushLimit(static_cast<int>(size));
    const bool read = CountMessage(*field->message_type(), in, depth + 1);
    in.PopLimit(limit);
    return read;
  }

  int64_t parts_ = 0;
};

absl::StatusOr<int> OperatorSet(const pb::Model& model) {
  int64_t opset = 0;
  for (const pb::OperatorSet& set : model.opset_import()) {
    if (set.domain().empty() || set.domain() == "ai.onnx") opset = set.version();
  }
  if (opset == 0) return NotOnnx("it names no version of the standard operators (opset_import)");
  if (opset < kOldestOpset || opset > kNewestOpset) {
    return RefuseFile("uses operators of version ", opset, ", ", kOldestOpset, " to ", kNewestOpset,
                      " are read: export again with opset_version=17");
  }
  return static_cast<int>(opset);
}

absl::Status CheckModel(const pb::Model& model) {
  if (!model.has_graph()) return NotOnnx("it has no graph");
  if (model.ir_version() < kOldestIr) {
    return RefuseFile("is of ONNX IR version ", model.ir_version(), ", from ", kOldestIr,
                      " on are read: export again");
  }
  if (model.graph().node_size() > kMostNodes) {
    return RefuseFile("has ", model.graph().node_size(), " nodes, at most ", kMostNodes,
                      " are read");
  }
  if (model.functions_size() > 0) {
    return WithScriptJobs(RefuseFile("has functions of its own, such as ",
                                     model.functions(0).name(),
                                     ": inline them (onnx.inliner.inline_local_functions)"));
  }
  if (model.graph().sparse_initializer_size() > 0) {
    return WithScriptJobs(RefuseFile("has sparse weights: store them densely"));
  }
  return absl::OkStatus();
}

int BytesOf(int data_type) {
  switch (data_type) {
    case kUint8:
    case kInt8:
    case kBool:
      return 1;
    case kUint16:
    case kInt16:
    case kFloat16:
    case kBfloat16:
      return 2;
    case kFloat:
    case kInt32:
    case kUint32:
      return 4;
    case kInt64:
    case kDouble:
    case kUint64:
      return 8;
    default:
      return 0;
  }
}

absl::StatusOr<Shape> ShapeOf(const pb::Tensor& tensor) {
  if (tensor.dims_size() > kMostRank) {
    return RefuseFile("has ", tensor.dims_size(), " dimensions, at most ", kMostRank, " are read");
  }
  Shape shape(tensor.dims().begin(), tensor.dims().end());
  for (const int64_t dimension : shape) {
    if (dimension < 0) return RefuseFile("is ", ToString(shape), ": a dimension is below 0");
  }
  if (Elements(shape) > kMostElements) {
    return RefuseFile("is ", ToString(shape), ": a tensor has at most 2^40 elements");
  }
  return shape;
}

template <typename To, typename From, typename Convert>
std::vector<To> FromRaw(absl::string_view raw, Convert convert) {
  std::vector<To> values(raw.size() / sizeof(From));
  for (size_t i = 0; i < values.size(); ++i) {
    From value;
    std::memcpy(&value, raw.data() + i * sizeof(From), sizeof(From));
    values[i] = static_cast<To>(convert(value));
  }
  return values;
}

template <typename To, typename From>
std::vector<To> FromRaw(absl::string_view raw) {
  return FromRaw<To, From>(raw, [](From value) { return value; });
}

std::vector<float> RealsFromRaw(int type, absl::string_view raw) {
  if (type == kDouble) return FromRaw<float, double>(raw);
  if (type == kFloat16) return FromRaw<float, uint16_t>(raw, FloatOfFp16);
  if (type == kBfloat16) return FromRaw<float, uint16_t>(raw, FloatOfBf16);
  std::vector<float> values(raw.size() / sizeof(float));
  if (!raw.empty()) std::memcpy(values.data(), raw.data(), values.size() * sizeof(float));
  return values;
}

std::vector<int64_t> WholesFromRaw(int type, absl::string_view raw) {
  switch (type) {
    case kUint8:
    case kBool:
      return FromRaw<int64_t, uint8_t>(raw);
    case kInt8:
      return FromRaw<int64_t, int8_t>(raw);
    case kUint16:
      return FromRaw<int64_t, uint16_t>(raw);
    case kInt16:
      return FromRaw<int64_t, int16_t>(raw);
    case kInt32:
      return FromRaw<int64_t, int32_t>(raw);
    case kUint32:
      return FromRaw<int64_t, uint32_t>(raw);
    default:
      return FromRaw<int64_t, int64_t>(raw);
  }
}

// Of a type whose numbers stand in a list of their own instead of raw_data.
std::vector<float> RealsFromLists(const pb::Tensor& t) {
  if (t.data_type() == kFloat) return {t.float_data().begin(), t.float_data().end()};
  if (t.data_type() == kDouble) {
    std::vector<float> values;
    values.reserve(static_cast<size_t>(t.double_data_size()));
    for (const double value : t.double_data()) values.push_back(static_cast<float>(value));
    return values;
  }
  std::vector<float> values;
  values.reserve(static_cast<size_t>(t.int32_data_size()));
  for (const int32_t bits : t.int32_data()) {
    const auto half = static_cast<uint16_t>(bits);
    values.push_back(t.data_type() == kFloat16 ? FloatOfFp16(half) : FloatOfBf16(half));
  }
  return values;
}

std::vector<int64_t> WholesFromLists(const pb::Tensor& t) {
  if (t.data_type() == kInt64) return {t.int64_data().begin(), t.int64_data().end()};
  return {t.int32_data().begin(), t.int32_data().end()};
}

absl::StatusOr<int64_t> Number(const pb::StringPair& entry) {
  int64_t number = 0;
  if (!absl::SimpleAtoi(entry.value(), &number) || number < 0) {
    return RefuseFile("its external ", entry.key(), " is \"", entry.value(),
                      "\", must be a number of at least 0");
  }
  return number;
}

absl::StatusOr<std::string> ExternalBytes(const pb::Tensor& tensor,
                                          const std::optional<std::string>& folder) {
  GG_ASSIGN_OR_RETURN(const ExternalRange range, ExternalRangeOf(tensor));
  if (!folder.has_value()) {
    return RefuseFile("its values are in the file ", range.location,
                      ", which cannot be read from here: export again with external_data=False");
  }
  return platform::ReadRangeInFolder(*folder, range.location, range.offset, range.bytes,
                                     range.bytes);
}

absl::Status CheckType(int type) {
  if (IsReal(type) || IsWhole(type)) return absl::OkStatus();
  return RefuseFile("is of type ", DataTypeName(type),
                    ", which is not read: convert it to float or int64");
}

absl::StatusOr<Tensor> Values(const pb::Tensor& tensor, const std::optional<std::string>& folder) {
  const int type = tensor.data_type();
  const bool real = IsReal(type);
  GG_RETURN_IF_ERROR(CheckType(type));
  GG_ASSIGN_OR_RETURN(Shape shape, ShapeOf(tensor));
  const int64_t elements = Elements(shape), bytes = elements * BytesOf(type);
  const bool external = IsExternal(tensor);
  std::string from_file;
  absl::string_view raw = tensor.raw_data();
  if (external) {
    GG_ASSIGN_OR_RETURN(from_file, ExternalBytes(tensor, folder));
    raw = from_file;
  }
  const bool is_raw = external || !raw.empty();
  if (is_raw && static_cast<int64_t>(raw.size()) != bytes) {
    return RefuseFile("is ", ToString(shape), " of ", DataTypeName(type), ", ", bytes,
                      " bytes, its data has ", raw.size());
  }
  const auto check = [&](size_t count) {
    return static_cast<int64_t>(count) == elements
               ? absl::OkStatus()
               : RefuseFile("is ", ToString(shape), ", ", elements, " elements, its data has ",
                            count);
  };
  if (real) {
    std::vector<float> values = is_raw ? RealsFromRaw(type, raw) : RealsFromLists(tensor);
    GG_RETURN_IF_ERROR(check(values.size()));
    return FloatTensor(std::move(shape), std::move(values));
  }
  if (!is_raw && (type == kUint32 || type == kUint64)) {
    return RefuseFile("is of type ", DataTypeName(type), " in a list: store it as int64");
  }
  std::vector<int64_t> values = is_raw ? WholesFromRaw(type, raw) : WholesFromLists(tensor);
  GG_RETURN_IF_ERROR(check(values.size()));
  return IntegerTensor(std::move(shape), std::move(values));
}

}  // namespace

bool IsReal(int data_type) {
  return data_type == kFloat || data_type == kDouble || data_type == kFloat16 ||
         data_type == kBfloat16;
}

bool IsWhole(int data_type) {
  return BytesOf(data_type) > 0 && !IsReal(data_type);
}

std::string DataTypeName(int data_type) {
  static constexpr const char* kNames[] = {"undefined",  "float",   "uint8",  "int8",   "uint16",
                                           "int16",      "int32",   "int64",  "string", "bool",
                                           "float16",    "double",  "uint32", "uint64", "complex64",
                                           "complex128", "bfloat16"};
  return data_type >= 0 && data_type < static_cast<int>(std::size(kNames))
             ? kNames[data_type]
             : absl::StrCat("number ", data_type);
}

absl::Status WithScriptJobs(const absl::Status& status) {
  if (!absl::IsInvalidArgument(status)) return status;
  return RefuseFile(status.message(), "; a script job trains any PyTorch model (docs/pytorch.md)");
}

absl::StatusOr<Decoded> Decode(absl::string_view bytes) {
  if (static_cast<int64_t>(bytes.size()) > kMostFileBytes) {
    return RefuseFile("has ", bytes.size(), " bytes, at most ", kMostFileBytes,
                      " are read: keep the weights in a file of their own (external data)");
  }
  if (bytes.empty()) return NotOnnx("it is empty");
  GG_RETURN_IF_ERROR(PartCounter().Count(bytes));
  Decoded decoded;
  const ProtobufSilencer errors_are_returned;
  if (!decoded.model.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return NotOnnx("its bytes are no message");
  }
  GG_RETURN_IF_ERROR(CheckModel(decoded.model));
  GG_ASSIGN_OR_RETURN(decoded.opset, OperatorSet(decoded.model));
  return decoded;
}

absl::StatusOr<ExternalRange> ExternalRangeOf(const pb::Tensor& tensor) {
  GG_RETURN_IF_ERROR(CheckType(tensor.data_type()));
  GG_ASSIGN_OR_RETURN(const Shape shape, ShapeOf(tensor));
  ExternalRange range = {.location = "", .bytes = Elements(shape) * BytesOf(tensor.data_type())};
  int64_t length = range.bytes;
  for (const pb::StringPair& entry : tensor.external_data()) {
    if (entry.key() == "location") range.location = entry.value();
    if (entry.key() == "offset") {
      GG_ASSIGN_OR_RETURN(range.offset, Number(entry));
    }
    if (entry.key() == "length") {
      GG_ASSIGN_OR_RETURN(length, Number(entry));
    }
  }
  if (length != range.bytes) {
    return RefuseFile("takes ", length, " bytes of ", range.location, ", its shape needs ",
                      range.bytes);
  }
  return range;
}

absl::StatusOr<Tensor> DecodeTensor(const pb::Tensor& tensor,
                                    const std::optional<std::string>& folder) {
  auto values = Values(tensor, folder);
  if (values.ok()) return values;
  return Annotate(values.status(), absl::StrCat("tensor \"", tensor.name(), "\""));
}

}  // namespace gg::model::onnx
