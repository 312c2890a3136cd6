// SPDX-License-Identifier: Apache-2.0
//
// Where the scripts end a loop that a loss has made longer than they were told. With a global batch
// each has its own number of batches in a step, so each would run out at another step. They must end
// at the same one, since the code behind the loop may need all of them.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_LOOP_END_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_LOOP_END_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "worker/script/collectives/script_view.h"
#include "worker/script/samples/sample_ledger.h"

namespace gg {

// Every member must call this before the first step of a view, which begins in `epoch`. Returns the
// steps of the view that fit into all loops, or nothing if these fit whole. Errors as in meetings.h.
absl::StatusOr<std::optional<uint64_t>> AgreeOnLoopEnd(ScriptView& shared, SampleLedger& ledger,
                                                       uint64_t epoch);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SAMPLES_LOOP_END_H_
