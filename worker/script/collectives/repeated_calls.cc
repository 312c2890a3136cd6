// SPDX-License-Identifier: Apache-2.0
#include "worker/script/collectives/repeated_calls.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/status.h"

namespace gg {
namespace {

// Where one member's script is. It travels as JSON.
struct Caller {
  enum class Waits : uint8_t { kForOther, kForStep, kForValues, kForMean };

  Waits waits = Waits::kForOther;
  // These are as in CallHistory.
  uint64_t calls = 0;
  nlohmann::json step = nullptr;
  bool has_ended_epoch = false;
  int64_t highest_step = -1;
  bool holds_mean = false;
  nlohmann::json sizes = nullptr;  // Of CallHistory::gathered, if there is one.

  bool has_begun() const { return !step.is_null(); }
  bool is_in_call() const { return waits == Waits::kForValues || waits == Waits::kForMean; }
  uint64_t Number(const char* key) const { return has_begun() ? step.value(key, uint64_t{0}) : 0; }
  // Grows as a script runs.
  auto place() const {
    return std::tuple(Number("view"), Number("epoch"), has_ended_epoch, Number("step"));
  }
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Caller, waits, calls, step, has_ended_epoch, highest_step,
                                   holds_mean, sizes)

// All members take part in every meeting, and decide alike from the states of all.
class CallCompletion {
 public:
  explicit CallCompletion(ScriptView& shared) : shared_(shared) {}

  absl::Status Run() {
    for (;;) {
      GG_RETURN_IF_ERROR(ShareStates());
      if (const Caller* const first = FirstInCall()) {
        const auto is_behind = [first](const Caller& each) {
          return each.waits == Caller::Waits::kForStep && each.has_begun() &&
                 each.calls == first->calls && each.place() < first->place();
        };
        if (std::ranges::none_of(all_, is_behind)) {
          GG_RETURN_IF_ERROR(Complete(*first));
        } else if (is_behind(own())) {
          GG_RETURN_IF_ERROR(LeadTo(*first));
        }
        continue;
      }
      // A joining worker begins in the next epoch, and would miss the calls that precede it.
      const bool has_joiner = !std::ranges::all_of(all_, &Caller::has_begun);
      const uint64_t next_epoch = has_joiner ? FirstEpochWithSamples() : 0;
      const auto is_due = [next_epoch](const Caller& each) {
        return each.waits == Caller::Waits::kForStep && each.has_begun() && !each.has_ended_epoch &&
               each.Number("epoch") < next_epoch;
      };
      if (std::ranges::none_of(all_, is_due)) break;
      if (is_due(own())) GG_RETURN_IF_ERROR(EndEpoch());
    }
    history_.gathered.reset();
    for (const Caller& each : all_) {
      history_.calls = std::max(history_.calls, each.calls);
      history_.highest_step = std::max(history_.highest_step, each.highest_step);
    }
    return absl::OkStatus();
  }

 private:
  const Caller& own() const { return all_[static_cast<size_t>(shared_.view.rank)]; }

  absl::StatusOr<std::vector<std::string>> Share(std::string own) {
    if (shared_.alone()) return std::vector{std::move(own)};
    // The others wait while a script evaluates.
    return shared_.meetings->GatherAtOnce(std::move(own), shared_.step_timeout());
  }

  Caller::Waits WhatScriptAwaits() const {
    using enum Caller::Waits;
    if (script_.in_repeated_call())
      return script_.parked_in(ScriptRequest::kGather) ? kForValues : kForMean;
    const bool continues = !script_.finishing() && !script_.request().keys.contains("leaving");
    return script_.parked_in(ScriptRequest::kNext) && continues ? kForStep : kForOther;
  }

  absl::Status ShareStates() {
    const nlohmann::json own =
        Caller{.waits = WhatScriptAwaits(),
               .calls = history_.calls,
               .step = history_.step,
               .has_ended_epoch = history_.has_ended_epoch,
               .highest_step = history_.highest_step,
               .holds_mean = history_.holds_mean,
               .sizes = history_.gathered.has_value() ? history_.gathered->keys["sizes"]
                                                      : nlohmann::json()};
    GG_ASSIGN_OR_RETURN(const std::vector<std::string> parts, Share(own.dump()));
    all_.clear();
    for (const std::string& part : parts) {
      try {
        all_.push_back(nlohmann::json::parse(part).get<Caller>());
        std::ignore = all_.back().place();
      } catch (const nlohmann::json::exception& error) {
        return absl::DataLossError(absl::StrCat("a member's state is corrupt: ", error.what()));
      }
    }
    return absl::OkStatus();
  }

