// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/tag_matcher.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/transport/short_messages.h"

namespace gg {
namespace {

// What a waiting message costs at least, so that a flood of empty ones is bounded too.
constexpr uint64_t kMinimumCost = 64;

uint64_t Cost(uint64_t bytes) {
  return std::max(bytes, kMinimumCost);
}

void Copy(uint8_t* into, const uint8_t* from, uint64_t bytes) {
  if (bytes > 0) std::memcpy(into, from, bytes);
}

const char* ChannelName(Channel channel) {
  switch (channel) {
    case Channel::kExchange:
      return "exchange";
    case Channel::kCollective:
      return "collective";
    case Channel::kTrade:
      return "trade";
    case Channel::kPair:
      return "pair";
  }
  return "unknown channel";
}

}  // namespace

std::string DescribeTag(const Tag& tag) {
  return absl::StrCat(ChannelName(tag.channel), " step ", tag.step, " block ", tag.block);
}

TagMatcher::TagMatcher(std::string peer, size_t unexpected_bytes, TrafficCounters* counters,
                       SharedMatching* shared, Rank rank)
    : peer_(std::move(peer)),
      unexpected_bytes_(unexpected_bytes),
      counters_(counters),
      shared_(shared),
      rank_(rank) {}

void TagMatcher::Activate() {
  if (shared_ == nullptr || std::exchange(active_, true)) return;
  shared_->active.push_back(rank_);
  for (const auto& [channel, step] : shared_->first_live_step) Expire(channel, step);
}

bool TagMatcher::Retire() {
  if (holds_back_ || !posted_.empty() || !waiting_.empty() || !arriving_.empty()) return false;
  active_ = false;
  spare_.clear();
  spare_arrivals_.clear();
  return true;
}

bool TagMatcher::IsExpired(const Tag& tag) const {
  const auto it = first_live_step_.find(tag.channel);
  return it != first_live_step_.end() && tag.step < it->second;
}

bool TagMatcher::HasRoom(uint64_t bytes) {
  if (bytes > unexpected_bytes_ || unexpected_used_ + Cost(bytes) > unexpected_bytes_) return false;
  if (shared_ == nullptr || shared_->unexpected_used + Cost(bytes) <= shared_->unexpected_bytes) {
    return true;
  }
  shared_->crowded_out.insert(rank_);
  return false;
}

void TagMatcher::Reserve(uint64_t bytes) {
  unexpected_used_ += Cost(bytes);
  if (shared_ != nullptr) shared_->unexpected_used += Cost(bytes);
}

void TagMatcher::Release(const Stored& stored) {
  unexpected_used_ -= Cost(stored.bytes);
  if (shared_ != nullptr) shared_->unexpected_used -= Cost(stored.bytes);
}

void TagMatcher::Keep(Tag tag, Stored stored) {
  waiting_.emplace(tag, std::move(stored));
  if (shared_ == nullptr) return;
  for (const PeerWatcher& watcher : shared_->watchers) watcher.waiting(rank_, tag);
}

void TagMatcher::Replay(const PeerWatcher& watcher) const {
  for (const auto& [tag, stored] : waiting_) watcher.waiting(rank_, tag);
  if (!lost_.ok()) watcher.presence(rank_, lost_);
}

void TagMatcher::FinishOk(Posted posted) {
  counters_->Received(posted.into.size());
  posted.done(absl::OkStatus());
}

absl::Status TagMatcher::SizeMismatch(const Tag& tag, uint64_t message, uint64_t recv) const {
  return absl::InvalidArgumentError(absl::StrCat("message ", DescribeTag(tag), " from ", peer_,
                                                 " has ", message, " bytes, its Recv expects ",
                                                 recv, ": both ends must agree on the sizes"));
}

TagMatcher::~TagMatcher() = default;

TagMatcher::Arrival* TagMatcher::FindArriving(const Tag& tag) const {
  for (const auto& arrival : arriving_) {
    const bool read = arrival->posted_ || (arrival->stored_ && !arrival->dropped_);
    if (read && arrival->tag_ == tag) return arrival.get();
  }
  return nullptr;
}

void TagMatcher::Post(Tag tag, Bytes into, Done done) {
  if (!ended_.ok()) return done(ended_);
  Activate();
  if (IsExpired(tag)) {
    return done(absl::CancelledError(
        absl::StrCat("Recv of ", DescribeTag(tag), " from ", peer_, ": that step is over")));
  }
  Arrival* const arriving = FindArriving(tag);
  if (posted_.contains(tag) || (arriving != nullptr && arriving->posted_)) {
    return done(absl::AlreadyExistsError(absl::StrCat("Recv of ", DescribeTag(tag), " from ", peer_,
                                                      ": one with this tag is pending already")));
  }
  if (auto it = waiting_.find(tag); it != waiting_.end()) {
    const Stored stored = std::move(it->second);
    waiting_.erase(it);
    Release(stored);
    if (!stored.damage.ok()) return done(stored.damage);
    if (!FitsRecv(tag, stored.bytes, into.size()))
      return done(SizeMismatch(tag, stored.bytes, into.size()));
    Copy(into.data(), stored.data.get(), stored.bytes);
    return FinishOk({into.first(stored.bytes), std::move(done)});
  }
  if (arriving != nullptr) {
    if (!FitsRecv(tag, arriving->bytes_, into.size())) {
      DropStored(*arriving);
      return done(SizeMismatch(tag, arriving->bytes_, into.size()));
    }
    if (!arriving->pinned_) {
      // The rest goes straight to where it belongs.
      const Stored stored = *std::exchange(arriving->stored_, std::nullopt);
      Release(stored);
      Copy(into.data(), stored.data.get(), arriving->received_);
    }
    arriving->posted_ = Posted{into.first(arriving->bytes_), std::move(done)};
    return;
  }
  if (!lost_.ok()) return done(lost_);
  Put(tag, {into, std::move(done)});
}

void TagMatcher::Put(Tag tag, Posted posted) {
  if (spare_.empty()) {
    posted_.emplace(tag, std::move(posted));
    return;
  }
  auto node = std::move(spare_.back());
  spare_.pop_back();
  node.key() = tag;
  node.mapped() = std::move(posted);
  posted_.insert(std::move(node));
}

TagMatcher::Posted TagMatcher::TakeOut(std::map<Tag, Posted>::iterator it) {
  auto node = posted_.extract(it);
  Posted posted = std::move(node.mapped());
  spare_.push_back(std::move(node));
  return posted;
}

void TagMatcher::EndRecv(Arrival& arrival, absl::Status why) {
  if (!arrival.posted_) return;
  if (arrival.pinned_ && !arrival.stored_) {
    if (arrival.verdict_.ok()) arrival.verdict_ = std::move(why);
    return;
  }
  std::exchange(arrival.posted_, std::nullopt)->done(std::move(why));
}

void TagMatcher::DropStored(Arrival& arrival) {
  if (!arrival.stored_ || arrival.dropped_) return;
  Release(*arrival.stored_);
  if (arrival.pinned_) {
    arrival.dropped_ = true;
  } else {
    arrival.stored_.reset();
  }
}

void TagMatcher::Cancel(Tag tag) {
  absl::Status why = absl::CancelledError(
      absl::StrCat("Recv of ", DescribeTag(tag), " from ", peer_, " was given up"));
  if (Arrival* const arriving = FindArriving(tag);
      arriving != nullptr && arriving->posted_ && arriving->verdict_.ok()) {
    counters_->DroppedStale();
    DropStored(*arriving);
    EndRecv(*arriving, std::move(why));
  } else if (auto it = posted_.find(tag); it != posted_.end()) {
    Posted posted = TakeOut(it);
    cancelled_.insert(tag);
    posted.done(std::move(why));
  }
}

void TagMatcher::Expire(Channel channel, uint64_t step) {
  uint64_t& first = first_live_step_[channel];
  if (step <= first) return;
  first = step;
  const Tag begin{channel, 0, 0}, end{channel, step, 0};
  std::vector<std::pair<Tag, Posted>> over;
  for (auto it = posted_.lower_bound(begin); it != posted_.end() && it->first < end;) {
    const auto expired = it++;
    const Tag tag = expired->first;
    over.emplace_back(tag, TakeOut(expired));
  }
  for (auto it = waiting_.lower_bound(begin); it != waiting_.end() && it->first < end;) {
    Release(it->second);
    counters_->DroppedStale();
    it = waiting_.erase(it);
  }
  cancelled_.erase(cancelled_.lower_bound(begin), cancelled_.lower_bound(end));
  const auto over_status = [&](const Tag& tag) {
    return absl::CancelledError(
        absl::StrCat("Recv of ", DescribeTag(tag), " from ", peer_, ": that step is over"));
  };
  for (const auto& arrival : arriving_) {
    const bool read =
        (arrival->posted_ && arrival->verdict_.ok()) || (arrival->stored_ && !arrival->dropped_);
    if (!read || !IsExpired(arrival->tag_)) continue;
    counters_->DroppedStale();
    DropStored(*arrival);
    EndRecv(*arrival, over_status(arrival->tag_));
  }
  for (auto& [tag, posted] : over) posted.done(over_status(tag));
}

void TagMatcher::SetLost(absl::Status why) {
  lost_ = std::move(why);
  const auto lost_status = [&](const Tag& tag) {
    return Annotate(lost_, absl::StrCat("Recv of ", DescribeTag(tag)));
  };
  for (const auto& arrival : arriving_) EndRecv(*arrival, lost_status(arrival->tag_));
  for (auto& [tag, posted] : std::exchange(posted_, {})) posted.done(lost_status(tag));
  if (shared_ == nullptr || !ended_.ok()) return;
  for (const PeerWatcher& watcher : shared_->watchers) watcher.presence(rank_, lost_);
}

void TagMatcher::SetPresent() {
  if (std::exchange(lost_, absl::OkStatus()).ok() || shared_ == nullptr || !ended_.ok()) return;
  for (const PeerWatcher& watcher : shared_->watchers) watcher.presence(rank_, lost_);
}

void TagMatcher::End(const absl::Status& why) {
  ended_ = why;
  for (const auto& arrival : arriving_) {
    DropStored(*arrival);
    EndRecv(*arrival, why);
  }
  for (const auto& [tag, stored] : std::exchange(waiting_, {})) Release(stored);
  for (auto& [tag, posted] : std::exchange(posted_, {})) posted.done(why);
}

TagMatcher::Arrival* TagMatcher::Begin(Tag tag, uint64_t bytes, Room room) {
  Activate();
  holds_back_ = false;
  std::optional<Posted> posted;
  std::optional<Stored> stored;
  const Arrival* const same = FindArriving(tag);
  if (!ended_.ok() || IsExpired(tag) || cancelled_.erase(tag) > 0 || waiting_.contains(tag) ||
      (same != nullptr && !same->posted_)) {
    counters_->DroppedStale();  // a second message of a tag that waits counts here as well
  } else if (auto it = posted_.find(tag); it != posted_.end()) {
    posted = TakeOut(it);
    if (FitsRecv(tag, bytes, posted->into.size())) {
      posted->into = posted->into.first(bytes);
    } else {
      const uint64_t expected = posted->into.size();
      std::exchange(posted, std::nullopt)->done(SizeMismatch(tag, bytes, expected));
    }
  } else if (room == Room::kAlways || HasRoom(bytes)) {
    Reserve(bytes);
    stored = Stored{.data = std::unique_ptr<uint8_t[]>(bytes > 0 ? new uint8_t[bytes] : nullptr),
                    .bytes = bytes};
  } else {
    holds_back_ = true;
    return nullptr;
  }
  std::unique_ptr<Arrival> arrival;
  if (spare_arrivals_.empty()) {
    arrival = std::make_unique<Arrival>();
  } else {
    arrival = std::move(spare_arrivals_.back());
    spare_arrivals_.pop_back();
  }
  arrival->tag_ = tag;
  arrival->bytes_ = bytes;
  const auto channel = static_cast<size_t>(tag.channel);
  const bool is_transfer = bytes >= kMinTransferBytes && channel < last_chunk_.size();
  arrival->last_chunk_ = is_transfer ? &last_chunk_[channel] : nullptr;
  arrival->posted_ = std::move(posted);
  arrival->stored_ = std::move(stored);
  return arriving_.emplace_back(std::move(arrival)).get();
}

uint8_t* TagMatcher::Destination(Arrival* arrival) {
  if (arrival->bytes_ == 0) return nullptr;
  if (arrival->stored_) return arrival->stored_->data.get() + arrival->received_;
  if (arrival->posted_) return arrival->posted_->into.data() + arrival->received_;
  return nullptr;
}

void TagMatcher::Pin(Arrival* arrival) {
  arrival->pinned_ = true;
}

void TagMatcher::Advance(Arrival* arrival, uint64_t bytes) {
  arrival->received_ += bytes;
  if (arrival->last_chunk_ != nullptr) arrival->last_chunk_->Touch();
}

absl::Duration TagMatcher::Silence(std::optional<Channel> channel) const {
  if (channel.has_value()) return last_chunk_[static_cast<size_t>(*channel)].Age();
  absl::Duration shortest = absl::InfiniteDuration();
  for (const LastSeen& chunk : last_chunk_) shortest = std::min(shortest, chunk.Age());
  return shortest;
}

void TagMatcher::Spoil(Arrival* arrival, const absl::Status& why) {
  const bool to_be_read = arrival->stored_ && !arrival->dropped_ && !arrival->posted_;
  const absl::Status damage = Annotate(why, absl::StrCat("Recv of ", DescribeTag(arrival->tag_)));
  DropStored(*arrival);
  EndRecv(*arrival, damage);
  if (!to_be_read) return;
  Reserve(0);
  Keep(arrival->tag_, Stored{.data = nullptr, .bytes = 0, .damage = damage});
}

void TagMatcher::Restart(Arrival* arrival) {
  arrival->received_ = 0;
}

TagMatcher::Arrival TagMatcher::TakeOut(Arrival* arrival) {
  const auto it = std::find_if(arriving_.begin(), arriving_.end(),
                               [&](const auto& owned) { return owned.get() == arrival; });
  Arrival taken = std::exchange(*arrival, Arrival());
  spare_arrivals_.push_back(std::move(*it));
  arriving_.erase(it);
  return taken;
}

void TagMatcher::Commit(Arrival* arrival) {
  Arrival arrived = TakeOut(arrival);
  const bool kept = arrived.stored_ && !arrived.dropped_;
  if (!arrived.posted_) {
    if (kept) Keep(arrived.tag_, *std::move(arrived.stored_));
    return;
  }
  if (!arrived.verdict_.ok()) return arrived.posted_->done(arrived.verdict_);
  if (kept) {
    Release(*arrived.stored_);
    Copy(arrived.posted_->into.data(), arrived.stored_->data.get(), arrived.bytes_);
  }
  FinishOk(*std::move(arrived.posted_));
}

void TagMatcher::Abort(Arrival* arrival, const absl::Status& why) {
  Arrival torn = TakeOut(arrival);
  DropStored(torn);
  if (!torn.posted_) return;
  torn.posted_->done(torn.verdict_.ok()
                         ? Annotate(why, absl::StrCat("Recv of ", DescribeTag(torn.tag_)))
                         : torn.verdict_);
}

}  // namespace gg
