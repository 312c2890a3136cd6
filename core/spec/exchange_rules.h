// SPDX-License-Identifier: Apache-2.0
//
// What a method of exchange asks of the rest of a job: the rules that span fields. Which numbers and words a field takes is
// in the table, which method reads which field in exchange_use.h. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_RULES_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_RULES_H_

#include <array>
#include <optional>
#include <vector>

#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "core/spec/validate.h"

namespace gg {

// The fields of spec.exchange that `tune` chooses, and that `tune_except` may name.
inline constexpr std::array<absl::string_view, 4> kTunableFields = {"overlap", "encoding",
                                                                    "fragments", "period"};

// The job cannot work. Fields may have values that are not in the table: rules about them hold or say nothing.
std::vector<FieldError> ExchangeErrors(const JobSpec& spec);
// Why the chosen method cannot go by the chosen schedule, whatever the number of workers. Part of ExchangeErrors; workers
// refuse the same.
std::optional<FieldError> ScheduleMismatch(const ExchangeSpec& exchange);
// Layers are sent while back-propagation computes the gradients of those before them.
bool SendsDuringBackward(const ExchangeSpec& exchange);
// Whether the job may leave lock step (ExchangeTuning::shares).
bool MayStopWaiting(const JobSpec& spec);
// Whether the coordinator may fit the job's exchange to its links.
bool IsTunable(const JobSpec& spec);
// The job as a view with this tuning runs it.
JobSpec Tuned(JobSpec spec, const ExchangeTuning& tuning);
// Encodings index the values of a message in 32 bits; this limit keeps it below 4 GiB.
inline constexpr uint64_t kMaxMessageValues = 1'000'000'000;
// exchange.fragments, or more where a message of gossip would be beyond that limit.
int64_t FragmentsOf(const ExchangeSpec& exchange, uint64_t parameters);
// Fields that have no effect, or do harm. `written` as of Warnings().
std::vector<FieldError> ExchangeWarnings(const JobSpec& spec, const FieldPaths& written = {});

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_RULES_H_
