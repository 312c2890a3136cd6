// SPDX-License-Identifier: Apache-2.0
// Which pairs get a shared ring, what it costs, and peers that break its rules.
#include <gmock/gmock.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server_builder.h>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "core/fail_points.h"
#include "gossipgrad/v1/peer.grpc.pb.h"
#include "platform/host.h"
#include "tests/conformance/transport/grpc_secured_world.h"
#include "tests/conformance/transport/ring_traces.h"
#include "worker/transport/grpc/address.h"
#include "worker/transport/grpc/frame.h"
#include "worker/transport/grpc/ring_socket.h"

namespace gg {
namespace {

using gossipgrad::v1::Frame;
using gossipgrad::v1::RingUpdate;
using gossipgrad::v1::StreamClosed;
using testing::HasSubstr;

// Rank 0 sends to rank 1, which is a transport or a mock.
class SharedMemoryPair : public testing::Test {
 protected:
  Transport& Make(bool shared_memory) {
    GrpcTransportOptions options;
    options.shared_memory = shared_memory;
    return *transports_.emplace_back(*MakeGrpcTransport(options));
  }

  void Start(bool first, bool second) {
    Transport &a = Make(first), &b = Make(second);
    const View view{1, {{"a", a.local_address()}, {"b", b.local_address()}}};
    from_ = *a.Join("job", view, 0);
    to_ = *b.Join("job", view, 1);
  }

  // Answers the Hello with what `answer` makes of it, then reads nothing more.
  void StartWithMock(std::function<std::vector<RingUpdate>(uint64_t ring_socket)> answer) {
    mock_.answer = std::move(answer);
    const GrpcAddress address{.host = "127.0.0.1",
                              .port = 1,
                              .unix_name = absl::StrCat("gossipgrad-test-", UniqueBits()),
                              .host_id = LocalHostId(),
                              .shared_memory = true};
    server_ = grpc::ServerBuilder()
                  .AddListeningPort("unix-abstract:" + address.unix_name,
                                    grpc::InsecureServerCredentials())
                  .RegisterService(&mock_)
                  .BuildAndStart();
    ASSERT_NE(server_, nullptr);
    Transport& a = Make(true);
    from_ = *a.Join("job", {1, {{"a", a.local_address()}, {"b", address.ToString()}}}, 0);
    from_->Connect(1);
  }

  void TearDown() override {
    from_.reset();
    if (server_ != nullptr) server_->Shutdown(std::chrono::system_clock::now());
  }

  // How the Recv ends.
  absl::Status Pass(size_t bytes) {
    const Tag tag = Exchange(++step_);
    const std::vector<uint8_t> data = Pattern(step_, bytes);
    std::vector<uint8_t> got(bytes);
    Op recv([&](Done done) { to_->Recv(0, tag, absl::MakeSpan(got), std::move(done)); });
    Op send([&](Done done) { from_->Send(1, tag, data, std::move(done)); });
    EXPECT_EQ(send.Wait(), absl::OkStatus());
    const absl::Status status = recv.Wait();
    EXPECT_TRUE(!status.ok() || got == data);
    return status;
  }

  bool Says(absl::string_view text) {
    return Soon([&] { return absl::StrContains(from_->DescribePeer(1), text); });
  }

