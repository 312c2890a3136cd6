// SPDX-License-Identifier: Apache-2.0
//
// The traffic of sign-mean in one view: this worker's messages and their answers, and its service
// as an owner and a gateway. That service runs on the transport's completions, or for large strips on
// a thread of its own, so it never waits for this worker's steps. worker/exchange/signs/README.md#slow-and-lost-workers.
//
// The transport's operations keep this alive. It calls the group only from them and from the
// calls below, so it may outlive the group.
// Thread-safety: Abort and StopWaiting from any thread, the rest for the job thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_LINKS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_LINKS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "worker/collective/run.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/signs/owner.h"
#include "worker/exchange/signs/roles.h"
#include "worker/wire/host_queue.h"

namespace gg {

class SignLinks : public std::enable_shared_from_this<SignLinks> {
 public:
  using Answers = std::vector<std::deque<std::shared_ptr<const SignMessage>>>;  // by owner
  struct State {
    std::vector<Rank> missing = {};  // the owners and gateways that were waited for in vain
    bool over = false;               // the view is ending, and the exchange with it
    bool behind = false;             // answers were dropped
    absl::Status error = {};         // that of Abort, or kUnavailable: only a new view helps
  };

  SignLinks(const ExchangeContext& context, std::shared_ptr<const SignLayout> layout);
  const SignRoles& roles() const { return roles_; }

  // Once, when the anchors are equal. `model_norm` is theirs.
  void Start(double model_norm);
  // Sends each owner its strip of `own`. The last message must have been answered.
  void Send(SignHeader header, SignSlot own);
  // Asks the owners that have not answered it to do without the members that are missing.
  void Hurry();
  // Ends the service of all owners.
  void Leave();

  // Wait for the answers to the last message, or after Leave for all that will ever come. They give
  // up `timeout` after `since`; with `extends`, only once the missing owners are silent that long.
  State AwaitAnswers(absl::Time since, absl::Duration timeout, bool extends = true);
  State AwaitEnds(absl::Duration timeout);
  // All that have come, in the order in which each owner gave them.
  Answers TakeAnswers();
  // By peer, since the last call.
  std::map<Rank, CollectiveTraffic> TakeTraffic();

  void Abort(const absl::Status& why);
  absl::Status aborted();
  void StopWaiting();
  // Ends the thread. Before the group is destroyed.
  void CloseThread() { thread_.Close(); }

 private:
  // Each kind of message is numbered from 0, for each owner and pair of ranks.
  enum class Lane : uint32_t { kMessage, kAnswer, kNote };

  // This worker's link towards one owner.
  struct AnswerStream {
    Rank peer = 0;  // The next rank on the way; this worker's if it is the owner.
    uint64_t sent = 0, notes = 0, received = 0;
    bool answered = true, ended = false;
  };
  struct Client {
    SignSender role;
    uint64_t received = 0, notes = 0, sent = 0;
    size_t in_flight = 0;
    bool dropped = false;
    uint64_t note = 0;
  };
  // This worker's work as one owner, or as a gateway for it.
  struct Service {
    SignOwner sums;  // Only its Answer runs without the lock.
    std::map<Rank, Client> clients = {};
    bool ending = false;
    // A gateway has one sum under way at a time, with the messages of these members.
    std::vector<Rank> unanswered = {};
    bool has_hurried = false;
  };

  Tag TagOf(Lane lane, size_t owner, uint64_t number) const;
  bool Owns(size_t owner) const { return roles_.owners[owner] == rank_; }
  Service MakeService(size_t owner, double model_norm) const;

  State Await(absl::FunctionRef<bool(const AnswerStream&)> is_done,
              absl::FunctionRef<bool()> gives_up, absl::Time since, absl::Duration timeout,
              bool extends) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void Fail(Rank peer, const absl::Status& why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void CountSent(Rank to, const SignMessage& message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void CountReceived(Rank from, const SignMessage& message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  // These two go to the stream's peer.
  void SendMessage(size_t owner, const std::shared_ptr<const SignMessage>& message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void SendNote(size_t owner, uint64_t note) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  // Gives this member's own note to its server, which may be this worker.
  void TellServer(size_t owner, uint64_t note) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void ExpectAnswer(size_t owner) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void OnAnswer(size_t owner, std::shared_ptr<const SignMessage> answer)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);

  void ExpectMessage(size_t owner, Rank from) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void ExpectNote(size_t owner, Rank from) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void OnNote(size_t owner, Rank from, uint64_t note) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  // Gives the answers that are due, here or on the thread.
  void Wake() ABSL_LOCKS_EXCLUDED(monitor_.mu);
  void Serve(int cpus) ABSL_LOCKS_EXCLUDED(monitor_.mu);
  // Returns whether it has sent anything. It releases the lock while it computes.
  bool ServeOnce(size_t owner, Service& service, int cpus)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  bool IsCongested(const Service& service) const;
  // Gives an answer to this worker, and to the clients that it has for that owner.
  void Broadcast(size_t owner, const std::shared_ptr<const SignMessage>& answer)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  std::shared_ptr<const SignMessage> Marker(SignHeader::Kind kind) const;
  bool IsValid(const SignMessage& message, size_t owner, size_t verdicts) const;

  PeerGroup& group_;
  Clock& clock_;
  const std::shared_ptr<const SignLayout> layout_;
  const SignRoles roles_;
  const Rank rank_;
  const size_t size_;
  const double norm_limit_;
  const size_t capacity_;     // of a message, bytes
  const size_t max_backlog_;  // answers of one owner
  const std::shared_ptr<SignMessagePool> pool_;
  HostQueue thread_;

  Monitor monitor_;
  absl::Status aborted_ ABSL_GUARDED_BY(monitor_.mu);
  State state_ ABSL_GUARDED_BY(monitor_.mu);
  std::map<Rank, CollectiveTraffic> traffic_ ABSL_GUARDED_BY(monitor_.mu);
  uint64_t sent_ ABSL_GUARDED_BY(monitor_.mu) = 0;
  std::vector<AnswerStream> streams_ ABSL_GUARDED_BY(monitor_.mu);  // by owner, as are the next two
  Answers answers_ ABSL_GUARDED_BY(monitor_.mu);
  std::map<size_t, Service> services_ ABSL_GUARDED_BY(monitor_.mu);
  bool serving_ ABSL_GUARDED_BY(monitor_.mu) = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_LINKS_H_
