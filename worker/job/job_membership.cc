// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_membership.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/schedule/sites.h"
#include "core/spec/exchange/algorithms.h"
#include "core/spec/exchange_use.h"
#include "core/status.h"
#include "worker/elastic/batch_shares.h"
#include "worker/elastic/dissemination.h"
#include "worker/elastic/muster.h"
#include "worker/elastic/sample_handover.h"
#include "worker/elastic/site_survey.h"
#include "worker/elastic/writer_farewell.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

// What the coordinator needs beyond the job's start timeout to say Begin or Stop.
constexpr absl::Duration kBeginMargin = absl::Seconds(30);

// How often a worker without a coordinator looks whether it reaches the others.
constexpr absl::Duration kLookEvery = absl::Seconds(1);

// Slower members may still be in epochs that a leaving worker has closed.
constexpr uint64_t kClosedEpochsHandedOver = 10;

// The result of a deterministic job must not depend on a clock.
bool UsesMeasuredSites(const JobSpec& spec) {
  const ExchangeSpec& exchange = spec.exchange;
  const bool disseminates =
      IsUsed(exchange, "spec.exchange.schedule") && exchange.schedule == ExchangeSpec().schedule;
  return !spec.train.deterministic && (disseminates || AlgorithmOf(exchange.algorithm).sends_signs);
}

}  // namespace

template <typename Talk>
auto JobMembership::Interruptible(Talk& talk) {
  orders_.SetInterrupt(
      {.stop = [&talk](absl::Status why) { talk.Abort(std::move(why)); },
       .leave = [&talk] { talk.Abort(absl::AbortedError("the members have changed")); }});
  return absl::MakeCleanup([this] { orders_.SetInterrupt({}); });
}

absl::Duration JobMembership::start_timeout() const {
  return absl::Seconds(spec_.workers.start_timeout_seconds) + kBeginMargin;
}

absl::Status JobMembership::Enter(View view, Rank rank) {
  if (here_ != nullptr) {
    here_->reporter->CountTransport();
    here_->heartbeat.reset();
    left_.push_back(std::move(here_));
  }
  view_number_ = view.number;
  const auto enforce = [this] {
    if (absl::Status rdma = pairs_.Check(); !rdma.ok()) orders_.Fail(job_id_, std::move(rdma));
  };
  GG_ASSIGN_OR_RETURN(here_,
                      EnterView(parts_, job_id_, spec_, std::move(view), rank, pairs_, enforce));
  return absl::OkStatus();
}

absl::StatusOr<bool> JobMembership::FindSites(absl::Duration timeout) {
  const bool is_new = std::exchange(surveyed_view_, view_number_) != view_number_;
  if (!is_new || !UsesMeasuredSites(spec_) || !NeedsSiteSurvey(here_->view)) return false;
  SiteSurvey survey(*here_->group, *parts_.clock);
  const auto interruptible = Interruptible(survey);
  GG_ASSIGN_OR_RETURN(const std::vector<std::string> sites,
                      survey.Run(parts_.clock->Now() + timeout));
  if (sites.empty()) return false;
  View view = here_->view;
  ++view.section;
  for (size_t rank = 0; rank < sites.size(); ++rank)
    view.members[rank].topology[kSiteLabel] = sites[rank];
  GG_RETURN_IF_ERROR(Enter(std::move(view), here_->rank));
  return true;
}

absl::StatusOr<gossipgrad::v1::NewView> JobMembership::AwaitView(const absl::Status& why) {
  if (here_ == nullptr) return orders_.WaitForView(start_timeout());
  std::function<void()> ask;
  if ((absl::IsUnavailable(why) || absl::IsDeadlineExceeded(why)) && here_->group != nullptr) {
    // Otherwise the coordinator would wait for its return, or not know of any loss.
    const auto all_lost = LostMembers(*here_->group, *parts_.clock);
    for (const auto& [lost, error] : all_lost) here_->reporter->OnLoss(lost, error);
    if (all_lost.empty() && absl::IsUnavailable(why)) here_->reporter->OnInterruption(why);
    // If the coordinator misses nobody, only links have broken; a new view brings new ones.
    if (!all_lost.empty()) ask = [this, why] { here_->reporter->OnInterruption(why); };
  }
  absl::StatusOr<gossipgrad::v1::NewView> order = orders_.WaitForView(orders_.LossPatience(), ask);
  if (order.ok() || !orders_.stop().ok()) return order;
  return WithMessage(why, absl::StrCat(why.message(), "; ", order.status().message()));
}

PeerGroup* JobMembership::HandoverGroup(const Standing& own) {
  if (spec_.runs_script() || here_ == nullptr || own.epoch == Standing::kNoEpoch) return nullptr;
  return (left_.empty() ? here_ : left_.front())->group.get();
}

void JobMembership::HandOverSamples(const TrainingState& state) {
  const Standing& own = state.standing;
  PeerGroup* const group = HandoverGroup(own);
  if (group == nullptr || !orders_.leaves_in_order()) return;
  const uint64_t first = own.epoch - std::min(own.epoch, kClosedEpochsHandedOver);
  const absl::Status sent =
      SendReadSamples(*group, *parts_.clock,
                      state.unshared.RemoveFrom({own.read.lower_bound(first), own.read.end()}));
  // The heir may be leaving too.
  if (!sent.ok())
    parts_.log->Debug("samples not handed over", {{"job", job_id_}, {"reason", StatusText(sent)}});
}