  struct MockReceiver final : gossipgrad::v1::PeerService::Service {
    grpc::Status Exchange(grpc::ServerContext* context,
                          grpc::ServerReaderWriter<StreamClosed, Frame>* stream) override {
      Frame frame;
      stream->Read(&frame);
      for (const RingUpdate& update : answer(frame.hello().ring_socket())) {
        StreamClosed message;
        *message.mutable_ring() = update;
        stream->Write(message);
      }
      Soon([&] { return context->IsCancelled(); });
      return grpc::Status::OK;
    }
    std::function<std::vector<RingUpdate>(uint64_t)> answer;
  } mock_;
  std::unique_ptr<grpc::Server> server_;
  std::vector<std::unique_ptr<Transport>> transports_;
  std::unique_ptr<PeerGroup> from_, to_;
  uint64_t step_ = 0;
};

TEST_F(SharedMemoryPair, OnlyLargeMessagesTakeMemoryAndItGoesWithTheView) {
  Start(true, true);
  EXPECT_EQ(from_->DescribePeer(1), "grpc over shared memory");
  EXPECT_EQ(FindRingTraces(), RingTraces{});
  ASSERT_EQ(Pass(1000), absl::OkStatus());
  ASSERT_TRUE(Soon([] { return FindRingTraces() == RingTraces{.mappings = 2}; }));
  ASSERT_EQ(Pass(1000), absl::OkStatus());
  EXPECT_EQ(FindRingTraces().resident_kib, 0);
  ASSERT_EQ(Pass(9'000'001), absl::OkStatus());
  // Both ends are in this process.
  EXPECT_EQ(FindRingTraces().resident_kib, 2 * SharedRing::BytesFor(2) / 1024);
  from_.reset();
  EXPECT_TRUE(Soon([] { return FindRingTraces() == RingTraces{}; }));
}

TEST_F(SharedMemoryPair, EitherEndCanTurnItOff) {
  Start(true, false);
  ASSERT_EQ(Pass(3'000'000), absl::OkStatus());
  to_->Connect(0);
  EXPECT_THAT(from_->DescribePeer(1),
              HasSubstr("grpc over unix socket, connected, without shared memory: the peer has"));
  EXPECT_TRUE(Soon([&] {
    return to_->DescribePeer(0) ==
           "grpc over unix socket, connected, without shared memory: it is turned off";
  }));
  EXPECT_EQ(FindRingTraces(), RingTraces{});
}

TEST_F(SharedMemoryPair, AnInjectedFaultCostsOnlyItsMessage) {
  Start(true, true);
  ASSERT_EQ(Pass(1), absl::OkStatus());
  ASSERT_TRUE(Soon([] { return FindRingTraces().mappings == 2; }));
  const absl::Cleanup disarm = [] { ArmFailPoints("").IgnoreError(); };
  for (const char* point : {"message.check=1*return", "message.read=1*return(data_loss)"}) {
    ASSERT_EQ(ArmFailPoints(point), absl::OkStatus());
    EXPECT_EQ(Pass(3'000'001).code(), absl::StatusCode::kDataLoss) << point;
    EXPECT_EQ(Pass(3'000'001), absl::OkStatus()) << point;
  }
}

TEST_F(SharedMemoryPair, APeerThatDeclinesIsQuoted) {
  StartWithMock([](uint64_t) {
    RingUpdate update;
    update.set_declined("no memory here");
    return std::vector{update};
  });
  EXPECT_TRUE(Says("grpc over unix socket, connected, without shared memory: no memory here"));
}

TEST_F(SharedMemoryPair, APeerThatFreesWhatWasNotWrittenIsLost) {
  StartWithMock([](uint64_t ring_socket) {
    std::vector<RingUpdate> updates(2);
    updates[0].set_delivered((*RingSocket::Deliver(ring_socket, 1 << 20))->id());
    updates[1].set_freed(UINT64_MAX);
    return updates;
  });
  EXPECT_TRUE(Says("not connected: rank 1 (b): bad ring update")) << from_->DescribePeer(1);
  EXPECT_TRUE(Soon([] { return FindRingTraces() == RingTraces{}; }));
}

TEST_F(SharedMemoryPair, APeerThatFreesNothingDoesNotKeepLentMemory) {
  StartWithMock([](uint64_t ring_socket) {
    RingUpdate update;
    update.set_delivered((*RingSocket::Deliver(ring_socket, 1 << 20))->id());
    return std::vector{update};
  });
  // The mock's own mapping is read-only.
  ASSERT_TRUE(Soon([] {
    std::ifstream maps("/proc/self/maps");
    for (std::string line; std::getline(maps, line);) {
      if (absl::StrContains(line, "rw-s") && absl::StrContains(line, "gossipgrad-ring"))
        return true;
    }
    return false;
  }));
  const std::vector<uint8_t> data(2 << 20);
  Op send([&](Done done) { from_->Send(1, Exchange(1), data, std::move(done)); });
  EXPECT_TRUE(Soon([] { return FindRingTraces().resident_kib == 1024; }));
  EXPECT_FALSE(send.done());
  from_.reset();
  EXPECT_EQ(send.Wait().code(), absl::StatusCode::kCancelled);
}

// The test is rank 0, and speaks to the Unix socket of a secured rank 1.
class SharedMemoryReceiver : public testing::Test {
 protected:
  void SetUp() override {
    const View view{1, {{"a", "grpc:127.0.0.1:1"}, {"b", transport_->local_address()}}};
    group_ = *transport_->Join("job", view, 1);
    const ViewSecrets secrets = world_.SecretsOf("job", view, 0);
    hello_.set_protocol_version(kPeerProtocolVersion);
    hello_.set_job_id("job");
    hello_.set_view(1);
    hello_.set_to_rank(1);
    hello_.set_worker_id("a");
    hello_.set_token(MakeToken(secrets.keys, 1, {"job", 1, 0, 1, "a", secrets.identities[0]}));
    hello_.set_ring_socket(socket_->name());
  }

