// SPDX-License-Identifier: Apache-2.0
// Workers with GPUs whose messages go from one GPU's memory to the other's, by cards alone: every method with partners ends in the bits
// of the processor's, whatever becomes of the connections. The host cannot touch that memory, and what a kernel reads too early is
// something else (tests/support/cuda_on_host).
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "core/spec/exchange/plan.h"
#include "gtest/gtest.h"
#include "rdma/port_choice.h"
#include "tests/support/fake_rdma/fabric.h"
#include "tests/support/first_port.h"
#include "tests/support/gpu_of_cards.h"
#include "tests/support/sim_threads.h"
#include "worker/transport/verbs/verbs_transport.h"

namespace gg {
namespace {

constexpr uint64_t kSteps = 13;

struct Case {
  std::string algorithm, payload, overlap;
};

std::vector<Case> Cases() {
  std::vector<Case> cases = {{"d-psgd", "weights", "none"}};
  for (const char* overlap : {"none", "layerwise", "step"}) {
    for (const char* payload : {"gradients", "weights", "weights-momentum"}) {
      cases.push_back({"gossip-grad", payload, overlap});
    }
  }
  return cases;
}

class ExchangeOnGpus : public testing::TestWithParam<Case> {
 protected:
  using Weights = std::vector<std::vector<float>>;

  static ExchangeSpec Spec() {
    ExchangeSpec spec = SimSpec(GetParam().payload, GetParam().overlap);
    spec.algorithm = GetParam().algorithm;
    return spec;
  }
  static Weights WeightsOf(ThreadCluster& cluster) {
    Weights found;
    for (Rank r = 0; r < cluster.size(); ++r) found.push_back(cluster.worker(r).Weights());
    return found;
  }
  static Weights OnProcessor(int size) {
    ThreadCluster cluster(SimModel(), Spec(), size);
    cluster.Train(0, kSteps);
    return WeightsOf(cluster);
  }

  // The worker `without` has no RDMA; -1: all have.
  void Begin(int size, Rank without = -1) {
    std::vector<rdma::DeviceDescription> devices;
    for (Rank r = 0; r < size; ++r) {
      devices.push_back(rdma::FakeDevice(absl::StrCat("fake", r), absl::StrCat("10.77.0.", r + 1)));
    }
    fabric_ = std::make_unique<rdma::FakeFabric>(
        devices, rdma::FakeFabricOptions{.longest_delay = absl::Microseconds(100),
                                         .gpu = std::make_shared<GpuOfCards>()});
    SimModel model;
    model.device = [] { return MakeDevice("cuda", {}).value(); };
    cluster_ = std::make_unique<ThreadCluster>(
        model, Spec(), size, std::vector<std::pair<Rank, std::string>>(),
        [&](Rank rank, Transport& base) -> ThreadCluster::Beside {
          if (rank == without) return {nullptr, "none: not in this test"};
          const auto port = rdma::ChoosePort(devices, {.port = absl::StrCat("fake", rank)});
          // The messages of this model are small.
          auto transport = MakeVerbsTransport(
              base, {.verbs = fabric_->verbs(), .ports = {port.value()}, .eager_bytes = 16});
          return {std::move(transport).value(), RdmaAddress(port.value())};
        });
  }

  std::unique_ptr<rdma::FakeFabric> fabric_;
  std::unique_ptr<ThreadCluster> cluster_;
};

TEST_P(ExchangeOnGpus, EndsInTheBitsOfTheProcessor) {
  for (const int size : {2, 4}) {
    SCOPED_TRACE(size);
    const cuda_on_host::CardTraffic before = cuda_on_host::TrafficOfCards();
    Begin(size);
    cluster_->Train(0, kSteps);
    EXPECT_EQ(WeightsOf(*cluster_), OnProcessor(size));
    if (PlanOf(Spec(), size).fresh_workers > 0) continue;  // The host writes their messages.
    uint64_t sent = 0;
    for (Rank r = 0; r < size; ++r) sent += cluster_->stats(r).bytes_sent;
    // All of it. With overlap `step` nobody waits for what the last step has sent.
    const absl::Time deadline = absl::Now() + absl::Minutes(1);
    while (cuda_on_host::TrafficOfCards().read - before.read < sent && absl::Now() < deadline) {
      std::this_thread::yield();
    }
    const cuda_on_host::CardTraffic after = cuda_on_host::TrafficOfCards();
    EXPECT_EQ(after.read - before.read, sent);
    EXPECT_GT(after.written, before.written);
    EXPECT_EQ(cluster_->group(0).DescribeTwins(), "GPU memory by dma-buf");
  }
}

TEST_P(ExchangeOnGpus, EndsThereWithBrokenConnectionsAndWorkersWithoutRdma) {
  const Weights expected = OnProcessor(4);
  for (const uint64_t nth : {5, 60, 200}) {
    SCOPED_TRACE(nth);
    Begin(4, /*without=*/nth == 60 ? 2 : -1);
    fabric_->FailSend(nth, rdma::WorkStatus::kRetriesExceeded);
    cluster_->Train(0, kSteps);
    EXPECT_EQ(WeightsOf(*cluster_), expected);
  }
}

INSTANTIATE_TEST_SUITE_P(All, ExchangeOnGpus, testing::ValuesIn(Cases()), [](const auto& test) {
  const std::string name =
      absl::StrCat(test.param.algorithm, "_", test.param.payload, "_", test.param.overlap);
  return absl::StrReplaceAll(name, {{"-", "_"}});
});

}  // namespace
}  // namespace gg
