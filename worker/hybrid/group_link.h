// SPDX-License-Identifier: Apache-2.0
//
// All-to-all among the members of a group: each sends each other one a range of its outgoing
// buffer, and receives a range of its incoming one. All-gather and reduce-scatter are special cases
// that take one latency, where a ring takes n - 1. Members are numbered by their place in the group.
//
// The buffers live until the transport has let go of them, also after a failure.
// Thread-safety: thread-compatible, except Abort.
#ifndef GOSSIPGRAD_WORKER_HYBRID_GROUP_LINK_H_
#define GOSSIPGRAD_WORKER_HYBRID_GROUP_LINK_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/sync.h"
#include "worker/collective/plan.h"
#include "worker/exchange/exchange.h"

namespace gg {

// Who has which steps of the tags on Channel::kExchange. A link lets all below its own expire.
inline constexpr uint64_t kFirstStepSwap = 0;
inline constexpr uint64_t kFirstLeavingSwap = uint64_t{1} << 60;
inline constexpr uint64_t kLeavingNotice = uint64_t{1} << 61;

class GroupLink : public std::enable_shared_from_this<GroupLink> {
 public:
  using RangeOf = absl::FunctionRef<Range(int member)>;

  // `context` outlives every Swap, and its device uses host memory. Each buffer has `floats`.
  // kResourceExhausted: no memory.
  static absl::StatusOr<std::shared_ptr<GroupLink>> Create(const ExchangeContext& context,
                                                           int group_size, size_t floats,
                                                           uint64_t first_number);

  int size() const { return size_; }
  int place() const { return context_.rank - first_; }
  Rank RankOf(int member) const { return first_ + member; }
  Flat outgoing() { return outgoing_->floats(); }
  Flat incoming() { return incoming_->floats(); }

  // All members call it, equally often. The own range is copied. kDeadlineExceeded and kUnavailable
  // name who is missing; or the status of Abort. A failure is final, and the buffers must not be
  // touched after it.
  absl::Status Swap(RangeOf sent, RangeOf received, absl::Duration timeout, ExchangeStats& stats);
  // The failure, if there has been one.
  absl::Status status() const;
  // From any thread; the first reason counts.
  void Abort(absl::Status why);

 private:
  GroupLink(const ExchangeContext& context, int size, uint64_t first_number);
  Done DoneOf(int member, bool sent);
  absl::Status Await(Tag tag, absl::Duration timeout);

  const ExchangeContext& context_;
  const int size_;
  const Rank first_;
  uint64_t number_;                 // of the next swap
  std::vector<std::string> names_;  // by member
  std::unique_ptr<Buffer> outgoing_, incoming_;

  mutable Monitor monitor_;
  std::vector<bool> sending_ ABSL_GUARDED_BY(monitor_.mu);    // by member
  std::vector<bool> receiving_ ABSL_GUARDED_BY(monitor_.mu);  // likewise
  int open_ ABSL_GUARDED_BY(monitor_.mu) = 0;                 // of both
  absl::Status status_ ABSL_GUARDED_BY(monitor_.mu);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_HYBRID_GROUP_LINK_H_
