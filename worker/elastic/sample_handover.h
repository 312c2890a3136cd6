// SPDX-License-Identifier: Apache-2.0
//
// A worker that leaves in order tells a few members, its heirs, which samples it has read. They
// bring those to the next rendezvous as their own. What does not arrive is read again.
// Thread-safety: for the job thread. `group` is that of the view which the worker leaves.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_SAMPLE_HANDOVER_H_
#define GOSSIPGRAD_WORKER_ELASTIC_SAMPLE_HANDOVER_H_

#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "core/clock.h"
#include "core/ids.h"
#include "worker/samples/sample_set.h"
#include "worker/transport/transport.h"

namespace gg {

// `read`: by epoch. Waits at most a second. An error names an heir that was not reached.
absl::Status SendReadSamples(PeerGroup& group, Clock& clock,
                             const std::map<uint64_t, SampleSet>& read);

// Adds to `read` what this worker inherits from the members that `next` lacks; `samples` are those
// of an epoch. Waits at most two seconds. An error names a member whose samples are missing.
absl::Status ReceiveReadSamples(PeerGroup& group, Clock& clock, const View& next, int64_t samples,
                                std::map<uint64_t, SampleSet>& read);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_SAMPLE_HANDOVER_H_
