// SPDX-License-Identifier: Apache-2.0
//
// The first pass of the reader: bytes become messages and tensors, within limits that are looked at before memory is taken.
// Thread-safety: pure functions. Errors: kInvalidArgument (no ONNX model, or of a kind that is not read), kDataLoss (an external
// file is too short), kNotFound (it is not there); each names the tensor or field.
#ifndef GOSSIPGRAD_MODEL_ONNX_DECODE_H_
#define GOSSIPGRAD_MODEL_ONNX_DECODE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "model/onnx/onnx.pb.h"
#include "model/onnx/tensor.h"

namespace gg::model::onnx {

namespace pb = ::gossipgrad::onnx;

// Protocol buffers have no larger ones.
inline constexpr int64_t kMostFileBytes = (int64_t{1} << 31) - 1;
// Messages and strings together: each takes some hundred bytes of memory for two in the file.
inline constexpr int64_t kMostParts = 4'000'000;
inline constexpr int64_t kMostNodes = 200'000;
inline constexpr int64_t kMostRank = 16;

// Of the data types of ONNX, what is read.
enum DataType {
  kFloat = 1,
  kUint8 = 2,
  kInt8 = 3,
  kUint16 = 4,
  kInt16 = 5,
  kInt32 = 6,
  kInt64 = 7,
  kBool = 9,
  kFloat16 = 10,
  kDouble = 11,
  kUint32 = 12,
  kUint64 = 13,
  kBfloat16 = 16
};

// Numbers of ONNX's AttributeProto.AttributeType.
enum AttributeType {
  kFloatAttribute = 1,
  kIntAttribute = 2,
  kTextAttribute = 3,
  kTensorAttribute = 4,
  kGraphAttribute = 5,
  kIntsAttribute = 7
};
bool IsReal(int data_type);
bool IsWhole(int data_type);  // with truth values
std::string DataTypeName(int data_type);

// Ends the refusal of an operator or structure that the engine lacks with a pointer to script jobs.
// Any other status than kInvalidArgument stays as it is.
absl::Status WithScriptJobs(const absl::Status& status);

// A message that has a graph, an ONNX version and the standard operator set in a version that is read.
struct Decoded {
  pb::Model model;
  int opset = 0;
};
absl::StatusOr<Decoded> Decode(absl::string_view bytes);

inline constexpr int kExternalLocation = 1;  // of ONNX's TensorProto.DataLocation

// Where the values of a tensor are that has them in another file. `bytes` are those that its shape and type need.
struct ExternalRange {
  std::string location;
  int64_t offset = 0, bytes = 0;
};
inline bool IsExternal(const pb::Tensor& tensor) {
  return tensor.data_location() == kExternalLocation;
}
absl::StatusOr<ExternalRange> ExternalRangeOf(const pb::Tensor& tensor);

// `folder`: where files with external data must be; none: such tensors are refused.
absl::StatusOr<Tensor> DecodeTensor(const pb::Tensor& tensor,
                                    const std::optional<std::string>& folder);

}  // namespace gg::model::onnx

#endif  // GOSSIPGRAD_MODEL_ONNX_DECODE_H_
