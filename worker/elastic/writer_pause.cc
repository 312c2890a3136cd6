// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/writer_pause.h"

#include <cstdint>

#include "absl/base/thread_annotations.h"
#include "core/clock.h"
#include "core/sync.h"
#include "worker/elastic/member_tree.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {

class WriterPause::Relay : public std::enable_shared_from_this<Relay> {
 public:
  explicit Relay(PeerGroup& group) : group_(&group) {}

  void Listen() {
    MutexLock lock(&mu_);
    if (group_ == nullptr || group_->self() == 0) return;
    group_->Recv(ParentInTree(group_->self()), NextTag(), {},
                 [self = shared_from_this()](const absl::Status& status) {
                   if (!status.ok() && !absl::IsDataLoss(status)) return self->Close();
                   self->PassOn();
                   self->Listen();
                 });
  }

  void PassOn() {
    MutexLock lock(&mu_);
    PassOnLocked();
  }

  // The end of a pause cannot arrive any more, so the members below are told at once.
  void Close() {
    MutexLock lock(&mu_);
    if (is_paused()) PassOnLocked();
    group_ = nullptr;
  }

 private:
  static constexpr absl::Duration kMaxPause = absl::Minutes(10);

  void PassOnLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (group_ == nullptr) return;
    for (const Rank child : ChildrenInTree(group_->self(), group_->view().size()))
      group_->Send(child, NextTag(), {}, [](const absl::Status&) {});
    ++notices_;
    group_->ExcuseSilence(RealClock().Now() + (is_paused() ? kMaxPause : absl::ZeroDuration()));
  }
  bool is_paused() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return notices_ % 2 == 1; }
  Tag NextTag() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return {Channel::kCollective, kWriterPauses, notices_};
  }

  Mutex mu_;
  PeerGroup* group_ ABSL_GUARDED_BY(mu_);  // Null once closed.
  uint32_t notices_ ABSL_GUARDED_BY(mu_) = 0;
};

WriterPause::WriterPause(PeerGroup& group) : relay_(std::make_shared<Relay>(group)) {
  relay_->Listen();
}

WriterPause::~WriterPause() {
  relay_->Close();
}

void WriterPause::During(absl::FunctionRef<void()> copy) {
  relay_->PassOn();
  copy();
  relay_->PassOn();
}

}  // namespace gg
