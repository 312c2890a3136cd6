// SPDX-License-Identifier: Apache-2.0
// `ggctl doctor`: each check on made-up machines and clusters.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "ggctl/doctor/gpu.h"
#include "ggctl/doctor/machine.h"
#include "ggctl/doctor/network.h"
#include "ggctl/output/views/doctor_view.h"
#include "proto/version.h"
#include "tests/support/ggctl_result.h"
#include "tests/unit/ggctl/golden.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;

constexpr double kGiB = 1 << 30;

void ExpectTrouble(const Check& check, Verdict verdict, const std::string& found,
                   const std::string& remedy) {
  EXPECT_EQ(check.verdict, verdict) << check.found;
  EXPECT_THAT(check.found, HasSubstr(found));
  EXPECT_THAT(check.remedy, HasSubstr(remedy));
}

void ExpectFine(const Check& check, const std::string& found) {
  EXPECT_EQ(check.verdict, Verdict::kOk) << check.found;
  EXPECT_THAT(check.found, HasSubstr(found));
  EXPECT_EQ(check.remedy, "");
}

// A machine with a container bridge, a cable that is not set up, and two networks.
NetworkFacts Machine(const std::string& source, int way_mtu = 1500) {
  NetworkFacts facts;
  facts.interfaces = {{"lo", "127.0.0.1", 65536, true, false},
                      {"docker0", "172.17.0.1", 1500, false, false},
                      {"eth1", "fe80::1", 1500, false, true},
                      {"eth0", "10.0.0.5", 1500, false, false},
                      {"ens5", "10.1.0.5", 9000, false, false}};
  facts.towards = "the coordinator at 10.1.0.1";
  if (source.empty()) {
    facts.route = absl::UnavailableError("no route");
  } else {
    facts.route = Route{source, way_mtu};
  }
  return facts;
}

TEST(DoctorNetwork, TheAddressIsThatOfTheWayToTheCoordinator) {
  ExpectFine(CheckAddress(Machine("10.1.0.5")), "10.1.0.5 (ens5), used to reach the coor");
  ExpectFine(CheckAddress(Machine("10.0.0.5")), "`gg-worker --listen 10.0.0.5:0` publishes it");
}

TEST(DoctorNetwork, WithoutARouteNeitherContainersNorCablesCount) {
  ExpectFine(CheckAddress(Machine("")), "10.0.0.5 (eth0), the first address that");
  NetworkFacts alone = Machine("127.0.0.1");
  alone.interfaces.resize(3);
  ExpectTrouble(CheckAddress(alone), Verdict::kWarning, "no network interface", "connect");
}

TEST(DoctorNetwork, AContainersOwnNetworkIsWarnedOf) {
  NetworkFacts container = Machine("172.17.0.2");
  container.interfaces[1] = {"eth0", "172.17.0.2", 1500, false, false};
  ExpectTrouble(CheckAddress(container), Verdict::kWarning, "172.17.0.2", "--network host");
}

TEST(DoctorNetwork, ATunnelOnTheWayShowsInTheMtu) {
  ExpectFine(CheckMtu(Machine("10.0.0.5")), "1500 bytes on eth0");
  ExpectTrouble(CheckMtu(Machine("10.1.0.5", 1400)), Verdict::kWarning, "only 1400 to the coor",
                "ip link set ens5 mtu 1400");
}

TEST(DoctorNetwork, ANameThatStandsForLoopbackIsWarnedOf) {
  NameFacts facts{.host = "vm", .own = "10.0.0.5", .name_of_own = ""};
  facts.addresses = std::vector<std::string>{"127.0.1.1"};
  ExpectTrouble(CheckNames(facts), Verdict::kWarning, "vm resolves to 127.0.1.1 here",
                "--listen 10.0.0.5:0");
  facts.addresses = std::vector<std::string>{"127.0.1.1", "10.0.0.5"};
  ExpectFine(CheckNames(facts), "vm resolves to 127.0.1.1, 10.0.0.5");
  facts.addresses = std::vector<std::string>{"10.9.9.9"};
  ExpectTrouble(CheckNames(facts), Verdict::kWarning, "not to 10.0.0.5", "/etc/hosts");
  facts.addresses = absl::NotFoundError("'vm' does not resolve");
  ExpectTrouble(CheckNames(facts), Verdict::kWarning, "does not resolve", "10.0.0.5 vm");
}

