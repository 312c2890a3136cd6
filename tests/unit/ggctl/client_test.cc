// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/client.h"

#include <gmock/gmock.h>
#include <grpcpp/server_posix.h>
#include <gtest/gtest.h>

#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "tests/support/test_authority.h"
#include "tests/unit/ggctl/fake_job_service.h"
#include "tests/unit/ggctl/silent_server.h"

namespace gg {
namespace {

// A coordinator on a busy machine, or far away: gRPC's greeting takes it a while.
TEST(JobClient, WaitsForACoordinatorThatIsSlowToGreet) {
  const SilentServer listener;
  FakeJobService service;
  service.AddJob(RunningJob("train"));
  grpc::ServerBuilder builder;
  builder.RegisterService(&service);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  std::thread greeter([&] {
    const int connection = listener.Accept();
    absl::SleepFor(absl::Milliseconds(1500));
    grpc::AddInsecureChannelFromFd(server.get(), connection);
  });

  JobClient client(listener.address(), absl::Minutes(1));
  const absl::StatusOr<gossipgrad::v1::Job> job = client.Get("train");
  EXPECT_TRUE(job.ok()) << job.status();
  greeter.join();
  server->Shutdown();
}

TEST(JobClient, SaysWhatCertificatesHaveToDoWithIt) {
  const TestAuthority here, elsewhere;
  const auto open = [](const TestAuthority& authority, Role role) {
    return *Tls::Open(authority.Issue(role, std::string(Name(role))), {role});
  };
  FakeJobService service;
  const auto serve = [&](const std::shared_ptr<grpc::ServerCredentials>& credentials, int* port) {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", credentials, port);
    builder.RegisterService(&service);
    return builder.BuildAndStart();
  };
  int plain = 0, secured = 0;
  const auto plain_server = serve(grpc::InsecureServerCredentials(), &plain);
  const auto secured_server = serve(open(here, Role::kCoordinator)->ForServer({}), &secured);
  const auto ask = [](int port, std::shared_ptr<const Tls> tls) {
    return JobClient(absl::StrCat("127.0.0.1:", port), absl::Minutes(1), std::move(tls))
        .ServerInfo()
        .status();
  };
  const auto expect = [](const absl::Status& status, absl::StatusCode code, const char* advice) {
    EXPECT_EQ(status.code(), code);
    EXPECT_THAT(std::string(status.message()), testing::HasSubstr(advice));
  };
  // It may be a coordinator that goes down: tried again, and told as any that is not reached.
  expect(ask(secured, nullptr), absl::StatusCode::kUnavailable, "name yours with --tls");
  expect(ask(secured, nullptr), absl::StatusCode::kUnavailable, "cannot reach the coordinator");
  expect(ask(plain, open(here, Role::kSubmit)), absl::StatusCode::kUnauthenticated,
         "start it with --tls as well");
  expect(ask(secured, open(elsewhere, Role::kSubmit)), absl::StatusCode::kUnauthenticated,
         "not issued by ca.crt");
}

}  // namespace
}  // namespace gg
