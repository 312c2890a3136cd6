// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/flags.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "platform/affinity.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

absl::StatusOr<WorkerFlags> Parse(std::vector<const char*> arguments) {
  arguments.insert(arguments.begin(), {"gg-worker", "--insecure"});
  return ParseWorkerFlags(static_cast<int>(arguments.size()), arguments.data());
}

TEST(WorkerFlags, DefaultsAreSafeAndComplete) {
  const auto flags = Parse({"--coordinator", "[::1]:1"});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->coordinator, "[::1]:1");
  EXPECT_EQ(flags->listen, "127.0.0.1:0");
  EXPECT_EQ(flags->http_listen, "127.0.0.1:0");
  EXPECT_GE(flags->threads, 1);
  EXPECT_EQ(flags->coordinator_timeout, absl::Seconds(30));
  EXPECT_NE(flags->worker_id, Parse({"--coordinator", "[::1]:1"})->worker_id);  // two on one host
}

TEST(WorkerFlags, AWorkerIdThatIsNoNameIsRefused) {
  const auto flags = Parse({"--coordinator", "[::1]:1", "--worker-id", "a b"});
  EXPECT_EQ(flags.status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_NE(flags.status().message().find("--worker-id"), absl::string_view::npos);
}

TEST(WorkerFlags, EveryFlagIsRead) {
  const auto flags = Parse({"--coordinator",
                            "[::1]:1",
                            "--worker-id",
                            "w7",
                            "--listen",
                            "0.0.0.0:7000",
                            "--advertise-host",
                            "10.0.0.7",
                            "--http-listen",
                            "[::]:9000",
                            "--threads",
                            "3",
                            "--device",
                            "reference",
                            "--rdma",
                            "mlx5_*",
                            "--rdma-relaxed-ordering",
                            "--rdma-polling",
                            "events",
                            "--port-file",
                            "/p",
                            "--coordinator-timeout-seconds",
                            "2.5",
                            "--log-format",
                            "json",
                            "--log-level",
                            "debug",
                            "--topology",
                            "rack=3",
                            "--topology",
                            "row=b",
                            "--insecure-network"});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->worker_id, "w7");
  EXPECT_EQ(flags->listen, "0.0.0.0:7000");
  EXPECT_EQ(flags->advertise_host, "10.0.0.7");
  EXPECT_EQ(flags->http_listen, "[::]:9000");
  EXPECT_EQ(flags->threads, 3);
  EXPECT_EQ(flags->device, "reference");
  EXPECT_EQ(flags->rdma.port, "mlx5_*");
  EXPECT_EQ(flags->rdma.polling, VerbsTransportOptions::Polling::kEvents);
  EXPECT_TRUE(flags->rdma.relaxed_ordering);
  EXPECT_EQ(flags->rdma.host, "10.0.0.7");
  EXPECT_EQ(flags->port_file, "/p");
  EXPECT_EQ(flags->topology, (std::map<std::string, std::string>{{"rack", "3"}, {"row", "b"}}));
  EXPECT_EQ(flags->coordinator_timeout, absl::Seconds(2.5));
  EXPECT_EQ(flags->log_format, LogFormat::kJson);
  EXPECT_EQ(flags->log_level, LogLevel::kDebug);
}

TEST(WorkerFlags, AGpuImpliesDeviceCudaUnlessItIsForScripts) {
  const auto flags = Parse({"--coordinator", "[::1]:1", "--gpu", "1"});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->gpu, "1");
  EXPECT_EQ(flags->device, "cuda");
  EXPECT_EQ(Parse({"--coordinator", "[::1]:1", "--gpu", "MIG-a", "--allow-scripts"})->device,
            "auto");
  EXPECT_EQ(Parse({"--coordinator", "[::1]:1", "--gpu", "0", "--device", "auto"})->device, "auto");
  for (const char* wrong : {"0,1", "GPU-a,GPU-b", "all", ""}) {
    EXPECT_THAT(std::string(Parse({"--coordinator", "[::1]:1", "--gpu", wrong}).status().message()),
                HasSubstr("--gpu"));
  }
}

