// SPDX-License-Identifier: Apache-2.0
//
// A coordinator that is killed again and again while clients submit: what it has acknowledged is there, and nothing is there twice.
#include <grpcpp/grpcpp.h>
#include <signal.h>

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/sync.h"
#include "gossipgrad/v1/job_service.grpc.pb.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/daemon/coordinator_process.h"
#include "tests/unit/coordinator/protocol_channel.h"
#include "tests/unit/coordinator/store/temp_file.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr int kClients = 4;
constexpr int kJobsOfEach = 250;
constexpr int kKills = 10;

void SetDeadline(grpc::ClientContext* context) {
  context->set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(5));
}

std::unique_ptr<v1::JobService::Stub> Connect(const std::string& address) {
  return v1::JobService::NewStub(ProtocolChannel(address));
}

// Where the coordinator that runs now is found.
class Address {
 public:
  void Set(const std::string& address) {
    MutexLock lock(&mu_);
    address_ = address;
  }
  std::string Get() {
    MutexLock lock(&mu_);
    return address_;
  }

 private:
  Mutex mu_;
  std::string address_ ABSL_GUARDED_BY(mu_);
};

// Asks for its jobs one after the other, each until it is acknowledged, as a client with a time-out does: by the same request.
void SubmitAll(int client, Address& address, std::atomic<int>& acknowledged,
               std::map<std::string, std::string>& ids) {
  std::string connected;
  std::unique_ptr<v1::JobService::Stub> stub;
  for (int i = 0; i < kJobsOfEach; ++i) {
    v1::SubmitJobRequest request;
    request.mutable_spec()->set_name(absl::StrCat("job-", client, "-", i));
    request.mutable_spec()->mutable_data()->set_format("synthetic");
    request.set_request_id(absl::StrCat("request-", client, "-", i));
    for (;;) {
      if (const std::string now = address.Get(); stub == nullptr || now != connected) {
        stub = Connect(now);
        connected = now;
      }
      v1::SubmitJobResponse response;
      grpc::ClientContext context;
      SetDeadline(&context);
      const grpc::Status status = stub->SubmitJob(&context, request, &response);
      if (status.ok()) {
        ids[request.spec().name()] = response.job().id();
        ++acknowledged;
        break;
      }
      ASSERT_TRUE(status.error_code() == grpc::StatusCode::UNAVAILABLE ||
                  status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED ||
                  status.error_code() == grpc::StatusCode::CANCELLED)
          << status.error_code() << " " << status.error_message();
      std::this_thread::sleep_for(std::chrono::milliseconds(2));  // while it starts again
    }
  }
}

TEST(Submits, SurviveAnyNumberOfKills) {
  TempFolder folder;
  const auto start = [&] {
    auto process = std::make_unique<CoordinatorProcess>(
        folder.path(), std::vector<std::string>{"--store", folder.file()});
    EXPECT_TRUE(process->WaitUntilServing()) << process->Log();
    return process;
  };
  std::unique_ptr<CoordinatorProcess> process = start();
  Address address;
  address.Set(process->grpc());
  std::atomic<int> acknowledged = 0;
  std::vector<std::map<std::string, std::string>> ids(kClients);
  std::vector<std::thread> clients;
  for (int c = 0; c < kClients; ++c) {
    clients.emplace_back([&, c] { SubmitAll(c, address, acknowledged, ids[c]); });
  }
  for (int kill = 1; kill <= kKills; ++kill) {
    while (acknowledged < kill * kClients * kJobsOfEach / (kKills + 1)) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));  // the clients go on by themselves
    }
    process->Signal(SIGKILL);
    EXPECT_EQ(process->WaitForExit(), 128 + SIGKILL);
    process = start();
    address.Set(process->grpc());
  }
  for (std::thread& client : clients) client.join();

  v1::ListJobsResponse listed;
  grpc::ClientContext context;
  SetDeadline(&context);
  const grpc::Status status = Connect(process->grpc())->ListJobs(&context, {}, &listed);
  ASSERT_TRUE(status.ok()) << status.error_message();
  std::map<std::string, std::string> there;
  for (const v1::Job& job : listed.jobs()) {
    EXPECT_TRUE(there.emplace(job.spec().name(), job.id()).second)
        << job.spec().name() << " is there twice";
  }
  EXPECT_EQ(there.size(), static_cast<size_t>(kClients * kJobsOfEach));
  for (const auto& acknowledged_ids : ids) {
    for (const auto& [name, id] : acknowledged_ids) EXPECT_EQ(there[name], id) << name;
  }
}

}  // namespace
}  // namespace gg
