// SPDX-License-Identifier: Apache-2.0
#include "worker/script/samples/shard_reader.h"

#include <algorithm>
#include <numeric>

#include "core/little_endian.h"

namespace gg {

ShardReader::ShardReader(ScriptView& shared)
    : shared_(shared),
      has_samples_(shared.declared.steps == 0),
      batch_size_(static_cast<size_t>(shared.declared.StepSamples(shared.view.size))) {}

EpochShare ShardReader::BeginEpoch(uint64_t epoch) {
  const ViewContext& view = shared_.view;
  if (!ledger_.has_value()) {
    ledger_.emplace(shared_.context.state->standing, view.standing.value_or(Standing()).read,
                    shared_.declared.samples, static_cast<int64_t>(batch_size_),
                    has_samples_ ? view.size : 1,
                    has_samples_ ? view.tuning.shares : std::vector<int64_t>());
    ledger_->Shorten([this](uint64_t each) { return shared_.declared.SamplesOf(each); });
  }
  epoch_ = epoch;
  taken_ = 0;
  const Rank rank = has_samples_ ? view.rank : 0;
  shard_ = ledger_->Shard(epoch, rank);
  if (view.witness != nullptr && has_samples_) {
    view.witness->OnDealt(epoch, ledger_->Known(epoch),
                          absl::MakeConstSpan(shard_).first(ledger_->Distinct(epoch, rank)));
  }
  share_ = {ledger_->Steps(epoch), (shard_.size() + batch_size_ - 1) / batch_size_, has_samples_};
  if (shared_.no_wait() && !has_samples_ && !TakesAllSteps(view.rank)) {
    const auto own = static_cast<uint64_t>(view.tuning.shares[static_cast<size_t>(view.rank)]);
    constexpr auto kFull = static_cast<uint64_t>(ExchangeTuning::kFullShare);
    share_.own_steps = (share_.steps * own + kFull - 1) / kFull;
  }
  return share_;
}

uint64_t ShardReader::end_of_epoch() const {
  return std::min(shared_.context.plan.BeginOf(epoch_ + 1), shared_.context.plan.total_steps);
}

uint64_t ShardReader::FirstPosition() const {
  return (share_.exact ? end_of_epoch() : shared_.context.plan.BeginOf(epoch_ + 1)) - share_.steps;
}

void ShardReader::BeginStep(uint64_t position) {
  position_ = position;
  next_ = std::min(shared_.context.plan.total_steps,
                   FirstPosition() + (taken_ + 1) * share_.steps / share_.own_steps);
  // Scripts and their schedulers count on the last number, so a slow worker does not skip it.
  step_ = last_of_job() ? next_ - 1 : position;
}

size_t ShardReader::EndStep(const ExchangeStats& stats) {
  NoteShared(stats);
  const size_t first = std::min(taken_ * batch_size_, shard_.size());
  const auto batch = absl::MakeConstSpan(shard_).subspan(first, batch_size_);
  if (shared_.view.witness != nullptr && has_samples_) {
    std::vector<int64_t> slots(batch.size());
    std::iota(slots.begin(), slots.end(), static_cast<int64_t>(first));
    shared_.view.witness->OnRead(slots, batch);
  }
  ++taken_;
  mark_ = ReadMark(epoch_, has_samples_ ? taken_ : next_ - FirstPosition());
  return batch.size();
}

std::string ShardReader::ShardBytes() const {
  std::string bytes(shard_.size() * sizeof(SampleId), '\0');
  auto* at = reinterpret_cast<uint8_t*>(bytes.data());
  for (const SampleId position : shard_) PutLittleEndian(at, position, sizeof(SampleId));
  return bytes;
}

void ShardReader::UpdateState() {
  if (!ledger_.has_value()) return;
  std::vector<uint64_t> marks(has_samples_ ? static_cast<size_t>(shared_.view.size) : 1, mark_);
  // A step of allreduce ends only with the gradients of all.
  if (marks.size() > 1 && !shared_.equal_replicas()) {
    marks = shared_.gossip->Values(ProgressGossip::kShared);
    for (uint64_t& mark : marks) mark = std::min(mark, ReadMark(shared_.declared.epochs, 0));
    marks[static_cast<size_t>(shared_.view.rank)] = mark_;
  }
  if (shared_.no_wait() && !has_samples_ && !shared_.alone()) marks = {MarkOfFullShares()};
  for (uint64_t& mark : marks) mark = std::max(mark, floor_);
  ledger_->Note(marks);
}

// Of bare steps. Measured shares are never equal, and only a slow worker is to skip numbers.
bool ShardReader::TakesAllSteps(Rank rank) const {
  return 5 * shared_.view.tuning.shares[static_cast<size_t>(rank)] >=
         4 * ExchangeTuning::kFullShare;
}

// Bare steps are done when a worker that skips none has taken them. A straggler that has recovered
// races through the positions, and would else make all others skip them too.
uint64_t ShardReader::MarkOfFullShares() const {
  std::vector<uint64_t> marks = shared_.gossip->Values(ProgressGossip::kShared);
  marks[static_cast<size_t>(shared_.view.rank)] = mark_;
  uint64_t furthest = 0;
  for (size_t rank = 0; rank < marks.size(); ++rank) {
    if (TakesAllSteps(static_cast<Rank>(rank))) furthest = std::max(furthest, marks[rank]);
  }
  return std::min(furthest, ReadMark(shared_.declared.epochs, 0));
}

// Tells the others which steps would outlive this worker. A message holds one fragment of at least
// the steps before its own, and in lock step it has arrived when the next one leaves. Without lock
// step only a completed exchange shows that, and every other one is a peer's, which chooses the
// fragment.
void ShardReader::NoteShared(const ExchangeStats& stats) {
  const ExchangeSpec& spec = shared_.view.spec.exchange;
  const uint64_t messages = shared_.no_wait() ? stats.exchanges_done : stats.messages_sent;
  if (shared_.alone() || (messages == 0 && shared_.view.exchange.models_per_exchange > 0)) return;
  sent_marks_.push_back(mark_);
  if (std::ssize(sent_marks_) <= spec.fragments * (shared_.no_wait() ? 2 : 1)) return;
  shared_.gossip->Raise(ProgressGossip::kShared, sent_marks_.front());
  sent_marks_.pop_front();
}

}  // namespace gg