void JobMembership::InheritSamples(Standing& own, int64_t samples) {
  PeerGroup* const group = HandoverGroup(own);
  if (group == nullptr) return;
  std::map<uint64_t, SampleSet> read;
  const absl::Status received =
      ReceiveReadSamples(*group, *parts_.clock, here_->view, samples, read);
  if (!received.ok()) {
    parts_.log->Info("the samples of a worker that has left may be read again",
                     {{"job", job_id_}, {"reason", StatusText(received)}});
  }
  if (here_->samples != nullptr) here_->samples->OnInherited(read);
  for (const auto& [epoch, set] : read)
    own.read.try_emplace(epoch, samples).first->second.Merge(set);
}

void JobMembership::HandOverFiles() {
  if (!spec_.runs_script() || here_ == nullptr || !orders_.leaves_in_order()) return;
  const JobView& last = left_.empty() ? *here_ : *left_.front();
  if (last.rank != 0 || last.group == nullptr) return;
  // A worker that exits uploads them after its script's grace period.
  if (!orders_.ending()) {
    const absl::Time deadline = parts_.clock->Now() + kFarewellTimeout;
    parts_.transfers->SetWriter(false, view_number_, [this, deadline] {
      const bool is_over = orders_.ending() || parts_.clock->Now() >= deadline;
      return is_over ? absl::CancelledError("this worker has left the job") : absl::OkStatus();
    });
  }
  SendFarewell(*last.group, *parts_.clock);
}

void JobMembership::AwaitWritersFiles() {
  if (!spec_.runs_script() || here_->rank != 0 || left_.empty()) return;
  const JobView& last = *left_.front();
  const std::string& writer = last.view.members.front().worker_id;
  if (std::ranges::contains(here_->view.members, writer, &Member::worker_id)) return;
  const absl::Status heard =
      AwaitFarewell(*last.group, *parts_.clock, [this] { return orders_.stop(); });
  if (!heard.ok()) {
    parts_.log->Info("the last saves of the writer that has left may be missing",
                     {{"job", job_id_}, {"reason", StatusText(heard)}});
  }
}

absl::StatusOr<Standing> JobMembership::Rendezvous(Standing& own, int64_t samples,
                                                   absl::Duration timeout) {
  absl::StatusOr<Standing> all = own;
  if (here_->group != nullptr) {
    Muster muster(*here_->group, *parts_.clock, samples);
    const auto interruptible = Interruptible(muster);
    all = muster.Run(own, parts_.clock->Now() + timeout);
    own.epoch = std::min(own.epoch, muster.first_epoch());
  }
  if (all.ok()) left_.clear();
  return all;
}

absl::Status JobMembership::MergeOffers(CheckpointOffers& offers) {
  if (here_->group == nullptr) return absl::OkStatus();
  Dissemination among_all(*here_->group, *parts_.clock, "agreeing on a checkpoint");
  const auto interruptible = Interruptible(among_all);
  // Others may have more to read.
  return among_all.GoRound(
      kOffersPass, parts_.clock->Now() + start_timeout(), [&] { return offers.Write(); },
      [&](const Dissemination::Message& bytes) { return offers.MergeWritten(bytes); });
}

absl::Status JobMembership::KeepCommon(std::vector<uint64_t>& traits, absl::Duration timeout) {
  if (here_->group == nullptr || traits.empty()) return absl::OkStatus();
  Dissemination among_all(*here_->group, *parts_.clock, "comparing the models");
  const auto interruptible = Interruptible(among_all);
  return among_all.GoRound(
      kTraitsPass, parts_.clock->Now() + timeout,
      [&] {
        Dissemination::Message bytes(traits.size() * sizeof(uint64_t));
        uint8_t* at = bytes.data();
        for (const uint64_t trait : traits) PutLittleEndian(at, trait, sizeof(trait));
        return bytes;
      },
      [&](const Dissemination::Message& bytes) {
        const uint8_t* at = bytes.data();
        for (uint64_t& trait : traits) {
          if (TakeLittleEndian(at, sizeof(trait)) != trait) trait = 0;
        }
        return absl::OkStatus();
      });
}

absl::StatusOr<std::vector<float>> JobMembership::ShareSpeeds(Device& device, double own) {
  SpeedTable table(device, *here_->group, *parts_.clock);
  const auto interruptible = Interruptible(table);
  return table.Run(own, parts_.clock->Now() + absl::Seconds(spec_.exchange.collective_seconds));
}

bool JobMembership::CutOff() {
  if (here_->group == nullptr || !orders_.Away()) return false;
  const absl::Time now = parts_.clock->Now();
  if (now < next_look_) return false;
  next_look_ = now + kLookEvery;
  const size_t lost = LostMembers(*here_->group, *parts_.clock).size();
  // Of two halves, the one without the coordinator pauses.
  if (2 * lost < static_cast<size_t>(here_->view.size())) return false;
  next_look_ = absl::InfinitePast();
  orders_.WaitForNews(kLookEvery);
  return true;
}

}  // namespace gg
