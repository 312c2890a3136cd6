// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/pending_copies.h"

#include <cstring>

#include "tests/support/mock_cuda/report.h"

namespace gg::mock_cuda {

void PendingCopies::Add(Operation operation, char* host, size_t bytes, bool is_download) {
  copies_.push_back({operation, host, std::string(host, bytes), is_download});
  if (is_download) std::memset(host, 0xff, bytes);
}

template <typename Predicate>
void PendingCopies::FinishIf(Predicate is_due) {
  copies_.remove_if([&](const Copy& copy) {
    if (!is_due(copy)) return false;
    if (copy.is_download) {
      std::memcpy(copy.host, copy.bytes.data(), copy.bytes.size());
    } else if (std::memcmp(copy.host, copy.bytes.data(), copy.bytes.size()) != 0) {
      Report("race", "the host has written what an upload reads");
    }
    return true;
  });
}

void PendingCopies::FinishCovered(const VectorClock& clock) {
  FinishIf([&](const Copy& copy) { return clock.Covers(copy.operation); });
}

void PendingCopies::FinishOverlapping(const char* host, size_t bytes) {
  FinishIf([&](const Copy& copy) {
    return copy.host < host + bytes && host < copy.host + copy.bytes.size();
  });
}

}  // namespace gg::mock_cuda
