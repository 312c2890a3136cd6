// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/service/wire.h"
#include "coordinator/store/fields.h"
#include "coordinator/store/job_codec.h"
#include "coordinator/store/report_codec.h"
#include "core/spec/limits.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/view_codec.h"
#include "proto/version.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

// clang-format never comes to rest on these lists.
// clang-format off
#define GG_PREPARED_FIELDS(X)                                                         \
  X(schedule_fingerprint) X(data_fingerprint) X(model_fingerprint) X(parameter_count) \
  X(steps_per_epoch) X(total_steps) X(transport) X(model_file_checksum) \
  X(sends_16_bits) X(epochs) X(training) X(rounds) X(ranks) X(saves_on_notice) X(bits) \
  X(mixes_momentum) X(set_up_results)
#define GG_PROGRESS_FIELDS(X)                                                        \
  X(step) X(epoch) X(loss) X(learning_rate) X(samples_per_second) X(comm_wait_ratio) \
  X(skipped_exchanges) X(partner_distance) X(completing) X(ring_wait_ratio) \
  X(step_seconds) X(step_data_seconds) X(step_wait_seconds) X(staleness_steps) \
  X(measured_steps) X(link_bytes_per_second) X(link_round_trip_seconds) X(ring_bytes_per_step) \
  X(step_uncontended_seconds) X(evaluation_ratio) X(signs_seconds) X(has_rare_rows)
#define GG_SHARING_FIELDS(X) \
  X(samples) X(batch) X(global_batch) X(least_batch) X(processes) X(held_until) X(draws_own_batches)
#define GG_REGISTER_FIELDS(X)                                                            \
  X(worker_id) X(incarnation) X(software_version) X(host) X(pid) X(address) X(transport) \
  X(device) X(cpu_threads) X(rdma) X(runs_scripts) X(finds_address) X(exits_with_job)
// clang-format on

constexpr size_t kMaxText = 1024;
constexpr size_t kMaxTracebackBytes = 16 << 10;
// gRPC drops an answer whose trailing metadata (percent-encoded message and base64 details) exceed
// 8 KB.
constexpr size_t kMaxStatusMessage = 1000;
constexpr size_t kMaxDescription = 400;
constexpr size_t kMaxViolationBytes = 3000;

// Cut to a length that can be kept or sent, not inside a UTF-8 character.
std::string Clip(absl::string_view text, size_t limit) {
  if (text.size() <= limit) return std::string(text);
  size_t end = limit;
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
  return absl::StrCat(text.substr(0, end), "...");
}

constexpr int kLastStatusCode = static_cast<int>(absl::StatusCode::kUnauthenticated);

template <typename Message>
input::About AboutOf(const Message& message) {
  return {message.job_id(), message.view()};
}

PreparedReport Read(const v1::Prepared& from) {
  PreparedReport to;
  GG_PREPARED_FIELDS(GG_FROM_MESSAGE)
  constexpr size_t kMaxTraits = 64, kMaxTraitBytes = 200;
  to.device = Clip(from.device(), kMaxTraitBytes);
  if (from.traits().size() > kMaxTraits) return to;
  for (const auto& trait : from.traits())
    to.traits[Clip(trait.first, kMaxTraitBytes)] = Clip(trait.second, kMaxTraitBytes);
  return to;
}
// Counts beyond all reason are as good as none.
SharingReport Read(const v1::Sharing& from) {
  constexpr int64_t kMaxSamples = int64_t{1} << 40;
  SharingReport to;
  GG_SHARING_FIELDS(GG_FROM_MESSAGE)
  const bool is_valid = std::min(to.samples, to.processes) >= 1 &&
                        std::min({to.batch, to.global_batch, to.least_batch}) >= 0 &&
                        std::max({to.samples, to.batch, to.global_batch, to.least_batch,
                                  to.processes}) <= kMaxSamples;
  return is_valid ? to : SharingReport();
}
ProgressReport Read(const v1::Progress& from) {
  ProgressReport to;
  GG_PROGRESS_FIELDS(GG_FROM_MESSAGE)
  GG_LOGGED_FROM_MESSAGE()
  if (from.has_pairing()) to.pairing = FromProto(from.pairing());
  to.sharing = Read(from.sharing());
  return to;
}

// Returns nothing for a number that is not in the enum, which begins at 1.
template <typename Enum>
std::optional<Enum> KnownValue(uint32_t number, Enum last) {
  if (number == 0 || number > static_cast<uint32_t>(last)) return std::nullopt;
  return static_cast<Enum>(number);
}

}  // namespace

