// SPDX-License-Identifier: Apache-2.0
// Every method on the NVIDIA device, whose memory is not the host's and whose work comes later than it was asked for
// (tests/support/cuda_on_host), ends in the bits of the processor's.
#include <cmath>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "gtest/gtest.h"
#include "tests/conformance/exchange/watched_gpu.h"
#include "tests/support/cuda_on_host/gpu.h"
#include "tests/support/inproc_peers.h"
#include "tests/support/mailbox_values.h"
#include "tests/support/sim_threads.h"
#include "worker/exchange/messaging/mailbox.h"

namespace gg {
namespace {

constexpr uint64_t kSteps = 13;

struct Case {
  std::string algorithm;
  std::string payload = "weights-momentum";
  std::string overlap = "none";
  std::string encoding = "fp32";
  std::string schedule = "dissemination";
  bool nobody_waits = false;  // the result depends on who was faster
};

std::vector<Case> Cases() {
  std::vector<Case> cases;
  for (const char* overlap : {"none", "layerwise", "step"}) {
    for (const char* payload : {"gradients", "weights", "weights-momentum"}) {
      cases.push_back({"gossip-grad", payload, overlap});
    }
    cases.push_back({"gossip-grad", "weights", overlap, "int8"});
  }
  cases.push_back({"gossip-grad", "gradients", "layerwise", "topk"});
  cases.push_back({"allreduce", "weights", "none", "coded2"});
  cases.push_back({"gossip-grad", "weights", "layerwise", "fp32", "hierarchical"});
  for (const char* algorithm : {"allreduce", "allreduce-layerwise", "reduce-scatter",
                                "periodic-average", "local-sgd", "cocod", "easgd", "none"}) {
    cases.push_back(
        {algorithm, std::string(algorithm) == "easgd" ? "weights" : "weights-momentum"});
    const bool encodes = std::string(algorithm) != "none";
    if (encodes) cases.push_back({algorithm, "weights", "none", "bf16"});
  }
  for (const char* encoding : {"fp32", "int8"}) {
    cases.push_back({"d-psgd", "weights", "none", encoding});
    cases.push_back({"sgp", "weights", "none", encoding});
    cases.push_back({"sgp", "weights", "step", encoding, "dissemination", true});
    for (const char* algorithm : {"gosgd", "ad-psgd", "easgd"}) {
      cases.push_back({algorithm, "weights", "none", encoding, "dissemination", true});
    }
  }
  return cases;
}

class ExchangeOnCuda : public testing::TestWithParam<std::tuple<Case, int>> {
 protected:
  static const Case& param() { return std::get<0>(GetParam()); }
  static int size() { return std::get<1>(GetParam()); }

  static ExchangeSpec Spec() {
    ExchangeSpec spec = SimSpec(param().payload, param().overlap);
    spec.algorithm = param().algorithm;
    spec.encoding = param().encoding;
    spec.schedule = param().schedule;
    spec.topk_share = 0.2;
    if (spec.algorithm != "gossip-grad") spec.period = 3;
    spec.asynchronous = param().nobody_waits;
    spec.average_every = param().algorithm == "none" ? 5 : 0;
    return spec;
  }

  // What each worker has at the end, and after the closing average.
  static std::vector<std::vector<float>> Run(const std::string& device) {
    SimModel model;
    model.buffer_floats = 6;
    if (device == "cuda") model.device = WatchedGpu::Make;
    ThreadCluster cluster(model, Spec(), size());
    WatchedGpu::host_functions = 0;
    cluster.Train(0, kSteps);
    // Only pushes need host functions, to pass a buffer on.
    if (!param().nobody_waits && param().algorithm != "sgp") {
      EXPECT_EQ(WatchedGpu::host_functions, 0);
    }
    std::vector<std::vector<float>> found;
    for (Rank r = 0; r < size(); ++r) {
      found.push_back(cluster.worker(r).Weights());
      found.push_back(cluster.worker(r).Momentum());
    }
    cluster.Run([&](Rank r) {
      const absl::Time deadline = RealClock().Now() + absl::Seconds(60);
      const auto distance = cluster.worker(r).exchange().AverageReplicas(deadline);
      ASSERT_TRUE(distance.ok()) << distance.status();
    });
    for (Rank r = 0; r < size(); ++r) found.push_back(cluster.worker(r).Weights());
    return found;
  }
};

TEST_P(ExchangeOnCuda, EndsInTheBitsOfTheProcessor) {
  const auto found = Run("cuda");
  if (!param().nobody_waits) {
    EXPECT_EQ(found, Run("reference"));
    return;
  }
  for (Rank r = 1; r < size(); ++r) EXPECT_EQ(found[found.size() - 1 - r], found.back());
  for (const float w : found.back()) EXPECT_LT(std::abs(w), 2);
}

INSTANTIATE_TEST_SUITE_P(All, ExchangeOnCuda,
                         testing::Combine(testing::ValuesIn(Cases()), testing::Values(2, 4)),
                         [](const auto& test) {
                           const Case& c = std::get<0>(test.param);
                           const std::string name = absl::StrCat(
                               c.algorithm, "_", c.payload, "_", c.overlap, "_", c.encoding, "_",
                               c.schedule, c.nobody_waits ? "_free_p" : "_p",
                               std::get<1>(test.param));
                           return absl::StrReplaceAll(name, {{"-", "_"}});
                         });

// The receiver's only buffer may not take the next push while the device has yet to read this one.
TEST(MailboxOnCuda, ABodyStaysUntilTheStreamHasReadIt) {
  const cuda_on_host::Patience patience;
  std::vector<std::unique_ptr<Device>> devices;
  std::vector<std::unique_ptr<Stream>> streams;
  std::vector<MailEnds> boxes;
  InprocPeers peers(2);  // goes first
  for (Rank r = 0; r < 2; ++r) {
    devices.push_back(MakeDevice("cuda", {}).value());
    streams.push_back(devices[r]->MakeStream().value());
    boxes.push_back({std::make_shared<Mailbox>(*devices[r], *streams[r], peers.group(r),
                                               RealClock(), 2, kFloats, /*pool=*/1)});
  }
  const auto read = devices[1]->AllocateShared(kFloats * sizeof(float)).value();
  for (const float value : {2.0f, 4.0f}) {
    Flat body;
    while (body.empty()) body = boxes[0].out->Outgoing(1).value();
    ASSERT_TRUE(devices[0]->Fill(*streams[0], value, body).ok());
    ASSERT_TRUE(boxes[0].out->Push(1, {.kind = 1}, kFloats).ok());
    ASSERT_TRUE(streams[0]->Synchronize().ok());
    if (value == 4) break;
    std::vector<Inbox::Arrival> arrivals;
    while (arrivals.empty()) arrivals = boxes[1].in->Take();
    ASSERT_TRUE(devices[1]->Copy(*streams[1], arrivals[0].body, read->floats()).ok());
    ASSERT_TRUE(boxes[1].in->Release(arrivals[0]).ok());
  }
  // Long enough for the second to come, if it could.
  const absl::Time until = RealClock().Now() + absl::Milliseconds(50);
  while (boxes[0].out->UnderWay(1) > 0 && boxes[0].mailbox->Await(until).ok()) boxes[0].in->Take();
  ASSERT_TRUE(streams[1]->Synchronize().ok());
  EXPECT_EQ(read->floats()[0], 2);
  peers.Close();
}

}  // namespace
}  // namespace gg
