// SPDX-License-Identifier: Apache-2.0
#include "worker/script/samples/shard_reader.h"

#include <algorithm>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "core/little_endian.h"
#include "core/status.h"
#include "worker/script/samples/loop_end.h"

namespace gg {
namespace {

std::string BytesOf(const std::vector<SampleId>& positions) {
  std::string bytes(positions.size() * sizeof(SampleId), '\0');
  auto* at = reinterpret_cast<uint8_t*>(bytes.data());
  for (const SampleId position : positions) PutLittleEndian(at, position, sizeof(SampleId));
  return bytes;
}

}  // namespace

ShardReader::ShardReader(ScriptView& shared)
    : shared_(shared),
      has_samples_(shared.declared.steps == 0),
      rank_(has_samples_ ? shared.view.rank : 0) {}

absl::StatusOr<EpochShare> ShardReader::BeginEpoch(uint64_t epoch) {
  const ViewContext& view = shared_.view;
  const ScriptDeclaration& declared = shared_.declared;
  if (!ledger_.has_value()) {
    const bool are_equal = std::ranges::min(view.samples) == std::ranges::max(view.samples);
    const int64_t whole_batch = are_equal ? 1 : std::ranges::max(view.batches);
    ledger_.emplace(
        shared_.context.state->standing, view.standing.value_or(Standing()).read,
        SampleLedger::Options{
            .samples = declared.samples,
            .length_of = [&declared](uint64_t each) { return declared.SamplesOf(each); },
            .parts = has_samples_
                         ? PartsOfStep{view.samples, declared.rule.global_batch > 0, whole_batch}
                         : PartsOfStep{.samples = {1}}});
    // Only a framework's rounds have lengths of their own, and its loops are never cut.
    const bool has_loader = has_samples_ && declared.lengths.empty();
    if (has_loader && (declared.rule.global_batch > 0 || declared.rounds) && !shared_.alone()) {
      GG_ASSIGN_OR_RETURN(loop_end_, AgreeOnLoopEnd(shared_, *ledger_, epoch));
    }
  }
  epoch_ = epoch;
  taken_ = slot_ = dealt_size_ = 0;
  const EpochDeal& deal = ledger_->DealOf(epoch);
  if (view.witness != nullptr && has_samples_)
    view.witness->OnDealt(epoch, ledger_->Known(epoch), deal.Distinct(rank_, 0, deal.steps()));
  return EpochShare{.steps = deal.steps(), .exact = has_samples_};
}

uint64_t ShardReader::end_of_epoch() const {
  return std::min(shared_.context.plan.BeginOf(epoch_ + 1), shared_.context.plan.total_steps);
}

void ShardReader::BeginStep(uint64_t step) {
  step_ = step;
  part_ = ledger_->DealOf(epoch_).StepOf(rank_, taken_);
}

void ShardReader::Describe(ScriptFrame& step) {
  const std::vector<int64_t>& samples = shared_.view.samples;
  const std::vector<int64_t>& batches = shared_.view.batches;
  const auto own = static_cast<size_t>(samples[static_cast<size_t>(shared_.view.rank)]);
  const auto of_all = static_cast<size_t>(std::reduce(samples.begin(), samples.end()));
  // A short last step needs no other size: it takes the positions that are left.
  const size_t size = std::max(own, part_.own);
  const bool deals = has_samples_ && std::exchange(dealt_size_, size) != size;
  const bool is_even = std::ranges::min(samples) == std::ranges::max(samples) &&
                       std::ranges::min(batches) == std::ranges::max(batches);
  step.keys.update({{"batch_size", size},
                    {"even", is_even},
                    {"view_samples", of_all},
                    {"step_samples", has_samples_ ? part_.of_all : of_all},
                    {"left", part_.left},
                    {"deal", deals}});
  if (loop_end_ == shared_.context.numbers->done()) step.keys["ends_loop"] = true;
  if (!deals) return;
  const EpochDeal& deal = ledger_->DealOf(epoch_);
  step.blob = BytesOf(deal.Positions(rank_, taken_, deal.steps()));
}

size_t ShardReader::EndStep(const ExchangeStats& stats) {
  NoteShared(stats);
  if (shared_.view.witness != nullptr && has_samples_) {
    std::vector<int64_t> slots(part_.own);
    std::iota(slots.begin(), slots.end(), static_cast<int64_t>(slot_));
    shared_.view.witness->OnRead(slots,
                                 ledger_->DealOf(epoch_).Positions(rank_, taken_, taken_ + 1));
  }
  slot_ += part_.own;
  mark_ = ReadMark(epoch_, ++taken_);
  return part_.own;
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
  for (uint64_t& mark : marks) mark = std::max(mark, floor_);
  ledger_->Note(marks);
}

// Tells the others which steps would outlive this worker. A message holds one fragment of at least
// the steps before its own, and it has arrived when the next one leaves.
void ShardReader::NoteShared(const ExchangeStats& stats) {
  if (shared_.alone()) return;
  if (stats.messages_sent == 0 && shared_.view.exchange.models_per_exchange > 0) return;
  sent_marks_.push_back(mark_);
  if (std::ssize(sent_marks_) <= shared_.view.spec.exchange.fragments) return;
  shared_.gossip->Raise(ProgressGossip::kShared, sent_marks_.front());
  sent_marks_.pop_front();
}

}  // namespace gg
