// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/owner.h"

#include <algorithm>
#include <array>
#include <deque>
#include <limits>
#include <thread>
#include <utility>

#include "core/spec/exchange/sign_owner.h"

namespace gg {

SignOwner::SignOwner(std::shared_ptr<const SignLayout> layout, std::vector<BlockRange> strips,
                     const std::vector<SignSender>& senders, float factor, double norm_limit,
                     double model_norm)
    : layout_(std::move(layout)),
      strips_(std::move(strips)),
      factor_(factor),
      norm_limit_(norm_limit),
      usual_norm_(model_norm) {
  for (const SignSender role : senders)
    members_.push_back({.role = role, .awaited = role.members > 0});
  for (const BlockRange strip : strips_) blocks_.emplace_back(strip.end - strip.begin);
}

void SignOwner::Receive(Rank from, std::shared_ptr<const SignMessage> message) {
  Sender& sender = members_[from];
  sender.message = std::move(message);
  ++sender.received;
  // A member that was left out must keep pace for a step, or each of its steps would cost a deadline.
  sender.awaited |= answers_ <= sender.answered_at + 1;
}

bool SignOwner::IsHurried() const {
  return std::ranges::any_of(members_, [this](const Sender& sender) {
    const bool waits = sender.message != nullptr || sender.answered_at == answers_;
    return waits && sender.received > 0 && sender.hurries_at == sender.received;
  });
}

bool SignOwner::IsDue() {
  const auto hurries = [](const Sender& sender) {
    return sender.message != nullptr && sender.hurries_at == sender.received;
  };
  if (std::ranges::any_of(members_, hurries)) {
    for (Sender& sender : members_)
      sender.awaited = sender.message != nullptr && (sender.awaited || hurries(sender));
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
  const bool unites = std::ranges::all_of(members_, [&](const Sender& sender) {
    return sender.role.members == 0 || is(SignHeader::kUniting)(sender);
  });
  const auto first =
      std::ranges::find_if(members_, is(unites ? SignHeader::kUniting : SignHeader::kTraining));
  if (first == members_.end() || !IsDue()) return std::nullopt;
  const SignHeader wanted = first->message->header();
  Batch batch = {{.fragment = wanted.fragment, .kind = wanted.kind}, {}, {}};
  ++answers_;
  batch.verdicts.assign(members_.size(), SignVerdict::kAbsent);
  for (Rank from = 0; from < std::ssize(members_); ++from) {
    Sender& sender = members_[from];
    if (!is(wanted.kind)(sender)) continue;
    const SignHeader header = sender.message->header();
    batch.header.round = std::max(batch.header.round, header.round);
    if (header.fragment != wanted.fragment) {
      sender.hurries_at = sender.received;  // so that its answer follows at once
      continue;
    }
    batch.header.wants_more |= header.wants_more;
    batch.senders.push_back(from);
    sender.answered_at = answers_;
    sender.awaited |= unites;
  }
  const double max_norm = MaxNorm(batch);
  for (const Rank from : batch.senders) Take(from, max_norm, batch);
  return batch;
}

double SignOwner::MaxNorm(const Batch& batch) {
  constexpr double kAny = std::numeric_limits<double>::infinity();
  if (batch.header.kind == SignHeader::kUniting || norm_limit_ <= 0) return kAny;
  std::vector<float> norms;
  for (const Rank from : batch.senders) norms.push_back(members_[from].message->header().norm);
  std::ranges::sort(norms);
  if (norms.size() > 1) usual_norm_ = std::max<double>(usual_norm_, norms[(norms.size() - 1) / 2]);
  return usual_norm_ > 0 ? norm_limit_ * usual_norm_ : kAny;
}

void SignOwner::Take(Rank from, double max_norm, Batch& batch) {
  Term term = {.message = std::move(members_[from].message)};
  const float norm = term.message->header().norm;
  const bool is_wild = norm > max_norm;
  if (members_[from].role.is_gateway()) {
    term.verdicts = members_.size();
    term.members = 0;
    for (Rank member = 0; member < std::ssize(members_); ++member) {
      const SignVerdict verdict = term.message->verdict(member);
      if (verdict == SignVerdict::kAbsent) continue;
      batch.verdicts[member] = is_wild ? SignVerdict::kRefused : verdict;
      term.members += verdict == SignVerdict::kIncluded ? 1 : 0;
    }
  } else {
    batch.verdicts[from] = is_wild ? SignVerdict::kRefused : SignVerdict::kIncluded;
  }
  if (is_wild) return;
  batch.header.norm = std::max(batch.header.norm, norm);
  batch.included.push_back(std::move(term));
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
  size_t members = 0;
  for (const Term& term : batch.included) {
    readers.emplace_back(*layout_, *term.message, term.verdicts).Skip({strip.begin, part.begin});
    members += term.members;
  }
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
    for (size_t term = 0; term < readers.size(); ++term) {
      const auto votes = static_cast<uint32_t>(batch.included[term].members);
      readers[term].Read(block, scratch);
      wide += IsWide(signs) ? votes : 0;
      AddBlock(scratch, factor_, mean);
      // Half suffice, since members that prune at different steps may mark in turns.
      ForEachIn(PrunedIn(scratch), [&](size_t i) {
        marks[i] += votes;
        if (2 * size_t{marks[i]} >= members)
          pruned[i % kSignPlaneBytes] |= 1 << (i / kSignPlaneBytes);
      });
    }
    ForEachIn(pruned, [&](size_t i) { mean[i] = state.remainder[i] = 0; });
    AnswerBlock(mean, 2 * wide >= members, unites, state, scratch);
    MarkPruned(pruned, scratch);
    writer.Write(block, scratch);
  }
}

}  // namespace gg
