// SPDX-License-Identifier: Apache-2.0
//
// Who poses as a member of a view, or as somebody with a right to speak to one: the workers' part of docs/security.md#threat-model.
// Ranks 0 and 1 are honest; the attacker has a certificate of the cluster, and has even listened to everything.
#include <gmock/gmock.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "gossipgrad/v1/peer.grpc.pb.h"
#include "tests/conformance/transport/grpc_secured_world.h"
#include "worker/transport/grpc/address.h"
#include "worker/transport/grpc/frame.h"

namespace gg {
namespace {

using gossipgrad::v1::Frame;
using gossipgrad::v1::StreamClosed;
using testing::HasSubstr;

const std::string kWeights = "weights of somebody";

class SecuredPeers : public testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < 3; ++i)
      transports_.push_back(world_.Make({.join_grace = absl::Seconds(5)}));
    view_ = View{7,
                 {{"a", transports_[0]->local_address()},
                  {"b", transports_[1]->local_address()},
                  {"c", transports_[2]->local_address()}}};
    for (int i = 0; i < 2; ++i) groups_.push_back(*transports_[i]->Join("job", view_, i));
  }

  std::shared_ptr<const Tls> As(Role role, const std::string& name) {
    auto tls = Tls::Open(world_.authority().Issue(role, name), {role});
    EXPECT_TRUE(tls.ok()) << tls.status();
    return *std::move(tls);
  }

  // What rank 1 answers to one who comes with `credentials`, says `hello` and sends weights for step 1.
  struct Answer {
    grpc::Status status;
    StreamClosed closed;
  };
  Answer Say(std::shared_ptr<grpc::ChannelCredentials> credentials,
             const gossipgrad::v1::Hello& hello) {
    const GrpcAddress address = *ParseGrpcAddress(transports_[1]->local_address());
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    const auto channel = grpc::CreateCustomChannel(absl::StrCat("ipv4:127.0.0.1:", address.port),
                                                   std::move(credentials), arguments);
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(20));
    const auto stream = gossipgrad::v1::PeerService::NewStub(channel)->Exchange(&context);
    Frame frame;
    *frame.mutable_hello() = hello;
    stream->Write(frame);
    frame.Clear();
    frame.set_channel(1);
    frame.set_step(1);
    frame.set_message_bytes(kWeights.size());
    frame.set_checksum(
        ChunkChecksum(reinterpret_cast<const uint8_t*>(kWeights.data()), kWeights.size()));
    frame.set_chunk(kWeights);
    stream->Write(frame);
    stream->WritesDone();
    Answer answer;
    stream->Read(&answer.closed);
    answer.status = stream->Finish();
    return answer;
  }

  // The true greeting of `from` to rank 1, as the attacker has recorded it.
  gossipgrad::v1::Hello Recorded(Rank from, const std::string& job = "job", uint64_t number = 7) {
    View view = view_;
    view.number = number;
    const ViewSecrets secrets = world_.SecretsOf(job, view, from);
    gossipgrad::v1::Hello hello;
    hello.set_protocol_version(kPeerProtocolVersion);
    hello.set_job_id(job);
    hello.set_view(number);
    hello.set_from_rank(from);
    hello.set_to_rank(1);
    hello.set_worker_id(view.members[from].worker_id);
    hello.set_token(MakeToken(
        secrets.keys, 1,
        {job, number, from, 1, hello.worker_id(), secrets.identities[static_cast<size_t>(from)]}));
    return hello;
  }

  static void ExpectDenied(const Answer& answer, const std::string& why) {
    EXPECT_EQ(answer.closed.code(), static_cast<int>(absl::StatusCode::kPermissionDenied));
    EXPECT_THAT(answer.closed.reason(), HasSubstr(why));
  }

  SecuredWorld world_{/*unix_socket=*/false};
  View view_;
  std::vector<std::unique_ptr<Transport>> transports_;
  std::vector<std::unique_ptr<PeerGroup>> groups_;
};

TEST_F(SecuredPeers, TheMemberItselfIsLetIn) {
  // Else the refusals below would prove nothing.
  std::vector<uint8_t> got(kWeights.size());
  Op recv(
      [&](Done done) { groups_[1]->Recv(2, Exchange(1), absl::MakeSpan(got), std::move(done)); });
  const auto tls = As(Role::kWorker, "host-2");
  const Answer answer = Say(tls->ForClient(Role::kWorker, "host-1"), Recorded(2));
  EXPECT_TRUE(answer.status.ok()) << answer.closed.reason() << answer.status.error_message();
  EXPECT_EQ(recv.Wait(), absl::OkStatus());
  EXPECT_EQ(std::string(got.begin(), got.end()), kWeights);
}

TEST_F(SecuredPeers, ARecordedGreetingIsOfNoUseWithAnotherCertificate) {
  const auto eve = As(Role::kWorker, "eve");
  ExpectDenied(Say(eve->ForClient(Role::kWorker, "host-1"), Recorded(0)),
               "has the certificate of host-0, this connection that of eve");
}

