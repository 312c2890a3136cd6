// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/npy/npy_header.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <optional>
#include <set>
#include <type_traits>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "core/half.h"
#include "core/little_endian.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr size_t kMaxNpyRank = 64;  // as in NumPy
constexpr int64_t kMaxNpyValues = int64_t{1} << 55;

absl::Status CorruptNpy(uint64_t offset, absl::string_view what) {
  return absl::DataLossError(
      absl::StrCat("byte ", offset, ": ", what, "; save the array again with numpy.save"));
}

absl::Status ParseNpyType(absl::string_view type, NpyHeader& header) {
  const auto refuse = [&](absl::string_view what, absl::string_view remedy) {
    return absl::InvalidArgumentError(absl::StrCat("the array holds ", what, " (dtype '",
                                                   absl::CHexEscape(type.substr(0, 20)), "'); ",
                                                   remedy));
  };
  absl::string_view rest = type;
  header.big_endian = absl::StartsWith(rest, ">");
  if (!rest.empty() && absl::StrContains("<>|=", rest.front())) rest.remove_prefix(1);
  for (const absl::string_view known :
       {"b1", "i1", "i2", "i4", "i8", "u1", "u2", "u4", "u8", "f2", "f4", "f8"}) {
    if (rest != known) continue;
    header.kind = known[0];
    header.item_bytes = static_cast<size_t>(known[1] - '0');
    return absl::OkStatus();
  }
  switch (rest.empty() ? '?' : rest.front()) {
    case 'O':
      return refuse("pickled Python objects, which are never loaded",
                    "for string labels save numpy.unique(a, return_inverse=True)[1]; for numbers, "
                    "numpy.array(a.tolist(), 'float32') with rows padded to one length");
    case 'U':
    case 'S':
      return refuse("strings", "save numbers, for labels numpy.unique(a, return_inverse=True)[1]");
    case 'c':
      return refuse("complex numbers", "save numpy.stack([a.real, a.imag], axis=1)");
    default:
      return refuse("an unsupported type", "save a.astype('float32')");
  }
}

// The Python literal {'descr': '<f4', 'fortran_order': False, 'shape': (3, 4), }.
class NpyDictionary {
 public:
  NpyDictionary(absl::string_view text, uint64_t end) : rest_(text), end_(end) {}

  absl::Status Parse(NpyHeader& header) {
    std::set<absl::string_view> keys;
    if (!Take("{")) return Expected("'{'");
    while (!Take("}")) {
      const std::optional<absl::string_view> key = TakeString();
      if (!key.has_value() || !keys.insert(*key).second || !Take(":")) return Expected("a key");
      GG_RETURN_IF_ERROR(TakeValue(*key, header));
      Take(",");
    }
    return keys.size() == 3 ? absl::OkStatus() : Expected("descr, fortran_order and shape");
  }

 private:
  absl::Status TakeValue(absl::string_view key, NpyHeader& header) {
    if (key == "shape") return TakeShape(header.shape);
    if (key == "fortran_order") {
      header.fortran_order = Take("True");
      return header.fortran_order || Take("False") ? absl::OkStatus() : Expected("True or False");
    }
    if (key != "descr") return Expected("descr, fortran_order or shape");
    if (Take("[")) {
      return absl::InvalidArgumentError(
          "the array is structured (it has named fields); save inputs and labels as plain arrays, "
          "for example with numpy.lib.recfunctions.structured_to_unstructured");
    }
    const std::optional<absl::string_view> type = TakeString();
    return type.has_value() ? ParseNpyType(*type, header) : Expected("a dtype");
  }

  absl::Status TakeShape(std::vector<int64_t>& shape) {
    if (!Take("(")) return Expected("'('");
    for (int64_t values = 1; !Take(")");) {
      const absl::string_view digits = rest_.substr(0, rest_.find_first_not_of("0123456789"));
      int64_t dimension = 0;
      if (!absl::SimpleAtoi(digits, &dimension) || dimension > kMaxNpyValues / values ||
          shape.size() == kMaxNpyRank) {
        return Expected("a dimension of a possible size");
      }
      values *= std::max<int64_t>(dimension, 1);
      shape.push_back(dimension);
      rest_.remove_prefix(digits.size());
      Take("L");  // Python 2
      if (!Take(",") && !absl::StartsWith(rest_, ")")) return Expected("',' or ')'");
    }
    return absl::OkStatus();
  }

  std::optional<absl::string_view> TakeString() {
    for (const char* quote : {"'", "\""}) {
      if (!Take(quote)) continue;
      const absl::string_view text = rest_.substr(0, rest_.find(quote));
      rest_.remove_prefix(text.size());
      if (Take(quote)) return text;
    }
    return std::nullopt;
  }

  bool Take(absl::string_view token) {
    rest_ = absl::StripLeadingAsciiWhitespace(rest_);
    return absl::ConsumePrefix(&rest_, token);
  }

  absl::Status Expected(absl::string_view what) const {
    return CorruptNpy(end_ - rest_.size(), absl::StrCat("invalid header: expected ", what));
  }

