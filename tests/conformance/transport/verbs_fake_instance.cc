// SPDX-License-Identifier: Apache-2.0
#include "absl/strings/str_cat.h"
#include "tests/conformance/transport/inproc_world.h"
#include "tests/conformance/transport/verbs_world.h"
#include "tests/support/fake_rdma/fabric.h"

namespace gg {
namespace {

// Over so many ports at each end.
TransportCase OverFake(std::string name, size_t ports, absl::Duration longest_delay,
                       bool relaxed_ordering = false) {
  return {.name = std::move(name),
          .make_world =
              [=] {
                std::vector<rdma::DeviceDescription> devices;
                for (size_t i = 0; i < ports; ++i) {
                  devices.push_back(
                      rdma::FakeDevice(absl::StrCat("fake", i), absl::StrCat("10.77.", i, ".1")));
                }
                const rdma::FakeFabric fabric(devices, {.longest_delay = longest_delay});
                return std::make_unique<VerbsWorld>(
                    std::make_unique<InprocWorld>(),
                    VerbsTransportOptions{
                        .verbs = fabric.verbs(),
                        .ports = rdma::ChoosePorts(devices, {.port = "fake*"}).value(),
                        .relaxed_ordering = relaxed_ordering});
              },
          .path_bytes = 300'000,
          .describes = "verbs over fake0"};
}

INSTANTIATE_TEST_SUITE_P(Verbs, TransportConformance,
                         ::testing::Values(OverFake("fake", 1, absl::ZeroDuration()),
                                           OverFake("late", 1, absl::Microseconds(50)),
                                           OverFake("relaxed", 1, absl::Microseconds(50), true),
                                           OverFake("rails", 2, absl::Microseconds(50), true)),
                         [](const auto& param_info) { return param_info.param.name; });

}  // namespace
}  // namespace gg
