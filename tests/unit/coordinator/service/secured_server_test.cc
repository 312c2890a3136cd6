// SPDX-License-Identifier: Apache-2.0
//
// Who gets in, and what for, when connections are secured: the coordinator's part of docs/security.md#threat-model.
#include <gmock/gmock.h>
#include <grpcpp/generic/generic_stub.h>

#include <filesystem>
#include <vector>

#include "absl/strings/str_cat.h"
#include "files/download.h"
#include "files/store.h"
#include "security/view_token.h"
#include "tests/support/test_authority.h"
#include "tests/unit/coordinator/service/fake_worker.h"
#include "tests/unit/coordinator/service/server_fixture.h"

namespace gg::secured_server_test {
namespace {

namespace v1 = gossipgrad::v1;
using grpc::StatusCode;
using testing::HasSubstr;
constexpr auto kRegistered = v1::CoordinatorMessage::kRegistered;
constexpr auto kAssign = v1::CoordinatorMessage::kAssign;

class SecuredServer : public ServerFixture {
 protected:
  void SetUp() override { StartWith(GateOptions{.requests_per_second = 1000, .burst = 1000}); }
  void TearDown() override { server_ = nullptr; }  // before its files go

  void StartWith(const GateOptions& gate, size_t jobs_of_one_owner = 100) {
    server_ = nullptr;
    ServerOptions options = TestOptions();
    options.gate = gate;
    options.loop.files =
        FileStore::Open({.directory = files_.In("store"), .max_bytes = 1 << 20}).value();
    options.loop.cluster.live_of_one_owner = jobs_of_one_owner;
    options.loop.watches_of_one_caller = 2;
    options.loop.view_secret = "the secret of this test";
    options.tls = Take(Tls::Open(authority_.Issue(Role::kCoordinator, "c"), {Role::kCoordinator}));
    Start(std::move(options), MakeMemoryStore());
  }

  static std::shared_ptr<const Tls> Take(absl::StatusOr<std::shared_ptr<const Tls>> tls) {
    EXPECT_TRUE(tls.ok()) << tls.status();
    return tls.value_or(nullptr);
  }

  std::shared_ptr<grpc::Channel> Channel(
      const std::shared_ptr<grpc::ChannelCredentials>& credentials) {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    return ProtocolChannel(server_->address(), credentials, arguments);
  }
  // As our own clients connect.
  std::shared_ptr<grpc::Channel> As(Role role, const std::string& name) {
    return Channel(
        Take(Tls::Open(authority_.Issue(role, name), {role}))->ForClient(Role::kCoordinator, ""));
  }
  // As any other client does: with the files, and nothing that looks at them before.
  std::shared_ptr<grpc::Channel> WithFiles(const std::string& certificate,
                                           const std::string& authority) {
    const std::string key = certificate.empty() ? "" : ContentsOf(certificate + "/tls.key");
    const std::string text = certificate.empty() ? "" : ContentsOf(certificate + "/tls.crt");
    return Channel(grpc::SslCredentials({ContentsOf(authority + "/ca.crt"), key, text}));
  }

  static grpc::Status GetInfo(const std::shared_ptr<grpc::Channel>& channel) {
    grpc::ClientContext context;
    SetDeadline(&context);
    v1::GetServerInfoResponse response;
    return v1::JobService::NewStub(channel)->GetServerInfo(&context, {}, &response);
  }
  grpc::Status SubmitAs(const std::shared_ptr<grpc::Channel>& channel, const std::string& name,
                        v1::Job* job = nullptr) {
    v1::Job unused;
    jobs_ = v1::JobService::NewStub(channel);
    return Submit(Spec(name), "request-" + name, job == nullptr ? &unused : job);
  }

