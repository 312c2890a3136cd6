// SPDX-License-Identifier: Apache-2.0
//
// A worker's membership in the views of one job, and what it agrees on with the other members
// (worker/elastic/README.md#membership-changes). The links of a view that it has left stay open until all
// have come into the new one, since a member may still be in a step of the old.
// Errors of a talk with the others: IsMembershipChange, or the reason to stop the job.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_MEMBERSHIP_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_MEMBERSHIP_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "worker/checkpoint/offers.h"
#include "worker/elastic/standing.h"
#include "worker/job/job_orders.h"
#include "worker/job/job_parts.h"
#include "worker/job/job_view.h"
#include "worker/job/pair_watch.h"
#include "worker/train/training_state.h"

namespace gg {

class JobMembership {
 public:
  // Borrows all.
  JobMembership(const JobParts& parts, const gossipgrad::v1::Assign& assign, const JobSpec& spec,
                JobOrders& orders, PairWatch& pairs)
      : parts_(parts),
        job_id_(assign.job_id()),
        spec_(spec),
        orders_(orders),
        pairs_(pairs),
        view_number_(assign.view().number()) {}

  JobView& here() { return *here_; }                     // after Enter
  uint64_t view_number() const { return view_number_; }  // of the last view that it was in
  // How long the coordinator may take to start the job.
  absl::Duration start_timeout() const;

  absl::Status Enter(View view, Rank rank);
  // Closes the present view at once; for one that has no other member.
  void Close() { here_.reset(); }
  // Measures the sites, once in a view that needs it. If there are any, it enters the view again
  // with their labels, and returns true. Every member must call this before any other talk.
  absl::StatusOr<bool> FindSites(absl::Duration timeout);
  // Tells the coordinator who is missing, if `why` the last view ended says so, and waits for the
  // next view.
  absl::StatusOr<gossipgrad::v1::NewView> AwaitView(const absl::Status& why);

  // The two ends of worker/elastic/sample_handover.h: when the job stops here, and between Enter and
  // Rendezvous. Scripts need neither, since they spread their progress all the time.
  void HandOverSamples(const TrainingState& state);
  void InheritSamples(Standing& own, int64_t samples);
  // These two need JobParts::transfers. A script's rank 0 that leaves in order uploads its files,
  // and its successor waits for that in the next view.
  void HandOverFiles();
  void AwaitWritersFiles();

  // Merges the members' progress; `samples` are those of an epoch. Even on failure, it may lower
  // `own.epoch` (Muster::first_epoch).
  absl::StatusOr<Standing> Rendezvous(Standing& own, int64_t samples, absl::Duration timeout);
  absl::Status MergeOffers(CheckpointOffers& offers);
  // Sets each of `traits` to 0 unless it is equal on all members.
  absl::Status KeepCommon(std::vector<uint64_t>& traits, absl::Duration timeout);
  // Samples per second, by rank.
  absl::StatusOr<std::vector<float>> ShareSpeeds(Device& device, double own);

  // Whether neither the coordinator nor half of the members can be reached; then it has waited a
  // moment.
  bool CutOff();

 private:
  // Lets the coordinator's commands abort `talk` while the returned value lives.
  template <typename Talk>
  auto Interruptible(Talk& talk);
  // The links of the last view in which the members met; null if `own` takes no part in a handover.
  PeerGroup* HandoverGroup(const Standing& own);

  const JobParts& parts_;
  const std::string& job_id_;
  const JobSpec& spec_;
  JobOrders& orders_;
  PairWatch& pairs_;
  uint64_t view_number_;
  std::optional<uint64_t> surveyed_view_;
  std::vector<std::unique_ptr<JobView>> left_;
  std::unique_ptr<JobView> here_;                // null: not a member yet
  absl::Time next_look_ = absl::InfinitePast();  // at the links, while the coordinator is away
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_MEMBERSHIP_H_