  // All answers to hello_ and a frame with a chunk in the ring.
  std::vector<StreamClosed> Answers(uint64_t ring_bytes, const std::string& chunk = "") {
    const auto channel = grpc::CreateChannel(
        "unix-abstract:" + ParseGrpcAddress(transport_->local_address())->unix_name,
        grpc::InsecureChannelCredentials());
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(40));
    const auto stream = gossipgrad::v1::PeerService::NewStub(channel)->Exchange(&context);
    Frame frame;
    *frame.mutable_hello() = hello_;
    stream->Write(frame);
    frame.Clear();
    frame.set_channel(1);
    frame.set_message_bytes(8 << 20);
    frame.set_ring_bytes(ring_bytes);
    frame.set_chunk(chunk);
    stream->Write(frame);
    std::vector<StreamClosed> answers;
    for (StreamClosed answer; stream->Read(&answer);) answers.push_back(answer);
    EXPECT_TRUE(stream->Finish().ok());
    return answers;
  }

  SecuredWorld world_{/*unix_socket=*/true, /*shared_memory=*/true};
  const std::unique_ptr<Transport> transport_ = world_.Make({});
  std::unique_ptr<PeerGroup> group_;
  const std::unique_ptr<RingSocket> socket_ = *RingSocket::Listen();
  gossipgrad::v1::Hello hello_;
};

TEST_F(SharedMemoryReceiver, GivesNoRingWithoutTheToken) {
  hello_.clear_token();
  const std::vector<StreamClosed> answers = Answers(100);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0].code(), static_cast<int>(absl::StatusCode::kPermissionDenied));
  EXPECT_FALSE(answers[0].has_ring());
}

TEST_F(SharedMemoryReceiver, RefusesChunksThatCannotBeInTheRing) {
  const struct {
    uint64_t ring_bytes;
    const char *chunk, *reason;
  } cases[] = {{4 << 20, "", "a chunk of 4194304 bytes in a ring of"},
               {UINT64_MAX, "", "of a message of"},
               {UINT64_MAX, "ab", "both in the frame and in the ring"}};
  for (const auto& c : cases) {
    const std::vector<StreamClosed> answers = Answers(c.ring_bytes, c.chunk);
    ASSERT_EQ(answers.size(), 2u);
    EXPECT_TRUE(socket_->Take(answers[0].ring().delivered()).ok());
    EXPECT_THAT(answers[1].reason(), HasSubstr(c.reason));
  }
}

TEST_F(SharedMemoryReceiver, AnswersNothingButItsRefusalToASenderThatAsksForNoRing) {
  hello_.clear_ring_socket();
  const std::vector<StreamClosed> answers = Answers(100);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_THAT(answers[0].reason(), HasSubstr("a ring that this stream does not have"));
}

}  // namespace
}  // namespace gg