TEST(DoctorNetwork, TheNameOfTheAddressMustLeadBack) {
  NameFacts facts{.host = "vm", .own = "10.0.0.5", .name_of_own = "old.example"};
  facts.addresses = std::vector<std::string>{"10.0.0.5"};
  facts.of_that_name = {"10.0.0.6"};
  ExpectTrouble(CheckNames(facts), Verdict::kWarning, "old.example, which resolves to 10.0.0.6",
                "DNS entry");
  facts.of_that_name = {"10.0.0.5"};
  ExpectFine(CheckNames(facts), "vm resolves to 10.0.0.5");
}

TEST(DoctorMachine, AQuotaThatIsNoWholeNumberStopsThreads) {
  ExpectFine(CheckCpus({.usable = 8, .machine = 64, .quota = 0, .threads = 4}),
             "8 of 64 CPUs; a worker starts 4 compute threads");
  ExpectFine(CheckCpus({.usable = 8, .machine = 8, .quota = 2, .threads = 2}), "a quota of 2");
  ExpectTrouble(CheckCpus({.usable = 8, .machine = 8, .quota = 1.5, .threads = 2}),
                Verdict::kWarning, "a quota of 1.5", "--threads 1");
}

TEST(DoctorMachine, LittleMemory) {
  ExpectFine(CheckMemory({.total = 8 * kGiB, .available = 4 * kGiB, .limit = 0}),
             "4.0 GiB of 8.0 GiB free");
  ExpectTrouble(CheckMemory({.total = 8 * kGiB, .available = 4 * kGiB, .limit = kGiB / 4}),
                Verdict::kWarning, "a limit of 256 MiB", "MemoryMax");
  ExpectTrouble(CheckMemory({.total = 8 * kGiB, .available = kGiB / 4, .limit = 0}),
                Verdict::kWarning, "256 MiB of", "stop other programs");
}

TEST(DoctorMachine, DisksThatAreFullOrClosed) {
  ExpectFine(CheckDisk({"/data", absl::OkStatus(), 20 * kGiB}), "20.0 GiB free in /data");
  ExpectTrouble(CheckDisk({"/data", absl::OkStatus(), kGiB / 2}), Verdict::kWarning, "512 MiB",
                "du -xh /data");
  ExpectTrouble(CheckDisk({"/data", absl::OkStatus(), 0}), Verdict::kFailed, "0 MiB",
                "free some space");
  ExpectTrouble(CheckDisk({"/data", absl::PermissionDeniedError("cannot be written to"), 0}),
                Verdict::kFailed, "/data cannot be written to", "write permission");
}

TEST(DoctorGpu, WithoutADriverThatWorks) {
  const absl::Status missing = absl::UnavailableError("Driver/library version mismatch");
  ExpectFine(CheckGpus({0, false, missing}), "no NVIDIA GPU");
  ExpectTrouble(CheckGpus({2, false, missing}), Verdict::kWarning, "2 NVIDIA GPU(s), but no driver",
                "--gpus all");
  ExpectTrouble(CheckGpus({2, true, missing}), Verdict::kWarning, "the driver shows none",
                "version mismatch");
  ExpectTrouble(CheckGpus({2, true, GpuList{.driver = "580", .gpus = {}}}), Verdict::kWarning,
                "the driver shows none", "/dev/nvidia");
}

