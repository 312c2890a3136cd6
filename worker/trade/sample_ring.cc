// SPDX-License-Identifier: Apache-2.0
#include "worker/trade/sample_ring.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "core/wait_budget.h"
#include "worker/trade/free_slots.h"
#include "worker/trade/link_wait.h"
#include "worker/trade/ring_link.h"
#include "worker/trade/trade.h"

namespace gg {
namespace {

class NoRing final : public SampleRing {
 public:
  absl::Status Begin(absl::Span<const int64_t>) override { return absl::OkStatus(); }
  absl::Status Commit() override { return absl::OkStatus(); }
  absl::Status Drain(absl::Duration) override { return absl::OkStatus(); }
  TradeStats stats() const override { return {}; }
};

class NeighbourRing final : public SampleRing {
 public:
  NeighbourRing(const SampleRingOptions& options, ShardStore& store, PeerGroup& group, Clock& clock,
                MetricSink& metrics)
      : options_(options),
        store_(store),
        group_(group),
        clock_(clock),
        metrics_(metrics),
        left_((group.self() + group.view().size() - 1) % group.view().size()),
        right_((group.self() + 1) % group.view().size()),
        message_bytes_(TradeMessageBytes(options.samples_per_trade, store.dataset())),
        wait_(clock, options.deadline),
        budget_(options.deadline / 2, /*min_counted=*/options.deadline / 8),
        slots_(store.size(), static_cast<size_t>(options.samples_per_trade)) {}

  // Memory on loan lives as long as its callback: nothing is waited for.
  ~NeighbourRing() override {
    if (link_ != nullptr) link_->Close();
  }

  absl::Status Begin(absl::Span<const int64_t> used) override {
    if (options_.per_epoch) {
      ++owed_;
      return absl::OkStatus();
    }
    const auto count = absl::MakeCleanup([this] { CountMessages(); });
    GG_ASSIGN_OR_RETURN(std::vector<int64_t> slots, slots_.ChooseAmong(used));
    if (!broken_.ok() || !HasRoom() || slots.size() < TradeSize()) {
      ++stats_.trades_skipped;
      ++owed_;
      // Each time, as one may be lost.
      if (link_ != nullptr) link_->TellOwing();
      return absl::OkStatus();
    }
    Start(std::move(slots));
    return absl::OkStatus();
  }

  absl::Status Commit() override {
    const auto count = absl::MakeCleanup([this] { CountMessages(); });
    const absl::Time begin = clock_.Now();
    const absl::Status status = CommitDue();
    if (WaitsInSteps()) {
      budget_.Spend(clock_.Now() - begin);
      if (!WaitsInSteps() && link_ != nullptr) link_->TellOwing();
    }
    return status;
  }

  absl::Status Drain(absl::Duration patience) override {
    const auto count = absl::MakeCleanup([this] { CountMessages(); });
    for (;;) {
      if (wait_.alone()) return absl::OkStatus();
      if (!broken_.ok()) return Annotate(broken_, DescribeOutstanding());
      while (owed_ > 0 && HasRoom()) {
        std::vector<int64_t> slots = slots_.ChooseAnywhere();
        if (slots.size() < TradeSize()) break;
        Start(std::move(slots));
        --owed_;
      }
      due_ = begun();
      if (!in_flight_.empty()) {
        const Trade& oldest = in_flight_.front();
        if (!wait_.ForArrival(oldest.number, oldest.due, clock_.Now() + patience, Of::kDrain)) {
          return Missed();
        }
        // A lost neighbour breaks the ring, see above.
        if (absl::Status settled = Settle(); broken_.ok()) GG_RETURN_IF_ERROR(settled);
      } else if (const size_t most = Unacknowledged(); most > 0) {
        // One by one: each of them is a sign of progress.
        if (!wait_.ForAcknowledgement(most - 1, clock_.Now() + patience, Of::kDrain)) {
          return Missed();
        }
        LeftLost().IgnoreError();
      } else if (owed_ == 0) {
        budget_.Reset();
        // The neighbours have begun as many trades as we have.
        if (link_ != nullptr) link_->ForgetOwing();
        return absl::OkStatus();
      }
    }
  }

  void GoAlone() override { wait_.GoAlone(); }

  TradeStats stats() const override {
    TradeStats stats = stats_;
    if (link_ != nullptr) {
      MutexLock lock(&link_->mu());
      stats.messages_damaged = link_->damaged();
      stats.messages_repeated = link_->repeated();
    }
    stats.messages_sent = stats.trades_begun + stats.messages_repeated;
    stats.bytes_sent += stats.messages_sent * message_bytes_;  // stats_ counts the bodies
    stats.waited = wait_.waited();
    return stats;
  }

 private:
  using Of = LinkWait::Of;

  // A trade whose samples from the right neighbour are not in the store yet.
  struct Trade {
    uint64_t number;
    std::vector<int64_t> slots;
    absl::Time due;
  };

  uint64_t begun() const { return stats_.trades_begun; }
  bool WaitsInSteps() const { return owed_ == 0 && budget_.left() > absl::ZeroDuration(); }

