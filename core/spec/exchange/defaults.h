// SPDX-License-Identifier: Apache-2.0
//
// The settings with which `tune: auto` begins a job: gossip with fresh partners in int8
// (docs/algorithms/gossip-grad.md#defaults). They depend on the view, so the spec never holds them.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_DEFAULTS_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_DEFAULTS_H_

#include <cstdint>

#include "core/spec/job_spec.h"

namespace gg {

// The defaults of a view whose `workers` members can all mix momentum. They leave every field
// alone that the job sets. They are empty for a small built-in job, and for a job whose own
// settings rule out fresh partners.
ExchangeTuning DefaultTuning(const JobSpec& spec, int64_t workers);

// Fills the empty values of `tuning`. One that names a payload or an algorithm, or rules out fresh
// partners, takes no defaults.
ExchangeTuning WithDefaults(ExchangeTuning tuning, const ExchangeTuning& defaults);

// The job as a view of `workers` members runs it. Unless all of them can mix momentum, it has no
// defaults, and a script sends only its weights.
JobSpec TunedForView(JobSpec spec, const ExchangeTuning& tuning, int64_t workers,
                     bool all_mix_momentum);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_DEFAULTS_H_
