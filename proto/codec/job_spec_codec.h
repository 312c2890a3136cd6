// SPDX-License-Identifier: Apache-2.0
//
// JobSpec on the wire and back. An absent optional field, and an empty list, mean the default of
// gg::JobSpec; fields that this version does not know are dropped. Ranges are not checked here:
// that is core/spec's Validate. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_CODEC_JOB_SPEC_CODEC_H_
#define GOSSIPGRAD_PROTO_CODEC_JOB_SPEC_CODEC_H_

#include "core/spec/job_spec.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Every field is written, defaults too, so that a reader with other defaults sees what was meant.
// Only `script` is absent where the job has none.
gossipgrad::v1::JobSpec ToProto(const JobSpec& spec);
JobSpec FromProto(const gossipgrad::v1::JobSpec& proto);

// Returns a spec that a release up to 0.6.0 has stored, with the same meaning. It gains the record
// of chosen fields (core/spec/choices.h), and loses the four fields that stood for it. Idempotent.
gossipgrad::v1::JobSpec UpgradeStoredSpec(const gossipgrad::v1::JobSpec& stored);

gossipgrad::v1::ExchangeTuning ToProto(const ExchangeTuning& tuning);
ExchangeTuning FromProto(const gossipgrad::v1::ExchangeTuning& proto);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_CODEC_JOB_SPEC_CODEC_H_
