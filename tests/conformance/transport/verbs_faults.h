// SPDX-License-Identifier: Apache-2.0
//
// Transports over verbs on a fake fabric that does what it is told to: break connections, take ports away, refuse memory. Whatever
// happens, each message arrives once, whole and in its turn.
//
// Thread-safety: the test's thread.
#ifndef GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_VERBS_FAULTS_H_
#define GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_VERBS_FAULTS_H_

#include <gmock/gmock.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/conformance/transport/transport_suite.h"
#include "tests/support/fake_rdma/fabric.h"
#include "tests/support/inproc/inproc_transport.h"
#include "tests/support/watched_transport.h"
#include "worker/transport/verbs/verbs_transport.h"

namespace gg {

inline constexpr VerbsTransportOptions::Polling kPollings[] = {
    VerbsTransportOptions::Polling::kAdaptive, VerbsTransportOptions::Polling::kBusy,
    VerbsTransportOptions::Polling::kEvents};
std::string PollingName(const ::testing::TestParamInfo<VerbsTransportOptions::Polling>& info);

class VerbsFaults : public ::testing::Test {
 protected:
  VerbsFaults() {
    Op::EndGroupsBy([this] {
      for (End& end : ends_) end.group.reset();
    });
  }
  ~VerbsFaults() override { Op::EndGroupsBy(nullptr); }
  using Way = PairChange::Way;
  struct End {
    std::unique_ptr<Transport> base, transport;
    std::shared_ptr<LentMemory> by_base;  // what the base carries
    std::string rdma;
    std::unique_ptr<PeerGroup> group;
  };

  // A device "fake0" for each end, and with more `rails` "fake0-1" and so on.
  void MakeFabric(int ends, absl::Duration longest_delay = absl::ZeroDuration(), int rails = 1);
  // The same with these devices, named likewise.
  void MakeFabric(std::vector<rdma::DeviceDescription> devices);
  // In its place: the devices of `verbs`. Without a fabric all ends share the first port.
  void UseVerbs(std::shared_ptr<const rdma::VerbsTable> verbs);
  void AddEnd(bool with_device = true);
  // All that there are, in view `number`.
  void JoinAll(uint64_t number = 1);
  void Join(Rank rank);
  // All of that.
  void Start(int size, absl::Duration longest_delay = absl::ZeroDuration(), int rails = 1);
  // The process of this end has ended and another one has begun, at another address: its memory has new keys. In the next view.
  void Restart(Rank rank);

  Op Send(Rank from, Rank to, Tag tag, ConstBytes bytes);
  Op Recv(Rank to, Rank from, Tag tag, std::vector<uint8_t>& into);
  // Messages of many sizes both ways at once between ranks 0 and 1; `halfway` runs while they are under way.
  void ExchangeMany(
      uint64_t step, const std::function<void()>& halfway = [] {});
  // Rank 1 is restarted in the middle of a message to it: nothing lands in its old memory, and verbs are used again. Takes three steps.
  void RestartWhileWrittenTo(uint64_t step);

  std::vector<PairChange> Changes();
  // The way that `peer` is reached by from the other end of a pair of two.
  Way LastWayTo(Rank peer);
  // Both ends have left verbs, with these words in every reason.
  void ExpectLeft(const std::string& words);
  static bool Eventually(const std::function<bool()>& ready);

  rdma::FakeFabricOptions fabric_options_;  // but for the delay
  std::unique_ptr<rdma::FakeFabric> fabric_;
  const std::unique_ptr<InprocNetwork> network_ = MakeInprocNetwork();
  VerbsTransportOptions options_;
  rdma::FabricSettings settings_;  // of the ends that are added next
  absl::Duration ack_timeout_ = absl::Milliseconds(4);
  std::function<void(rdma::ChosenPort&)> change_port_ =
      nullptr;  // what a transport is told wrongly of its port
  View view_;
  Mutex mu_;
  std::vector<PairChange> changes_ ABSL_GUARDED_BY(mu_);
  std::atomic<int> failed_retries_ = 0;                        // which are not in `changes_`
  std::vector<rdma::WorkStatus> failed_ ABSL_GUARDED_BY(mu_);  // requests, at either end
  std::vector<End> ends_;  // last: nothing runs any more when the rest goes

 private:
  void MakeBase(End& end);
  std::unique_ptr<Transport> MakeVerbs(Transport& base, size_t end);
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_VERBS_FAULTS_H_