TEST(DoctorGpu, NamesWhatTheDriverShowsAndWhatIsWrongWithIt) {
  const GpuModel gpu = {.name = "NVIDIA H200",
                        .now = {.used_bytes = 4 * kGiB, .free_bytes = 136 * kGiB}};
  GpuFacts facts{.on_bus = 3, .cuda = true, .shown = GpuList{"580.65", {gpu, gpu, gpu}}};
  ExpectFine(CheckGpus(facts), "3 x NVIDIA H200 with 140 GiB, driver 580.65");
  GpuModel& last = facts.shown->gpus.back();
  last.now = {.used_bytes = 140 * kGiB, .free_bytes = 0};
  ExpectTrouble(CheckGpus(facts), Verdict::kWarning, "one GPU is almost out of memory",
                "nvidia-smi");
  last.now = {};
  last.working = absl::UnavailableError("GPU is lost");
  ExpectTrouble(
      CheckGpus(facts), Verdict::kFailed,
      "2 x NVIDIA H200 with 140 GiB, NVIDIA H200, driver 580.65; NVIDIA H200: GPU is lost", "Xid");
  facts.shown = GpuList{"580.65", {gpu}};
  facts.cuda = false;
  ExpectTrouble(CheckGpus(facts), Verdict::kWarning, "libcuda.so.1 is missing", "compute,utility");
}

TEST(DoctorGpu, PassesOnWhyDeviceCudaRefusesAGpu) {
  ExpectFine(CheckCudaSupport(absl::OkStatus()), "every visible GPU");
  ExpectTrouble(CheckCudaSupport(absl::UnavailableError("no kernels for it: build them")),
                Verdict::kWarning, "device cuda would fail", "build them");
}

TEST(DoctorMachine, WhatHangsIsNamedAndNotWaitedFor) {
  const auto never = std::make_shared<Monitor>();
  const Check silent = {"disk", Verdict::kFailed, "no answer from /gone", "look there"};
  const SideBySide checks({{silent,
                            [never] {
                              MutexLock lock(&never->mu);
                              RealClock().Await(
                                  *never, [] { return false; },
                                  RealClock().Now() + absl::Seconds(60));
                              return std::vector<Check>();
                            }},
                           {{}, [] { return std::vector<Check>{Fine("cpu", "two")}; }}});
  const std::vector<Check> found = checks.Wait(RealClock().Now() + absl::Seconds(3));
  ASSERT_THAT(found, SizeIs(2));
  ExpectTrouble(found[0], Verdict::kFailed, "no answer from /gone", "look there");
  ExpectFine(found[1], "two");
}

// Three workers, of which c published loopback, and a cannot get through to b.
ClusterFacts Cluster() {
  ClusterFacts facts{.server = "10.0.0.1:7070", .version = "1.0"};
  v1::GetServerInfoResponse info;
  info.set_version("1.0");
  info.set_protocol_version(kProtocolVersion);
  info.set_uptime_seconds(90);
  facts.info = info;
  facts.connect_seconds = 0.005;
  facts.round_trip_seconds = 0.001;
  v1::ProbeWorkersResponse workers;
  workers.set_peers_each(2);
  const std::vector<std::pair<std::string, std::string>> published = {
      {"a", "10.0.0.2:4001"}, {"b", "10.0.0.3:4002"}, {"c", "127.0.0.1:4003"}};
  for (const auto& [id, address] : published) {
    v1::ProbedWorker* const worker = workers.add_workers();
    v1::WorkerStatus* const status = worker->mutable_status();
    status->set_worker_id(id);
    status->set_state("idle");
    status->set_host("host-" + id);
    status->set_address("grpc:" + address + ";unix=x;host=" + id);
    status->set_transport("grpc");
    status->set_device("reference");
    status->set_rdma("none: no device");
    worker->set_software_version("1.0");
    worker->set_answered(true);
    for (const auto& [peer, ignored] : published) {
      if (peer == id) continue;
      v1::ProbedPeer* const probed = worker->add_peers();
      probed->set_worker_id(peer);
      v1::Reach* const reach = probed->mutable_reach();
      if (peer == "c") {
        reach->set_outcome(v1::REACH_OUTCOME_MISDIRECTED);
      } else if (id == "a") {
        reach->set_outcome(v1::REACH_OUTCOME_TIMED_OUT);
      } else {
        reach->set_outcome(v1::REACH_OUTCOME_CONNECTED);
        reach->set_seconds(0.0004);
        reach->set_mtu_bytes(1500);
      }
    }
  }
  facts.workers = workers;
  return facts;
}