input::WorkerRegistered FromWire(const v1::Register& from, uint64_t session) {
  WorkerInfo to;
  GG_REGISTER_FIELDS(GG_FROM_MESSAGE)
  to.bound_job = Clip(from.bound_job(), kMaxText);
  to.topology.insert(from.topology().begin(), from.topology().end());
  return {session,
          std::move(to),
          Clip(from.job_id(), kMaxText),
          from.view(),
          from.awaits_ready(),
          {from.saved_jobs().begin(), from.saved_jobs().end()},
          Clip(from.held_job(), kMaxText)};
}

absl::StatusOr<Input> FromWire(const v1::WorkerMessage& message, const input::Speaker& from) {
  switch (message.body_case()) {
    case v1::WorkerMessage::kHeartbeat:
      return input::WorkerHeartbeat{from};
    case v1::WorkerMessage::kPrepared:
      return input::WorkerPrepared{from, AboutOf(message.prepared()), Read(message.prepared())};
    case v1::WorkerMessage::kProgress:
      return input::WorkerProgress{from, AboutOf(message.progress()), Read(message.progress()),
                                   Clip(message.progress().transport(), kMaxText)};
    case v1::WorkerMessage::kEpoch:
      return input::WorkerEpoch{from, AboutOf(message.epoch()), FromProto(message.epoch())};
    case v1::WorkerMessage::kFinished:
      return input::WorkerFinished{from, AboutOf(message.finished()),
                                   FromProto(message.finished())};
    case v1::WorkerMessage::kFailed: {
      const v1::Failed& failed = message.failed();
      // A failure with code 0, or one that is not known here, is still a failure.
      const bool known = failed.code() > 0 && failed.code() <= kLastStatusCode;
      return input::WorkerFailed{
          from,
          AboutOf(failed),
          known ? static_cast<absl::StatusCode>(failed.code()) : absl::StatusCode::kUnknown,
          Clip(failed.message(), kMaxText),
          KnownValue(failed.cause(), FailureCause::kSave).value_or(FailureCause::kOther),
          KnownValue(failed.phase(), FailurePhase::kTraining).value_or(FailurePhase::kStarting),
          Clip(failed.traceback(), kMaxTracebackBytes)};
    }
    case v1::WorkerMessage::kIncident: {
      const v1::Incident& incident = message.incident();
      return input::WorkerIncident{from,
                                   AboutOf(incident),
                                   incident.step(),
                                   Clip(incident.partner(), kMaxText),
                                   Clip(incident.reason(), kMaxText),
                                   Clip(incident.detail(), kMaxText)};
    }
    case v1::WorkerMessage::kCheckpointed: {
      const v1::Checkpointed& part = message.checkpointed();
      return input::WorkerCheckpointed{from,
                                       AboutOf(part),
                                       {.name = Clip(part.name(), kMaxText),
                                        .step = part.step(),
                                        .epoch = part.epoch(),
                                        .bytes = part.bytes(),
                                        .workers = static_cast<int>(std::clamp<uint32_t>(
                                            part.workers(), 1, limits::kMaxWorkers)),
                                        .error = Clip(part.error(), kMaxText),
                                        .is_output_only = part.is_output_only()}};
    }
    case v1::WorkerMessage::kOrigin: {
      const v1::Origin& origin = message.origin();
      // Written so that "not a number" is none.
      return input::WorkerOrigin{
          from,
          AboutOf(origin),
          Clip(origin.checkpoint(), kMaxText),
          origin.epoch() > 0 ? origin.epoch() : 0,
          origin.has_loaded() ? std::optional(origin.loaded()) : std::nullopt,
          origin.has_step() ? std::optional(origin.step()) : std::nullopt};
    }
    case v1::WorkerMessage::kHolding:
      return input::WorkerHolding{from, Clip(message.holding().job_id(), kMaxText)};
    case v1::WorkerMessage::kLeaving:
      return input::WorkerLeaving{from, Clip(message.leaving().reason(), kMaxText)};
    case v1::WorkerMessage::kDeparting:
      return input::WorkerDeparting{from, Clip(message.departing().job_id(), kMaxText),
                                    Clip(message.departing().reason(), kMaxText)};
    case v1::WorkerMessage::kRegister:
      return absl::InvalidArgumentError("a control stream carries one Register, at its start");
    case v1::WorkerMessage::kCheckpointFound: {
      const v1::CheckpointFound& found = message.checkpoint_found();
      return input::WorkerFoundCheckpoint{from, Clip(found.job_id(), kMaxText),
                                          Clip(found.name(), kMaxText),
                                          Clip(found.fetch_error(), kMaxText)};
    }
    case v1::WorkerMessage::kProbed: {
      const v1::Probed& probed = message.probed();
      if (probed.peers().empty()) break;  // probe_desk.h has read it
      input::WorkerProbed out{from, {}};
      for (int i = 0; i < std::min(probed.peers_size(), probed.reaches_size()); ++i) {
        out.results.push_back({probed.peers(i),
                               static_cast<Reachability>(probed.reaches(i).outcome()),
                               Clip(probed.reaches(i).detail(), kMaxText)});
      }
      return out;
    }
    case v1::WorkerMessage::kMetrics:
    case v1::WorkerMessage::kJobLog:    // worker_stream.cc
    case v1::WorkerMessage::kLogLines:  // log_desk.h
    case v1::WorkerMessage::BODY_NOT_SET:
      break;
  }
  // Any message says that the worker is alive.
  return input::WorkerHeartbeat{from};
}