  absl::Status CommitDue() {
    if (due_ < begun()) ++due_;
    while (!in_flight_.empty() && in_flight_.front().number < due_) {
      const Trade& oldest = in_flight_.front();
      const absl::Time until = WaitsInSteps() ? oldest.due : clock_.Now();
      if (!wait_.ForArrival(oldest.number, oldest.due, until, Of::kStep)) {
        if (clock_.Now() >= oldest.due) CountLate(oldest.number);
        return absl::OkStatus();
      }
      GG_RETURN_IF_ERROR(Settle());
    }
    // Room for the next trade, so that whether it begins does not depend on when threads run.
    if (Unacknowledged() < MostUnacknowledged()) return absl::OkStatus();
    absl::Time due;
    {
      MutexLock lock(&link_->mu());
      due = link_->unacknowledged_due();
    }
    const absl::Time until = WaitsInSteps() ? due : clock_.Now();
    if (wait_.ForAcknowledgement(MostUnacknowledged() - 1, until, Of::kStep)) return LeftLost();
    if (clock_.Now() >= due) CountLate(begun() - Unacknowledged());
    return absl::OkStatus();
  }

  size_t TradeSize() const { return static_cast<size_t>(options_.samples_per_trade); }
  size_t MostUnacknowledged() const { return 2 * static_cast<size_t>(options_.max_in_flight); }
  size_t Unacknowledged() const {
    if (link_ == nullptr) return 0;
    MutexLock lock(&link_->mu());
    return link_->unacknowledged();
  }
  bool HasRoom() const {
    return in_flight_.size() < static_cast<size_t>(options_.max_in_flight) &&
           Unacknowledged() < MostUnacknowledged();
  }

  void Start(std::vector<int64_t> slots) {
    if (link_ == nullptr) {
      link_ = RingLink::Open(group_, left_, right_, message_bytes_,
                             store_.dataset().record_bytes() == 0 ? TradeBodyBytes : nullptr);
      wait_.Use(link_);
    }
    slots_.Take(slots);
    std::shared_ptr<RingLink::Message> outgoing = link_->Buffer();
    std::shared_ptr<RingLink::Message> body = link_->BodyBuffer();
    PackSamples(store_, slots, absl::MakeSpan(*outgoing), *body);
    stats_.bytes_sent += body->size();
    CountBody(*body, "sent");
    const absl::Time due = clock_.Now() + options_.deadline;
    in_flight_.push_back({stats_.trades_begun++, std::move(slots), due});
    stats_.samples_sent += TradeSize();
    metrics_.Add(CounterId::kTradedSamples, static_cast<double>(TradeSize()), "sent");
    link_->Begin(std::move(outgoing), std::move(body), due);
  }

  // Ends the oldest trade, which has arrived or will not.
  absl::Status Settle() {
    const uint64_t number = in_flight_.front().number;
    absl::Status left, right;
    {
      MutexLock lock(&link_->mu());
      if (!link_->arrived(number)) {
        left = link_->left_failure();
        right = link_->right_failure();
      }
    }
    if (!left.ok()) return Break(left, number, "to", left_);
    if (!right.ok()) return Break(right, number, "from", right_);
    return CommitOldest();
  }

  // The ring is over when the left neighbour is gone before it has acknowledged.
  absl::Status LeftLost() {
    absl::Status left;
    {
      MutexLock lock(&link_->mu());
      if (link_->unacknowledged() > 0) left = link_->left_failure();
    }
    return left.ok() ? left : Break(left, begun() - Unacknowledged(), "to", left_);
  }

  absl::Status CommitOldest() {
    Trade& trade = in_flight_.front();
    std::vector<SampleId> given;
    if (options_.on_traded) {
      for (const int64_t slot : trade.slots) given.push_back(store_.id(slot));
    }
    const RingLink::Arrival arrival = link_->Take(trade.number);
    const ConstBytes body = arrival.body == nullptr ? ConstBytes() : ConstBytes(*arrival.body);
    CountBody(body, "received");
    absl::Status unpacked = UnpackSamples(*arrival.message, body, trade.slots, store_);
    for (size_t i = 0; i < given.size(); ++i)
      options_.on_traded(given[i], store_.id(trade.slots[i]));
    slots_.GiveBack(std::move(trade.slots));
    in_flight_.erase(in_flight_.begin());
    ++stats_.trades_committed;
    stats_.samples_received += TradeSize();
    metrics_.Add(CounterId::kTradedSamples, static_cast<double>(TradeSize()), "received");
    return unpacked;
  }

  void CountBody(ConstBytes body, const char* direction) {
    if (!body.empty())
      metrics_.Add(CounterId::kRingBytes, static_cast<double>(body.size()), direction);
  }

