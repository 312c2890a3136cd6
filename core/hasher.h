// SPDX-License-Identifier: Apache-2.0
//
// XXH3 (64 bits) of a stream of bytes, for checksums and fingerprints. Numbers count in the byte
// order of the host. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_CORE_HASHER_H_
#define GOSSIPGRAD_CORE_HASHER_H_

#include <cstdint>
#include <ranges>
#include <span>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"

struct XXH3_state_s;

namespace gg {

class Hasher {
 public:
  Hasher();
  Hasher(const Hasher&) = delete;
  Hasher& operator=(const Hasher&) = delete;
  ~Hasher();

  Hasher& AddBytes(absl::Span<const uint8_t> bytes);
  // Adds the memory of a string, vector or span, without its length.
  Hasher& AddValues(const std::ranges::contiguous_range auto& values) {
    const std::span bytes = std::as_bytes(std::span(values));
    return AddBytes({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()});
  }
  Hasher& AddNumber(uint64_t number);
  Hasher& AddText(absl::string_view text);  // with its length
  uint64_t value() const;

 private:
  XXH3_state_s* const state_;
};

// The memory of a value without padding or pointers.
template <typename T>
absl::Span<const uint8_t> ObjectBytes(const T& value) {
  return {reinterpret_cast<const uint8_t*>(&value), sizeof(T)};
}

inline absl::Span<const uint8_t> TextBytes(absl::string_view text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_HASHER_H_
