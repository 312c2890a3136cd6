// SPDX-License-Identifier: Apache-2.0
// Passes over messages hold up neither a GPU's stream nor the thread that feeds it, and an error of
// the GPU ends the waits for them.
#include <atomic>
#include <cmath>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/conformance/exchange/watched_gpu.h"
#include "tests/support/inproc_peers.h"
#include "tests/support/mailbox_values.h"
#include "tests/support/sim_threads.h"
#include "worker/exchange/messaging/inflight.h"
#include "worker/wire/host_queue.h"

namespace gg {
namespace {

absl::Time FarDeadline() {
  return RealClock().Now() + absl::Minutes(1);
}

// A transport whose messages arrive in the GPU's memory or in the host's, as the test says.
class TwinGroup final : public PeerGroup {
 public:
  TwinGroup() { view_.members.resize(2); }
  const View& view() const override { return view_; }
  Rank self() const override { return 0; }
  void Send(Rank, Tag, ConstBytes, Done done) override {
    sender = std::this_thread::get_id();
    sent = std::move(done);
  }
  void Recv(Rank, Tag, Bytes into, Done done) override {
    host_ = into;
    received_ = std::move(done);
  }
  void CancelRecv(Rank, Tag) override {}
  void Expire(Channel, uint64_t) override {}
  PeerStats stats() const override { return {}; }
  std::string DescribePeer(Rank) const override { return "twin"; }
  std::unique_ptr<PreparedMemory> PrepareTwin(Bytes, DeviceTwin& prepared) override {
    twin = &prepared;
    return std::make_unique<Memory>(*this, prepared.Allocate().value());
  }

  void Deliver(const std::vector<float>& values, bool in_gpu) {
    in_gpu_ = in_gpu;
    cuda_on_host::CopyByCard((in_gpu ? gpu_ : host_).data(), values.data(),
                             values.size() * sizeof(float));
    std::exchange(received_, nullptr)(absl::OkStatus());
  }

  DeviceTwin* twin = nullptr;  // the latest
  std::thread::id sender;
  Done sent;

 private:
  class Memory final : public PreparedMemory {
   public:
    Memory(TwinGroup& group, Bytes pages) : group_(group), pages_(pages) {}
    bool has_twin() const override { return true; }
    void Expect() override { group_.gpu_ = pages_; }
    bool ReceivedInTwin() const override { return group_.in_gpu_; }

   private:
    TwinGroup& group_;
    const Bytes pages_;
  };

  View view_;
  Bytes host_, gpu_;
  bool in_gpu_ = false;
  Done received_;
};

class GpuStalls : public testing::Test {
 protected:
  ~GpuStalls() override {
    if (inflight_ != nullptr) inflight_->Close();
    WatchedGpu::faulted = WatchedGpu::flush_fails = false;
  }
  void Open(WireFormat format = {}) {
    inflight_ = Inflight::Create(*device_, *stream_, group_, RealClock(), {2}, format).value();
  }
  void SendValue(float value) {
    const Flat message = inflight_->Outgoing(0, 1, 1, FarDeadline()).value();
    ASSERT_TRUE(device_->Fill(*stream_, value, message).ok());
    ASSERT_TRUE(inflight_->Send(0, 1, 1).ok());
  }