v1::CoordinatorMessage ToWire(const command::Assign& body) {
  v1::CoordinatorMessage message;
  v1::Assign* assign = message.mutable_assign();
  assign->set_job_id(body.job_id);
  *assign->mutable_spec() = ToProto(*body.spec);
  assign->set_rank(body.rank);
  assign->set_joins(body.joins);
  assign->set_newest_checkpoint(body.newest_checkpoint);
  assign->set_set_up_results(body.set_up_results);
  assign->set_first_start(body.first_start);
  assign->set_restarts(static_cast<uint32_t>(body.restarts));
  return message;
}

v1::CoordinatorMessage ToWire(const command::NewView& body) {
  v1::CoordinatorMessage message;
  v1::NewView* view = message.mutable_new_view();
  view->set_job_id(body.job_id);
  view->set_rank(body.rank);
  view->set_renew_model(body.renew_model);
  if (*body.tuning != ExchangeTuning()) *view->mutable_tuning() = ToProto(*body.tuning);
  if (body.reopen_epoch.has_value()) view->set_reopen_epoch(*body.reopen_epoch);
  view->set_left_in_order(body.left_in_order);
  return message;
}

v1::CoordinatorMessage ToWire(const command::Begin& body) {
  v1::CoordinatorMessage message;
  message.mutable_begin()->set_job_id(body.job_id);
  message.mutable_begin()->set_view(body.view);
  return message;
}

v1::CoordinatorMessage ToWire(const command::Stop& body) {
  v1::CoordinatorMessage message;
  message.mutable_stop()->set_job_id(body.job_id);
  message.mutable_stop()->set_reason(body.reason);
  message.mutable_stop()->set_unknown(body.unknown);
  message.mutable_stop()->set_save(body.save);
  message.mutable_stop()->set_others_continue(body.others_continue);
  if (body.outcome.has_value())
    message.mutable_stop()->set_outcome(static_cast<v1::JobState>(*body.outcome));
  message.mutable_stop()->set_traceback(body.traceback);
  return message;
}

v1::CoordinatorMessage ToWire(const command::WriteModel& body) {
  v1::CoordinatorMessage message;
  message.mutable_write_model()->set_job_id(body.job_id);
  return message;
}

v1::CoordinatorMessage ToWire(const command::Probe& body) {
  v1::CoordinatorMessage message;
  v1::Probe& probe = *message.mutable_probe();
  probe.mutable_peers()->Assign(body.peers.begin(), body.peers.end());
  probe.mutable_addresses()->Assign(body.addresses.begin(), body.addresses.end());
  probe.set_patience_seconds(absl::ToDoubleSeconds(body.timeout));
  return message;
}

v1::CoordinatorMessage ToWire(const command::FindCheckpoint& body) {
  v1::CoordinatorMessage message;
  v1::FindCheckpoint& find = *message.mutable_find_checkpoint();
  find.set_job_id(body.job_id);
  *find.mutable_spec() = ToProto(*body.spec);
  find.mutable_spec()->mutable_script()->clear_env();  // the worker may never get the job
  find.set_fetch_from(body.fetch_from);
  return message;
}

v1::FieldViolations ToWire(const std::vector<FieldError>& errors) {
  v1::FieldViolations violations;
  for (const FieldError& error : errors) {
    v1::FieldViolation* violation = violations.add_violations();
    violation->set_field(Clip(error.path, kMaxDescription));
    violation->set_description(Clip(error.suggestion.empty()
                                        ? error.message
                                        : absl::StrCat(error.message, "; ", error.suggestion),
                                    kMaxDescription));
    if (violations.ByteSizeLong() > kMaxViolationBytes) {
      violations.mutable_violations()->RemoveLast();
      break;
    }
  }
  return violations;
}

absl::Status CheckCaller(grpc::ServerContextBase& context) {
  context.AddInitialMetadata(kProtocolKey, absl::StrCat(kProtocolVersion));
  return CheckProtocols("this program", ProtocolIn(context.client_metadata()), kProtocolVersion);
}

grpc::Status ToGrpc(const absl::Status& status) {
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()),
                      Clip(status.message(), kMaxStatusMessage));
}

}  // namespace gg
