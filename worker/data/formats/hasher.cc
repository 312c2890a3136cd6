// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/hasher.h"

#include <xxhash.h>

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
