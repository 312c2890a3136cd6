// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/fail.h"
#include "bench/link/bench_port.h"
#include "bench/link/side.h"
#include "core/clock.h"
#include "security/authority.h"
#include "security/view_token.h"
#include "worker/transport/grpc/grpc_transport.h"
#include "worker/transport/verbs/verbs_transport.h"

namespace gg::bench {
namespace {

constexpr char kJob[] = "bench";
constexpr uint64_t kWindow = 2;  // messages under way: one is written while the next is prepared

class TransportSide final : public Side {
 public:
  // `rdma` as Member::rdma has it, alike at both. `base`, if any, is what `transport` stands beside. `before_join` is called with
  // the view and the own rank.
  TransportSide(bool near, std::unique_ptr<Transport> base, std::unique_ptr<Transport> transport,
                const std::string& rdma, const Handshake& handshake,
                const std::function<void(const View&, Rank)>& before_join = nullptr)
      : near_(near), peer_(near ? 1 : 0), base_(std::move(base)), transport_(std::move(transport)) {
    const std::string own = transport_->local_address();
    handshake.tell(own);
    const std::string other = handshake.hear();
    const View view{1,
                    {{.worker_id = "near", .address = near ? own : other, .rdma = rdma},
                     {.worker_id = "far", .address = near ? other : own, .rdma = rdma}}};
    if (before_join) before_join(view, near ? 0 : 1);
    group_ = Take(transport_->Join(kJob, view, near ? 0 : 1));
  }

  std::string Describe() const override { return group_->DescribePeer(peer_); }

  void Stream(uint64_t bytes, uint64_t count) override {
    Prepare(bytes, count);
    for (uint64_t i = 0; i < std::min(kWindow, count); ++i) near_ ? SendNext() : RecvNext();
    Await();
    // One empty message back: `far` has all.
    Prepare(0, 1);
    near_ ? RecvNext() : SendNext();
    Await();
  }

  void PingPong(uint64_t bytes, uint64_t count) override {
    Prepare(bytes, count);
    near_ ? Ping() : Pong();
    Await();
  }

 private:
  // Steps are never used twice, in either direction.
  void Prepare(uint64_t bytes, uint64_t count) {
    if (buffer_.size() < bytes * kWindow) {
      prepared_.reset();
      buffer_.assign(bytes * kWindow, 1);
      prepared_ = group_->Prepare(absl::MakeSpan(buffer_));
    }
    bytes_ = bytes;
    MutexLock lock(&monitor_.mu);
    next_ = end_;
    end_ += count;
    left_ = count;
  }
  Bytes Buffer(uint64_t step) { return Bytes(buffer_.data() + step % kWindow * bytes_, bytes_); }
  static Tag MakeTag(uint64_t step) { return {Channel::kExchange, step, 0}; }

  // False: all have been started. The main thread begins, the transport's goes on, both at once for
  // a while.
  bool TakeStep(uint64_t* step) {
    MutexLock lock(&monitor_.mu);
    *step = next_;
    if (next_ == end_) return false;
    ++next_;
    return true;
  }
  void SendNext() {
    uint64_t step;
    if (!TakeStep(&step)) return;
    group_->Send(peer_, MakeTag(step), Buffer(step), [this](absl::Status status) {
      Check(status);
      SendNext();
      Done();
    });
  }
  void RecvNext() {
    uint64_t step;
    if (!TakeStep(&step)) return;
    group_->Recv(peer_, MakeTag(step), Buffer(step), [this](absl::Status status) {
      Check(status);
      RecvNext();
      Done();
    });
  }
  void Ping() {
    uint64_t step;
    if (!TakeStep(&step)) return;
    group_->Recv(peer_, MakeTag(step), Buffer(step), [this](absl::Status status) {
      Check(status);
      Ping();
      Done();
    });
    group_->Send(peer_, MakeTag(step), Buffer(step + 1), &Check);
  }
  void Pong() {
    uint64_t step;
    if (!TakeStep(&step)) return;
    group_->Recv(peer_, MakeTag(step), Buffer(step), [this, step](absl::Status status) {
      Check(status);
      group_->Send(peer_, MakeTag(step), Buffer(step), [this](absl::Status sent) {
        Check(sent);
        Done();
      });
      Pong();
    });
  }

  void Done() {
    MutexLock lock(&monitor_.mu);
    if (--left_ == 0) monitor_.changed.NotifyAll();
  }
  void Await() {
    MutexLock lock(&monitor_.mu);
    if (!RealClock().Await(
            monitor_, [this] { return left_ == 0; }, RealClock().Now() + absl::Minutes(2))) {
      Fail(absl::StrCat(left_, " messages to or from rank ", peer_, " did not arrive"));
    }
  }

  const bool near_;
  const Rank peer_;
  std::vector<uint8_t> buffer_;
  uint64_t bytes_ = 0;
  Monitor monitor_;
  uint64_t next_ ABSL_GUARDED_BY(monitor_.mu) = 0, end_ ABSL_GUARDED_BY(monitor_.mu) = 0;
  uint64_t left_ ABSL_GUARDED_BY(monitor_.mu) = 0;
  const std::unique_ptr<Transport> base_, transport_;
  std::unique_ptr<PeerGroup> group_;
  std::unique_ptr<PreparedMemory> prepared_;  // of buffer_
};

std::unique_ptr<Transport> MakeGrpc(GrpcPath path) {
  GrpcTransportOptions options;
  options.same_host_unix_socket = path != GrpcPath::kTcp;
  options.shared_memory = path == GrpcPath::kSharedMemory;
  return Take(MakeGrpcTransport(options));
}

}  // namespace

std::unique_ptr<Side> MakeGrpcSide(bool near, GrpcPath path, const Handshake& handshake) {
  return std::make_unique<TransportSide>(near, nullptr, MakeGrpc(path), "", handshake);
}

std::unique_ptr<Side> MakeSecuredGrpcSide(bool near, const std::string& folder,
                                          const Handshake& handshake) {
  const auto name = [](Rank rank) { return rank == 0 ? "near" : "far"; };
  const std::string files = Take(IssueCertificate(
      folder, {.name = name(near ? 0 : 1), .role = Role::kWorker}, RealClock().Now()));
  const auto keyring = std::make_shared<ViewKeyring>();
  GrpcTransportOptions options;
  options.same_host_unix_socket = false;
  options.tls = Take(Tls::Open(files, {Role::kWorker}));
  options.keyring = keyring;
  return std::make_unique<TransportSide>(
      near, nullptr, Take(MakeGrpcTransport(options)), "", handshake,
      [&](const View& view, Rank self) {
        const std::vector<std::string> names = {name(0), name(1)};
        keyring->Learn(kJob, view.number,
                       {KeysOfMember("bench", kJob, view.number, names, self), names});
      });
}

std::unique_ptr<Side> MakeVerbsSide(bool near, const std::string& device,
                                    VerbsTransportOptions::Polling polling,
                                    const Handshake& handshake) {
  const BenchPort port = FindBenchPort(device);
  std::unique_ptr<Transport> base = MakeGrpc(GrpcPath::kTcp);
  auto transport = Take(
      MakeVerbsTransport(*base, {.verbs = port.verbs, .ports = port.ports, .polling = polling}));
  return std::make_unique<TransportSide>(near, std::move(base), std::move(transport),
                                         RdmaAddress(port.ports.front()), handshake);
}

}  // namespace gg::bench
