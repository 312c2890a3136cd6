// SPDX-License-Identifier: Apache-2.0
#include "core/hasher.h"

#include <xxhash.h>
#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h>  // the same functions with the widest vectors that this CPU has
#endif

namespace gg {

Hasher::Hasher() : state_(XXH3_createState()) {
  XXH3_64bits_reset(state_);
}

Hasher::~Hasher() {
  XXH3_freeState(state_);
}

Hasher& Hasher::AddBytes(absl::Span<const uint8_t> bytes) {
  XXH3_64bits_update(state_, bytes.data(), bytes.size());
  return *this;
}

Hasher& Hasher::AddNumber(uint64_t number) {
  return AddBytes(ObjectBytes(number));
}

Hasher& Hasher::AddText(absl::string_view text) {
  return AddNumber(text.size()).AddBytes(TextBytes(text));
}

uint64_t Hasher::value() const {
  return XXH3_64bits_digest(state_);
}

}  // namespace gg