TEST(DoctorCluster, EachWorkerThatIsNotReachedHasItsReasonAndRemedy) {
  const std::vector<Check> reach = CheckReach(*Cluster().workers);
  ASSERT_THAT(reach, SizeIs(2));
  ExpectTrouble(reach[0], Verdict::kFailed, "a cannot reach b at 10.0.0.3:4002: no answer",
                "TCP port 4002 on host-b");
  ExpectTrouble(reach[1], Verdict::kFailed,
                "a, b cannot reach c at 127.0.0.1:4003: that address points to their own machine",
                "start c on host-c with `gg-worker --listen");
}

TEST(DoctorCluster, OfManyWorkersNotEveryOneIsShown) {
  ClusterFacts facts = Cluster();
  v1::ProbeWorkersResponse many;
  for (int i = 0; i < 100; ++i) {
    *many.add_workers() = facts.workers->workers(2);
    many.mutable_workers(i)->mutable_status()->set_worker_id(absl::StrCat("w", i));
    v1::ProbedPeer* const peer = many.mutable_workers(i)->mutable_peers(0);
    peer->set_worker_id(absl::StrCat("w", (i + 1) % 100));
    peer->mutable_reach()->set_outcome(v1::REACH_OUTCOME_REFUSED);
  }
  const std::vector<Check> reach = CheckReach(many);
  ASSERT_THAT(reach, SizeIs(51));
  ExpectTrouble(reach.back(), Verdict::kFailed, "and 50 more", "-o json");
  facts.workers = many;
  const std::string text =
      DoctorToText({.host = "vm", .machine = {}, .facts = facts, .cluster = reach}, 0);
  EXPECT_THAT(text,
              AllOf(HasSubstr("\nw49 "), Not(HasSubstr("\nw50 ")), HasSubstr("and 50 more:")));
}

TEST(DoctorCluster, AllReached) {
  v1::ProbeWorkersResponse workers = *Cluster().workers;
  for (v1::ProbedWorker& worker : *workers.mutable_workers()) {
    for (v1::ProbedPeer& peer : *worker.mutable_peers())
      peer.mutable_reach()->set_outcome(v1::REACH_OUTCOME_CONNECTED);
  }
  ASSERT_THAT(CheckReach(workers), SizeIs(1));
  ExpectFine(CheckReach(workers)[0], "every worker reaches every other");
  workers.set_peers_each(1);
  ExpectFine(CheckReach(workers)[0], "the 1 others that it tried");
}

TEST(DoctorCluster, ClocksVersionsPacketsAndSilence) {
  ClusterFacts facts = Cluster();
  ExpectFine(CheckClocks(facts), "apart");
  ExpectFine(CheckVersions(facts), "1.0 everywhere");
  ExpectFine(CheckPathMtu(*facts.workers), "1500 bytes everywhere");
  ExpectFine(CheckWorkers(*facts.workers), "3: 3 idle");
  v1::ProbedWorker* const b = facts.workers->mutable_workers(1);
  b->set_clock_ahead_seconds(-40);
  b->set_clock_error_seconds(0.1);
  b->set_software_version("0.9");
  b->mutable_peers(0)->mutable_reach()->set_mtu_bytes(9000);
  ExpectTrouble(CheckClocks(facts), Verdict::kWarning, "the clock of b is 40.0 s behind", "chrony");
  ExpectTrouble(CheckVersions(facts), Verdict::kWarning, "0.9: b; 1.0: ggctl, coordinator, a, c",
                "same release");
  ExpectTrouble(CheckPathMtu(*facts.workers), Verdict::kWarning, "9000 bytes from b to a", "MTU");
  b->set_clock_error_seconds(50);  // then it tells nothing
  ExpectFine(CheckClocks(facts), "apart");
  b->set_answered(false);
  ExpectTrouble(CheckWorkers(*facts.workers), Verdict::kFailed, "no answer from b (host-b)", "log");
}

