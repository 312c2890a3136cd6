// SPDX-License-Identifier: Apache-2.0
#include "worker/script/samples/epoch_deal.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "core/apportion.h"

namespace gg {
namespace {

// In a short step too, where there are enough: batch norm cannot train on one.
constexpr int64_t kLeastPart = 2;

size_t CeilDivide(size_t count, size_t divisor) {
  return (count + divisor - 1) / divisor;
}

// The steps of `batch` positions after the last one of which anything is read.
size_t UntouchedSteps(size_t length, const std::vector<SampleId>& unread, size_t batch) {
  size_t touched = length;  // the position after the last that is read
  for (auto last = unread.rbegin(); last != unread.rend() && *last + size_t{1} == touched; ++last)
    --touched;
  return CeilDivide(length, batch) - CeilDivide(touched, batch);
}

std::vector<int64_t> Divide(int64_t total, const PartsOfStep& parts) {
  const int64_t ranks = std::ssize(parts.samples), unit = parts.whole_batch;
  const auto is_whole = [unit](int64_t samples) { return samples % unit == 0; };
  if (unit > 1 && is_whole(total) && total >= ranks * unit &&
      std::ranges::all_of(parts.samples, is_whole)) {
    std::vector<int64_t> counts = Apportion(total / unit, parts.samples);
    for (int64_t& count : counts) count *= unit;
    return counts;
  }
  return Apportion(total, parts.samples,
                   std::min({kLeastPart, std::ranges::min(parts.samples), total / ranks}));
}

std::vector<std::vector<size_t>> PlacesIn(size_t size, const std::vector<int64_t>& counts) {
  std::vector<std::vector<size_t>> places(counts.size());
  std::vector<size_t> given_up;
  for (size_t rank = 0; rank < counts.size(); ++rank) {
    for (size_t place = rank; place < size; place += counts.size())
      (std::ssize(places[rank]) < counts[rank] ? places[rank] : given_up).push_back(place);
  }
  auto next = given_up.begin();
  for (size_t rank = 0; rank < counts.size(); ++rank) {
    while (std::ssize(places[rank]) < counts[rank]) places[rank].push_back(*next++);
  }
  return places;
}

}  // namespace

EpochDeal::EpochDeal(int64_t length, const SampleSet* read, const PartsOfStep& parts)
    : unread_(static_cast<size_t>(length)) {
  const auto batch = static_cast<size_t>(std::reduce(parts.samples.begin(), parts.samples.end()));
  size_t owed = 0;
  if (read != nullptr) {
    positions_ = read->Missing();
    std::erase_if(positions_, [length](SampleId position) { return position >= length; });
    const size_t all = std::exchange(unread_, positions_.size());
    if (parts.is_global_batch && unread_ > 0) {
      const size_t steps =
          std::max(UntouchedSteps(all, positions_, batch), CeilDivide(unread_, 2 * batch));
      owed = unread_ - std::min(unread_, all - (CeilDivide(all, batch) - steps) * batch);
    }
  }
  const auto left = [this] { return unread_ - std::min(unread_, dealt_); };
  AddSteps(std::min(owed / batch, left() / (2 * batch)), 2 * batch, parts);
  owed -= steps_ * batch;
  if (owed > 0 && left() > batch) AddSteps(1, std::min(left(), batch + owed), parts);
  AddSteps(left() / batch, batch, parts);
  const size_t ranks = parts.samples.size();
  if (left() > 0) AddSteps(1, std::min(batch, CeilDivide(left(), ranks) * ranks), parts);
}

void EpochDeal::AddSteps(uint64_t steps, size_t size, const PartsOfStep& parts) {
  if (steps == 0) return;
  Run& run = runs_.emplace_back(steps_, steps, dealt_, size,
                                PlacesIn(size, Divide(static_cast<int64_t>(size), parts)));
  for (std::vector<size_t>& places : run.places)
    std::ranges::stable_partition(places, [&](size_t place) { return dealt_ + place < unread_; });
  steps_ += steps;
  dealt_ += steps * size;
}

EpochDeal::Step EpochDeal::StepOf(Rank rank, uint64_t step) const {
  for (const Run& run : runs_) {
    if (step >= run.first_step + run.steps) continue;
    return {.own = run.places[static_cast<size_t>(rank)].size(),
            .of_all = run.size,
            .left = dealt_ - run.first_index - (step - run.first_step) * run.size};
  }
  return {};
}

std::vector<SampleId> EpochDeal::Positions(Rank rank, uint64_t first, uint64_t end) const {
  return Collect(rank, first, end, dealt_);
}

std::vector<SampleId> EpochDeal::Distinct(Rank rank, uint64_t first, uint64_t end) const {
  return Collect(rank, first, end, unread_);
}

std::vector<SampleId> EpochDeal::Collect(Rank rank, uint64_t first, uint64_t end,
                                         size_t indices) const {
  std::vector<SampleId> found;
  for (const Run& run : runs_) {
    const uint64_t until = std::min(end, run.first_step + run.steps);
    for (uint64_t step = std::max(first, run.first_step); step < until; ++step) {
      for (const size_t place : run.places[static_cast<size_t>(rank)]) {
        const size_t index = run.first_index + (step - run.first_step) * run.size + place;
        if (index >= indices) break;
        found.push_back(positions_.empty() ? static_cast<SampleId>(index % unread_)
                                           : positions_[index % unread_]);
      }
    }
  }
  return found;
}

}  // namespace gg