TEST(WorkerFlags, PinnedThreadsAreAsManyAsTheirCpus) {
  const std::string cpu = absl::StrCat(Affinity().front());
  const auto flags = Parse({"--coordinator", "[::1]:1", "--pin", cpu.c_str()});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->threads, 1);
  const auto crowded = Parse({"--coordinator", "[::1]:1", "--pin", cpu.c_str(), "--threads", "2"});
  EXPECT_EQ(crowded.status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(crowded.status().message()), HasSubstr("2 compute threads"));
}

TEST(WorkerFlags, ListeningBeyondThisMachineNeedsAnExplicitWord) {
  for (const char* open : {"0.0.0.0:1", "10.0.0.1:1", "[::]:1", "myhost:1"}) {
    for (const char* flag : {"--listen", "--http-listen"}) {
      const auto refused = Parse({"--coordinator", "[::1]:1", flag, open});
      EXPECT_EQ(refused.status().code(), absl::StatusCode::kInvalidArgument) << flag << open;
      EXPECT_THAT(std::string(refused.status().message()), HasSubstr("--insecure-network"));
    }
  }
  for (const char* closed : {"127.0.0.1:1", "127.0.0.2:0", "localhost:1", "[::1]:1"}) {
    EXPECT_TRUE(Parse({"--coordinator", "[::1]:1", "--listen", closed}).ok()) << closed;
  }
}

TEST(WorkerFlags, NoCertificatesOnLoopbackNeedAnExplicitWordToo) {
  const char* const arguments[] = {"gg-worker", "--coordinator", "[::1]:1", "--tls", "/certs"};
  EXPECT_THAT(std::string(ParseWorkerFlags(3, arguments).status().message()),
              HasSubstr("or add --insecure"));
  EXPECT_TRUE(ParseWorkerFlags(5, arguments).ok());
}

TEST(WorkerFlags, JobsFromAnotherMachineNeedCertificatesOrAnExplicitWord) {
  EXPECT_THAT(std::string(Parse({"--coordinator", "h:1"}).status().message()),
              HasSubstr("--insecure-network"));
  EXPECT_TRUE(Parse({"--coordinator", "h:1", "--insecure-network"}).ok());
  EXPECT_TRUE(Parse({"--coordinator", "h:1", "--tls", "/certs"}).ok());
}

TEST(WorkerFlags, RdmaGoesByTheAddressThatOthersUse) {
  const auto flags = Parse({"--coordinator", "[::1]:1", "--listen", "[::1]:0"});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->rdma.port, "auto");
  EXPECT_EQ(flags->rdma.host, "::1");
  EXPECT_THAT(
      std::string(
          Parse({"--coordinator", "[::1]:1", "--rdma-polling", "often"}).status().message()),
      HasSubstr("adaptive, busy or events"));
}

TEST(WorkerFlags, TheFabricsSettings) {
  const auto flags =
      Parse({"--coordinator", "[::1]:1", "--rdma-gid-index=0", "--rdma-pkey=0x8001",
             "--rdma-traffic-class=106", "--rdma-service-level=3", "--rdma-ack-timeout=20"});
  ASSERT_TRUE(flags.ok()) << flags.status();
  const rdma::FabricSettings& fabric = flags->rdma.fabric;
  EXPECT_EQ(fabric.gid_index, 0);
  EXPECT_EQ(fabric.pkey, 0x8001);
  EXPECT_EQ(fabric.traffic_class, 106);
  EXPECT_EQ(fabric.service_level, 3);
  EXPECT_EQ(fabric.ack_timeout, 20);
  for (const rdma::FabricFlag& flag : rdma::kFabricFlags) {
    for (const std::string& wrong : {absl::StrCat(flag.max + 1), std::string("x"), std::string()}) {
      EXPECT_THAT(
          std::string(
              Parse({"--coordinator", "[::1]:1", flag.name, wrong.c_str()}).status().message()),
          HasSubstr(flag.name));
    }
  }
}

