// SPDX-License-Identifier: Apache-2.0
// The choice of ports on the port tables of real machines.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "rdma/check/survey.h"
#include "rdma/port_choice.h"
#include "rdma/verbs_table.h"
#include "tests/support/fake_rdma/fabric.h"
#include "tests/support/first_port.h"
#include "tests/support/test_files.h"

namespace gg::rdma {
namespace machine_layouts {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using Machine = std::vector<DeviceDescription>;

// A device below the PCI switch that hangs from the root complex `root`.
PciPlace Below(const std::string& root, const std::string& address, int numa_node) {
  return {{"pci0000:" + root, "0000:" + root + ":01.0", "0000:" + address}, numa_node};
}

DeviceDescription Card(DeviceDescription device, double gbit_per_second, const PciPlace& place) {
  device.ports[0].gbit_per_second = gbit_per_second;
  device.place = place;
  return device;
}

// Each GPU shares a switch with one of eight compute cards. Two more cards have one port for
// storage and one for in-band management, as in NVIDIA's DGX H100 user guide and `nvidia-smi topo`.
struct DgxSwitch {
  const char* root;
  const char* card;
  const char* card_address;
  const char* gpu_address;
};
constexpr DgxSwitch kDgxSwitches[] = {
    {"15", "mlx5_0", "18:00.0", "1b:00.0"},  {"3d", "mlx5_3", "40:00.0", "43:00.0"},
    {"4c", "mlx5_4", "4f:00.0", "52:00.0"},  {"5b", "mlx5_5", "5e:00.0", "61:00.0"},
    {"97", "mlx5_6", "9a:00.0", "9d:00.0"},  {"bd", "mlx5_9", "c0:00.0", "c3:00.0"},
    {"cb", "mlx5_10", "ce:00.0", "d1:00.0"}, {"d9", "mlx5_11", "dc:00.0", "df:00.0"}};

PciPlace DgxGpu(int gpu) {
  return Below(kDgxSwitches[gpu].root, kDgxSwitches[gpu].gpu_address, gpu / 4);
}

Machine DgxH100() {
  Machine dgx;
  for (int gpu = 0; gpu < 8; ++gpu) {
    const DgxSwitch& at = kDgxSwitches[gpu];
    dgx.push_back(Card(FakeInfiniBand(at.card, 10 + gpu, "fe80::1"), 400,
                       Below(at.root, at.card_address, gpu / 4)));
  }
  dgx.push_back(Card(FakeInfiniBand("mlx5_1", 1, "fe80::1"), 400, Below("26", "29:00.0", 0)));
  dgx.push_back(Card(FakeDevice("mlx5_2", "10.0.0.1"), 100, Below("26", "29:00.1", 0)));
  dgx.push_back(Card(FakeInfiniBand("mlx5_7", 2, "fe80::1"), 400, Below("a7", "aa:00.0", 1)));
  dgx.push_back(Card(FakeDevice("mlx5_8", "10.0.0.2"), 100, Below("a7", "aa:00.1", 1)));
  return dgx;
}

// Every worker here is reached at 10.0.0.1/24.
PortWish Wish(const std::string& list, const std::vector<PciPlace>& gpus = {}) {
  return {.port = list,
          .data_address = DataAddress{ParseAddress("10.0.0.1").value(), 96 + 24},
          .gpus = gpus};
}

// Returns the devices with their rails, or the error.
std::string Rails(const Machine& machine, const PortWish& wish) {
  const auto ports = ChoosePorts(machine, wish);
  if (!ports.ok()) return std::string(ports.status().message());
  return absl::StrJoin(*ports, " ", [](std::string* out, const ChosenPort& port) {
    absl::StrAppend(out, port.device, "=", port.rail);
  });
}

TEST(DgxH100, EachGpuGetsTheCardAtItsSwitch) {
  const std::string compute = "mlx5_0,mlx5_3,mlx5_4,mlx5_5,mlx5_6,mlx5_9,mlx5_10,mlx5_11";
  for (int gpu = 0; gpu < 8; ++gpu) {
    for (const std::string& list : {std::string(), std::string("mlx5_*"), compute}) {
      EXPECT_EQ(Rails(DgxH100(), Wish(list, {DgxGpu(gpu)})),
                absl::StrCat(kDgxSwitches[gpu].card, "=0"));
    }
  }
}

TEST(DgxH100, AWorkerWithAllGpusTakesOnlyComputeCards) {
  std::vector<PciPlace> gpus(8);
  for (int gpu = 0; gpu < 8; ++gpu) gpus[gpu] = DgxGpu(gpu);
  EXPECT_EQ(Rails(DgxH100(), Wish("", gpus)),
            "mlx5_0=0 mlx5_3=1 mlx5_4=2 mlx5_5=3 mlx5_6=4 mlx5_9=5");
}

TEST(DgxH100, NoWorkerFallsBackToAStorageCard) {
  Machine dgx = DgxH100();
  dgx[0].ports[0].active = false;
  PortWish wish = Wish("", {DgxGpu(0)});
  for (int gpu = 0; gpu < 8; ++gpu) wish.installed_gpus.push_back(DgxGpu(gpu));
  EXPECT_EQ(Rails(dgx, wish), "mlx5_3=0 mlx5_4=1 mlx5_5=2");
  wish.gpus.clear();
  EXPECT_EQ(Rails(dgx, wish), "mlx5_10=0 mlx5_11=1 mlx5_3=2 mlx5_4=3 mlx5_5=4 mlx5_6=5");
}

TEST(DgxH100, EveryPortHasItsReason) {
  const ChosenPort port = ChoosePort(DgxH100(), Wish("", {DgxGpu(2)})).value();
  EXPECT_THAT(port.why_taken, HasSubstr("nearer to the GPU at 0000:52:00.0"));
  EXPECT_EQ(port.passed_over.size(), 11);
  EXPECT_THAT(port.passed_over,
              Contains("mlx5_2:1: it is slower than mlx5_4:1, which has 400 Gbit/s"));
  EXPECT_THAT(port.passed_over,
              Contains("mlx5_0:1: another port is as fast, and nearer to the GPU"));
}

TEST(DgxH100, PortsThatAreDownTakeNoRail) {
  Machine dgx = DgxH100();
  for (DeviceDescription& device : dgx) {
    device.ports[0].active = device.name == "mlx5_6" || device.name == "mlx5_9";
  }
  EXPECT_EQ(Rails(dgx, Wish("mlx5_*")), "mlx5_6=0 mlx5_9=1");
  EXPECT_EQ(Rails(dgx, Wish("", {DgxGpu(0)})), "mlx5_6=0 mlx5_9=1");
}

TEST(DgxH100, AListOverridesTheChoice) {
  const auto rails = [](const char* list) { return Rails(DgxH100(), Wish(list, {DgxGpu(0)})); };
  EXPECT_EQ(rails("mlx5_2"), "mlx5_2=0");
  EXPECT_EQ(rails("mlx5_1"), "mlx5_1=0");
  EXPECT_EQ(rails("=mlx5_9:1,mlx5_3:1"), "mlx5_3=0 mlx5_9=1");
  EXPECT_EQ(rails(" mlx5_9, mlx5_3,"), "mlx5_3=0 mlx5_9=1");
  EXPECT_EQ(rails("mlx5"), "mlx5_0=0");
  EXPECT_EQ(rails("^=mlx5_0,mlx5_1"), "mlx5_3=0 mlx5_4=1 mlx5_5=2");
  EXPECT_THAT(rails("=mlx5"), HasSubstr("mlx5: no such device"));
  EXPECT_THAT(rails("mlx5_0:2"), HasSubstr("the list 'mlx5_0:2' skips it"));
  for (const char* malformed :
       {"mlx5_0 mlx5_3", "mlx5_0:one", "mlx5_0,^mlx5_3", ":1", "NCCL_IB_HCA=mlx5_0"}) {
    EXPECT_THAT(rails(malformed), HasSubstr("expected DEVICE or DEVICE:PORT"));
  }
  EXPECT_THAT(ChoosePort(DgxH100(), Wish("mlx5_0,mlx5_33"))->unmatched,
              HasSubstr("mlx5_33: no such device"));
  EXPECT_THAT(rails("^"), HasSubstr("names no device"));
}

TEST(RoceServer, TwoCardsBeatTheManagementPort) {
  const Machine server = {Card(FakeDevice("mlx5_0", "10.1.0.1"), 200, Below("16", "17:00.0", 0)),
                          Card(FakeDevice("mlx5_1", "10.0.0.1"), 25, Below("30", "31:00.0", 0)),
                          Card(FakeDevice("mlx5_2", "10.2.0.1"), 200, Below("97", "98:00.0", 1))};
  EXPECT_EQ(Rails(server, Wish("")), "mlx5_0=0 mlx5_2=1");
  EXPECT_EQ(Rails(server, Wish("mlx5_*")), "mlx5_0=0 mlx5_2=2") << "the chart's default";
  EXPECT_EQ(Rails(server, Wish("mlx5_0,mlx5_1")), "mlx5_0=0 mlx5_1=1");
  EXPECT_EQ(Rails(server, Wish("", {Below("c9", "ca:00.0", 1)})), "mlx5_2=0");
  EXPECT_EQ(Rails(server, Wish("", {PciPlace{}})), "mlx5_0=0 mlx5_2=1");
}

// The driver shows a bond of a card's two ports as one device with one port.
TEST(BondedPair, IsOnePortThatWinsUnlessACardIsFaster) {
  const auto beside = [](double gbit_per_second) {
    return Machine{Card(FakeDevice("mlx5_2", "10.1.0.1"), gbit_per_second, {}),
                   Card(FakeDevice("mlx5_bond_0", "10.0.0.1"), 100, {})};
  };
  EXPECT_EQ(Rails(beside(100), Wish("")), "mlx5_bond_0=0");
  EXPECT_EQ(Rails(beside(200), Wish("")), "mlx5_2=0");
  EXPECT_EQ(Rails(beside(200), Wish("mlx5_bond")), "mlx5_bond_0=0");
}

Survey SurveyOf(const Machine& machine) {
  return TakeSurvey(FakeFabric(machine).verbs(), Wish(""), {.limit_bytes = Memlock::kUnlimited}, 1,
                    [] { return std::vector<PciPlace>(); });
}

// An EC2 p5.48xlarge has 32 of them.
TEST(CloudMachine, EfaIsSkippedWithOneReason) {
  Machine p5;
  for (int card = 0; card < 32; ++card) {
    p5.push_back(
        Card(FakeInfiniBand(absl::StrCat("rdmap", 79 + card, "s0"), 0, "fe80::1"), 100, {}));
    p5.back().vendor = kEfaVendor;
  }
  const std::string reason(SurveyOf(p5).port.status().message());
  EXPECT_THAT(reason, HasSubstr("AWS EFA is not supported"));
  EXPECT_EQ(reason.find("AWS EFA"), reason.rfind("AWS EFA"));
  EXPECT_FALSE(SurveyOf(p5).has_rdma_device()) << "so nothing warns";
}

TEST(PortSpeed, IsPartOfTheSurvey) {
  const Survey survey = SurveyOf(DgxH100());
  ASSERT_TRUE(survey.port.ok()) << survey.port.status();
  EXPECT_EQ(survey.port->port.link, Link::kInfiniBand);
  EXPECT_EQ(survey.port->port.gbit_per_second, 400);
  EXPECT_EQ(survey.devices.back().ports[0].gbit_per_second, 100);
}

TEST(PortSpeed, ComesFromSysfsAlsoBeyondNdr) {
  const TestFolder sys;
  sys.Write("xdr/ports/1/rate", "800 Gb/sec (4X XDR)\n");
  sys.Write("sdr/ports/1/rate", "2.5 Gb/sec (1X SDR)\n");
  const FakeFabric fabric(Machine{FakeDevice("xdr", "10.0.0.1"), FakeDevice("sdr", "10.0.0.2"),
                                  FakeDevice("hidden", "10.0.0.3")});
  VerbsTable verbs = *fabric.verbs();
  verbs.port_rate = VerbsTable().port_rate;
  int count = 0;
  ibv_device** const list = verbs.get_device_list(&count);
  for (ibv_device* device : absl::MakeSpan(list, count)) {
    std::snprintf(device->ibdev_path, sizeof(device->ibdev_path), "%s",
                  sys.In(device->name).c_str());
  }
  verbs.free_device_list(list);
  const Machine found = DescribeDevices(verbs).value();
  ASSERT_EQ(found.size(), 3);
  EXPECT_EQ(found[0].ports.at(0).gbit_per_second, 800);
  EXPECT_EQ(found[1].ports.at(0).gbit_per_second, 2.5);
  EXPECT_EQ(found[2].ports.at(0).gbit_per_second, 0);
}

}  // namespace
}  // namespace machine_layouts
}  // namespace gg::rdma
