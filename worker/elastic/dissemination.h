// SPDX-License-Identifier: Apache-2.0
//
// Puts together what each member of a view knows. In round k a member sends what it knows to rank + 2^k and hears from rank - 2^k, so
// that ceil(log2 size) rounds are enough for any size, where adding a thing twice does no harm.
//
// Messages are on channel kCollective, with steps that no average has (worker/exchange/collective_numbers.h).
// Thread-safety: GoRound by one thread; Abort from any.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_DISSEMINATION_H_
#define GOSSIPGRAD_WORKER_ELASTIC_DISSEMINATION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/ids.h"
#include "core/sync.h"
#include "worker/transport/transport.h"

namespace gg {

class Dissemination {
 public:
  // `what` is the beginning of its errors. Group and clock must outlive this and the group's operations.
  // `give_up_at`, where there is one, is a second deadline, which may move on: it is asked again when the time that it gave has come.
  Dissemination(PeerGroup& group, Clock& clock, std::string what,
                std::function<absl::Time()> give_up_at = nullptr)
      : group_(group), clock_(clock), what_(std::move(what)), give_up_at_(std::move(give_up_at)) {}

  // `pass` is the step of the messages' tags, each once in a view. `pack` gives what is known by now, equally many bytes on all
  // members, and `take` adds what another one knows. kDeadlineExceeded and kUnavailable name the worker that is missing; kDataLoss: it
  // sent another number of bytes; those of `take`; or the status of Abort.
  using Message = std::vector<uint8_t>;
  absl::Status GoRound(uint64_t pass, absl::Time deadline, absl::FunctionRef<Message()> pack,
                       absl::FunctionRef<absl::Status(const Message&)> take);

  // Ends GoRound with `why` (not OK), also one that has not begun. The first reason counts.
  void Abort(absl::Status why);

 private:
  // One message each way; shared with the callbacks, so that the memory outlives a round that failed.
  struct Swap;

  // Sends `outgoing` to `to` while as many bytes come from `from`, and gives those back.
  absl::StatusOr<Message> Exchange(Rank to, Rank from, Tag tag, Message outgoing,
                                   absl::Time deadline);
  std::string Name(Rank rank) const;

  PeerGroup& group_;
  Clock& clock_;
  const std::string what_;
  const std::function<absl::Time()> give_up_at_;

  Mutex mu_;
  absl::Status aborted_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<Swap> running_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_DISSEMINATION_H_