TEST_F(SecuredPeers, ATokenOfAnotherJobOrViewIsRefused) {
  const auto tls = As(Role::kWorker, "host-2");
  for (gossipgrad::v1::Hello hello : {Recorded(2, "other-job"), Recorded(2, "job", 6)}) {
    hello.set_job_id("job");
    hello.set_view(7);
    ExpectDenied(Say(tls->ForClient(Role::kWorker, "host-1"), hello), "another worker's token");
  }
}

TEST_F(SecuredPeers, AMemberCannotTakeTheRankOfAnother) {
  const auto tls = As(Role::kWorker, "host-2");
  gossipgrad::v1::Hello forged = Recorded(2);
  forged.set_from_rank(0);
  forged.set_worker_id("a");
  ExpectDenied(Say(tls->ForClient(Role::kWorker, "host-1"), forged), "certificate of host-0");
  // Not even when both workers have one certificate, as the pods of a cluster may.
  const auto same = As(Role::kWorker, "host-0");
  ExpectDenied(Say(same->ForClient(Role::kWorker, "host-1"), forged), "another worker's token");
  forged.clear_token();
  ExpectDenied(Say(same->ForClient(Role::kWorker, "host-1"), forged), "no token");
}

TEST_F(SecuredPeers, UsersAndStrangersDoNotSpeakToWorkers) {
  const auto ann = As(Role::kAdmin, "ann");
  EXPECT_EQ(Say(ann->ForClient(Role::kWorker, ""), Recorded(0)).status.error_code(),
            grpc::StatusCode::PERMISSION_DENIED);
  EXPECT_EQ(Say(grpc::InsecureChannelCredentials(), Recorded(0)).status.error_code(),
            grpc::StatusCode::UNAVAILABLE);
}

TEST_F(SecuredPeers, AWorkerSendsNothingToWhoHasTakenThePlaceOfItsPeer) {
  // At the address of rank 2 somebody listens who has another certificate than the view says.
  GrpcTransportOptions options;
  options.same_host_unix_socket = false;
  options.tls = As(Role::kWorker, "eve");
  options.keyring = std::make_shared<ViewKeyring>();
  const auto impostor = *MakeGrpcTransport(options);
  View view = view_;
  view.number = 8;
  view.members[2].address = impostor->local_address();
  const auto group = *transports_[0]->Join("job", view, 0);
  const std::vector<uint8_t> weights = Pattern(1, 1000);
  Op send([&](Done done) { group->Send(2, Exchange(1), weights, std::move(done)); });
  const absl::Status end = send.Wait();
  EXPECT_EQ(end.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(end.message()), HasSubstr("the server is eve (worker)"));
}

// Each checkpoint begins new streams. Certificates that have expired since the members met must not end their job.
TEST_F(SecuredPeers, MembersThatKnowEachOtherNeedNoCertificateAnyMore) {
  const auto send = [&](PeerGroup& group, Rank to) {
    const std::vector<uint8_t> weights = Pattern(1, 1000);
    Op op([&](Done done) { group.Send(to, Exchange(1), weights, std::move(done)); });
    return op.Wait();
  };
  ASSERT_EQ(send(*groups_[0], 1), absl::OkStatus());
  // Rank 0 gets files of another cluster: it accepts nobody whom it meets from then on.
  const TestAuthority other;
  const std::string renewed = other.Issue(Role::kWorker, "host-0");
  for (const char* file : {"ca.crt", "tls.key", "tls.crt"}) {
    std::filesystem::rename(absl::StrCat(renewed, "/", file),
                            absl::StrCat(world_.authority().folder(), "/host-0/", file));
  }
  const absl::Time deadline = RealClock().Now() + absl::Minutes(1);
  absl::Status stranger;
  // gRPC may read the new identity before the new CA, and then the other side refuses first.
  const auto refuses = [&] {
    return testing::Value(std::string(stranger.message()), HasSubstr("certificate verify failed"));
  };
  for (int i = 0; !refuses() && RealClock().Now() < deadline; ++i) {
    const auto group = *transports_[0]->Join(absl::StrCat("job-", i), view_, 0);
    stranger = send(*group, 1);
  }
  EXPECT_THAT(std::string(stranger.message()), HasSubstr("certificate verify failed"));

  for (view_.section = 1; view_.section <= 3; ++view_.section) {
    std::vector<std::unique_ptr<PeerGroup>> next;
    for (int i = 0; i < 2; ++i) next.push_back(*transports_[i]->Join("job", view_, i));
    groups_ = std::move(next);  // the old ones end when the new ones are there
    EXPECT_EQ(send(*groups_[0], 1), absl::OkStatus()) << view_.section;
  }
}

TEST_F(SecuredPeers, AViewWithoutKeysCannotBeJoined) {
  GrpcTransportOptions options;
  options.tls = As(Role::kWorker, "host-3");
  options.keyring = std::make_shared<ViewKeyring>();
  const auto transport = *MakeGrpcTransport(options);
  const View view{1, {{"a", transport->local_address()}, {"b", transports_[1]->local_address()}}};
  EXPECT_EQ(transport->Join("job", view, 0).status().code(), absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace gg
