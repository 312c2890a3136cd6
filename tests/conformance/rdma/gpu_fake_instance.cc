// SPDX-License-Identifier: Apache-2.0
#include "tests/conformance/rdma/verbs_suite.h"
#include "tests/support/fake_rdma/fabric.h"
#include "tests/support/gpu_of_cards.h"

namespace gg::rdma {

absl::StatusOr<std::shared_ptr<const VerbsTable>> VerbsUnderTest() {
  const FakeFabricOptions options{.longest_delay = absl::Microseconds(200),
                                  .gpu = std::make_shared<GpuOfCards>()};
  return FakeFabric({FakeDevice("fake0", "10.77.0.1")}, options).verbs();
}

}  // namespace gg::rdma
