// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/standing.h"

#include <algorithm>
#include <cassert>
#include <initializer_list>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/status.h"

namespace gg {
namespace {

// On the wire: epoch, updates and checkpoints; a byte of flags; for each of kViewsKnown views its number, kNever where there is none, and
// what was learnt by its end; for each rank its batch size, the view that it comes from, what it has learnt, and a byte whether it has the
// model; for each epoch its set. Numbers are little-endian, of 64 bits.
constexpr int kNumberBytes = 8;
constexpr size_t kHeadBytes = 3 * kNumberBytes + 1 + Standing::kViewsKnown * 3 * kNumberBytes;
constexpr uint8_t kBrokenOff = 1, kWriting = 2;
constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();
constexpr size_t kMemberBytes = 4 * kNumberBytes + 1;
constexpr uint64_t kMostBatch = uint64_t{1} << 40;

Learnt Least(const Learnt& a, const Learnt& b) {
  return {std::min(a.own, b.own), std::min(a.group, b.group)};
}

double Since(uint64_t before, uint64_t now) {
  return static_cast<double>(now - std::min(now, before));
}

}  // namespace

Standing Standing::OfNewcomer(int64_t batch_size) {
  return {.epoch = kNoEpoch, .has_model = {false}, .batches = {batch_size}, .updates = kNotKnown};
}

Standing Standing::At(Rank rank, int size) const {
  assert(has_model.size() == 1 && batches.size() == 1);
  Standing placed = *this;
  placed.closed = 0;
  placed.has_model.assign(static_cast<size_t>(size), false);
  placed.batches.assign(static_cast<size_t>(size), 0);
  placed.from.assign(static_cast<size_t>(size), 0);
  placed.learnt.assign(static_cast<size_t>(size), Learnt());
  placed.has_model[static_cast<size_t>(rank)] = has_model.front();
  placed.batches[static_cast<size_t>(rank)] = batches.front();
  placed.from[static_cast<size_t>(rank)] = from.front();
  placed.learnt[static_cast<size_t>(rank)] = learnt.front();
  return placed;
}

void Standing::Merge(const Standing& other) {
  assert(has_model.size() == other.has_model.size() && batches.size() == other.batches.size());
  epoch = std::min(epoch, other.epoch);
  for (const auto& [of, samples] : other.read) {
    const auto [mine, inserted] = read.try_emplace(of, samples);
    if (!inserted) mine->second.Merge(samples);
  }
  for (size_t r = 0; r < has_model.size(); ++r) {
    has_model[r] = has_model[r] || other.has_model[r];
    batches[r] = std::max(batches[r], other.batches[r]);
    from[r] = std::max(from[r], other.from[r]);
    learnt[r].own = std::max(learnt[r].own, other.learnt[r].own);
    learnt[r].group = std::max(learnt[r].group, other.learnt[r].group);
  }
  updates = std::min(updates, other.updates);
  checkpoints = std::max(checkpoints, other.checkpoints);
  broken_off = broken_off || other.broken_off;
  writing = writing || other.writing;
  for (const auto& [view, by_then] : other.left) {
    const auto [mine, inserted] = left.try_emplace(view, by_then);
    if (!inserted) mine->second = Least(mine->second, by_then);
  }
  ForgetOldViews();
}

void Standing::ForgetOldViews() {
  while (left.size() > kViewsKnown) left.erase(left.begin());
}

void Standing::GoOnWith(const Standing& all) {
  epoch = closed = all.epoch;
  std::erase_if(read, [&](const auto& of_epoch) { return of_epoch.first < all.epoch; });
  has_model = {true};
  updates = all.updates;
  checkpoints = all.checkpoints;
  broken_off = writing = false;
  learnt = {all.LearntByAll()};
  left = all.left;
  from = {0};
}

void Standing::Learn(uint64_t samples, double others) {
  learnt.front().own += samples;
  learnt.front().group += samples + static_cast<uint64_t>(others * static_cast<double>(samples));
}

void Standing::Leave(uint64_t view) {
  if (from.front() != 0) return;
  from = {view};
  left[view] = learnt.front();
  ForgetOldViews();
}

std::optional<Learnt> Standing::PartedAt() const {
  uint64_t oldest = kNever, newest = 0;
  for (size_t r = 0; r < from.size(); ++r) {
    if (!has_model[r] || from[r] == 0) continue;
    oldest = std::min(oldest, from[r]);
    newest = std::max(newest, from[r]);
  }
  if (oldest >= newest) return std::nullopt;
  // Who went on without the others has left the view in which they stayed. When that is too long ago, the first one known after it.
  Learnt parted = {kNever, kNever};
  for (auto view = left.lower_bound(oldest); view != left.end(); ++view) {
    parted = Least(parted, view->second);
  }
  return parted;
}

std::vector<double> Standing::SamplesSinceParting() const {
  const Learnt parted = PartedAt().value_or(Learnt());
  struct Group {
    double read = 0, there = 0;
  };
  std::map<uint64_t, Group> groups;  // by the view that they come from
  for (size_t r = 0; r < from.size(); ++r) {
    if (!has_model[r]) continue;
    Group& group = groups[from[r]];
    group.read += Since(parted.group, learnt[r].group);
    ++group.there;
  }
  std::vector<double> samples(from.size());
  for (size_t r = 0; r < from.size(); ++r) {
    if (!has_model[r]) continue;
    // Each of them says what the whole group has read.
    const Group& group = groups[from[r]];
    samples[r] = std::max(Since(parted.own, learnt[r].own), group.read / group.there / group.there);
  }
  return samples;
}

double Standing::SamplesSinceParting(Rank rank) const {
  return SamplesSinceParting()[static_cast<size_t>(rank)];
}

Learnt Standing::LearntByAll() const {
  const std::optional<Learnt> parted = PartedAt();
  const std::vector<double> since = parted ? SamplesSinceParting() : std::vector<double>();
  double own = 0, group = 0, there = 0;
  for (size_t r = 0; r < learnt.size(); ++r) {
    if (!has_model[r]) continue;
    ++there;
    own += parted ? since[r] : static_cast<double>(learnt[r].own);
    group += static_cast<double>(learnt[r].group);
  }
  if (there == 0) return {};
  const auto mean = static_cast<uint64_t>(own / there);
  if (!parted) return {mean, static_cast<uint64_t>(group / there)};
  return {parted->own + mean, parted->group + static_cast<uint64_t>(own)};
}

void Standing::CloseEpochs() {
  for (auto of = read.find(epoch); of != read.end() && of->second.count() == of->second.total();
       of = read.find(epoch)) {
    read.erase(of);
    ++epoch;
  }
}

uint64_t Standing::SamplesRead(int64_t total) const {
  uint64_t samples = epoch * static_cast<uint64_t>(total);
  for (const auto& [of, some] : read) {
    if (of >= epoch) samples += static_cast<uint64_t>(some.count());
  }
  return samples;
}

absl::Status Standing::CheckFor(int size) const {
  const auto members = static_cast<size_t>(size);
  if (batches.size() != members || has_model.size() != members) {
    return absl::InvalidArgumentError(
        absl::StrCat("the progress of ", batches.size(), " workers in a view of ", size));
  }
  if (std::find(has_model.begin(), has_model.end(), true) == has_model.end()) {
    return absl::FailedPreconditionError("no remaining worker has the model: run the job again");
  }
  return absl::OkStatus();
}

size_t StandingForm::bytes() const {
  return kHeadBytes + static_cast<size_t>(size) * kMemberBytes +
         static_cast<size_t>(epochs) * SampleSet::WireBytes(samples);
}

void WriteStanding(const Standing& standing, const StandingForm& form, absl::Span<uint8_t> to) {
  assert(to.size() == form.bytes());
  uint8_t* at = to.data();
  const auto put = [&at](std::initializer_list<uint64_t> numbers) {
    for (const uint64_t number : numbers) PutLittleEndian(at, number, kNumberBytes);
  };
  put({standing.epoch, standing.updates, standing.checkpoints});
  *at++ = static_cast<uint8_t>((standing.broken_off ? kBrokenOff : 0) |
                               (standing.writing ? kWriting : 0));
  for (const auto& [view, learnt] : standing.left) put({view, learnt.own, learnt.group});
  for (size_t i = standing.left.size(); i < Standing::kViewsKnown; ++i) put({kNever, 0, 0});
  for (size_t r = 0; r < static_cast<size_t>(form.size); ++r) {
    put({static_cast<uint64_t>(standing.batches[r]), standing.from[r], standing.learnt[r].own,
         standing.learnt[r].group});
    *at++ = standing.has_model[r] ? 1 : 0;
  }
  const size_t set_bytes = SampleSet::WireBytes(form.samples);
  for (uint64_t i = 0; i < form.epochs; ++i, at += set_bytes) {
    const auto found = standing.read.find(form.first_epoch + i);
    if (found == standing.read.end()) {
      std::fill_n(at, set_bytes, uint8_t{0});
    } else {
      found->second.Write(absl::MakeSpan(at, set_bytes));
    }
  }
}

absl::StatusOr<Standing> ReadStanding(const StandingForm& form, absl::Span<const uint8_t> from) {
  const auto wrong = [](absl::string_view what) {
    return absl::InvalidArgumentError(absl::StrCat("a worker's progress report: ", what));
  };
  if (from.size() != form.bytes()) return wrong("its length does not match this rendezvous");
  const uint8_t* at = from.data();
  Standing standing;
  const auto next = [&at] { return TakeLittleEndian(at, kNumberBytes); };
  standing.epoch = next();
  const uint64_t end = form.first_epoch + form.epochs;
  if (standing.epoch != Standing::kNoEpoch &&
      (standing.epoch < form.first_epoch || standing.epoch > end)) {
    return wrong("its epoch does not match this rendezvous");
  }
  standing.updates = next();
  standing.checkpoints = next();
  const uint8_t flags = *at++;
  if (flags > (kBrokenOff | kWriting)) return wrong("a flag is unknown");
  standing.broken_off = (flags & kBrokenOff) != 0;
  standing.writing = (flags & kWriting) != 0;
  for (size_t i = 0; i < Standing::kViewsKnown; ++i) {
    const uint64_t view = next();
    const Learnt learnt = {next(), next()};
    if (view != kNever) standing.left[view] = learnt;
  }
  standing.from.clear();
  standing.learnt.clear();
  for (int r = 0; r < form.size; ++r) {
    const uint64_t batch = next();
    if (batch > kMostBatch) return wrong("a batch size is out of bounds");
    standing.from.push_back(next());
    standing.learnt.push_back({next(), next()});
    const uint8_t has_model = *at++;
    if (has_model > 1) return wrong("a flag is neither 0 nor 1");
    standing.batches.push_back(static_cast<int64_t>(batch));
    standing.has_model.push_back(has_model == 1);
  }
  const size_t set_bytes = SampleSet::WireBytes(form.samples);
  for (uint64_t i = 0; i < form.epochs; ++i, at += set_bytes) {
    GG_ASSIGN_OR_RETURN(SampleSet samples,
                        SampleSet::Read(form.samples, absl::MakeConstSpan(at, set_bytes)));
    if (samples.count() > 0) standing.read.emplace(form.first_epoch + i, std::move(samples));
  }
  return standing;
}

}  // namespace gg
