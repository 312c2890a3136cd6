// SPDX-License-Identifier: Apache-2.0
#include "worker/script/collectives/state_feed.h"

#include <array>
#include <deque>
#include <utility>
#include <vector>

#include "core/clock.h"
#include "core/little_endian.h"
#include "worker/elastic/model_handover.h"
#include "worker/transport/trade_steps.h"

namespace gg {
namespace {

constexpr size_t kMaxPostsQueued = 4;  // of one topic: to one child, and not taken yet

}  // namespace

struct FeedPost {
  std::array<uint8_t, 3 * sizeof(uint64_t)> header = {};  // topic, step, size of the body
  size_t topic = 0;
  uint64_t step = 0;
  std::string body;

  Bytes body_bytes() { return {reinterpret_cast<uint8_t*>(body.data()), body.size()}; }
};

// The monitor guards all; the private methods need it held.
class StateFeed::Node : public std::enable_shared_from_this<Node> {
 public:
  Node(PeerGroup& group, Rank parent, const std::vector<Rank>& children)
      : group_(&group), parent_(parent) {
    for (const Rank child : children) {
      if (child < group.view().size()) children_.push_back({.rank = child});
    }
  }

  void Close() {
    MutexLock lock(&monitor_.mu);
    group_ = nullptr;
  }

  void StopWaiting() {
    MutexLock lock(&monitor_.mu);
    stopped_ = true;
    monitor_.changed.NotifyAll();
  }

  void Post(const std::shared_ptr<FeedPost>& post) {
    MutexLock lock(&monitor_.mu);
    Forward(post);
  }

  std::string Take(Topic topic, uint64_t step, absl::Duration timeout) {
    MutexLock lock(&monitor_.mu);
    if (!listening_) Listen();  // the first time, or after the link was broken
    Inbox& inbox = inboxes_[topic];
    const auto arrived = [&] { return !inbox.posts.empty() && inbox.posts.back()->step >= step; };
    const auto is_over = [&] { return arrived() || stopped_ || !listening_; };
    for (absl::Duration left = timeout; left > absl::ZeroDuration() && !inbox.silent;) {
      if (RealClock().Await(monitor_, is_over, RealClock().Now() + left)) break;
      left = timeout - group_->Silence(parent_, Channel::kTrade);
      inbox.silent = left <= absl::ZeroDuration();
    }
    std::shared_ptr<FeedPost> newest;
    for (; !inbox.posts.empty() && inbox.posts.front()->step <= step; inbox.posts.pop_front()) {
      if (!inbox.posts.front()->body.empty()) newest = inbox.posts.front();
    }
    return newest == nullptr ? "" : newest->body;
  }

 private:
  struct Child {
    Rank rank = 0;
    uint64_t posts = 0;
    std::array<size_t, kTopics> under_way = {};
  };
  struct Inbox {
    std::deque<std::shared_ptr<FeedPost>> posts;
    bool silent = false;
  };

  void Forward(const std::shared_ptr<FeedPost>& post) {
    for (Child& child : children_) {
      if (child.under_way[post->topic] == kMaxPostsQueued) continue;
      ++child.under_way[post->topic];
      const auto sent = [&](bool last) -> Done {
        return [self = shared_from_this(), post, count = last ? &child : nullptr](absl::Status) {
          MutexLock lock(&self->monitor_.mu);
          if (count != nullptr) --count->under_way[post->topic];
        };
      };
      const uint64_t number = trade_steps::kFirstStatePost + child.posts++;
      const bool has_body = !post->body.empty();
      group_->Send(child.rank, {Channel::kTrade, number, 0}, post->header, sent(!has_body));
      if (has_body)
        group_->Send(child.rank, {Channel::kTrade, number, 1}, post->body_bytes(), sent(true));
    }
  }

  void Listen() { Expect(std::make_shared<FeedPost>(), 0); }

  // Block 0 is the header, and block 1 the body.
  void Expect(const std::shared_ptr<FeedPost>& post, uint32_t block) {
    listening_ = true;
    group_->Recv(parent_, {Channel::kTrade, trade_steps::kFirstStatePost + received_, block},
                 block == 0 ? Bytes(post->header) : post->body_bytes(),
                 [self = shared_from_this(), post, block](const absl::Status& status) {
                   MutexLock lock(&self->monitor_.mu);
                   self->OnReceived(post, block, status);
                   self->monitor_.changed.NotifyAll();
                 });
  }

  void OnReceived(const std::shared_ptr<FeedPost>& post, uint32_t block,
                  const absl::Status& status) {
    listening_ = false;
    if (group_ == nullptr) return;
    if (status.ok() && block == 0) {
      const uint8_t* at = post->header.data();
      post->topic = TakeLittleEndian(at, sizeof(uint64_t));
      post->step = TakeLittleEndian(at, sizeof(uint64_t));
      const uint64_t bytes = TakeLittleEndian(at, sizeof(uint64_t));
      if (post->topic >= kTopics || bytes > kMaxExtraStateBytes) return;
      post->body.resize(bytes);
      if (bytes > 0) return Expect(post, 1);
    }
    if (status.ok()) {
      Forward(post);
      Inbox& inbox = inboxes_[post->topic];
      inbox.silent = false;
      inbox.posts.push_back(post);
      if (inbox.posts.size() > kMaxPostsQueued) inbox.posts.pop_front();
    }
    // A corrupt post is skipped, since the next one replaces it.
    if (status.ok() || absl::IsDataLoss(status) || block == 1) ++received_;
    if (status.ok() || absl::IsDataLoss(status)) Listen();
  }

  Monitor monitor_;
  PeerGroup* group_;  // null: the feed is gone
  const Rank parent_;
  std::vector<Child> children_;
  std::array<Inbox, kTopics> inboxes_;
  uint64_t received_ = 0;
  bool listening_ = false, stopped_ = false;
};

StateFeed::StateFeed(PeerGroup& group)
    : node_(std::make_shared<Node>(group, (group.self() - 1) / 2,
                                   std::vector<Rank>{2 * group.self() + 1, 2 * group.self() + 2})),
      replies_(std::make_shared<Node>(group, /*parent=*/1, std::vector<Rank>{0})) {}

StateFeed::~StateFeed() {
  node_->Close();
  replies_->Close();
}

void StateFeed::Post(Topic topic, uint64_t step, std::string bytes) {
  const auto post =
      std::make_shared<FeedPost>(FeedPost{.topic = topic, .step = step, .body = std::move(bytes)});
  uint8_t* at = post->header.data();
  for (const uint64_t number : {uint64_t{topic}, step, uint64_t{post->body.size()}})
    PutLittleEndian(at, number, sizeof(uint64_t));
  (topic == kReply ? replies_ : node_)->Post(post);
}

std::string StateFeed::Take(Topic topic, uint64_t step, absl::Duration timeout) {
  return (topic == kReply ? replies_ : node_)->Take(topic, step, timeout);
}

void StateFeed::StopWaiting() {
  node_->StopWaiting();
}

}  // namespace gg
