// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/owner.h"

#include <algorithm>
#include <array>
#include <deque>
#include <thread>
#include <utility>

#include "core/spec/exchange/sign_owner.h"

namespace gg {

SignOwner::SignOwner(std::shared_ptr<const SignLayout> layout, std::vector<BlockRange> strips,
                     const std::vector<bool>& fast, double norm_limit, double model_norm)
    : layout_(std::move(layout)),
      strips_(std::move(strips)),
      norm_limit_(norm_limit),
      usual_norm_(model_norm) {
  for (const bool is_fast : fast) members_.push_back({.fast = is_fast, .awaited = is_fast});
  for (const BlockRange strip : strips_) blocks_.emplace_back(strip.end - strip.begin);
}

void SignOwner::Receive(Rank from, std::shared_ptr<const SignMessage> message) {
  Sender& sender = members_[from];
  sender.message = std::move(message);
  ++sender.received;
  // A member that was left out must keep pace for a step, or each of its steps would cost a deadline.
  sender.awaited |= sender.fast && answers_ <= sender.answered_at + 1;
}

bool SignOwner::IsDue() {
  const auto hurries = [](const Sender& sender) {
    return sender.message != nullptr && sender.hurries_at == sender.received;
  };
  if (std::ranges::any_of(members_, hurries)) {
    for (Sender& sender : members_)
      sender.awaited =
          sender.message != nullptr && (sender.awaited || (sender.fast && hurries(sender)));
  }
  return std::ranges::none_of(
      members_, [](const Sender& sender) { return sender.awaited && sender.message == nullptr; });
}

std::optional<SignOwner::Batch> SignOwner::TakeDue() {
  const auto is = [](SignHeader::Kind kind) {
    return [kind](const Sender& sender) {
      return sender.message != nullptr && sender.message->header().kind == kind;
    };
  };
  const bool unites = std::ranges::all_of(members_, is(SignHeader::kUniting));
  const auto first =
      unites ? members_.begin() : std::ranges::find_if(members_, is(SignHeader::kTraining));
  if (first == members_.end() || !IsDue()) return std::nullopt;
  const SignHeader wanted = first->message->header();
  Batch batch = {{.fragment = wanted.fragment, .kind = wanted.kind}, {}, {}};
  ++answers_;
  for (Sender& sender : members_) {
    batch.verdicts.push_back(SignVerdict::kAbsent);
    if (!is(wanted.kind)(sender)) continue;
    const SignHeader header = sender.message->header();
    batch.header.round = std::max(batch.header.round, header.round);
    if (header.fragment != wanted.fragment) {
      sender.hurries_at = sender.received;  // so that its answer follows at once
      continue;
    }
    batch.header.wants_more |= header.wants_more;
    batch.verdicts.back() = SignVerdict::kIncluded;
    batch.included.push_back(std::move(sender.message));
    sender.answered_at = answers_;
    sender.awaited |= unites && sender.fast;
  }
  if (!unites && norm_limit_ > 0) Judge(batch);
  return batch;
}

void SignOwner::Judge(Batch& batch) {
  std::vector<float> norms;
  for (const auto& message : batch.included) norms.push_back(message->header().norm);
  if (std::vector sorted = norms; sorted.size() > 1) {
    std::ranges::sort(sorted);
    usual_norm_ = std::max<double>(usual_norm_, sorted[(sorted.size() - 1) / 2]);
  }
  const auto is_wild = [this](float norm) {
    return usual_norm_ > 0 && norm > norm_limit_ * usual_norm_;
  };
  auto norm = norms.begin();
  for (SignVerdict& verdict : batch.verdicts) {
    if (verdict == SignVerdict::kIncluded && is_wild(*norm++)) verdict = SignVerdict::kRefused;
  }
  std::erase_if(batch.included,
                [&](const auto& message) { return is_wild(message->header().norm); });
}

void SignOwner::Answer(const Batch& batch, int cpus, SignMessage& answer) {
  const BlockRange strip = strips_[batch.header.fragment];
  const size_t count = strip.end - strip.begin;
  const auto threads =
      static_cast<size_t>(SignOwnerThreads(static_cast<double>(count * kSignBlock), cpus));
  const auto part_of = [&](size_t thread) -> BlockRange {
    return {strip.begin + count * thread / threads, strip.begin + count * (thread + 1) / threads};
  };
  // Blocks vary in size, so a part's place is known only when those before it are written.
  std::deque<SignMessage> parts;
  std::vector<std::jthread> helpers;
  for (size_t thread = 1; thread < threads; ++thread) {
    const BlockRange range = part_of(thread);
    SignMessage* const part = &parts.emplace_back(SignMessage::CapacityFor(*layout_, range, 0));
    helpers.emplace_back([this, &batch, range, part] {
      SignMessage::Writer writer(*layout_, *part, {});
      AnswerPart(batch, range, writer);
    });
  }
  SignMessage::Writer writer(*layout_, answer, batch.header, batch.verdicts);
  AnswerPart(batch, part_of(0), writer);
  for (std::jthread& helper : helpers) helper.join();
  for (const SignMessage& part : parts) writer.Append(part);
  if (batch.header.kind == SignHeader::kUniting && batch.header.wants_more == 0)
    std::ranges::fill(blocks_[batch.header.fragment], OwnedBlock());
}

void SignOwner::AnswerPart(const Batch& batch, BlockRange part, SignMessage::Writer& writer) {
  const BlockRange strip = strips_[batch.header.fragment];
  std::vector<OwnedBlock>& blocks = blocks_[batch.header.fragment];
  std::vector<SignMessage::Reader> readers;
  for (const auto& message : batch.included)
    readers.emplace_back(*layout_, *message, 0).Skip({strip.begin, part.begin});
  // By all members, not by those included: the mean of the replicas then stays what it was.
  const float factor = 1 / static_cast<float>(batch.verdicts.size());
  const bool unites = batch.header.kind == SignHeader::kUniting;
  SignBlock signs = {};
  ExactBlock exact = {};
  for (size_t block = part.begin; block < part.end; ++block) {
    const BlockRef scratch(&signs, block < layout_->exact_blocks() ? &exact : nullptr);
    OwnedBlock& state = blocks[block - strip.begin];
    SignValues mean = {};
    size_t wide = 0;
    std::array<uint32_t, kSignBlock> marks = {};
    SignPlane pruned = {};
    for (SignMessage::Reader& reader : readers) {
      reader.Read(block, scratch);
      wide += IsWide(signs) ? 1 : 0;
      AddBlock(scratch, factor, mean);
      // Half suffice, since members that prune at different steps may mark in turns.
      ForEachIn(PrunedIn(scratch), [&](size_t i) {
        if (2 * size_t{++marks[i]} >= readers.size())
          pruned[i % kSignPlaneBytes] |= 1 << (i / kSignPlaneBytes);
      });
    }
    ForEachIn(pruned, [&](size_t i) { mean[i] = state.remainder[i] = 0; });
    AnswerBlock(mean, 2 * wide >= readers.size(), unites, state, scratch);
    MarkPruned(pruned, scratch);
    writer.Write(block, scratch);
  }
}

}  // namespace gg
