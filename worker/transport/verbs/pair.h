// SPDX-License-Identifier: Apache-2.0
//
// This worker and one other member of a view: which way their messages take, and how that changes. One bundle of connections serves
// both directions; the lower rank offers it, when either has something to send.
//
//   idle -> asked -> (answered) -> open -> draining -> idle or barred -> idle ...
//
// Barred: connections were refused or broke, and the base carries the messages for a while. While a bundle is drained nothing else is
// listened to: what it has delivered comes first. Where one rail of several breaks, the next bundle does without it for a while.
//
// Thread-safety: the loop's thread only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_VERBS_PAIR_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_VERBS_PAIR_H_

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "worker/transport/group.h"
#include "worker/transport/verbs/inbox.h"
#include "worker/transport/verbs/outbox.h"
#include "worker/transport/verbs/rail_rests.h"

namespace gg::verbs {

class Pair final : public ControlLine::Owner, public ConnectionOwner {
 public:
  // All outlive the pair. `seed`: as ControlLine has it.
  Pair(const Devices* devices, Loop* loop, PeerGroup* base, GroupState* group, Rank peer,
       uint64_t seed);
  ~Pair() override;

  ControlLine& line() { return line_; }  // for the wire to open, and to tell of the base
  void Send(OutgoingMessage message);
  void Connect();  // before there is a message
  // Opens the base's connection again if it was closed as idle: it is what shows the peer's death.
  void Probe();
  void Resume() { inbox_.Pump(); }
  // The device touches nothing of it any more, and nothing is agreed on.
  void Close();
  // After Close, and the end of the base group: everything ends with `why`.
  void End(const absl::Status& why);
  std::string Describe() const;
  // Both from any thread: what the base has carried, and whether messages take it now.
  PeerStats carried() const;
  bool by_base() const { return by_base_; }

 private:
  enum class State { kIdle, kAsked, kAnswered, kOpen, kDraining, kBarred, kClosed };
  using Kind = Record::Kind;

  // ControlLine::Owner
  void OnSession() override;
  void OnUnheard() override;
  void OnLine(LineRecord line) override;
  void OnLost(const absl::Status& why) override;
  // ConnectionOwner
  void OnRecord(const Record& record, ConstBytes payload, int buffer) override;
  void OnPlaceWritten(int rail, uint32_t number) override;
  void OnSent(uint64_t number, uint64_t bytes) override;
  void OnRoom() override { outbox_.Pump(); }
  void OnBroken(int rail, const absl::Status& why) override;
  void OnDrained() override;
  bool IsIdle() const override;
  bool IsAhead() const override { return ahead_; }
  void CloseForOthers() override;

  const VerbsTransportOptions& options() const { return devices_.front()->options(); }
  bool begins() const { return group_->self < peer_; }
  // `flag`: what `offset` says of this kind.
  void Tell(Kind kind, absl::string_view text = "", bool flag = false);
  // Now, or when the connection has been drained.
  void WhenDrained(Loop::Task task);
  void HandleLoss(const absl::Status& why);
  void Advance();
  void Ask();
  void Handle(const LineRecord& line);
  // Of the rails that have not failed lately, and that the other end has offered, if it has.
  absl::Status MakeBundle(std::optional<absl::string_view> offered);
  bool ConnectTo(absl::string_view endpoints);  // false: it could not, and has seen to what follows
  void OnOffer(const LineRecord& line);
  void OnAccept(const LineRecord& line);
  void OnClosed(const LineRecord& line);
  void UseBundle();
  // A bundle is reported only once a packet has passed: connecting sends none, so it also succeeds
  // on a fabric that drops everything.
  void OnDelivery();
  void ReportBundle();
  // Tries a rail again that the bundle was made without, when it had its rest.
  void AwaitOtherRail();
  // Ends what there is of a connection, tells the peer, and keeps to the base for a while if `bar`.
  void Leave(const absl::Status& why, bool bar);
  void LeaveQuietly(const std::string& why, bool bar);
  void LeaveBundle();
  void Settle();
  void AwaitAnswer();
  void StopTimer();
  void Report(PairChange::Way way, const std::string& reason, const std::string& missing_ports);

  const Devices& devices_;
  Loop* const loop_;
  PeerGroup* const base_;
  GroupState* const group_;
  const Rank peer_;
  ControlLine line_;
  Outbox outbox_;
  Inbox inbox_;
  State state_ = State::kIdle;
  std::unique_ptr<Bundle> bundle_;
  uint64_t bundle_number_;  // the lower rank counts them
  RailRests rests_;
  std::vector<const Device*> left_out_;  // that this end has not made a connection with
  bool bar_ = false;                     // after draining
  bool ahead_ = false;                   // connected, or to be, for messages that are still to come
  std::string reason_;                   // why there is no connection
  std::string missing_ports_;            // of the bundle, as in PairChange
  bool delivered_ = false;               // a packet of the bundle has passed
  std::deque<Loop::Task> held_;
  std::optional<Loop::TimerId> timer_;
  std::optional<PairChange::Way> reported_;
  std::string reported_devices_;  // and what else was said of them
  std::atomic<bool> by_base_ = false;
};

}  // namespace gg::verbs

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_VERBS_PAIR_H_
