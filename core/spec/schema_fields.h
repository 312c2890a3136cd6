// SPDX-License-Identifier: Apache-2.0
//
// How the lines of the field table are written. For the files of the table alone.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_SCHEMA_FIELDS_H_
#define GOSSIPGRAD_CORE_SPEC_SCHEMA_FIELDS_H_

#include <limits>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "core/spec/schema.h"

namespace gg::internal {

inline constexpr double kInf = std::numeric_limits<double>::infinity();
constexpr FieldRange From(double min, double max = kInf) {
  return {min, max, false, false};
}
constexpr FieldRange Above(double min, double max = kInf) {
  return {min, max, true, false};
}
constexpr FieldRange HalfOpen(double min, double max) {
  return {min, max, false, true};
}

// Integers are kept where a double holds them exactly, so that every reader of JSON sees the same
// number.
inline constexpr double kMaxCount = 9007199254740992.0;  // 2^53

using Ref = FieldRef (*)(JobSpec&);
using Str = absl::string_view;

inline Field Text(Str path, Ref ref, Str help) {
  return {path, FieldType::kString, "", {}, {}, help, ref};
}
inline Field Choice(Str path, Ref ref, std::vector<Str> choices, Str help) {
  return {path, FieldType::kString, "", {}, std::move(choices), help, ref};
}
inline Field Words(Str path, Ref ref, Str help) {
  return {path, FieldType::kStringList, "", {}, {}, help, ref};
}
inline Field Map(Str path, Ref ref, Str help) {
  return {path, FieldType::kStringMap, "", {}, {}, help, ref};
}
inline Field FloatMap(Str path, Ref ref, Str unit, FieldRange range, Str help) {
  return {path, FieldType::kFloatMap, unit, range, {}, help, ref};
}
inline Field Bool(Str path, Ref ref, Str help) {
  return {path, FieldType::kBool, "", {}, {}, help, ref};
}
inline Field Uint(Str path, Ref ref, Str help) {
  return {path, FieldType::kUint, "", {}, {}, help, ref};
}
inline Field Int(Str path, Ref ref, Str unit, FieldRange range, Str help) {
  return {path, FieldType::kInt, unit, range, {}, help, ref};
}
inline Field Ints(Str path, Ref ref, Str unit, FieldRange range, Str help) {
  return {path, FieldType::kIntList, unit, range, {}, help, ref};
}
inline Field Float(Str path, Ref ref, Str unit, FieldRange range, Str help) {
  return {path, FieldType::kFloat, unit, range, {}, help, ref};
}
inline Field Floats(Str path, Ref ref, FieldRange range, Str help) {
  return {path, FieldType::kFloatList, "", range, {}, help, ref};
}
inline Field FloatOrList(Str path, Ref ref, FieldRange range, Str help) {
  return {path, FieldType::kFloatOrList, "", range, {}, help, ref};
}

#define GG_REF(member) [](JobSpec& s) -> FieldRef { return &s.member; }

}  // namespace gg::internal

#endif  // GOSSIPGRAD_CORE_SPEC_SCHEMA_FIELDS_H_
