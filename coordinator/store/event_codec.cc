// SPDX-License-Identifier: Apache-2.0
#include "coordinator/store/event_codec.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/store/events.pb.h"
#include "coordinator/store/fields.h"
#include "coordinator/store/job_codec.h"
#include "coordinator/store/report_codec.h"
#include "core/status.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/view_codec.h"

namespace gg {
namespace {

namespace pb = gossipgrad::store;
namespace v1 = gossipgrad::v1;

// clang-format off
#define GG_WORKER_FIELDS(X) \
  X(worker_id) X(incarnation) X(software_version) X(host) X(pid) X(address) X(transport) X(device) \
  X(cpu_threads) X(rdma) X(identity) X(runs_scripts) X(takes_tickets) X(nat_address) \
  X(finds_address) X(bound_job) X(exits_with_job)
#define GG_MEMBER_FIELDS(X) \
  X(step) X(epoch) X(loss) X(learning_rate) X(samples_per_second) X(comm_wait_ratio) \
  X(skipped_exchanges) X(partner_distance) X(completing) X(ring_wait_ratio) X(evaluation_ratio)
// clang-format on

pb::Worker WriteWorker(const WorkerInfo& from) {
  pb::Worker to;
  GG_WORKER_FIELDS(GG_TO_MESSAGE)
  to.mutable_topology()->insert(from.topology.begin(), from.topology.end());
  return to;
}
WorkerInfo ReadWorker(const pb::Worker& from) {
  WorkerInfo to;
  GG_WORKER_FIELDS(GG_FROM_MESSAGE)
  to.topology.insert(from.topology().begin(), from.topology().end());
  return to;
}

// Of a member that trains: how far it is.
pb::MemberEnd WriteProgress(const ProgressReport& from) {
  pb::MemberEnd to;
  GG_MEMBER_FIELDS(GG_TO_MESSAGE)
  GG_LOGGED_TO_MESSAGE()
  return to;
}
ProgressReport ReadProgress(const pb::MemberEnd& from) {
  ProgressReport to;
  GG_MEMBER_FIELDS(GG_FROM_MESSAGE)
  GG_LOGGED_FROM_MESSAGE()
  return to;
}

pb::MemberEnd WriteEnd(const MemberEnd& from) {
  pb::MemberEnd to = WriteProgress(from.progress);
  to.set_phase(static_cast<int>(from.phase));
  to.set_reason(from.reason);
  to.set_transport(from.transport);
  to.set_device(from.device);
  return to;
}
MemberEnd ReadEnd(const pb::MemberEnd& from) {
  MemberEnd to;
  if (from.phase() >= static_cast<int>(MemberPhase::kPreparing) &&
      from.phase() <= static_cast<int>(MemberPhase::kStopped)) {
    to.phase = static_cast<MemberPhase>(from.phase());
  }
  to.reason = from.reason();
  to.transport = from.transport();
  to.device = from.device();
  to.progress = ReadProgress(from);
  return to;
}

struct Encoder {
  pb::StoredEvent* out;