  // Returns the furthest of the members that are in the earliest call, or null.
  const Caller* FirstInCall() const {
    const Caller* first = nullptr;
    for (const Caller& each : all_) {
      if (!each.is_in_call()) continue;
      if (first == nullptr || each.calls < first->calls ||
          (each.calls == first->calls && each.place() > first->place())) {
        first = &each;
      }
    }
    return first;
  }

  // Returns 0 if the script has no epochs that end by themselves, or if no epoch has samples left.
  uint64_t FirstEpochWithSamples() const {
    const ScriptDeclaration& declared = shared_.declared;
    if (declared.rounds || declared.steps > 0) return 0;
    const Standing& standing = *shared_.view.standing;
    for (uint64_t epoch = standing.epoch; epoch < declared.epochs; ++epoch) {
      const auto read = standing.read.find(epoch);
      if (read == standing.read.end() || read->second.count() < declared.SamplesOf(epoch))
        return epoch;
    }
    return 0;
  }

  absl::Status LeadTo(const Caller& first) {
    const bool is_in_epoch = own().Number("epoch") == first.Number("epoch");
    const bool ends = first.has_ended_epoch && is_in_epoch && !own().has_ended_epoch;
    history_.NoteStep(first.step);
    if (ends) return EndEpoch();
    shared_.history.in_round = true;
    ScriptFrame step{"step", first.step};
    step.keys["mixes"] = false;
    step.keys["fresh"] = shared_.view.exchange.fresh_workers > 0 && !shared_.alone();
    step.keys["deal"] = shared_.declared.steps == 0;
    // The caller's part may be too large for this machine. The view before has had this one.
    const uint64_t batch = own().Number("batch_size");
    step.keys["batch_size"] = batch;
    if (shared_.declared.steps == 0) step.blob = ShardFrom(first, batch);
    return Answer(std::move(step));
  }

  // Returns this member's share of the epoch from the step of `first` on, and at least a batch.
  std::string ShardFrom(const Caller& first, uint64_t batch) const {
    const auto [rank, size] = RankAndSize();
    const auto samples = static_cast<uint64_t>(shared_.declared.SamplesOf(first.Number("epoch")));
    const uint64_t read = samples - std::min(samples, first.Number("left"));
    const uint64_t count = std::max(batch, (samples - read + size - 1) / size);
    std::string bytes(count * sizeof(SampleId), '\0');
    auto* at = reinterpret_cast<uint8_t*>(bytes.data());
    for (uint64_t i = 0; i < count; ++i)
      PutLittleEndian(at, (read + i * size + rank) % samples, sizeof(SampleId));
    return bytes;
  }

  absl::Status EndEpoch() {
    history_.has_ended_epoch = true;
    return Answer({"epoch_end", {{"epoch", own().Number("epoch")}}});
  }

  absl::Status Complete(const Caller& first) {
    std::vector<Rank> callers;
    for (Rank rank = 0; rank < shared_.view.size; ++rank) {
      const Caller& each = all_[static_cast<size_t>(rank)];
      if (each.waits == first.waits && each.calls == first.calls) callers.push_back(rank);
    }
    return first.waits == Caller::Waits::kForValues ? Gather(first.calls + 1, callers)
                                                    : Average(first.calls + 1, callers);
  }

  // Whether others have left call `number` behind, as when the callers were cut off from them.
  bool IsLate(uint64_t number) const {
    return std::ranges::any_of(all_, [number](const Caller& each) { return each.calls >= number; });
  }

