// SPDX-License-Identifier: Apache-2.0
#include <sched.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "bench/fail.h"
#include "bench/link/bench_port.h"
#include "bench/link/side.h"
#include "core/hex.h"
#include "rdma/queue_pair.h"

namespace gg::bench {
namespace {

constexpr size_t kMostBytes = 128 << 20;
constexpr int kWritesUnderWay = 16;

// Writes into the other process's memory and nothing else: what the device can do.
class RawVerbsSide final : public Side {
 public:
  RawVerbsSide(bool near, const BenchPort& port, const Handshake& handshake)
      : near_(near),
        longest_(std::min<size_t>(1 << 20, port.ports.front().port.longest_message_bytes)),
        memory_(kMostBytes, 1),
        context_(Take(rdma::Context::Open(port.verbs, port.ports.front().device))),
        sends_(Take(rdma::CompletionQueue::Make(context_, 2 * kWritesUnderWay, nullptr))),
        receives_(Take(rdma::CompletionQueue::Make(context_, 2 * kWritesUnderWay, nullptr))),
        region_(Take(rdma::MemoryRegion::Register(context_, absl::MakeSpan(memory_),
                                                  rdma::Access::kRemoteWrite))),
        pair_(Take(rdma::QueuePair::Make(context_, port.ports.front(), sends_, receives_,
                                         {.sends = kWritesUnderWay,
                                          .receives = kWritesUnderWay,
                                          .ack_timeout = absl::Milliseconds(500)}))) {
    for (int i = 0; i < kWritesUnderWay; ++i) Check(pair_->PostReceive(0, nullptr));
    handshake.tell(absl::StrCat(absl::BytesToHexString(rdma::EncodeEndpoint(pair_->local())), " ",
                                reinterpret_cast<uint64_t>(memory_.data()), " ",
                                region_->remote_key()));
    const std::vector<std::string> other = absl::StrSplit(handshake.hear(), ' ');
    const std::string endpoint = BytesFromHex(other.at(0));
    if (!absl::SimpleAtoi(other.at(1), &address_) || !absl::SimpleAtoi(other.at(2), &key_)) {
      Fail("bad address of the other process");
    }
    Check(pair_->Connect(Take(rdma::DecodeEndpoint(
        {reinterpret_cast<const uint8_t*>(endpoint.data()), endpoint.size()}))));
    handshake.tell("ready");
    handshake.hear();
  }

  void Stream(uint64_t bytes, uint64_t count) override {
    if (!near_) {
      AwaitTold();
      return Write(0, true);
    }
    for (uint64_t i = 0; i < count; ++i) Write(bytes, i + 1 == count);
    AwaitTold();
  }

  void PingPong(uint64_t bytes, uint64_t count) override {
    for (uint64_t i = 0; i < count; ++i) {
      if (near_) Write(bytes, true);
      AwaitTold();
      if (!near_) Write(bytes, true);
    }
  }

 private:
  void Write(uint64_t bytes, bool tell) {
    for (uint64_t at = 0; at == 0 || at < bytes; at += longest_) {
      const size_t piece = std::min<uint64_t>(longest_, bytes - at);
      const bool last = at + piece == bytes;
      while (under_way_ == kWritesUnderWay) {
        Await(*sends_);
        --under_way_;
      }
      const rdma::Segment from(*region_, absl::MakeSpan(memory_).subspan(at, piece));
      Check(pair_->Post({.kind = last && tell ? rdma::SendWork::Kind::kWriteWithImmediate
                                              : rdma::SendWork::Kind::kWrite,
                         .from = {&from, 1},
                         .remote_address = address_ + at,
                         .remote_key = key_}));
      ++under_way_;
    }
  }
  void AwaitTold() {
    Await(*receives_);
    Check(pair_->PostReceive(0, nullptr));
  }
  static void Await(rdma::CompletionQueue& queue) {
    rdma::Completion completion;
    while (Take(queue.Poll({&completion, 1})) == 0) sched_yield();
    Check(rdma::CompletionError(completion, "writing"));
  }

  const bool near_;
  const size_t longest_;
  std::vector<uint8_t> memory_;
  const std::shared_ptr<rdma::Context> context_;
  const std::shared_ptr<rdma::CompletionQueue> sends_, receives_;
  const std::unique_ptr<rdma::MemoryRegion> region_;
  const std::unique_ptr<rdma::QueuePair> pair_;
  uint64_t address_ = 0;
  uint32_t key_ = 0;
  int under_way_ = 0;
};

}  // namespace

std::unique_ptr<Side> MakeRawVerbsSide(bool near, const std::string& device,
                                       const Handshake& handshake) {
  return std::make_unique<RawVerbsSide>(near, FindBenchPort(device), handshake);
}

}  // namespace gg::bench