  void operator()(const event::JobSubmitted& e) const {
    pb::Submitted* to = out->mutable_submitted();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_request_id(e.request_id);
    *to->mutable_spec() = ToProto(e.spec);
    to->set_owner(e.owner);
  }
  void operator()(const event::JobAssigned& e) const {
    pb::Assigned* to = out->mutable_assigned();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_view(e.view);
    for (const WorkerInfo& member : e.members) *to->add_members() = WriteWorker(member);
  }
  void operator()(const event::JobPutBack& e) const {
    pb::PutBack* to = out->mutable_put_back();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_reason(e.reason);
    to->set_worker_id(e.worker_id);
    to->set_restarts(e.restarts);
    to->set_unfit(e.unfit);
    to->set_lost(e.lost);
    to->set_evicted(e.evicted);
    to->set_skips_save(e.skips_save);
  }
  void operator()(const event::SavesJudged& e) const {
    pb::SavesJudged* to = out->mutable_saves_judged();
    const SaveHistory& saves = e.saves;
    to->set_job_id(e.job_id);
    if (!saves.loaded.name.empty()) *to->mutable_loaded() = ToProto(saves.loaded);
    to->mutable_skipped()->Assign(saves.skipped.begin(), saves.skipped.end());
    to->mutable_suspects()->Assign(saves.suspects.begin(), saves.suspects.end());
    to->mutable_cleared()->Assign(saves.cleared.begin(), saves.cleared.end());
    to->set_error(saves.error);
  }
  void operator()(const event::PauseWished& e) const {
    pb::PauseWished* to = out->mutable_pause_wished();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_wanted(e.wanted);
    to->set_reason(e.reason);
  }
  void operator()(const event::JobPaused& e) const {
    pb::Paused* to = out->mutable_paused();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_reason(e.reason);
    *to->mutable_progress() = ToProto(e.progress);
    AddCurve(e.progress, to->mutable_progress());
  }
  void operator()(const event::JobResumed& e) const {
    out->mutable_resumed()->set_job_id(e.job_id);
    *out->mutable_resumed()->mutable_time() = ToProto(e.time);
  }
  void operator()(const event::JobCheckpointed& e) const {
    out->mutable_checkpointed()->set_job_id(e.job_id);
    *out->mutable_checkpointed()->mutable_checkpoint() = ToProto(e.checkpoint);
  }
  void operator()(const event::JobOrigin& e) const {
    pb::Origin* to = out->mutable_origin();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_epoch(e.epoch);
    to->mutable_passed_over()->Assign(e.passed_over.begin(), e.passed_over.end());
    to->set_step(e.step);
    to->set_is_exact(e.is_exact);
    if (e.lost_steps >= 0) to->set_lost_steps(e.lost_steps);
  }
  void operator()(const event::JobAdvanced& e) const {
    pb::Advanced* to = out->mutable_advanced();
    to->set_job_id(e.job_id);
    to->set_script_epochs(e.script_epochs);
    to->set_counts_steps(e.counts_steps);
    to->set_counts_rounds(e.counts_rounds);
    *to->mutable_time() = ToProto(e.time);
    to->set_state(static_cast<v1::JobState>(e.state));
  }
  void operator()(const event::JobRegrouped& e) const {
    pb::Regrouped* to = out->mutable_regrouped();
    to->set_kept(e.kept);
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_change(static_cast<int>(e.change));
    if (e.tuning != ExchangeTuning()) *to->mutable_tuning() = ToProto(e.tuning);
    to->set_view(e.view);
    for (const WorkerInfo& member : e.members) *to->add_members() = WriteWorker(member);
    for (const event::Departure& departure : e.gone) {
      pb::Departure* gone = to->add_gone();
      gone->set_worker_id(departure.worker_id);
      *gone->mutable_end() = WriteEnd(departure.end);
      gone->set_set_aside_seconds(absl::ToInt64Seconds(departure.set_aside_for));
    }
    to->mutable_renewed()->Assign(e.renewed.begin(), e.renewed.end());
    to->set_note(e.note);
    to->set_message(e.message);
    to->set_worker_id(e.worker_id);
  }
  void operator()(const event::JobScaled& e) const {
    pb::Scaled* to = out->mutable_scaled();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_min(e.min);
    to->set_max(e.max);
  }
  void operator()(const event::WorkerDrained& e) const {
    pb::Drained* to = out->mutable_drained();
    to->set_worker_id(e.worker_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_why(e.why);
  }
  void operator()(const event::Revoked& e) const {
    out->mutable_revoked()->set_subject(e.subject);
    out->mutable_revoked()->set_undo(e.undo);
  }
  void operator()(const event::MemberFinished& e) const {
    pb::MemberFinished* to = out->mutable_member_finished();
    to->set_rank(e.rank);
    *to->mutable_report() = ToProto(e.report);
    to->mutable_report()->set_job_id(e.job_id);
    for (const auto& [epoch, report] : e.epochs) *to->add_epochs() = ToProto(report);
    *to->mutable_end() = WriteProgress(e.progress);
    to->mutable_end()->set_transport(e.transport);
  }
  void operator()(const event::MembersReached& e) const {
    pb::Reached* to = out->mutable_reached();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    for (const ProgressReport& member : e.members) *to->add_members() = WriteProgress(member);
    if (e.progress.has_value()) *to->mutable_progress() = ToProto(*e.progress);
  }
  void operator()(const event::JobEnded& e) const {
    pb::Ended* to = out->mutable_ended();
    to->set_job_id(e.job_id);
    *to->mutable_time() = ToProto(e.time);
    to->set_state(static_cast<v1::JobState>(e.state));
    to->set_reason(e.reason);
    to->set_failure(static_cast<int>(e.failure));
    to->set_note(e.note);
    if (e.result.has_value()) *to->mutable_result() = ToProto(*e.result);
    to->set_culprit(e.culprit);
    for (const MemberEnd& member : e.members) *to->add_members() = WriteEnd(member);
    *to->mutable_progress() = ToProto(e.progress);
    AddCurve(e.progress, to->mutable_progress());
    for (const JobNote& note : e.notes) *to->add_history() = ToProto(note);
    to->set_revision(e.revision);
    if (e.tuning != ExchangeTuning()) *to->mutable_tuning() = ToProto(e.tuning);
  }
  void operator()(const event::JobForgotten& e) const {
    pb::Forgotten* to = out->mutable_forgotten();
    to->set_job_id(e.job_id);
    to->set_last_view(e.last_view);
    to->set_last_job_number(e.last_job_number);
  }
  template <typename Volatile>
  void operator()(const Volatile&) const {}
};

absl::StatusOr<JobState> ReadState(v1::JobState state) {
  if (state < v1::JOB_STATE_PENDING || state > v1::JOB_STATE_CANCELLED) {
    return absl::FailedPreconditionError(
        absl::StrCat("job state ", static_cast<int>(state), " is of a newer version"));
  }
  return static_cast<JobState>(state);
}

Event ReadSubmitted(const pb::Submitted& from) {
  return event::JobSubmitted{from.job_id(), FromProto(from.time()), from.request_id(),
                             FromProto(from.spec()), from.owner()};
}

Event ReadAssigned(const pb::Assigned& from) {
  event::JobAssigned e{from.job_id(), FromProto(from.time()), from.view(), {}};
  for (const pb::Worker& member : from.members()) e.members.push_back(ReadWorker(member));
  return e;
}

absl::StatusOr<Event> ReadAdvanced(const pb::Advanced& from) {
  GG_ASSIGN_OR_RETURN(const JobState state, ReadState(from.state()));
  return event::JobAdvanced{from.job_id(),        FromProto(from.time()), state,
                            from.script_epochs(), from.counts_steps(),    from.counts_rounds()};
}

absl::StatusOr<Event> ReadRegrouped(const pb::Regrouped& from) {
  if (from.change() < static_cast<int>(ViewChange::kLost) ||
      from.change() > static_cast<int>(ViewChange::kTuned)) {
    return absl::FailedPreconditionError(
        absl::StrCat("change ", from.change(), " of a view is of a newer version"));
  }
  event::JobRegrouped e;
  e.job_id = from.job_id();
  e.time = FromProto(from.time());
  e.change = static_cast<ViewChange>(from.change());
  e.tuning = FromProto(from.tuning());
  const std::vector<int64_t>& shares = e.tuning.shares;
  const auto is_share = [](int64_t n) { return n >= 1 && n <= ExchangeTuning::kFullShare; };
  e.kept = from.kept();
  for (const pb::Worker& member : from.members()) e.members.push_back(ReadWorker(member));
  if (!shares.empty() && e.size() > 0 &&
      (shares.size() != e.size() || !std::ranges::all_of(shares, is_share))) {
    return absl::DataLossError(
        absl::StrCat("the shares of view ", from.view(), " do not fit its members"));
  }
  e.view = from.view();
  for (const pb::Departure& gone : from.gone()) {
    e.gone.push_back(
        {gone.worker_id(), ReadEnd(gone.end()), absl::Seconds(gone.set_aside_seconds())});
  }
  e.renewed.assign(from.renewed().begin(), from.renewed().end());
  e.note = from.note();
  e.message = from.message();
  e.worker_id = from.worker_id();
  return e;
}

Event ReadMemberFinished(const pb::MemberFinished& from) {
  event::MemberFinished e;
  e.job_id = from.report().job_id();
  e.rank = from.rank();
  e.report = FromProto(from.report());
  for (const v1::EpochReport& epoch : from.epochs()) e.epochs[epoch.epoch()] = FromProto(epoch);
  e.progress = ReadProgress(from.end());
  e.transport = from.end().transport();
  return e;
}

Event ReadPaused(const pb::Paused& from) {
  return event::JobPaused{from.job_id(), FromProto(from.time()), from.reason(),
                          FromProto(from.progress())};
}

Event ReadReached(const pb::Reached& from) {
  event::MembersReached e{from.job_id(), FromProto(from.time()), {}, std::nullopt};
  if (from.has_progress()) e.progress = FromProto(from.progress());
  for (const pb::MemberEnd& member : from.members()) e.members.push_back(ReadProgress(member));
  return e;
}

Event ReadSavesJudged(const pb::SavesJudged& from) {
  return event::SavesJudged{
      from.job_id(),
      {.loaded = from.has_loaded() ? FromProto(from.loaded()) : JobCheckpoint(),
       .skipped = {from.skipped().begin(), from.skipped().end()},
       .suspects = {from.suspects().begin(), from.suspects().end()},
       .cleared = {from.cleared().begin(), from.cleared().end()},
       .error = from.error()}};
}

absl::StatusOr<Event> ReadEnded(const pb::Ended& from) {
  event::JobEnded e;
  e.job_id = from.job_id();
  e.time = FromProto(from.time());
  GG_ASSIGN_OR_RETURN(e.state, ReadState(from.state()));
  e.reason = from.reason();
  e.failure = static_cast<absl::StatusCode>(from.failure());
  e.note = from.note();
  if (from.has_result()) e.result = FromProto(from.result());
  e.culprit = from.culprit();
  for (const pb::MemberEnd& member : from.members()) e.members.push_back(ReadEnd(member));
  if (from.has_progress()) e.progress = FromProto(from.progress());
  for (const v1::JobEvent& note : from.history()) e.notes.push_back(FromProto(note));
  e.revision = from.revision();
  e.tuning = FromProto(from.tuning());
  return e;
}

}  // namespace

EventKind KindOf(const Event& event) {
  if (std::holds_alternative<event::JobForgotten>(event)) return EventKind::kForgotten;
  if (std::holds_alternative<event::MembersReached>(event)) return EventKind::kReached;
  return EventKind::kOther;
}

absl::StatusOr<std::string> EncodeEvent(const Event& event) {
  if (!IsDurable(event)) {
    return absl::InvalidArgumentError(
        absl::StrCat("event ", event.index(), " is not one that the store keeps"));
  }
  pb::StoredEvent stored;
  stored.set_version(kStoredEventVersion);
  std::visit(Encoder{&stored}, event);
  return stored.SerializeAsString();
}

absl::StatusOr<Event> DecodeEvent(absl::string_view bytes) {
  pb::StoredEvent stored;
  if (!stored.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      stored.version() == 0) {
    return absl::DataLossError(absl::StrCat("not an event (", bytes.size(), " bytes)"));
  }
  if (stored.version() > kStoredEventVersion) {
    return absl::FailedPreconditionError(absl::StrCat("event of version ", stored.version(),
                                                      ", this program reads up to ",
                                                      kStoredEventVersion, ": use a newer one"));
  }
  switch (stored.body_case()) {
    case pb::StoredEvent::kSubmitted:
      return ReadSubmitted(stored.submitted());
    case pb::StoredEvent::kAssigned:
      return ReadAssigned(stored.assigned());
    case pb::StoredEvent::kAdvanced:
      return ReadAdvanced(stored.advanced());
    case pb::StoredEvent::kEnded:
      return ReadEnded(stored.ended());
    case pb::StoredEvent::kForgotten:
      return event::JobForgotten{stored.forgotten().job_id(), stored.forgotten().last_view(),
                                 stored.forgotten().last_job_number()};
    case pb::StoredEvent::kPutBack:
      return event::JobPutBack{stored.put_back().job_id(),    FromProto(stored.put_back().time()),
                               stored.put_back().reason(),    stored.put_back().worker_id(),
                               stored.put_back().restarts(),  stored.put_back().unfit(),
                               stored.put_back().evicted(),   stored.put_back().lost(),
                               stored.put_back().skips_save()};
    case pb::StoredEvent::kSavesJudged:
      return ReadSavesJudged(stored.saves_judged());
    case pb::StoredEvent::kPauseWished:
      return event::PauseWished{stored.pause_wished().job_id(),
                                FromProto(stored.pause_wished().time()),
                                stored.pause_wished().wanted(), stored.pause_wished().reason()};
    case pb::StoredEvent::kPaused:
      return ReadPaused(stored.paused());
    case pb::StoredEvent::kResumed:
      return event::JobResumed{stored.resumed().job_id(), FromProto(stored.resumed().time())};
    case pb::StoredEvent::kCheckpointed:
      return event::JobCheckpointed{stored.checkpointed().job_id(),
                                    FromProto(stored.checkpointed().checkpoint())};
    case pb::StoredEvent::kOrigin:
      return event::JobOrigin{
          stored.origin().job_id(),
          FromProto(stored.origin().time()),
          stored.origin().epoch(),
          {stored.origin().passed_over().begin(), stored.origin().passed_over().end()},
          stored.origin().step(),
          stored.origin().is_exact(),
          stored.origin().has_lost_steps() ? static_cast<int64_t>(stored.origin().lost_steps())
                                           : -1};
    case pb::StoredEvent::kRegrouped:
      return ReadRegrouped(stored.regrouped());
    case pb::StoredEvent::kScaled:
      return event::JobScaled{stored.scaled().job_id(), FromProto(stored.scaled().time()),
                              stored.scaled().min(), stored.scaled().max()};
    case pb::StoredEvent::kDrained:
      return event::WorkerDrained{stored.drained().worker_id(), FromProto(stored.drained().time()),
                                  stored.drained().why()};
    case pb::StoredEvent::kRevoked:
      return event::Revoked{stored.revoked().subject(), stored.revoked().undo()};
    case pb::StoredEvent::kMemberFinished:
      return ReadMemberFinished(stored.member_finished());
    case pb::StoredEvent::kReached:
      return ReadReached(stored.reached());
    case pb::StoredEvent::kRegroupedByChange:  // The migration leaves none.
    case pb::StoredEvent::BODY_NOT_SET:
      break;
  }
  return absl::DataLossError("an event without a body that this program knows");
}

}  // namespace gg