  const TestAuthority authority_, other_;
  const TestFolder files_;
};

TEST_F(SecuredServer, NobodyGetsInWithoutACertificateOfTheCluster) {
  EXPECT_TRUE(
      GetInfo(WithFiles(authority_.Issue(Role::kObserve, "ann"), authority_.folder())).ok());

  EXPECT_EQ(GetInfo(Channel(grpc::InsecureChannelCredentials())).error_code(),
            StatusCode::UNAVAILABLE);
  EXPECT_EQ(GetInfo(WithFiles("", authority_.folder())).error_code(), StatusCode::UNAVAILABLE);
  EXPECT_EQ(GetInfo(WithFiles(other_.Issue(Role::kAdmin, "eve"), authority_.folder())).error_code(),
            StatusCode::UNAVAILABLE);
  const std::string expired = authority_.Issue(Role::kAdmin, "old", absl::Hours(1), absl::Hours(2));
  EXPECT_EQ(GetInfo(WithFiles(expired, authority_.folder())).error_code(), StatusCode::UNAVAILABLE);
  const std::string early =
      authority_.Issue(Role::kAdmin, "early", absl::Hours(9), -absl::Hours(2));
  EXPECT_EQ(GetInfo(WithFiles(early, authority_.folder())).error_code(), StatusCode::UNAVAILABLE);
}

TEST_F(SecuredServer, OnlyAJobsOwnWorkersAndSubmittersTouchItsFiles) {
  // Both workers have the same certificate.
  FakeWorker first(As(Role::kWorker, "w"), {.id = "a"});
  ASSERT_TRUE(SubmitAs(As(Role::kSubmit, "sue"), "own").ok());
  const v1::Assign own = first.NextOf(kAssign).value().assign();
  FakeWorker second(As(Role::kWorker, "w"), {.id = "b"});
  ASSERT_TRUE(SubmitAs(As(Role::kSubmit, "sue"), "other").ok());
  const v1::Assign other = second.NextOf(kAssign).value().assign();
  const auto client = [&](Role role, const std::string& job = "", const std::string& token = "") {
    FileClientOptions options{
        server_->address(),
        Take(Tls::Open(authority_.Issue(role, std::string(Name(role))), {role}))};
    options.access.set_job_id(job);
    options.access.set_token(token);
    return FileClient(options);
  };
  const auto upload = [&](FileClient from, const char* content) {
    files_.Write("weights", content);
    Artifact model;
    model.set_job_id(own.job_id());
    model.set_name(kModelArtifact);
    return from.Upload(model, ArtifactReader::Open({files_.In("weights")}).value());
  };
  ASSERT_TRUE(upload(client(Role::kWorker, own.job_id(), own.file_token()), "trained").ok());
  const Artifact stored = client(Role::kSubmit).List(own.job_id()).value().at(0);
  const auto is_refused = [&](FileClient caller) {
    v1::LocateBlocksRequest locate;
    *locate.mutable_access() = caller.options().access;
    *locate.mutable_artifact() = stored;
    locate.add_hashes(HashOfBlock("trained"));
    const auto located =
        FileChannel(caller.options()).Call(&FileChannel::Stub::AsyncLocateBlocks, locate);
    return absl::IsPermissionDenied(caller.List(own.job_id()).status()) &&
           absl::IsPermissionDenied(located.status()) &&
           absl::IsPermissionDenied(DownloadFiles(caller, stored, files_.In("got"))) &&
           absl::IsPermissionDenied(upload(std::move(caller), "forged"));
  };
  EXPECT_TRUE(is_refused(client(Role::kWorker)));
  EXPECT_TRUE(is_refused(client(Role::kWorker, own.job_id())));
  EXPECT_TRUE(is_refused(client(Role::kWorker, other.job_id(), other.file_token())));
  EXPECT_TRUE(is_refused(client(Role::kWorker, own.job_id(), other.file_token())));
  EXPECT_TRUE(is_refused(client(Role::kObserve)));
  EXPECT_TRUE(is_refused(client(Role::kObserve, own.job_id(), own.file_token())));
  EXPECT_TRUE(is_refused(client(Role::kJoin)));
  EXPECT_TRUE(absl::IsPermissionDenied(upload(client(Role::kSubmit), "forged")));
  v1::Job ended;
  ASSERT_TRUE(Cancel("own", &ended).ok());
  EXPECT_TRUE(is_refused(client(Role::kWorker, own.job_id(), own.file_token())));
  FileClient submitter = client(Role::kSubmit);
  ASSERT_TRUE(DownloadFiles(submitter, stored, files_.In("got")).ok());
  EXPECT_EQ(ContentsOf(files_.In("got/weights")), "trained");
}

// With small TLS records, gRPC breaks a connection whose write is a whole number of them.
TEST_F(SecuredServer, AnswersOfEverySizeArrive) {
  StartWith(GateOptions{.requests_per_second = 10000, .burst = 10000});
  const auto stub = v1::JobService::NewStub(As(Role::kSubmit, "sue"));
  v1::SubmitJobRequest request;
  *request.mutable_spec() = Spec("job");
  request.set_validate_only(true);
  for (size_t length = 1; length <= 2100; ++length) {
    request.mutable_spec()->mutable_checkpoint()->set_folder("/" + std::string(length, 'x'));
    grpc::ClientContext context;
    SetDeadline(&context);
    v1::SubmitJobResponse response;
    const grpc::Status status = stub->SubmitJob(&context, request, &response);
    ASSERT_TRUE(status.ok()) << length << ": " << status.error_message();
    ASSERT_GT(response.ByteSizeLong(), length);
  }
}

TEST_F(SecuredServer, ChannelzIsForAdministrators) {
  const auto ask = [this](Role role, const std::string& name) {
    grpc::ClientContext context;
    SetDeadline(&context);
    grpc::Slice nothing;
    const grpc::ByteBuffer request(&nothing, 1);
    grpc::ByteBuffer response;
    grpc::GenericStub stub(As(role, name));
    grpc::CompletionQueue queue;
    const auto call =
        stub.PrepareUnaryCall(&context, "/grpc.channelz.v1.Channelz/GetServers", request, &queue);
    grpc::Status status;
    call->StartCall();
    call->Finish(&response, &status, &status);
    void* tag = nullptr;
    bool ok = false;
    EXPECT_TRUE(queue.Next(&tag, &ok));
    EXPECT_EQ(response.Length() > 0, status.ok());
    return status.error_code();
  };
  EXPECT_EQ(ask(Role::kAdmin, "root"), StatusCode::OK);
  EXPECT_EQ(ask(Role::kSubmit, "bob"), StatusCode::PERMISSION_DENIED);
  EXPECT_EQ(ask(Role::kWorker, "w"), StatusCode::PERMISSION_DENIED);
}

TEST_F(SecuredServer, AClientDoesNotSpeakToWhoIsNoCoordinator) {
  ServerOptions options = TestOptions();
  // A worker that listens where the coordinator should.
  options.tls = Take(Tls::Open(authority_.Issue(Role::kWorker, "w"), {Role::kWorker}));
  Start(std::move(options), MakeMemoryStore());
  const grpc::Status refused = GetInfo(As(Role::kAdmin, "ann"));
  EXPECT_EQ(refused.error_code(), StatusCode::UNAVAILABLE);
  EXPECT_THAT(refused.error_message(), HasSubstr("the server is w (worker)"));
}

TEST_F(SecuredServer, RolesDecideWhoMayDoWhat) {
  EXPECT_TRUE(SubmitAs(As(Role::kSubmit, "sue"), "job-1").ok());
  const grpc::Status observer = SubmitAs(As(Role::kObserve, "ann"), "job-2");
  EXPECT_EQ(observer.error_code(), StatusCode::PERMISSION_DENIED);
  EXPECT_THAT(observer.error_message(), HasSubstr("ann (observe) may not call SubmitJob"));
  EXPECT_EQ(SubmitAs(As(Role::kWorker, "w"), "job-3").error_code(), StatusCode::PERMISSION_DENIED);

  FakeWorker user(As(Role::kAdmin, "root"), {.id = "w1", .beats = false});
  EXPECT_EQ(user.End().error_code(), StatusCode::PERMISSION_DENIED);
}

TEST_F(SecuredServer, AWorkerIdBelongsToTheCertificateThatRegisteredWithIt) {
  FakeWorker first(As(Role::kWorker, "host-1"), {.id = "w1"});
  ASSERT_TRUE(first.NextOf(kRegistered).has_value());
  FakeWorker thief(As(Role::kWorker, "host-2"), {.id = "w1", .incarnation = 2});
  const grpc::Status end = thief.End();
  EXPECT_EQ(end.error_code(), StatusCode::PERMISSION_DENIED);
  EXPECT_THAT(end.error_message(), HasSubstr("belongs to the certificate of host-1"));
}

TEST_F(SecuredServer, MembersGetKeysThatFitAndNobodyElseSeesThem) {
  FakeWorker one(As(Role::kWorker, "host-1"), {.id = "w1"});
  FakeWorker two(As(Role::kWorker, "host-2"), {.id = "w2"});
  ASSERT_TRUE(one.NextOf(kRegistered).has_value());
  ASSERT_TRUE(two.NextOf(kRegistered).has_value());
  jobs_ = v1::JobService::NewStub(As(Role::kAdmin, "root"));
  v1::Job job;
  ASSERT_TRUE(Submit(Spec("pair", 2, 2), "r", &job).ok());
  const auto first = one.NextOf(kAssign), second = two.NextOf(kAssign);
  ASSERT_TRUE(first.has_value() && second.has_value());
  const v1::View& a = first->assign().view();
  const v1::View& b = second->assign().view();
  EXPECT_NE(a.key(), b.key());
  const int own = first->assign().rank(), peer = second->assign().rank();
  EXPECT_EQ(a.members(own).identity(), "host-1");
  EXPECT_EQ(a.members(peer).identity(), "host-2");
  const Greeting greeting{first->assign().job_id(), a.number(), own, peer, "w1", "host-1"};
  EXPECT_EQ(CheckToken(b.key(), greeting, MakeToken(a.key(), peer, greeting)), absl::OkStatus());
  ASSERT_TRUE(Get("pair", &job).ok());
  EXPECT_THAT(job.SerializeAsString(), testing::Not(HasSubstr(a.key().substr(0, kPairKeyBytes))));
}

TEST_F(SecuredServer, ARequestWithoutADeadlineIsRefused) {
  grpc::ClientContext context;  // what trickles in would have no end
  v1::GetServerInfoResponse response;
  const grpc::Status refused =
      v1::JobService::NewStub(As(Role::kObserve, "ann"))->GetServerInfo(&context, {}, &response);
  EXPECT_EQ(refused.error_code(), StatusCode::INVALID_ARGUMENT);
  EXPECT_THAT(refused.error_message(), HasSubstr("deadline"));
}

TEST_F(SecuredServer, ARequestThatNeverComesWholeEndsAtItsDeadline) {
  // The client claims a deadline of a second, and keeps to none.
  grpc::ClientContext context;
  context.AddMetadata("grpc-timeout", "1S");
  grpc::GenericStub stub(As(Role::kSubmit, "sue"));
  grpc::CompletionQueue queue;
  const auto call = stub.PrepareCall(&context, "/gossipgrad.v1.JobService/SubmitJob", &queue);
  const auto wait = [&queue] {
    void* tag = nullptr;
    bool ok = false;
    return queue.AsyncNext(&tag, &ok, std::chrono::system_clock::now() + std::chrono::seconds(60));
  };
  call->StartCall(nullptr);
  EXPECT_EQ(wait(), grpc::CompletionQueue::GOT_EVENT);
  grpc::Status status;
  call->Finish(&status, nullptr);
  EXPECT_EQ(wait(), grpc::CompletionQueue::GOT_EVENT);
  EXPECT_FALSE(status.ok());
  context.TryCancel();
  queue.Shutdown();
  while (wait() == grpc::CompletionQueue::GOT_EVENT) {
  }
}

TEST_F(SecuredServer, WhoAsksTooOftenIsToldToWait) {
  StartWith({.requests_per_second = 0.001, .burst = 3});
  const auto ann = As(Role::kObserve, "ann");
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(GetInfo(ann).ok());
  const grpc::Status refused = GetInfo(ann);
  EXPECT_EQ(refused.error_code(), StatusCode::RESOURCE_EXHAUSTED);
  EXPECT_THAT(refused.error_message(), HasSubstr("ann makes more than"));
  EXPECT_TRUE(GetInfo(As(Role::kObserve, "bob")).ok());
}

TEST_F(SecuredServer, JobsAndWatchesOfOneCallerAreBounded) {
  StartWith({.requests_per_second = 1000, .burst = 1000}, 2);
  const auto sue = As(Role::kSubmit, "sue");
  ASSERT_TRUE(SubmitAs(sue, "job-1").ok());
  ASSERT_TRUE(SubmitAs(sue, "job-2").ok());
  const grpc::Status refused = SubmitAs(sue, "job-3");
  EXPECT_EQ(refused.error_code(), StatusCode::RESOURCE_EXHAUSTED);
  EXPECT_THAT(refused.error_message(), HasSubstr("2 jobs of sue"));
  EXPECT_TRUE(SubmitAs(As(Role::kSubmit, "tom"), "job-3").ok());

  const auto stub = v1::JobService::NewStub(sue);
  v1::WatchJobRequest request;
  request.set_name("job-1");
  v1::WatchJobResponse response;
  grpc::ClientContext contexts[3];
  std::vector<std::unique_ptr<grpc::ClientReader<v1::WatchJobResponse>>> watches;
  for (grpc::ClientContext& context : contexts) {
    SetDeadline(&context);
    watches.push_back(stub->WatchJob(&context, request));
    if (watches.size() < 3) {
      ASSERT_TRUE(watches.back()->Read(&response));
    }
  }
  EXPECT_FALSE(watches.back()->Read(&response));
  EXPECT_EQ(watches.back()->Finish().error_code(), StatusCode::RESOURCE_EXHAUSTED);
  for (grpc::ClientContext& context : contexts) context.TryCancel();
  for (int i = 0; i < 2; ++i) {
    while (watches[i]->Read(&response)) {
    }
    watches[i]->Finish();
  }
}

TEST_F(SecuredServer, AMessageBeyondTheLimitIsRefused) {
  jobs_ = v1::JobService::NewStub(As(Role::kSubmit, "sue"));
  v1::JobSpec spec = Spec("big");
  (*spec.mutable_labels())["x"] = std::string(5 << 20, 'x');
  v1::Job job;
  EXPECT_EQ(Submit(spec, "r", &job).error_code(), StatusCode::RESOURCE_EXHAUSTED);
}

TEST_F(SecuredServer, ARenewedCertificateIsShownWithoutARestart) {
  // The clients trust the other authority alone; the coordinator gets a certificate of it while it runs.
  const std::string folder = authority_.folder() + "/c";
  const std::string renewed = other_.Issue(Role::kCoordinator, "c");
  const std::string client = other_.Issue(Role::kObserve, "ann");
  EXPECT_FALSE(GetInfo(WithFiles(client, other_.folder())).ok());
  for (const char* file : {"ca.crt", "tls.key", "tls.crt"}) {
    std::filesystem::rename(absl::StrCat(renewed, "/", file), absl::StrCat(folder, "/", file));
  }
  const absl::Time deadline = RealClock().Now() + absl::Minutes(1);
  bool known = false;
  while (!known && RealClock().Now() < deadline) {
    known = GetInfo(WithFiles(client, other_.folder())).ok();
  }
  EXPECT_TRUE(known);
}

TEST_F(SecuredServer, FilesThatAreBeingWrittenLeaveTheOldCertificateInUse) {
  const std::string folder = authority_.Issue(Role::kCoordinator, "half");
  const std::string key = ContentsOf(folder + "/tls.key");
  Monitor monitor;
  std::vector<std::string> reasons;
  const auto heard = [&](size_t count) {
    MutexLock lock(&monitor.mu);
    return RealClock().Await(
        monitor, [&] { return reasons.size() >= count; }, RealClock().Now() + absl::Minutes(1));
  };
  ServerOptions options = TestOptions();
  options.tls = Take(Tls::Open(folder, {Role::kCoordinator}, [&](const absl::Status& why) {
    MutexLock lock(&monitor.mu);
    reasons.emplace_back(why.message());
    monitor.changed.NotifyAll();
  }));
  Start(std::move(options), MakeMemoryStore());
  const std::string client = authority_.Issue(Role::kObserve, "ann");

  std::ofstream(folder + "/tls.key", std::ios::trunc).flush();
  ASSERT_TRUE(heard(1));
  EXPECT_TRUE(GetInfo(WithFiles(client, authority_.folder())).ok());
  std::ofstream(folder + "/tls.key", std::ios::trunc) << key;
  std::ofstream(folder + "/tls.crt", std::ios::trunc) << "-----BEGIN CERT";
  ASSERT_TRUE(heard(2));
  EXPECT_TRUE(GetInfo(WithFiles(client, authority_.folder())).ok());
  server_ = nullptr;  // before what it tells
  EXPECT_THAT(reasons, testing::ElementsAre(HasSubstr("tls.key"), HasSubstr("tls.crt")));
}

}  // namespace
}  // namespace gg::secured_server_test
