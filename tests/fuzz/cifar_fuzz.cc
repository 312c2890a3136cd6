// SPDX-License-Identifier: Apache-2.0
//
// The first byte chooses CIFAR-10 or CIFAR-100, the rest is the file.
#include "tests/fuzz/dataset_invariants.h"
#include "tests/fuzz/fuzz_target.h"
#include "tests/support/parsed_pixels.h"

namespace gg {

int FuzzOne(const uint8_t* data, size_t size) {
  if (size < 1) return 0;
  const auto set = ParsedCifar(absl::MakeConstSpan(data, size).subspan(1),
                               data[0] % 2 == 0 ? kCifar10 : kCifar100);
  if (set.ok()) {
    CheckInvariants(*set, size);
  } else {
    CheckRefusal(set.status());
  }
  return 0;
}

}  // namespace gg
