// SPDX-License-Identifier: Apache-2.0
//
// The traffic of sign-mean in one view: this worker's messages and their answers, and its service
// as an owner. That service runs on the transport's completions, or for large strips on a thread of
// its own, so it never waits for this worker's steps. docs/protocols.md#sign-mean.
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
#include <optional>
#include <vector>

#include "worker/collective/run.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/signs/owner.h"
#include "worker/wire/host_queue.h"

namespace gg {

// Who owns what in a view. Equal on all members.
struct SignRoles {
  SignRoles(const ExchangeContext& context, const SignLayout& layout);

  size_t fragments() const { return strips.size() / owners.size(); }
  BlockRange strip(size_t fragment, size_t owner) const {
    return strips[fragment * owners.size() + owner];
  }
  BlockRange fragment(size_t index) const {
    return {strip(index, 0).begin, strip(index, owners.size() - 1).end};
  }

  std::vector<Rank> owners;
  std::vector<bool> fast;  // by rank: answers wait for it
  std::vector<BlockRange> strips;
};

class SignLinks : public std::enable_shared_from_this<SignLinks> {
 public:
  using Answers = std::vector<std::deque<std::shared_ptr<const SignMessage>>>;  // by owner
  struct State {
    std::vector<Rank> missing = {};  // the owners that were waited for in vain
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
  struct AnswerStream {  // of one owner's answers
    uint64_t received = 0;
    bool answered = true, ended = false;
  };
  struct Client {  // of this owner
    uint64_t received = 0, notes = 0, sent = 0;
    size_t in_flight = 0;
    bool dropped = false;
    uint64_t note = 0;
  };

  State Await(absl::FunctionRef<bool(const AnswerStream&)> is_done,
              absl::FunctionRef<bool()> gives_up, absl::Time since, absl::Duration timeout,
              bool extends) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void Fail(Rank peer, const absl::Status& why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void CountSent(Rank to, const SignMessage& message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void CountReceived(Rank from, const SignMessage& message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void SendNote(size_t owner, uint64_t note) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void ExpectAnswer(size_t owner) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void OnAnswer(size_t owner, std::shared_ptr<const SignMessage> answer)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);

  void ExpectMessage(Rank from) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void ExpectNote(Rank from) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void OnNote(Rank from, uint64_t note) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  // Gives the answers that are due, here or on the thread.
  void Wake() ABSL_LOCKS_EXCLUDED(monitor_.mu);
  void Serve(int cpus) ABSL_LOCKS_EXCLUDED(monitor_.mu);
  void Broadcast(const std::shared_ptr<const SignMessage>& answer)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  std::shared_ptr<const SignMessage> Marker(SignHeader::Kind kind) const;
  bool IsValid(const SignMessage& message, size_t owner, size_t verdicts) const;

  PeerGroup& group_;
  Clock& clock_;
  const std::shared_ptr<const SignLayout> layout_;
  const SignRoles roles_;
  const Rank rank_;
  const size_t size_;
  const size_t own_index_;  // in roles_.owners; their number if this worker is none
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
  std::vector<uint64_t> notes_sent_ ABSL_GUARDED_BY(monitor_.mu);  // by owner, as are the next two
  std::vector<AnswerStream> streams_ ABSL_GUARDED_BY(monitor_.mu);
  Answers answers_ ABSL_GUARDED_BY(monitor_.mu);
  std::optional<SignOwner> owner_;                            // guarded too, except for its Answer
  std::vector<Client> clients_ ABSL_GUARDED_BY(monitor_.mu);  // by rank
  bool serving_ ABSL_GUARDED_BY(monitor_.mu) = false;
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_LINKS_H_