  absl::string_view rest_;
  const uint64_t end_;  // the offset in the file at which the text ends
};

struct NpyHalf {
  uint16_t bits;
};
struct NpyBool {
  uint8_t byte;
};

template <typename Stored, typename Out>
absl::Status ConvertNpyAs(bool swap, const uint8_t* stored, absl::Span<Out> out) {
  for (Out& result : out) {
    std::array<uint8_t, sizeof(Stored)> bytes;
    std::memcpy(bytes.data(), stored, bytes.size());
    stored += bytes.size();
    if (swap) std::reverse(bytes.begin(), bytes.end());
    const auto value = std::bit_cast<Stored>(bytes);
    if constexpr (std::is_same_v<Stored, NpyHalf>) {
      result = FloatOfFp16(value.bits);
    } else if constexpr (std::is_same_v<Stored, NpyBool>) {
      result = value.byte != 0 ? 1 : 0;
    } else {
      result = static_cast<Out>(value);
    }
    if constexpr (std::is_integral_v<Stored> && sizeof(Stored) >= 4 && std::is_same_v<Out, float>) {
      // A long double holds every 64-bit integer.
      if (std::abs(result) >= 0x1p24f &&
          static_cast<long double>(result) != static_cast<long double>(value)) {
        return absl::DataLossError(
            absl::StrCat("float32 cannot hold the integer ", value,
                         " exactly; save the array as floats if it may be rounded"));
      }
    }
  }
  return absl::OkStatus();
}

template <typename Out>
absl::Status ConvertNpy(const NpyHeader& header, const uint8_t* stored, absl::Span<Out> out) {
  using Convert = absl::Status (*)(bool, const uint8_t*, absl::Span<Out>);
  // By the logarithm of the size.
  constexpr Convert kSigned[] = {ConvertNpyAs<int8_t>, ConvertNpyAs<int16_t>, ConvertNpyAs<int32_t>,
                                 ConvertNpyAs<int64_t>};
  constexpr Convert kUnsigned[] = {ConvertNpyAs<uint8_t>, ConvertNpyAs<uint16_t>,
                                   ConvertNpyAs<uint32_t>, ConvertNpyAs<uint64_t>};
  constexpr Convert kOthers[] = {ConvertNpyAs<NpyBool>, ConvertNpyAs<NpyHalf>, ConvertNpyAs<float>,
                                 ConvertNpyAs<double>};
  const Convert* table = header.kind == 'i' ? kSigned : header.kind == 'u' ? kUnsigned : kOthers;
  const bool swap = header.big_endian != (std::endian::native == std::endian::big);
  return table[std::countr_zero(header.item_bytes)](swap, stored, out);
}

}  // namespace

size_t NpyHeader::row_values() const {
  size_t values = 1;
  for (size_t i = 1; i < shape.size(); ++i) values *= static_cast<size_t>(shape[i]);
  return values;
}

std::string NpyHeader::Describe() const {
  const char* name = kind == 'f' ? "float" : kind == 'i' ? "int" : "uint";
  return absl::StrCat(kind == 'b' ? "bool" : absl::StrCat(name, 8 * item_bytes), " (",
                      absl::StrJoin(shape, ", "), ")");
}

absl::StatusOr<NpyHeader> ParseNpyHeader(absl::Span<const uint8_t> start, uint64_t file_bytes) {
  const absl::string_view text(reinterpret_cast<const char*>(start.data()), start.size());
  if (text.size() < 12 || !absl::StartsWith(text, "\x93NUMPY")) {
    return CorruptNpy(0, "not a .npy file");
  }
  if (start[6] < 1 || start[6] > 3) {
    return CorruptNpy(6, absl::StrCat("unknown format version ", start[6]));
  }
  const uint8_t* at = start.data() + 8;
  const uint64_t length = TakeLittleEndian(at, start[6] == 1 ? 2 : 4);
  const auto first = static_cast<size_t>(at - start.data());
  NpyHeader header;
  header.data_offset = first + length;
  if (header.data_offset > text.size()) return CorruptNpy(8, "the header is truncated or too long");
  GG_RETURN_IF_ERROR(NpyDictionary(text.substr(first, length), header.data_offset).Parse(header));
  const uint64_t bytes =
      header.row_bytes() * (header.shape.empty() ? 1 : static_cast<uint64_t>(header.shape[0]));
  if (bytes > file_bytes - header.data_offset) {
    return CorruptNpy(file_bytes,
                      absl::StrCat("truncated: ", header.Describe(), " takes ", bytes,
                                   " bytes, and the file has ", file_bytes - header.data_offset));
  }
  return header;
}

absl::Status NpyToFloats(const NpyHeader& header, const uint8_t* stored, absl::Span<float> out) {
  return ConvertNpy(header, stored, out);
}

void NpyToDoubles(const NpyHeader& header, const uint8_t* stored, absl::Span<double> out) {
  ConvertNpy(header, stored, out).IgnoreError();  // only floats can fail
}

}  // namespace gg