  // From here on the worker keeps its samples: those that have arrived, and else its own.
  absl::Status Break(const absl::Status& why, uint64_t trade, absl::string_view direction,
                     Rank neighbour) {
    broken_ = Annotate(why, absl::StrCat("sample ring: trade ", trade, " ", direction, " ",
                                         DescribePeer(neighbour)));
    // What the left neighbour may lack, or, where the samples stay here, have as well.
    const uint64_t first_doubtful = begun() - Unacknowledged();
    uint64_t in_doubt = Unacknowledged();
    uint64_t given_up = 0;
    while (!in_flight_.empty()) {
      bool arrived = false;
      {
        MutexLock lock(&link_->mu());
        arrived = link_->arrived(in_flight_.front().number);
      }
      if (arrived) {
        CommitOldest().IgnoreError();
        continue;
      }
      if (in_flight_.front().number < first_doubtful) ++in_doubt;
      slots_.GiveBack(std::move(in_flight_.front().slots));
      in_flight_.erase(in_flight_.begin());
      ++given_up;
    }
    given_up_ += given_up;
    stats_.trades_skipped += given_up;
    stats_.samples_in_doubt += in_doubt * TradeSize();
    // Or they would wait for us to the last of their patience.
    link_->TellOver();
    link_->Close();
    return broken_;
  }

  void CountLate(uint64_t number) {
    if (number < counted_late_) return;
    counted_late_ = number + 1;
    ++stats_.trades_late;
    metrics_.Add(CounterId::kTradesLate, 1);
  }

  // Tells the metrics what has been sent and taken in since the last time: the link repeats messages whenever it is asked.
  void CountMessages() {
    const TradeStats now = stats();
    const auto add = [this](uint64_t messages, const char* direction) {
      metrics_.Add(CounterId::kRingMessages, static_cast<double>(messages), direction);
      metrics_.Add(CounterId::kRingBytes, static_cast<double>(messages * message_bytes_),
                   direction);
    };
    add(now.messages_sent - counted_sent_, "sent");
    add(now.trades_committed - counted_received_, "received");
    counted_sent_ = now.messages_sent;
    counted_received_ = now.trades_committed;
  }

  std::string DescribePeer(Rank rank) const {
    return absl::StrCat("worker ", group_.view().members[static_cast<size_t>(rank)].worker_id,
                        " (rank ", rank, ", ", group_.DescribePeer(rank), ")");
  }

  // What a Drain whose deadline has passed was waiting for. OK where nothing is waited for any more.
  absl::Status Missed() {
    if (wait_.alone()) return absl::OkStatus();
    const bool arrival = !in_flight_.empty();
    const uint64_t number = arrival ? in_flight_.front().number : begun() - Unacknowledged();
    CountLate(number);
    return absl::DeadlineExceededError(
        absl::StrCat(DescribeOutstanding(), ": trade ", number, " waits for ",
                     DescribePeer(arrival ? right_ : left_),
                     arrival ? " to send its samples" : " to acknowledge ours",
                     "; is that worker alive and still training?"));
  }

  std::string DescribeOutstanding() const {
    return absl::StrCat("sample ring of rank ", group_.self(), ": ", in_flight_.size() + given_up_,
                        " trades were not completed and ", owed_, " not begun, after ",
                        stats_.trades_committed, " completed",
                        stats_.samples_in_doubt == 0
                            ? ""
                            : absl::StrCat("; ", stats_.samples_in_doubt, " samples in doubt"));
  }

  const SampleRingOptions options_;
  ShardStore& store_;
  PeerGroup& group_;
  Clock& clock_;
  MetricSink& metrics_;
  const Rank left_, right_;
  const size_t message_bytes_;

  std::shared_ptr<RingLink> link_;  // opened by the first trade
  LinkWait wait_;
  // Between two drains. Two workers may keep each other waiting, in the ring and elsewhere.
  WaitBudget budget_;

  std::vector<Trade> in_flight_;  // in the order of their numbers; a few
  FreeSlots slots_;
  uint64_t due_ = 0;           // trades below this number should have been committed
  uint64_t owed_ = 0;          // Begin() calls that could not begin a trade
  uint64_t given_up_ = 0;      // trades that ended with the ring
  uint64_t counted_late_ = 0;  // trades below this number are not counted as late again
  uint64_t counted_sent_ = 0;  // messages that the metrics know of
  uint64_t counted_received_ = 0;
  absl::Status broken_;  // why the ring is over
  TradeStats stats_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<SampleRing>> MakeSampleRing(const SampleRingOptions& options,
                                                           ShardStore& store, PeerGroup* group,
                                                           Clock& clock, MetricSink& metrics) {
  if (options.samples_per_trade < 0 || options.max_in_flight < 1 ||
      options.deadline <= absl::ZeroDuration()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "sample ring: samples per trade (", options.samples_per_trade,
        ") must not be negative, trades in flight (", options.max_in_flight,
        ") at least 1, the deadline (", absl::FormatDuration(options.deadline), ") above 0"));
  }
  if (group == nullptr || group->view().size() == 1 || options.samples_per_trade == 0) {
    return std::make_unique<NoRing>();
  }
  if (options.samples_per_trade > store.size()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "sample ring: ", options.samples_per_trade, " samples per trade, but rank ", group->self(),
        " owns only ", store.size(), "; trade at most min(batch, smallest shard) samples"));
  }
  return std::make_unique<NeighbourRing>(options, store, *group, clock, metrics);
}

}  // namespace gg
