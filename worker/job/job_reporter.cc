// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_reporter.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/log_text.h"
#include "core/schedule/sites.h"
#include "core/utf8.h"
#include "proto/codec/assessment_codec.h"
#include "proto/codec/link_notes.h"
#include "worker/job/incident_text.h"

namespace gg {

using gossipgrad::v1::WorkerMessage;

namespace {

struct WayWords {
  IncidentKind reason;
  const char* log;
};

WayWords WordsOf(PairWays::Kind kind) {
  switch (kind) {
    case PairWays::Kind::kLost:
      return {IncidentKind::kRdmaLost, "messages fall back from RDMA"};
    case PairWays::Kind::kBack:
      return {IncidentKind::kRdmaBack, "messages go over RDMA again"};
    case PairWays::Kind::kPortLost:
      return {IncidentKind::kRdmaPortLost, "messages go over fewer RDMA ports"};
    case PairWays::Kind::kPortBack:
      return {IncidentKind::kRdmaPortBack, "messages go over all RDMA ports again"};
  }
  return {};
}

}  // namespace

std::string JobReporter::TransportText() const {
  if (p_.group == nullptr) return "none (one worker)";
  const std::string ways = p_.ways == nullptr ? "" : p_.ways->Summary();
  if (ways.empty()) {
    const std::string way = p_.group->DescribePeer(p_.group->self() == 0 ? 1 : 0);
    // The state of the connection would be stale when somebody reads it.
    return p_.ways == nullptr ? way.substr(0, way.find(',')) : way;
  }
  const std::string twins = p_.group->DescribeTwins();
  return twins.empty() ? ways : absl::StrCat(ways, ", ", twins);
}

void JobReporter::OnProgress(const TrainProgress& progress) {
  CountTransport();
  TellWays(progress.step);
  p_.enforce();
  if (step_ == 0 && !progress.completing)
    p_.log->Debug("first step done", {{"job", p_.job_id}, {"view", absl::StrCat(p_.view)}});
  step_ = progress.step;
  WorkerMessage message;
  auto& out = *message.mutable_progress();
  out.set_job_id(p_.job_id);
  out.set_view(p_.view);
  out.set_step(progress.step);
  out.set_epoch(progress.epoch);
  out.set_loss(progress.loss);
  out.set_learning_rate(progress.learning_rate);
  out.set_samples_per_second(progress.samples_per_second);
  out.set_comm_wait_ratio(progress.comm_wait_ratio);
  out.set_ring_wait_ratio(progress.ring_wait_ratio);
  out.set_evaluation_ratio(progress.evaluation_ratio);
  out.set_skipped_exchanges(progress.skipped_exchanges);
  out.set_partner_distance(progress.partner_distance);
  out.set_staleness_steps(progress.staleness_steps);
  out.set_completing(progress.completing);
  out.set_step_seconds(progress.step_seconds);
  out.set_step_data_seconds(progress.step_data_seconds);
  out.set_step_wait_seconds(progress.step_wait_seconds);
  out.set_step_uncontended_seconds(progress.step_uncontended_seconds);
  out.set_measured_steps(progress.measured_steps);
  out.set_link_bytes_per_second(progress.link.bytes_per_second);
  out.set_link_round_trip_seconds(progress.link.round_trip_seconds);
  out.set_ring_bytes_per_step(progress.ring_bytes_per_step);
  out.set_signs_seconds(progress.signs_seconds);
  out.set_has_rare_rows(progress.has_rare_rows);
  if (const Sharing& own = progress.sharing; own.samples > 0) {
    gossipgrad::v1::Sharing& sharing = *out.mutable_sharing();
    sharing.set_samples(own.samples);
    sharing.set_batch(own.batch);
    sharing.set_global_batch(own.rule.global_batch);
    sharing.set_least_batch(own.rule.least_batch);
    sharing.set_processes(own.rule.processes);
    sharing.set_held_until(own.held_until);
    sharing.set_draws_own_batches(own.draws_own_batches);
  }
  out.mutable_logged()->insert(progress.logged.begin(), progress.logged.end());
  if (p_.group != nullptr) {
    std::string transport = TransportText();
    const auto& labels = p_.group->view().members[p_.group->self()].topology;
    if (labels.contains(kSiteLabel)) absl::StrAppend(&transport, kSiteNote, labels.at(kSiteLabel));
    if (transport != transport_told_) out.set_transport(transport);
    transport_told_ = std::move(transport);
  }
  TellPairing(progress, &out);
  p_.send(std::move(message));
  if (progress.completing)
    p_.log->Info("job completing", {{"job", p_.job_id}, {"step", absl::StrCat(progress.step)}});
}

void JobReporter::TellPairing(const TrainProgress& progress, gossipgrad::v1::Progress* out) const {
  if (p_.group == nullptr || !progress.pairing.has_value()) return;
  const std::vector<Member>& members = p_.group->view().members;
  const uint64_t step = progress.step - 1;  // counted from 0
  gossipgrad::v1::Pairing& pairing = *out->mutable_pairing();
  pairing.set_seed(progress.pairing->seed);
  pairing.set_workers(static_cast<uint32_t>(members.size()));
  pairing.set_first_step(progress.pairing->first_step);
  pairing.set_last_step(step);
  pairing.set_round(progress.pairing->round);
  const auto name = [&](Rank rank) {
    return rank < 0 ? "" : members[static_cast<size_t>(rank)].worker_id;
  };
  p_.log->Debug("partners", {{"job", p_.job_id},
                             {"view", absl::StrCat(p_.view)},
                             {"step", absl::StrCat(step)},
                             {"sends_to", name(progress.partners.send_to)},
                             {"receives_from", name(progress.partners.recv_from)}});
}

void JobReporter::OnEpoch(const EpochSummary& epoch) {
  if (epoch_listener_) epoch_listener_(epoch);
  WorkerMessage message;
  auto& out = *message.mutable_epoch();
  out.set_job_id(p_.job_id);
  out.set_view(p_.view);
  out.set_epoch(epoch.epoch);
  out.set_train_loss(epoch.train_loss);
  out.set_evaluated(epoch.evaluated);
  out.set_regression(epoch.regression);
  out.set_test_correct(epoch.test_correct);
  out.set_test_samples(epoch.test_samples);
  if (!(epoch.test_loss_sum < 0)) out.set_test_loss_sum(epoch.test_loss_sum);
  out.set_step(epoch.step);
  out.set_train_seconds(epoch.train_seconds);
  out.set_wait_seconds(epoch.wait_seconds);
  out.set_ring_wait_seconds(epoch.ring_wait_seconds);
  out.set_sent_bytes(epoch.sent_bytes);
  out.set_ring_bytes(epoch.ring_bytes);
  out.set_partner_distance(epoch.partner_distance);
  out.mutable_logged()->insert(epoch.logged.begin(), epoch.logged.end());
  p_.send(std::move(message));
  // A script's last epoch is sent again, with what the script has logged since.
  if (std::exchange(logged_epoch_, epoch.epoch) == epoch.epoch) return;
  if (counts_rounds_)
    return p_.log->Info("round finished",
                        {{"job", p_.job_id}, {"round", absl::StrCat(epoch.epoch)}});
  p_.log->Info("epoch finished", {{"job", p_.job_id},
                                  {"epoch", absl::StrCat(epoch.epoch)},
                                  {"train_loss", absl::StrCat(epoch.train_loss)},
                                  {"test_correct", absl::StrCat(epoch.test_correct)},
                                  {"test_samples", absl::StrCat(epoch.test_samples)}});
}

void JobReporter::SendIncident(uint64_t step, const std::string& partner, IncidentKind kind,
                               const std::string& detail) {
  WorkerMessage message;
  auto& out = *message.mutable_incident();
  out.set_job_id(p_.job_id);
  out.set_view(p_.view);
  out.set_step(step);
  out.set_partner(partner);
  out.set_reason(std::string(IncidentOf(kind).reason));
  out.set_detail(kind == IncidentKind::kLost ? CauseOfLoss(detail)
                 : partner.empty()           ? detail
                                             : DetailAboutPartner(detail));
  p_.send(std::move(message));
}

void JobReporter::OnRingTrouble(uint64_t step, const absl::Status& why) {
  const std::string detail(why.message());  // which names the ring
  SendIncident(step, "",
               absl::IsUnavailable(why) ? IncidentKind::kLost
               : absl::IsDataLoss(why)  ? IncidentKind::kCorrupt
                                        : IncidentKind::kLate,
               detail);
  p_.log->Warning("sample ring problem, training continues",
                  {{"job", p_.job_id}, {"step", absl::StrCat(step)}, {"detail", detail}});
}

void JobReporter::OnBadRecord(uint64_t step, const std::string& detail) {
  SendIncident(step, "", IncidentKind::kBadRecord, detail);
  p_.log->Warning("bad record skipped", {{"job", p_.job_id}, {"detail", detail}});
}

void JobReporter::OnDataWarning(const std::string& detail) {
  const std::string text = LogLineOf(ValidUtf8(detail));
  SendIncident(0, "", IncidentKind::kData, text);
  p_.log->Warning(text, {{"job", p_.job_id}});
}

void JobReporter::OnLoss(const std::string& worker_id, const absl::Status& why) {
  SendIncident(step_, worker_id, IncidentKind::kLost, std::string(why.message()));
  p_.log->Warning("a member of the job is lost, waiting for the coordinator's decision",
                  {{"job", p_.job_id},
                   {"step", absl::StrCat(step_)},
                   {"partner", worker_id},
                   {"detail", std::string(why.message())}});
}

void JobReporter::OnSickness(const absl::Status& why) {
  SendIncident(step_, "", IncidentKind::kDiverged, std::string(why.message()));
  p_.log->Warning("this worker's model has diverged, waiting for another worker's model",
                  {{"job", p_.job_id}, {"reason", std::string(why.message())}});
}

void JobReporter::OnInterruption(const absl::Status& why) {
  SendIncident(step_, "", IncidentKind::kInterrupted, std::string(why.message()));
  p_.log->Warning("a collective operation was aborted, waiting for a new view",
                  {{"job", p_.job_id}, {"reason", std::string(why.message())}});
}

void JobReporter::OnUnmet(const std::map<std::string, absl::Status>& lost,
                          const absl::Status& why) {
  const std::string detail(why.message());
  for (const auto& [worker_id, error] : lost) {
    SendIncident(step_, worker_id, IncidentKind::kLost, std::string(error.message()));
  }
  SendIncident(step_, "", IncidentKind::kUnmet, detail);
  p_.log->Warning("training continues without checkpoints until the coordinator names the members",
                  {{"job", p_.job_id}, {"reason", detail}});
}

void JobReporter::OnModelTrouble(const absl::Status& why) {
  SendIncident(0, "", IncidentKind::kModel, std::string(why.message()));
  p_.log->Warning("this worker must now write the trained model, but cannot",
                  {{"job", p_.job_id}, {"reason", std::string(why.message())}});
}

void JobReporter::OnCheckpointTrouble(const absl::Status& why) {
  SendIncident(0, "", IncidentKind::kCheckpoint, std::string(why.message()));
  p_.log->Warning("the job skips a checkpoint",
                  {{"job", p_.job_id}, {"reason", std::string(why.message())}});
}

void JobReporter::OnOrigin(const std::string& checkpoint, double epochs) {
  WorkerMessage message;
  auto& out = *message.mutable_origin();
  out.set_job_id(p_.job_id);
  out.set_view(p_.view);
  out.set_checkpoint(checkpoint);
  out.set_epoch(epochs);
  p_.send(std::move(message));
}

void JobReporter::OnResumed(uint64_t step, const std::string& checkpoint, int before, int now) {
  const bool first = p_.group == nullptr || p_.group->self() == 0;
  const std::string detail =
      before == now
          ? absl::StrCat("the run resumes from ", checkpoint)
          : absl::StrCat("the run resumes from ", checkpoint, " of ", before, " workers with ", now,
                         ": steps and batches differ from those of an uninterrupted run");
  if (first)
    SendIncident(step, "", before == now ? IncidentKind::kResumed : IncidentKind::kResized, detail);
  p_.log->Log(before == now ? LogLevel::kInfo : LogLevel::kWarning, detail, {{"job", p_.job_id}});
}

void JobReporter::OnResumeChanged(uint64_t step, const std::string& detail) {
  const std::string text = LogLineOf(ValidUtf8(detail));
  SendIncident(step, "", IncidentKind::kResumeChanged, text);
  p_.log->Warning(text, {{"job", p_.job_id}});
}

void JobReporter::OnIncident(const PartnerIncident& incident) {
  SendIncident(incident.step, incident.worker_id, incident.reason, incident.detail);
  const IncidentRow row = IncidentOf(incident.reason);
  if (!row.warning) return p_.log->Info(incident.detail, {{"job", p_.job_id}});
  if (row.kind == IncidentKind::kScript)
    return p_.log->Warning(incident.detail, {{"job", p_.job_id}});
  p_.log->Warning("exchange skipped", {{"job", p_.job_id},
                                       {"step", absl::StrCat(incident.step)},
                                       {"partner", incident.worker_id},
                                       {"reason", std::string(row.reason)},
                                       {"detail", incident.detail}});
}

void JobReporter::TellWays(uint64_t step) {
  if (p_.ways == nullptr) return;
  for (const PairWays::News& news : p_.ways->TakeNews()) {
    const std::string peers = absl::StrJoin(news.peers, ", ");
    const WayWords words = WordsOf(news.kind);
    SendIncident(step, peers, words.reason, news.reason);
    const LogFields fields = {{"job", p_.job_id},
                              {"step", absl::StrCat(step)},
                              {"partner", peers},
                              {"reason", news.reason}};
    if (IncidentOf(words.reason).warning) {
      p_.log->Warning(words.log, fields);
    } else {
      p_.log->Info(words.log, fields);
    }
  }
  const PairWays::Counts counts = p_.ways->counts();
  p_.metrics->Add(CounterId::kRdmaLost, static_cast<double>(counts.lost - lost_));
  lost_ = counts.lost;
  p_.metrics->Add(CounterId::kRdmaPortLost, static_cast<double>(counts.ports_lost - ports_lost_));
  ports_lost_ = counts.ports_lost;
  if (counts.rdma + counts.without == 0) return;
  p_.metrics->Set(GaugeId::kTransportPeers, counts.rdma, kRdmaTransport);
  p_.metrics->Set(GaugeId::kTransportPeers, counts.without, p_.transport);
}

void JobReporter::Finished(const TrainingResult& r, Model model) {
  CountTransport();
  TellWays(r.steps);
  WorkerMessage message;
  auto& out = *message.mutable_finished();
  out.set_job_id(p_.job_id);
  out.set_view(p_.view);
  out.set_steps(r.steps);
  out.set_epochs(r.epochs);
  out.set_train_seconds(r.train_seconds);
  out.set_samples(r.samples);
  out.set_sent_bytes(r.sent_bytes);
  out.set_sent_messages(r.sent_messages);
  out.set_wait_seconds(r.wait_seconds);
  out.set_skipped_exchanges(r.skipped_exchanges);
  out.set_squared_distance(r.squared_distance);
  out.set_squared_parameter_norm(r.squared_parameter_norm);
  out.set_replica_accuracy(r.replica_accuracy);
  out.set_average_correct(r.average_correct);
  out.set_average_top5_correct(r.average_top5_correct);
  out.set_regression(r.regression);
  out.set_classes(r.classes);
  constexpr size_t kMaxClassNameBytes = 1 << 20;  // of a control message
  size_t name_bytes = 0;
  for (const std::string& name : r.class_names) name_bytes += name.size() + 4;
  if (name_bytes <= kMaxClassNameBytes) {
    for (const std::string& name : r.class_names) out.add_class_names(ValidUtf8(name));
  }
  if (r.assessment.samples > 0) *out.mutable_assessment() = AssessmentToProto(r.assessment);
  out.set_average_samples(r.average_samples);
  out.set_average_loss_sum(r.average_loss_sum);
  out.set_model_checksum(r.model_checksum);
  out.set_trades_late(r.trades_late);
  out.set_ring_wait_seconds(r.ring_wait_seconds);
  out.set_ring_bytes(r.ring_bytes);
  out.set_ring_messages(r.ring_messages);
  out.set_parameter_count(r.parameter_count);
  out.set_model_written(model == Model::kWritten);
  out.set_keeps_model(model == Model::kKept);
  out.mutable_logged()->insert(r.logged.begin(), r.logged.end());
  for (const auto& [phase, seconds] : r.phase_seconds)
    (*out.mutable_phase_seconds())[phase] = seconds;
  p_.send(std::move(message));
}

void JobReporter::CountTransport() {
  if (p_.group == nullptr) return;
  const PeerStats now = p_.group->stats();
  const auto add = [this](CounterId id, uint64_t amount, uint64_t& counted, LabelValues labels) {
    if (amount <= counted) return;  // of two that are not read at once one may seem to fall
    p_.metrics->Add(id, static_cast<double>(amount - counted), labels);
    counted = amount;
  };
  const auto split = [&](CounterId id, absl::string_view direction, uint64_t all, uint64_t rdma,
                         Traffic& counted) {
    add(id, all - std::min(all, rdma), counted.plain, {direction, p_.transport});
    add(id, rdma, counted.rdma, {direction, kRdmaTransport});
  };
  split(CounterId::kTransportBytes, "sent", now.sent_bytes, now.rdma_sent_bytes, sent_bytes_);
  split(CounterId::kTransportBytes, "received", now.received_bytes, now.rdma_received_bytes,
        received_bytes_);
  split(CounterId::kTransportMessages, "sent", now.sent_messages, now.rdma_sent_messages,
        sent_messages_);
  split(CounterId::kTransportMessages, "received", now.received_messages,
        now.rdma_received_messages, received_messages_);
  if (p_.ways != nullptr) {
    p_.metrics->Set(GaugeId::kRdmaRegistered, static_cast<double>(now.rdma_registered_bytes));
  }
  add(CounterId::kTransportDropped, now.dropped_stale, dropped_stale_, "stale");
  add(CounterId::kTransportDropped, now.dropped_checksum, dropped_checksum_, "checksum");
}

}  // namespace gg
