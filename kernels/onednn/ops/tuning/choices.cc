// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/tuning/choices.h"

#include <time.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "core/status.h"
#include "kernels/onednn/ops/moves.h"
#include "kernels/onednn/ops/tuning/trial_memory.h"

namespace gg::onednn {
namespace {

constexpr int kMaxRounds = 12;
// After so long, three rounds suffice.
constexpr double kEnoughSeconds = 0.12;
// The CPU time of a run this long hardly varies, so one round suffices.
constexpr double kSteadySeconds = 0.01;
// Who is so much slower than the best after the first round, and after later ones, is not asked again.
constexpr double kHopelessAtFirst = 3, kHopeless = 1.3;
// Longer than another process needs to time one thing, and well within a job's time to start; then it times for itself.
constexpr absl::Duration kPatience = absl::Seconds(15);

// What one thread computes takes it the same CPU time whoever else is on the machine; where threads wait for each other only the clock
// tells.
double Seconds(int threads) {
  timespec time = {};
  clock_gettime(threads == 1 ? CLOCK_THREAD_CPUTIME_ID : CLOCK_MONOTONIC, &time);
  return static_cast<double>(time.tv_sec) + 1e-9 * static_cast<double>(time.tv_nsec);
}

// On a device whose calls have finished when they return, a stream orders nothing.
class NoStream final : public Stream {
 public:
  absl::Status Synchronize() override { return absl::OkStatus(); }
};

using Contender = std::unique_ptr<KernelTrial>;

absl::StatusOr<Contender> MakeContender(const Context& context, const Request& request, Part part,
                                        const KernelMaker& maker, TrialMemory& memory) {
  try {
    GG_ASSIGN_OR_RETURN(auto kernel, maker());
    memory.Next();
    return KernelTrial::Make(
        std::move(kernel), request.kernel, part, [&](size_t bytes) { return memory.Lend(bytes); },
        [&](const TensorDesc& from, const TensorDesc& to) {
          return MakeReorder(context, from, to);
        });
  } catch (const dnnl::error& error) {
    return FromException(request.kernel.op->kind(), error);
  }
}

struct Entry {
  size_t index;
  Contender contender;
  double least = std::numeric_limits<double>::infinity();
};

}  // namespace

std::optional<size_t> Choices::Known(const std::string& key, size_t ways) {
  {
    MutexLock lock(&mu_);
    if (const auto found = known_.find(key); found != known_.end()) return found->second;
    if (file_ == nullptr || distrusted_) return std::nullopt;
  }
  const std::optional<size_t> kept = file_->Find(key);
  if (!kept.has_value() || *kept >= ways) return std::nullopt;
  MutexLock lock(&mu_);
  known_.emplace(key, *kept);
  untried_ = true;
  return kept;
}

bool Choices::Blames(bool made) {
  MutexLock lock(&mu_);
  if (!std::exchange(untried_, false) || made) return false;
  known_.clear();
  distrusted_ = true;
  return true;
}

std::optional<size_t> Choices::OfAnotherBatch(const std::string& any_batch) {
  MutexLock lock(&mu_);
  const auto found = of_any_batch_.find(any_batch);
  return found == of_any_batch_.end() ? std::nullopt : std::optional(found->second);
}

absl::StatusOr<size_t> Choices::Fastest(const Context& context, const ChoiceKey& key,
                                        const Request& request, Part part,
                                        absl::Span<const KernelMaker> makers) {
  const std::string any_batch = absl::StrCat(key.any_batch, ", one of ", makers.size());
  if (request.kernel.is_urgent && !Known(key.exact, makers.size()).has_value()) {
    if (const std::optional<size_t> other = OfAnotherBatch(any_batch)) {
      TrialMemory memory;
      if (MakeContender(context, request, part, makers[*other], memory).ok()) return *other;
    }
  }
  GG_ASSIGN_OR_RETURN(const size_t fastest, Timed(context, key.exact, request, part, makers));
  MutexLock lock(&mu_);
  of_any_batch_[any_batch] = fastest;
  return fastest;
}

absl::StatusOr<size_t> Choices::Timed(const Context& context, const std::string& key,
                                      const Request& request, Part part,
                                      absl::Span<const KernelMaker> makers) {
  if (const auto known = Known(key, makers.size()); known.has_value()) return *known;
  NoStream stream;
  TrialMemory memory;
  std::vector<Entry> entries;
  absl::Status first = absl::OkStatus();
  for (size_t i = 0; i < makers.size(); ++i) {
    auto contender = MakeContender(context, request, part, makers[i], memory);
    absl::Status status = contender.status();
    if (status.ok()) status = (*contender)->Run(stream);  // also the run that warms up
    if (status.ok()) {
      entries.push_back({i, *std::move(contender)});
      if (deterministic_) break;
    } else if (first.ok()) {
      first = status;
    }
  }
  if (entries.empty()) return first;
  MutexLock alone(&timing_);
  // Processes of a host that begin together take turns too, and what the first finds out holds for all.
  const bool locked = file_ != nullptr && entries.size() > 1 && file_->Lock(kPatience).ok();
  const auto unlock = absl::MakeCleanup([&] {
    if (locked) file_->Unlock();
  });
  if (locked) {
    if (const auto known = Known(key, makers.size()); known.has_value()) return *known;
  }
  const double begin = Seconds(context.threads);
  for (int round = 0; entries.size() > 1 && round < kMaxRounds; ++round) {
    double best = std::numeric_limits<double>::infinity();
    for (Entry& entry : entries) {
      const double start = Seconds(context.threads);
      GG_RETURN_IF_ERROR(entry.contender->Run(stream));
      entry.least = std::min(entry.least, Seconds(context.threads) - start);
      best = std::min(best, entry.least);
    }
    const double most = best * (round == 0 ? kHopelessAtFirst : kHopeless);
    std::erase_if(entries, [&](const Entry& entry) { return entry.least > most; });
    if (context.threads == 1 && best > kSteadySeconds) break;
    if (round > 1 && Seconds(context.threads) - begin > kEnoughSeconds) break;
  }
  const auto winner =
      std::min_element(entries.begin(), entries.end(),
                       [](const auto& a, const auto& b) { return a.least < b.least; });
  Remember(key, winner->index);
  if (locked) file_->Add(key, winner->index);
  return winner->index;
}

void Choices::Remember(const std::string& key, size_t choice) {
  MutexLock lock(&mu_);
  known_.emplace(key, choice);
}

absl::StatusOr<Ways> FastestWays(const Environment& env, const ChoiceKey& key,
                                 const Request& request, size_t count,
                                 absl::FunctionRef<PreparedKernel(const Ways&)> build) {
  const auto best = [&](absl::string_view pass, Part part, std::optional<size_t> Ways::*way_of) {
    std::vector<KernelMaker> makers;
    for (size_t way = 0; way < count; ++way) {
      makers.push_back([build, way_of, way] {
        Ways ways;
        ways.*way_of = way;
        return build(ways);
      });
    }
    return env.choices.Fastest(env.context, key.With(absl::StrCat(", ", pass)), request, part,
                               makers);
  };
  Ways ways;
  GG_ASSIGN_OR_RETURN(ways.forward,
                      best("forward", {.data = false, .parameters = false}, &Ways::forward));
  if (!request.kernel.training) return ways;
  GG_ASSIGN_OR_RETURN(ways.parameters,
                      best("parameters", {.forward = false, .data = false}, &Ways::parameters));
  if (!WantsGradient(request.kernel, 0)) return ways;
  GG_ASSIGN_OR_RETURN(ways.data,
                      best("data", {.forward = false, .parameters = false}, &Ways::data));
  return ways;
}

ChoiceKey KeyOf(const KernelRequest& request) {
  ChoiceKey key = ChoiceKey().With(absl::StrCat(request.op->kind(), " ", request.op->Text(), ";"));
  if (request.activation != nullptr) {
    key = key.With(
        absl::StrCat(" ", request.activation->kind(), " ", request.activation->Text(), ";"));
  }
  for (size_t i = 0; i < request.inputs.size(); ++i) {
    const TensorDesc& input = request.inputs[i];
    absl::StrAppend(&key.exact, " ", input.Text());
    absl::StrAppend(&key.any_batch, " ",
                    absl::StrJoin(absl::MakeConstSpan(input.shape).subspan(1), "x"));
    key = key.With(WantsGradient(request, i) ? ";" : " (fixed);");
  }
  return key.With(
      absl::StrCat(" ", ToString(request.precision), request.training ? "" : ", inference"));
}

}  // namespace gg::onednn
