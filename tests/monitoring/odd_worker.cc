// SPDX-License-Identifier: Apache-2.0
//
// Gives gg-worker an RDMA card in a fabric of its own: two workers agree on a connection, and
// nothing that they send over it arrives, as behind a switch that drops RDMA.
#include <unistd.h>

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "rdma/load_verbs.h"
#include "rdma/memlock.h"
#include "tests/support/fake_rdma/fabric.h"

namespace gg::rdma {

absl::StatusOr<std::shared_ptr<const VerbsTable>> OpenVerbsLibrary(const std::string& /*name*/) {
  const int pid = getpid();
  const std::string address = absl::StrCat("10.", pid >> 16, ".", (pid >> 8) & 255, ".", pid & 255);
  return FakeFabric({FakeDevice("rxe0", address)}).verbs();
}

// That card locks no memory.
Memlock RaiseMemlock() {
  return {.limit_bytes = Memlock::kUnlimited};
}

}  // namespace gg::rdma
