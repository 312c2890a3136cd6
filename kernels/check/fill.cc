// SPDX-License-Identifier: Apache-2.0
#include "kernels/check/fill.h"

#include <cstdint>

namespace gg {
namespace {

uint32_t Mix(uint32_t x) {
  for (int round = 0; round < 2; ++round) x = (x ^ (x >> 16)) * 0x45D9F3Bu;
  return x ^ (x >> 16);
}

}  // namespace

void Fill(absl::string_view name, float bound, absl::Span<float> values, float centre) {
  uint32_t salt = 2166136261u;
  for (const char c : name) salt = (salt ^ static_cast<unsigned char>(c)) * 16777619u;
  for (size_t i = 0; i < values.size(); ++i) {
    const uint32_t bits = Mix(static_cast<uint32_t>(i) * 2654435761u + salt) >> 8;
    values[i] = bound * (2.0f * (static_cast<float>(bits) / 16777216.0f) - 1.0f) + centre;
  }
}

std::vector<float> Filled(absl::string_view name, size_t count, float bound, float centre) {
  std::vector<float> values(count);
  Fill(name, bound, absl::MakeSpan(values), centre);
  return values;
}

}  // namespace gg