  const std::unique_ptr<Device> device_ = WatchedGpu::Make();
  const std::unique_ptr<Stream> stream_ = device_->MakeStream().value();
  TwinGroup group_;
  std::shared_ptr<Inflight> inflight_;
};

TEST_F(GpuStalls, AHelperThreadEncodesAndSends) {
  Open({.encoding = Encoding::kBf16});
  WatchedGpu::host_functions = WatchedGpu::stream_waits = 0;
  SendValue(1.001f);
  ASSERT_TRUE(inflight_->AwaitEncoded(0, 1).ok());
  EXPECT_EQ(inflight_->Sent(0, 1)[1], 1.0f);
  EXPECT_TRUE(group_.sent);
  EXPECT_NE(group_.sender, std::this_thread::get_id());
  EXPECT_EQ(WatchedGpu::host_functions, 0);
  EXPECT_EQ(WatchedGpu::stream_waits, 0);
}

TEST_F(GpuStalls, CloseSendsWhatIsQueued) {
  Open();
  SendValue(1);
  inflight_->Close();
  EXPECT_TRUE(group_.sent);
}

TEST_F(GpuStalls, TheCallerDoesNotReadAMessageForItsNorm) {
  Open();
  ASSERT_TRUE(inflight_->PostRecv(0, 1, 1));
  group_.Deliver({3, 4}, /*in_gpu=*/false);
  ASSERT_TRUE(inflight_->Await(0, 1, FarDeadline()).ok());
  inflight_->Received(0)[0] = 100;
  EXPECT_EQ(inflight_->ReceivedNorm(0), 5);
}

TEST_F(GpuStalls, TheCallerWaitsForNoStreamWhenAMessageLiesInTheGpu) {
  Open();
  WatchedGpu::stream_waits = 0;
  // The first is never awaited.
  for (const uint64_t step : {1, 2}) {
    ASSERT_TRUE(inflight_->PostRecv(0, step, 1));
    group_.Deliver({3.0f * step, 4.0f * step}, /*in_gpu=*/true);
  }
  ASSERT_TRUE(inflight_->Await(0, 2, FarDeadline()).ok());
  EXPECT_EQ(inflight_->ReceivedNorm(0), 10);
  EXPECT_EQ(WatchedGpu::stream_waits, 0);
}

// Callers count an error of Await as a missed message, unless it is an abort.
TEST_F(GpuStalls, AFailedFlushEndsTheExchange) {
  Open();
  WatchedGpu::flush_fails = true;
  ASSERT_TRUE(inflight_->PostRecv(0, 1, 1));
  group_.Deliver({3, 4}, /*in_gpu=*/true);
  const absl::Status status = inflight_->Await(0, 1, FarDeadline());
  EXPECT_NE(status.message().find("FlushGPUDirectRDMAWrites"), absl::string_view::npos) << status;
  EXPECT_EQ(inflight_->aborted(), status);
}

TEST_F(GpuStalls, AFaultEndsTheWaitForAMessageToLeave) {
  Open();
  WatchedGpu::faulted = true;
  SendValue(1);
  inflight_->Flush(FarDeadline());
  EXPECT_FALSE(inflight_->aborted().ok());
  EXPECT_FALSE(group_.sent);
}

TEST_F(GpuStalls, AFaultEndsACopyToTheHost) {
  auto buffer = MessageBuffer::Allocate(*device_, group_, 2).value();
  WatchedGpu::faulted = true;
  std::optional<absl::Status> copied;
  group_.twin->CopyToHost(0, 8, [&](absl::Status status) { copied = std::move(status); });
  buffer = nullptr;
  ASSERT_TRUE(copied.has_value());
  EXPECT_FALSE(copied->ok());
}

TEST_F(GpuStalls, AStreamRunsOnWhileATaskIsBusy) {
  const auto value = device_->AllocateShared(sizeof(float)).value();
  std::atomic<bool> finish = false;
  HostQueue queue;
  const auto busy = [&](const absl::Status&) {
    while (!finish) std::this_thread::yield();
  };
  ASSERT_TRUE(queue.PostAfter(*stream_, busy).ok());
  EXPECT_TRUE(device_->Fill(*stream_, 7, value->floats()).ok());
  EXPECT_TRUE(stream_->Synchronize().ok());
  EXPECT_EQ(value->floats()[0], 7);
  finish = true;
  queue.Close();
  EXPECT_EQ(queue.Post(nullptr, busy), 0u);
}

TEST_F(GpuStalls, APushIsRoundedOutsideTheStreamAndMeasuredOnArrival) {
  std::vector<MailEnds> boxes;
  InprocPeers peers(2);  // ends first
  for (Rank r = 0; r < 2; ++r) {
    boxes.push_back({std::make_shared<Mailbox>(*device_, *stream_, peers.group(r), RealClock(), 2,
                                               kFloats, 0, WireFormat{Encoding::kBf16})});
  }
  const Flat body = boxes[0].out->Outgoing(1).value();
  ASSERT_TRUE(device_->Fill(*stream_, 1.001f, body).ok());
  WatchedGpu::host_functions = 0;
  ASSERT_TRUE(boxes[0].out->Round(1, 4).ok());
  EXPECT_EQ(WatchedGpu::host_functions, 0);
  EXPECT_EQ(body[3], 1.0f);
  ASSERT_TRUE(boxes[0].out->Push(1, {.kind = 1}, 4).ok());
  std::vector<Inbox::Arrival> arrivals;
  while ((arrivals = boxes[1].in->Take()).empty()) {
    ASSERT_TRUE(boxes[1].mailbox->Await(FarDeadline()).ok());
  }
  EXPECT_EQ(arrivals[0].norm, 2.0);
  EXPECT_TRUE(stream_->Synchronize().ok());
}

// Two workers, of which the second has diverged.
class DivergedPeer : public GpuStalls {
 protected:
  void Start(const std::string& algorithm) {
    SimModel model;
    model.device = WatchedGpu::Make;
    ExchangeSpec spec = SimSpec("weights", "none");
    spec.algorithm = algorithm;
    cluster_ = std::make_unique<ThreadCluster>(model, spec, 2);
    const Flat weights = cluster_->worker(1).arena().weights();
    ASSERT_TRUE(device_->Fill(*stream_, std::numeric_limits<float>::quiet_NaN(), weights).ok());
    ASSERT_TRUE(stream_->Synchronize().ok());
  }
  std::unique_ptr<ThreadCluster> cluster_;
};

TEST_F(DivergedPeer, ItsMessagesAreRefused) {
  for (const char* algorithm : {"gossip-grad", "sgp"}) {
    SCOPED_TRACE(algorithm);
    Start(algorithm);
    cluster_->Train(0, 2);
    for (const float w : cluster_->worker(0).Weights()) ASSERT_TRUE(std::isfinite(w));
    ASSERT_FALSE(cluster_->worker(0).incidents().empty());
    EXPECT_EQ(cluster_->worker(0).incidents()[0].reason, IncidentKind::kNonFinite);
  }
}

TEST_F(DivergedPeer, ItFailsACollective) {
  for (const char* algorithm : {"allreduce-layerwise", "reduce-scatter"}) {
    SCOPED_TRACE(algorithm);
    Start(algorithm);
    cluster_->Run([&](Rank r) {
      SimWorker& worker = cluster_->worker(r);
      absl::Status status = worker.Step(0).status();
      if (status.ok()) status = worker.exchange().Settle().status();
      EXPECT_NE(status.message().find("not finite"), absl::string_view::npos) << status;
      // The other may be waiting for this worker's next collective.
      cluster_->worker(1 - r).exchange().Abort(status);
    });
  }
}

}  // namespace
}  // namespace gg
