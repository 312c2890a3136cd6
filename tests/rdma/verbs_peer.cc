// SPDX-License-Identifier: Apache-2.0
// One of two workers' transports over verbs, on two machines:
//   gg_verbs_peer FOLDER first|second ADDRESS both|first ROUNDS|back
// Each round, both ends or the first alone send a message of each size, and what comes is checked byte by byte; "back": until the two
// have left verbs, which somebody else sees to, and have come back to them. They find each other through FOLDER, which both see;
// ADDRESS is this machine's. Exit status: 0 all came as it was sent, 3 the other end was lost before, 1 anything else.
#include <atomic>
#include <cstdio>
#include <cstring>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/rng.h"
#include "core/status.h"
#include "rdma/load_verbs.h"
#include "rdma/port_choice.h"
#include "tests/rdma/meeting.h"
#include "tests/support/first_port.h"
#include "worker/transport/grpc/grpc_transport.h"
#include "worker/transport/verbs/verbs_transport.h"

namespace gg {
namespace {

// With their header; through slots of staging memory, several of them; odd ones; and one straight into prepared memory.
constexpr size_t kSizes[] = {1, 16000, 300'001, 1'000'003};
constexpr int kMessages = std::size(kSizes);
constexpr size_t kPrepared = 3;
// A host that says nothing for so long is lost; an emulated one on a busy computer is slow.
constexpr absl::Duration kSilence = absl::Seconds(20);
constexpr absl::Duration kPatience = absl::Minutes(2);

using Message = std::vector<uint8_t>;

void Fill(Message& message, bool first, uint64_t round, size_t which) {
  Rng rng(round, first ? "first" : "second", which);
  for (uint8_t& byte : message) byte = static_cast<uint8_t>(rng.NextU32());
}

// What is under way in one round. Its operations keep it.
class Round : public std::enable_shared_from_this<Round> {
 public:
  void Begin() {
    MutexLock lock(&monitor_.mu);
    ++pending_;
  }
  Done End() {
    return [self = shared_from_this()](const absl::Status& status) {
      MutexLock lock(&self->monitor_.mu);
      if (self->first_error_.ok()) self->first_error_ = status;
      if (--self->pending_ == 0) self->monitor_.changed.NotifyAll();
    };
  }
  absl::Status Await() {
    MutexLock lock(&monitor_.mu);
    if (!RealClock().Await(
            monitor_, [this] { return pending_ == 0; }, RealClock().Now() + kPatience)) {
      return absl::DeadlineExceededError(absl::StrCat(pending_, " operations did not end"));
    }
    return first_error_;
  }

 private:
  Monitor monitor_;
  int pending_ ABSL_GUARDED_BY(monitor_.mu) = 0;
  absl::Status first_error_ ABSL_GUARDED_BY(monitor_.mu);
};

class Peer {
 public:
  Peer(bool first, bool sends, bool receives) : first_(first), sends_(sends), receives_(receives) {}

  absl::Status Join(const std::string& folder, const std::string& address) {
    GG_ASSIGN_OR_RETURN(const auto verbs, rdma::LoadVerbs());
    GG_ASSIGN_OR_RETURN(const auto devices, rdma::DescribeDevices(*verbs));
    GG_ASSIGN_OR_RETURN(const rdma::ChosenPort port, rdma::ChoosePort(devices, {.port = "*"}));
    GrpcTransportOptions base;
    base.listen = absl::StrCat(address, ":0");
    base.silence = kSilence;
    GG_ASSIGN_OR_RETURN(base_, MakeGrpcTransport(base));
    GG_ASSIGN_OR_RETURN(
        transport_, MakeVerbsTransport(
                        *base_, {.verbs = verbs,
                                 .ports = {port},
                                 .connect_timeout = kPatience,
                                 .ack_timeout = kAckTimeout,
                                 .retry_after = kRetryAfter,
                                 .changed = [this](const PairChange& change) { Note(change); }}));
    const Member self{.worker_id = first_ ? "first" : "second",
                      .address = transport_->local_address(),
                      .rdma = RdmaAddress(port)};
    GG_ASSIGN_OR_RETURN(const std::string address_of_other,
                        Meet(folder, "address", first_, self.address));
    GG_ASSIGN_OR_RETURN(const std::string rdma_of_other, Meet(folder, "rdma", first_, self.rdma));
    const Member other{.worker_id = first_ ? "second" : "first",
                       .address = address_of_other,
                       .rdma = rdma_of_other};
    const View view{1, first_ ? std::vector{self, other} : std::vector{other, self}};
    GG_ASSIGN_OR_RETURN(group_, transport_->Join("job", view, first_ ? 0 : 1));
    for (size_t i = 0; i < kMessages; ++i) {
      outgoing_[i].resize(kSizes[i]);
      incoming_[i].resize(kSizes[i]);
    }
    prepared_[0] = group_->Prepare(absl::MakeSpan(outgoing_[kPrepared]));
    prepared_[1] = group_->Prepare(absl::MakeSpan(incoming_[kPrepared]));
    return absl::OkStatus();
  }

  absl::Status Exchange(uint64_t number) {
    const auto round = std::make_shared<Round>();
    const Rank other = first_ ? 1 : 0;
    for (uint32_t i = 0; i < kMessages; ++i) {
      const Tag tag{Channel::kExchange, number, i};
      if (receives_) {
        incoming_[i].assign(incoming_[i].size(), 0);
        round->Begin();
        group_->Recv(other, tag, absl::MakeSpan(incoming_[i]), round->End());
      }
      if (sends_) {
        Fill(outgoing_[i], first_, number, i);
        round->Begin();
        group_->Send(other, tag, outgoing_[i], round->End());
      }
    }
    GG_RETURN_IF_ERROR(round->Await());
    for (uint32_t i = 0; receives_ && i < kMessages; ++i) {
      Message sent(kSizes[i]);
      Fill(sent, !first_, number, i);
      if (sent != incoming_[i]) {
        return absl::DataLossError(absl::StrCat("round ", number, ": message ", i, " is damaged"));
      }
    }
    return absl::OkStatus();
  }

  std::string Describe() const { return group_->DescribePeer(first_ ? 1 : 0); }
  bool came_back() const { return came_back_; }

 private:
  static constexpr absl::Duration kAckTimeout = absl::Milliseconds(537);
  static constexpr absl::Duration kRetryAfter = absl::Seconds(3);

  void Note(const PairChange& change) {
    if (change.failed_again) return;
    if (change.way == PairChange::Way::kBase) {
      left_ = true;
      std::printf("left verbs: %s\n", change.reason.c_str());
    } else if (left_) {
      came_back_ = true;
      std::printf("came back to verbs\n");
    }
    std::fflush(stdout);
  }

  const bool first_, sends_, receives_;
  bool left_ = false;  // the transport's thread
  std::atomic<bool> came_back_ = false;
  Message outgoing_[kMessages], incoming_[kMessages];
  std::unique_ptr<Transport> base_, transport_;
  std::unique_ptr<PeerGroup> group_;
  std::unique_ptr<PreparedMemory> prepared_[2];
};

constexpr uint64_t kUntilBack = 0;  // rounds

// Whether both ends see it so.
absl::StatusOr<bool> BothCameBack(const std::string& folder, const Peer& peer, bool first,
                                  uint64_t round) {
  const std::string own = peer.came_back() ? "back" : "";
  GG_ASSIGN_OR_RETURN(const std::string other,
                      Meet(folder, absl::StrCat("round", round), first, own));
  return !own.empty() && own == other;
}

absl::Status Run(const std::string& folder, const std::string& address, Peer& peer, bool first,
                 uint64_t rounds) {
  GG_RETURN_IF_ERROR(peer.Join(folder, address));
  uint64_t round = 0;
  for (bool over = false; !over; ++round) {
    GG_RETURN_IF_ERROR(peer.Exchange(round));
    if (round == 0) {
      std::printf("the first round came by %s\n", peer.Describe().c_str());
      std::fflush(stdout);
      // The other end may be killed from now on.
      GG_RETURN_IF_ERROR(Meet(folder, "connected", first, "").status());
    }
    over = round + 1 == rounds;
    if (rounds == kUntilBack) {
      GG_ASSIGN_OR_RETURN(over, BothCameBack(folder, peer, first, round));
    }
  }
  std::printf("%llu rounds came as they were sent\n", static_cast<unsigned long long>(round));
  return Meet(folder, "done", first, "").status();
}

}  // namespace
}  // namespace gg

int main(int argc, char** argv) {
  uint64_t rounds = gg::kUntilBack;
  const bool counted = argc == 6 && absl::SimpleAtoi(argv[5], &rounds) && rounds > 0;
  if (!counted && (argc != 6 || std::strcmp(argv[5], "back") != 0)) {
    std::fprintf(stderr,
                 "usage: gg_verbs_peer FOLDER first|second ADDRESS both|first ROUNDS|back\n");
    return 1;
  }
  const bool first = std::strcmp(argv[2], "first") == 0;
  const bool both = std::strcmp(argv[4], "both") == 0;
  gg::Peer peer(first, first || both, !first || both);
  const absl::Status status = gg::Run(argv[1], argv[3], peer, first, rounds);
  if (status.ok()) return 0;
  std::fprintf(stderr, "%s\n", status.ToString().c_str());
  return absl::IsUnavailable(status) ? 3 : 1;
}
