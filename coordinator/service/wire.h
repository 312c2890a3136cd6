// SPDX-License-Identifier: Apache-2.0
//
// State of the coordinator as users see it, and its commands as workers see them.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_WIRE_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_WIRE_H_

#include <grpcpp/server_context.h>
#include <grpcpp/support/status.h>

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "coordinator/state/cluster_state.h"
#include "coordinator/state/command.h"
#include "coordinator/state/input.h"
#include "core/spec/validate.h"
#include "gossipgrad/v1/job_service.pb.h"
#include "gossipgrad/v1/worker_control.pb.h"

namespace gg {

enum class History { kWith, kWithout };
gossipgrad::v1::Job JobToWire(const ClusterState& state, const Job& job, History history);
// The brief form of job_service.proto: no work per member for a large job.
gossipgrad::v1::Job BriefJobToWire(const ClusterState& state, const Job& job, History history);
gossipgrad::v1::GetJobResponse AnswerGetJob(const ClusterState& state, const Job& job,
                                            const gossipgrad::v1::GetJobRequest& request);
gossipgrad::v1::ListWorkersResponse AnswerListWorkers(
    const ClusterState& state, const gossipgrad::v1::ListWorkersRequest& request);
gossipgrad::v1::WorkerStatus WorkerToWire(const ClusterState& state, const Worker& worker);
// Ids of the `count` worst members of `job`, or of all registered workers if it is null.
std::vector<std::string> WorstWorkerIds(const ClusterState& state, const Job* job, size_t count);
// All registered workers, in the order of their registration.
std::vector<gossipgrad::v1::WorkerStatus> WorkersToWire(const ClusterState& state);
// "idle", "absent" while its stream is broken, else the phase in its job.
absl::string_view StateOf(const ClusterState& state, const Worker& worker);

// Without the view, which wire_view.h adds. Welcome and HangUp are not here: see sessions.h.
gossipgrad::v1::CoordinatorMessage ToWire(const command::Assign& body);
gossipgrad::v1::CoordinatorMessage ToWire(const command::Begin& body);
gossipgrad::v1::CoordinatorMessage ToWire(const command::NewView& body);
gossipgrad::v1::CoordinatorMessage ToWire(const command::Stop& body);
gossipgrad::v1::CoordinatorMessage ToWire(const command::WriteModel& body);
gossipgrad::v1::CoordinatorMessage ToWire(const command::Probe& body);
gossipgrad::v1::CoordinatorMessage ToWire(const command::FindCheckpoint& body);

input::WorkerRegistered FromWire(const gossipgrad::v1::Register& message, uint64_t session);
// Everything but Register. kInvalidArgument: an empty message.
absl::StatusOr<Input> FromWire(const gossipgrad::v1::WorkerMessage& message,
                               const input::Speaker& from);

// As many as fit into trailing metadata.
gossipgrad::v1::FieldViolations ToWire(const std::vector<FieldError>& errors);
// Names the coordinator's protocol in the answer, and refuses a caller of another (proto/version.h).
// A handler calls it once, before it does anything else.
absl::Status CheckCaller(grpc::ServerContextBase& context);
grpc::Status ToGrpc(const absl::Status& status);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_WIRE_H_
