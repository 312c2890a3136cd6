// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/link_pool.h"

#include <algorithm>
#include <limits>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr size_t kLinksInTransit = 4;  // beyond the bound: being opened or closed
constexpr absl::Duration kQueueTimeout = absl::Seconds(2);
constexpr size_t kShortQueue = 8;
constexpr absl::Duration kShortQueueTimeout = absl::Milliseconds(20);

}  // namespace

void LinkPool::Send(Rank to, OutgoingMessage message) {
  if (OutLink* const link = Use(to); link != nullptr) return link->Send(std::move(message));
  queued_[to].push_back(std::move(message));
}

void LinkPool::Connect(Rank to) {
  if (OutLink* const link = Use(to); link != nullptr) link->Connect();
}

void LinkPool::Reset(Rank to, const absl::Status& why) {
  const auto it = links_.find(to);
  if (it == links_.end()) return;
  it->second.link->Reset(why);
  TidySoon();
}

void LinkPool::Close(const absl::Status& why) {
  for (auto& [to, entry] : links_) entry.link->Close(why);
  queue_.clear();
  for (auto& [to, messages] : std::exchange(queued_, {})) {
    for (OutgoingMessage& message : messages) {
      message.done(Annotate(why, absl::StrCat("Send of ", DescribeTag(message.tag))));
    }
  }
  if (timer_) loop_->CancelTimer(*std::exchange(timer_, std::nullopt));
}

void LinkPool::KeepAll() {
  if (bound_ > 0) bound_ = std::numeric_limits<Rank>::max();
  TidySoon();
}

std::string LinkPool::Describe(Rank to) const {
  const auto it = links_.find(to);
  return it != links_.end() ? it->second.link->Describe() : make_(to)->Describe();
}

OutLink* LinkPool::Use(Rank to) {
  if (const auto it = links_.find(to); it != links_.end()) {
    it->second.last_use = ++uses_;
    return it->second.link.get();
  }
  if (queue_.empty() && HasRoom()) return Add(to);
  if (queue_.empty()) queue_moved_ = loop_->Now();
  if (queued_.try_emplace(to).second) queue_.push_back(to);
  TidySoon();
  return nullptr;
}

OutLink* LinkPool::Add(Rank to) {
  Entry& entry = links_[to];
  entry = {.link = make_(to), .made = loop_->Now(), .counts = true, .last_use = ++uses_};
  return entry.link.get();
}

bool LinkPool::HasRoom() const {
  if (bound_ == 0) return true;
  const absl::Time recently = loop_->Now() - kQueueTimeout;
  size_t open = 0;
  for (const auto& [to, entry] : links_) {
    const OutLink& link = *entry.link;
    const bool temporary = link.may_close() || link.closing() || entry.made > recently;
    if (entry.counts && link.has_socket() && temporary) ++open;
  }
  return open < bound_ + kLinksInTransit;
}

void LinkPool::TidyAfter(absl::Duration delay) {
  if (bound_ == 0) return;
  if (timer_) {
    if (timer_->first <= loop_->Now() + delay) return;
    loop_->CancelTimer(*timer_);
  }
  timer_ = loop_->After(delay, [this] {
    timer_.reset();
    std::erase_if(links_, [](const auto& entry) { return entry.second.link->unused(); });
    CloseLeastUsed();
    AdmitQueued();
  });
}

void LinkPool::CloseLeastUsed() {
  // Fewer stay while others wait, so that the queue moves faster.
  const size_t kept = queue_.empty() ? bound_ : bound_ - std::min(bound_, kLinksInTransit);
  if (links_.size() <= kept) return;
  std::vector<const Entry*> open;
  for (const auto& [to, entry] : links_) {
    if (entry.link->may_close()) open.push_back(&entry);
  }
  std::sort(open.begin(), open.end(),
            [](const Entry* a, const Entry* b) { return a->last_use > b->last_use; });
  for (size_t i = kept; i < open.size(); ++i) open[i]->link->CloseIfIdle();
}

void LinkPool::AdmitQueued() {
  const absl::Time now = loop_->Now();
  if (!queue_.empty() && !HasRoom() && now >= queue_moved_ + kQueueTimeout) {
    for (auto& [to, entry] : links_) entry.counts = false;
  }
  const bool overdue = queue_.size() <= kShortQueue && now >= queue_moved_ + kShortQueueTimeout;
  while (!queue_.empty() && (overdue || HasRoom())) {
    queue_moved_ = now;
    const Rank to = queue_.front();
    queue_.pop_front();
    auto queued = queued_.extract(to);
    OutLink* const link = Add(to);
    if (queued.mapped().empty()) link->Connect();
    for (OutgoingMessage& message : queued.mapped()) link->Send(std::move(message));
  }
  if (queue_.empty()) return;
  TidyAfter(queue_moved_ + (queue_.size() <= kShortQueue ? kShortQueueTimeout : kQueueTimeout) -
            now);
}

}  // namespace gg