TEST(DoctorCluster, WhoIsWhoAndWhoseCertificateEnds) {
  ClusterFacts facts = Cluster();
  ExpectFine(CheckConnection(facts), "plain connection: neither encrypted");
  facts.asked = absl::FromUnixSeconds(1e9);
  const auto ends_in = [&](const std::string& name, Role role, absl::Duration left) {
    return Certificate{.name = name,
                       .roles = {role},
                       .not_before = facts.asked - absl::Hours(24),
                       .not_after = facts.asked + left};
  };
  facts.own = ends_in("ann", Role::kSubmit, absl::Hours(7000));
  facts.coordinator = ends_in("c", Role::kCoordinator, absl::Hours(24 * 40));
  ExpectFine(CheckConnection(facts),
             "encrypted; you are ann (submit), the coordinator is c (coordinator); the "
             "coordinator's certificate expires in 40d0h, and no other expires earlier");
  // Some live for a day, and have a few hours left when they are renewed.
  facts.coordinator = ends_in("c", Role::kCoordinator, absl::Hours(9));
  ExpectFine(CheckConnection(facts), "the coordinator's certificate expires in 9h00m");
  v1::Identity* const worker = facts.workers->mutable_workers(1)->mutable_identity();
  worker->mutable_valid_until()->set_seconds(1e9 + 3600);
  ExpectTrouble(CheckConnection(facts), Verdict::kWarning, "the certificate of b expires in 1h00m",
                "replace the files");
  worker->mutable_valid_until()->set_seconds(1e9 - 60);
  ExpectTrouble(CheckConnection(facts), Verdict::kFailed, "the certificate of b expired 1m00s ago",
                "cannot open new connections");
}

TEST(DoctorCluster, AStoreThatCannotBeWritten) {
  v1::GetServerInfoResponse info;
  ExpectFine(CheckStore(info), "accepts jobs");
  info.set_not_ready("disk is full");
  ExpectTrouble(CheckStore(info), Verdict::kFailed, "disk is full", "free space");
}

TEST(DoctorView, TextAndDocumentAreStable) {
  DoctorReport report{.host = "vm", .machine = {}, .facts = Cluster(), .cluster = {}};
  report.machine = {Fine("address", "10.0.0.5 (eth0)"),
                    {"disk", Verdict::kWarning, "512 MiB free in /data", "make room there"}};
  report.cluster = CheckCluster(*report.facts);
  EXPECT_EQ(ExitCodeOf(report), ExitCode::kGeneral);
  ExpectGolden(GG_TESTDATA "/doctor.txt", DoctorToText(report, 0));
  ExpectGolden(GG_TESTDATA "/doctor-80.txt", DoctorToText(report, 80));
  ExpectGolden(GG_TESTDATA "/doctor.json", DoctorToJson(report).dump(2) + "\n");
  report.cluster.clear();
  EXPECT_EQ(ExitCodeOf(report), ExitCode::kOk);
}

TEST(Doctor, OfThisMachineAlone) {
  const Result result = Ggctl({"doctor", "--wait", "30s", "-o", "json"});
  const auto json = nlohmann::json::parse(result.out);
  EXPECT_EQ(json["kind"], "DoctorReport");
  EXPECT_TRUE(json["cluster"].is_null());
  std::vector<std::string> names;
  for (const auto& check : json["checks"]) names.push_back(check["name"]);
  EXPECT_THAT(names, ::testing::IsSupersetOf({"address", "mtu", "names", "cpu", "memory", "clock",
                                              "gpu", "rdma", "disk"}));
  EXPECT_EQ(result.code == 0, json["summary"]["failed"] == 0) << result.out;
}

TEST(Doctor, WithoutACoordinatorTheMachineIsStillLookedAt) {
  const Result result = Ggctl({"doctor", "--server", "127.0.0.1:1", "--wait", "5s"});
  EXPECT_EQ(result.code, 7);
  EXPECT_THAT(result.out, AllOf(HasSubstr("This machine"), HasSubstr("cpu"),
                                HasSubstr("cannot reach the coordinator at 127.0.0.1:1"),
                                Not(HasSubstr("FROM"))));
}

TEST(Doctor, Mistakes) {
  ExpectRefused({"doctor"}, {{"--wait", "soon"}, "--wait: expected 100ms to 30s"});
  ExpectRefused({"doctor"}, {{"--wait", "1h"}, "--wait: expected 100ms to 30s"});
  ExpectRefused({"doctor"}, {{"--folder", ""}, "--folder: is empty"});
  ExpectRefused({"doctor"}, {{"rmda"}, "unexpected argument \"rmda\""});
}

}  // namespace
}  // namespace gg
