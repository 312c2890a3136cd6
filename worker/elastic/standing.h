// SPDX-License-Identifier: Apache-2.0
//
// Where the members of a new view stand (worker/elastic/README.md#membership-changes): what each of them
// knows, put together by minimum and union, which do not
// mind being applied twice or in another order. Everything that a new view begins with follows from it, equal on all.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_STANDING_H_
#define GOSSIPGRAD_WORKER_ELASTIC_STANDING_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "core/ids.h"
#include "worker/samples/sample_set.h"

namespace gg {

// What has gone into a replica since the run began, in samples.
struct Learnt {
  uint64_t own =
      0;  // that it was trained with; of a newcomer: as the others, whose model it has got
  uint64_t group = 0;  // and those of the workers that it has exchanged models with
  friend bool operator==(const Learnt&, const Learnt&) = default;
};

struct Standing {
  // The epoch of a worker that has not trained: above all others.
  static constexpr uint64_t kNoEpoch = std::numeric_limits<uint64_t>::max();

  uint64_t epoch = 0;  // the oldest, from 0, that a member has not finished
  // Of an own standing: the epoch that its last view began with. What was read before it is forgotten, so no muster goes back further,
  // whoever returns from an older view. In no checkpoint.
  uint64_t closed = 0;
  // By epoch, what has been read by those who are there. An epoch that is not in it: nothing. Those below `epoch` count no more.
  std::map<uint64_t, SampleSet> read = {};
  // By rank of the new view; in a worker's own standing, before the muster, one entry each: its own.
  std::vector<bool> has_model = {};
  std::vector<int64_t> batches = {};  // samples of a step
  // That the optimizer's state has seen. 0: it begins anew, also where it was in parts of which one is gone. A newcomer does not know.
  uint64_t updates = 0;
  static constexpr uint64_t kNotKnown = std::numeric_limits<uint64_t>::max();
  uint64_t checkpoints = 0;  // made so far, as far as anybody knows
  // A member was interrupted in a step: the replicas are not to be used without an average.
  bool broken_off = false;
  // A member is still writing its last checkpoint.
  bool writing = false;
  // By rank as above: the view that its replica was trained in last, and what it has learnt. 0: none, or the present one.
  std::vector<uint64_t> from = {0};
  std::vector<Learnt> learnt = {Learnt()};
  // By view, of the last kViewsKnown: what its members had learnt when they left it. The least that anybody knows, since some may have
  // stayed in it without the others.
  std::map<uint64_t, Learnt> left = {};
  static constexpr size_t kViewsKnown = 16;

  // Of a worker that joins a running job and has nothing of it but a network of this batch size.
  static Standing OfNewcomer(int64_t batch_size);
  // The own standing as others merge it: at `rank` of `size`.
  Standing At(Rank rank, int size) const;

  // The own standing when the view that `all` is the standing of has begun.
  void GoOnWith(const Standing& all);
  // The own replica was trained with `samples` in this view. `others`: how many the workers whose models it met read for each of them.
  void Learn(uint64_t samples, double others);
  // It has left `view`. Nothing where it never came into it: what it has learnt apart from the others is still to be merged.
  void Leave(uint64_t view);

  // Of all members: whether they come from different views, since some could not reach the others and trained on; then what all had learnt
  // when they parted.
  std::optional<Learnt> PartedAt() const;
  // Then: how much the replica of `rank` counts in the average with which the view begins, in samples. What its group has read since they
  // parted is divided among those of the group who are there, and no replica counts for less than it was trained with itself: its group
  // may have fallen apart, too.
  double SamplesSinceParting(Rank rank) const;
  // Of all members, when none is gone: what they have read to its end need not be known any more.
  void CloseEpochs();
  // Samples that the run has read, of `total` in an epoch: grows from view to view, and is the same for all members.
  uint64_t SamplesRead(int64_t total) const;
  // Whether a view of `size` workers can begin with it. kInvalidArgument: it is that of another; kFailedPrecondition: nobody has the
  // model.
  absl::Status CheckFor(int size) const;

  // Both sides are At() a rank of one view, or merged from such, and of one training set.
  void Merge(const Standing& other);

  friend bool operator==(const Standing&, const Standing&) = default;

 private:
  std::vector<double> SamplesSinceParting() const;  // by rank
  // What the replicas have learnt when this view has begun.
  Learnt LearntByAll() const;
  void ForgetOldViews();
};

// What standings of one muster have in common, and so their size on the wire.
struct StandingForm {
  int64_t samples = 0;       // of the training set
  int size = 0;              // of the view
  uint64_t first_epoch = 0;  // sets of these epochs travel
  uint64_t epochs = 0;
  size_t bytes() const;
};

// `to` has form.bytes(); what was read in other epochs is left out.
void WriteStanding(const Standing& standing, const StandingForm& form, absl::Span<uint8_t> to);
// kInvalidArgument: bytes that WriteStanding has not made for this form.
absl::StatusOr<Standing> ReadStanding(const StandingForm& form, absl::Span<const uint8_t> from);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_STANDING_H_
