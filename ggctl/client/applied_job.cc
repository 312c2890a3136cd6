// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/applied_job.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/spec/choices.h"
#include "core/spec/keeping.h"
#include "core/spec/schema.h"
#include "core/spec/script_rules.h"
#include "core/status.h"
#include "ggctl/client/job_credentials.h"
#include "ggctl/exit_code.h"
#include "ggctl/jobfile/spec_writer.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/json/spec/spec_json.h"
#include "security/sha256.h"

namespace gg {
namespace {

constexpr char kAppliedLabel[] = "gossipgrad.dev/applied";
constexpr size_t kFingerprintDigits = 32;
constexpr absl::Duration kApplyPoll = absl::Milliseconds(500);

std::string ShortHashOf(absl::string_view text) {
  return Sha256Of(text).substr(0, kFingerprintDigits);
}

// For a spec without kAppliedLabel and credentials.
std::string FingerprintOf(const JobSpec& spec) {
  return ShortHashOf(JsonToText(JobFileDocument(spec)));
}

// Whether a release up to 0.6.0 would have made `earlier` from the file that gives `spec`. Those
// releases had other defaults, and recorded fewer of the fields that a file names.
bool IsOfSameFile(const JobSpec& earlier, const JobSpec& spec) {
  JobSpec today = earlier;
  // `ggctl restart` keeps the label, and changes these.
  today.checkpoint.resume_from.clear();
  today.checkpoint.resume_job.clear();
  today.script.mismatch = ScriptSpec().mismatch;
  ApplyScriptDefaults(&today);
  ApplyKeepingDefaults(kWorkersOwnDirectory, &today);
  for (const Field& field : Fields()) {
    const FieldValue value = GetField(field, spec);
    if (value != GetField(field, earlier) && value != GetField(field, today)) return false;
  }
  // Of the fields that matter even at their default, they recorded these.
  const auto is_chosen_alike = [&](absl::string_view path) {
    return IsChosen(earlier, path) == IsChosen(spec, path);
  };
  if (spec.runs_script() && !is_chosen_alike("spec.train.seed")) return false;
  if (spec.exchange.tune != "auto" || spec.script.ddp) return true;
  return std::ranges::all_of(kTunableFields, [&](absl::string_view name) {
    return name == "algorithm" || is_chosen_alike(absl::StrCat("spec.exchange.", name));
  });
}

// kAborted: the workers of the job to replace are still there.
absl::StatusOr<ApplyPlan> TryToPlan(JobClient& client, JobSpec spec, const std::string& key) {
  spec.labels.erase(kAppliedLabel);
  JobSpec stored = spec;  // Everyone can read the label, and could test a guess against it.
  TakeCredentials(stored.script);
  const std::string fingerprint = key.empty() ? FingerprintOf(stored) : ShortHashOf(key);
  ApplyPlan plan;
  plan.spec = spec;
  plan.spec.labels[kAppliedLabel] = fingerprint;
  const absl::StatusOr<gossipgrad::v1::Job> job = client.GetBrief(spec.name);
  // A key is used once. Equal settings make a new job again after others have had the name.
  plan.request_id = ShortHashOf(
      absl::StrCat(spec.name, " ", fingerprint, job.ok() && key.empty() ? job->id() : ""));
  if (absl::IsNotFound(job.status())) return plan;
  GG_RETURN_IF_ERROR(job.status());

  JobSpec known = FromProto(job->spec());
  const auto label = known.labels.extract(kAppliedLabel);
  TakeCredentials(known.script);  // An earlier release has stored them.
  const bool has_same_label = !label.empty() && label.mapped() == fingerprint;
  // This release would have derived another label from those settings.
  const bool may_be_earlier = !label.empty() && label.mapped() != FingerprintOf(known);
  const bool has_same_settings = known == stored || (may_be_earlier && IsOfSameFile(known, stored));
  if (has_same_label || (key.empty() && has_same_settings)) plan.existing = *job;
  if (plan.existing.has_value() || IsFinal(job->state())) return plan;

  const std::string conflict = absl::StrCat(
      "job ", spec.name, " (id ", job->id(), ") has not finished, and has ",
      key.empty() ? "other settings" : "another key", ": cancel it or choose another name");
  if (key.empty() || label.empty() || !known.workers.dedicated)
    return absl::AlreadyExistsError(conflict);
  // The coordinator accepts a taken name only with a key that it knows, whose job it then returns.
  const absl::Status accepted =
      client.Submit(plan.spec, plan.request_id, /*validate_only=*/true).status();
  if (accepted.ok()) return plan;
  if (!absl::IsAlreadyExists(accepted)) return accepted;
  GG_ASSIGN_OR_RETURN(const auto workers, client.ListWorkers());
  const auto serves_it = [&](const auto& worker) { return worker.bound_job() == spec.name; };
  if (const auto worker = std::ranges::find_if(workers, serves_it); worker != workers.end())
    return absl::AbortedError(absl::StrCat("worker ", worker->worker_id(), " of the earlier job ",
                                           spec.name, " is still there"));
  plan.replaces = job->id();
  return plan;
}

}  // namespace

absl::StatusOr<ApplyPlan> PlanApply(JobClient& client, const JobSpec& spec, const std::string& key,
                                    absl::FunctionRef<absl::Status(const absl::Status&)> on_wait) {
  const absl::Time deadline = RealClock().Now() + client.timeout();
  for (;;) {
    absl::StatusOr<ApplyPlan> plan = TryToPlan(client, spec, key);
    const bool is_taken = absl::IsAborted(plan.status());
    if (!is_taken && !absl::IsUnavailable(plan.status())) return plan;
    if (RealClock().Now() >= deadline)
      return is_taken ? absl::AlreadyExistsError(absl::StrCat(
                            plan.status().message(), ": stop that run or choose another name"))
                      : plan.status();
    GG_RETURN_IF_ERROR(on_wait(plan.status()));
    Monitor pause;
    MutexLock lock(&pause.mu);
    RealClock().Await(
        pause, [] { return false; }, RealClock().Now() + kApplyPoll);
  }
}

}  // namespace gg