  absl::Status Gather(uint64_t number, const std::vector<Rank>& callers) {
    const bool is_caller = std::ranges::contains(callers, shared_.view.rank);
    const auto keeper = std::ranges::find_if(all_, [number](const Caller& each) {
      return each.calls == number && !each.sizes.is_null();
    });
    const bool is_kept = keeper != all_.end();
    std::string part;
    if (is_kept && &*keeper == &own() && history_.gathered.has_value()) {
      part = history_.gathered->blob;
    } else if (!is_kept && is_caller) {
      part = script_.request().blob;
    }
    GG_ASSIGN_OR_RETURN(std::vector<std::string> parts, Share(std::move(part)));
    if (!is_caller) return absl::OkStatus();
    ScriptFrame answer{"gathered"};
    if (is_kept) {
      answer.keys["sizes"] = keeper->sizes;
      answer.blob = std::move(parts[static_cast<size_t>(keeper - all_.begin())]);
    } else {
      std::vector<std::string> values;
      values.reserve(callers.size());
      for (const Rank rank : callers) values.push_back(std::move(parts[static_cast<size_t>(rank)]));
      answer = GatheredAnswer(values, shared_.view.rank);
      answer.keys["late"] = IsLate(number);
    }
    history_.NoteCall(answer);
    return Answer(std::move(answer));
  }

  // A script leaves its call only once all hold the mean. So if one lacks it, all are still here.
  absl::Status Average(uint64_t number, const std::vector<Rank>& callers) {
    const bool is_caller = std::ranges::contains(callers, shared_.view.rank);
    const bool all_hold_mean = std::ranges::all_of(
        callers, [this](Rank rank) { return all_[static_cast<size_t>(rank)].holds_mean; });
    ScriptFrame answer{"ok", {{"kept", all_hold_mean}, {"late", !all_hold_mean && IsLate(number)}}};
    if (!all_hold_mean && callers.size() > 1) {
      absl::Status met = shared_.meetings->AverageAmong(
          callers, *shared_.parts.device, *shared_.parts.arena, shared_.step_timeout());
      if (is_caller) history_.holds_mean = met.ok();
      if (!met.ok() && !shared_.meetings->IsInterruption(met)) {
        answer = AloneAnswer(met.message());
        met = absl::OkStatus();
      }
      if (met.ok()) met = ShareUnmixed(callers.front(), is_caller);
      if (!met.ok() && is_caller) GG_RETURN_IF_ERROR(script_.AskAgain(shared_.context.may_finish));
      GG_RETURN_IF_ERROR(met);
    }
    if (!is_caller) return absl::OkStatus();
    history_.NoteCall(answer);
    return Answer(std::move(answer));
  }

  absl::Status ShareUnmixed(Rank source, bool takes) {
    constexpr char kWhat[] = "unmixed";
    std::string own;
    if (shared_.view.rank == source) {
      GG_ASSIGN_OR_RETURN(own, script_.GetState(kWhat));
    }
    GG_ASSIGN_OR_RETURN(std::vector<std::string> parts, Share(std::move(own)));
    if (!takes || shared_.view.rank == source) return absl::OkStatus();
    return script_.SetState(kWhat, std::move(parts[static_cast<size_t>(source)]));
  }

  // Counts only the members that can take part, since a script may divide its evaluation by these.
  std::pair<uint64_t, uint64_t> RankAndSize() const {
    return {
        std::ranges::count_if(all_.begin(), all_.begin() + shared_.view.rank, &Caller::has_begun),
        std::ranges::count_if(all_, &Caller::has_begun)};
  }

  // Answers the script, and runs it up to its next call or the end of its step.
  absl::Status Answer(ScriptFrame answer) {
    const auto [rank, size] = RankAndSize();
    answer.keys["rank"] = rank;
    answer.keys["size"] = size;
    for (;;) {
      GG_RETURN_IF_ERROR(script_.Answer(answer));
      GG_RETURN_IF_ERROR(script_.Await(shared_.context.may_finish));
      for (std::string& text : script_.TakeWarnings()) shared_.Warn(std::move(text));
      using enum ScriptRequest;
      if (script_.in_repeated_call() || script_.parked_in(kNext) || script_.parked_in(kFinish))
        return absl::OkStatus();
      if (script_.parked_in(kMix)) {
        answer = {"ok"};
      } else if (script_.parked_in(kUpdate) || script_.parked_in(kBucket)) {
        answer = {"abandoned"};
      } else {
        answer = AloneAnswer("the job has changed its members or its tuning");
      }
    }
  }

  ScriptView& shared_;
  ScriptSession& script_ = shared_.script;
  CallHistory& history_ = shared_.history.of_calls;
  std::vector<Caller> all_;  // By rank, as last shared.
};

}  // namespace

absl::Status CompleteInterruptedCalls(ScriptView& shared) {
  return CallCompletion(shared).Run();
}

}  // namespace gg
