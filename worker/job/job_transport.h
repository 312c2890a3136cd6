// SPDX-License-Identifier: Apache-2.0
//
// What a job's messages go over: what it asks for, held against what this worker has and the others say of themselves.
// Thread-safety: values and a pure function.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_TRANSPORT_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_TRANSPORT_H_

#include "absl/status/statusor.h"
#include "core/ids.h"
#include "core/spec/job_spec.h"
#include "worker/transport/transport.h"

namespace gg {

// In metrics and reports, beside the name of the plain transport.
inline constexpr char kRdmaTransport[] = "verbs";

// Of one worker. Borrowed.
struct JobTransports {
  Transport* plain = nullptr;
  // The same with RDMA to those that have it too; null: this worker has none.
  Transport* rdma = nullptr;
};

// Whether the job ends rather than go without RDMA.
bool DemandsRdma(const JobSpec& spec, const View& view);

// kFailedPrecondition: the job demands RDMA, and this worker cannot use it with all others; names the first and the reason.
absl::StatusOr<Transport*> ChooseTransport(const JobTransports& transports, const JobSpec& spec,
                                           const View& view, Rank self);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_TRANSPORT_H_
