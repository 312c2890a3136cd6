// SPDX-License-Identifier: Apache-2.0
#include "tests/conformance/rdma/verbs_suite.h"
#include "tests/support/fake_rdma/fabric.h"

namespace gg::rdma {

absl::StatusOr<std::shared_ptr<const VerbsTable>> VerbsUnderTest() {
  // Late enough that nothing can rely on a request being over when it was posted.
  const FakeFabricOptions options{.longest_delay = absl::Microseconds(200)};
  return FakeFabric({FakeDevice("fake0", "10.77.0.1")}, options).verbs();
}

}  // namespace gg::rdma