TEST(WorkerFlags, SharedMemoryIsUsedUnlessTurnedOff) {
  EXPECT_TRUE(Parse({"--coordinator", "[::1]:1"})->shared_memory);
  EXPECT_FALSE(Parse({"--coordinator", "[::1]:1", "--shared-memory", "off"})->shared_memory);
  EXPECT_THAT(
      std::string(Parse({"--coordinator", "[::1]:1", "--shared-memory", "no"}).status().message()),
      HasSubstr("auto or off"));
}

TEST(WorkerFlags, MistakesAreNamed) {
  const auto message = [](std::vector<const char*> arguments) {
    const auto flags = Parse(std::move(arguments));
    EXPECT_EQ(flags.status().code(), absl::StatusCode::kInvalidArgument);
    return std::string(flags.status().message());
  };
  EXPECT_THAT(message({}), HasSubstr("--coordinator"));
  EXPECT_THAT(message({"--coordinator", "[::1]:1", "--treads", "3"}), HasSubstr("--treads"));
  EXPECT_THAT(message({"--coordinator", "[::1]:1", "--threads", "many"}), HasSubstr("--threads"));
  EXPECT_THAT(message({"--coordinator", "[::1]:1", "--threads", "-1"}), HasSubstr("--threads"));
  EXPECT_THAT(message({"--coordinator", "[::1]:1", "--log-level", "loud"}), HasSubstr("loud"));
  EXPECT_THAT(message({"--coordinator", "[::1]:1", "--log-format", "xml"}), HasSubstr("xml"));
  EXPECT_THAT(message({"--coordinator"}), HasSubstr("--coordinator"));
  EXPECT_THAT(message({"--coordinator", "[::1]:1", "--pin", "yes"}), HasSubstr("--pin: 'yes'"));
  EXPECT_THAT(message({"--coordinator", "[::1]:1", "--pin", "60000"}), HasSubstr("may use"));
  for (const char* address : {"localhost", "localhost:", ":1", "h:0", "h:99999", "h:x", "::1:7"}) {
    EXPECT_THAT(message({"--coordinator", address}), HasSubstr("--coordinator")) << address;
  }
}

// Taken for no option, it would lift the protection that its user wanted to have.
TEST(WorkerFlags, AnEmptyValueIsRefusedAndSwitchesNothingOff) {
  const auto message = [](std::vector<const char*> arguments) {
    arguments.insert(arguments.begin(), {"--coordinator", "[::1]:1"});
    return std::string(Parse(std::move(arguments)).status().message());
  };
  for (const std::string flag : {"--tls", "--job-files", "--worker-id", "--port-file", "--rdma"}) {
    EXPECT_THAT(message({flag.c_str(), ""}), HasSubstr(flag + " is empty"));
    EXPECT_THAT(message({(flag + "=").c_str(), "--insecure-network"}),
                HasSubstr(flag + "= has no value"));
  }
  setenv("GOSSIPGRAD_TLS", "", 1);
  EXPECT_THAT(message({}), HasSubstr("GOSSIPGRAD_TLS is set, but empty"));
  EXPECT_EQ(message({"--tls", "/certs"}), "");
  unsetenv("GOSSIPGRAD_TLS");
  EXPECT_EQ(message({"--cache-dir", ""}), "");
}

TEST(WorkerFlags, QuestionsAreAnsweredWithoutACoordinator) {
  EXPECT_THAT(Parse({"--help"})->print_and_exit, HasSubstr("--worker-id"));
  EXPECT_THAT(Parse({"--version"})->print_and_exit, HasSubstr("gg-worker "));
  EXPECT_THAT(Parse({"--print-metrics-markdown"})->print_and_exit,
              HasSubstr("gossipgrad_steps_total"));
}

}  // namespace
}  // namespace gg
