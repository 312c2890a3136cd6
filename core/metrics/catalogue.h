// SPDX-License-Identifier: Apache-2.0
//
// Every metric of every daemon, once: X(Id, name, labels, scope, help).
//   name    in full, in base units
//   labels  the variable labels in the order in which MetricSink takes their values, "a=x|y,b": `a` has the values x and
//           y, those of `b` turn up as they come. Series of known values exist from the start, at 0.
//   scope   where its series live: "job" on a worker, for one job | "worker" | "coordinator" | "both" daemons
// A worker's series also carry `worker`, those of a job `train_job`. No label may be called job, instance, pod, namespace,
// node, container, service or endpoint: those belong to the scraper. No label names a pair of workers.
// To add a metric: one line here and one call to MetricSink. docs/metrics.md is generated from this table.
#ifndef GOSSIPGRAD_CORE_METRICS_CATALOGUE_H_
#define GOSSIPGRAD_CORE_METRICS_CATALOGUE_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace gg {

// clang-format off
#define GG_COUNTERS(X)                                                                                               \
  X(kSteps, "gossipgrad_steps_total", "", "job", "Training steps finished.")                                         \
  X(kSamples, "gossipgrad_samples_total", "", "job", "Training samples used.")                                       \
  X(kFlops, "gossipgrad_flops_total", "", "job",                                                                     \
    "Floating-point operations that the training samples stand for, whatever the kernels make of them: for each sample 2 per multiply-add of the forward pass, and twice that for the backward pass.") \
  X(kStepPhaseSeconds, "gossipgrad_step_phase_seconds_total", "phase=data|forward|backward|optimizer|comm_wait|mix|other", "job", \
    "Wall time of the training loop by phase; the phases add up to the loop's wall time. comm_wait is time that stood still for a partner or for a neighbour of the sample ring, the latter also in gossipgrad_ring_wait_seconds_total; evaluation is outside the loop.") \
  X(kRingWaitSeconds, "gossipgrad_ring_wait_seconds_total", "", "job",                                               \
    "Time of phase comm_wait that stood still for a neighbour of the sample ring; the rest of the phase is the exchange's.") \
  X(kGossipExchanges, "gossipgrad_gossip_exchanges_total", "result=ok|late|lost", "job",                             \
    "Exchange units due from a partner, by what became of them. ok: received and mixed. late: not there when the deadline of the step was over, or left out because this worker was itself late. lost: the partner could not be reached, or what it sent was refused as damaged or by the guard.") \
  X(kGossipSkipped, "gossipgrad_gossip_skipped_total", "reason=late|lost|corrupt|nonfinite|norm|stale|quarantine|send_pending|send_failed|average", "job", \
    "Parts of the exchange that were left out. late, lost, corrupt: a unit of the partner was not mixed. nonfinite, norm, stale: the guard refused it, because it holds NaN or infinite values, is out of proportion, or too old. quarantine: it was dropped unread, because too many before it were refused. send_pending: a unit was not sent because the partner had not taken the ones before. send_failed: the transport could not deliver a unit. average: a periodic average failed.") \
  X(kGossipMessages, "gossipgrad_gossip_messages_total", "direction=sent|received,transport", "job",                 \
    "Messages of the exchange: sent, handed to the transport; received, taken in from the partner. Those of periodic averages count, those of the closing one do not. Only messages that carry parameters or gradients: admissions, notes and questions of no or a few bytes are in gossipgrad_transport_messages_total.") \
  X(kGossipBytes, "gossipgrad_gossip_bytes_total", "direction=sent|received,transport", "job",                       \
    "Payload bytes of the messages in gossipgrad_gossip_messages_total.")                                            \
  X(kPushesWithheld, "gossipgrad_gossip_pushes_withheld_total", "", "job",                                           \
    "Pushes of sgp that this worker kept for itself, because others serve it so late that it has little weight left to give away.") \
  X(kTransportBytes, "gossipgrad_transport_bytes_total", "direction=sent|received,transport", "job",                 \
    "Payload bytes of all completed messages between workers: exchange, averages and sample ring. Updated a few times a second.") \
  X(kTransportMessages, "gossipgrad_transport_messages_total", "direction=sent|received,transport", "job",           \
    "All completed messages between workers, also those of no or a few bytes. Updated a few times a second.")        \
  X(kTransportDropped, "gossipgrad_transport_dropped_total", "reason=stale|checksum", "job",                         \
    "Messages dropped on receipt. stale: of another view, given up, or of a step that is over. checksum: damaged on the way.") \
  X(kRdmaLost, "gossipgrad_rdma_lost_total", "", "job",                                                              \
    "Times that messages to a peer began to go without RDMA, although this worker has it. The job's events have the reasons.") \
  X(kRdmaPortLost, "gossipgrad_rdma_port_lost_total", "", "job",                                                       \
    "Times that messages to a peer began to go over fewer RDMA ports than both have. The job's events name the port and the reason.") \
  X(kRdmaErrors, "gossipgrad_rdma_completion_errors_total", "status", "worker",                                       \
    "Work requests that the RDMA device ended with an error, by its words, without those that a closed connection took with it.") \
  X(kNonFinite, "gossipgrad_nonfinite_total", "kind=loss|gradients|exchange|weights", "job",                         \
    "NaN or infinite values where finite ones were due: in the loss, in the gradients of a step in fp16, in a unit of a partner, in the final weights.") \
  X(kTradedSamples, "gossipgrad_traded_samples_total", "direction=sent|received", "job",                             \
    "Samples handed to or taken from a neighbour on the sample ring.")                                               \
  X(kRingMessages, "gossipgrad_ring_messages_total", "direction=sent|received", "job",                               \
    "Messages of the sample ring that carry samples: sent, with those that were asked for again; received, put in place.") \
  X(kRingBytes, "gossipgrad_ring_bytes_total", "direction=sent|received", "job",                                     \
    "Payload bytes of the messages in gossipgrad_ring_messages_total.")                                              \
  X(kTradesLate, "gossipgrad_trades_late_total", "", "job", "Sample trades that had not arrived when they were due.") \
  X(kDataStallSeconds, "gossipgrad_data_stall_seconds_total", "", "job", "Time the training loop waited for its next batch.") \
  X(kCheckpoints, "gossipgrad_checkpoints_total", "result=written|failed", "job",                                    \
    "Checkpoints that this worker had to write, by what became of them. failed: there was no room, or the folder or the device gave an error, or the one before was still being written; training goes on, and the job's events have the reasons.") \
  X(kJobsFinished, "gossipgrad_jobs_finished_total", "state=succeeded|failed|cancelled", "coordinator", "Jobs that ended, by state.") \
  X(kJobRestarts, "gossipgrad_job_restarts_total", "", "coordinator",                                                \
    "Times that a job began again from a checkpoint by itself. The job's events have the reasons.")                  \
  X(kLeasesExpired, "gossipgrad_leases_expired_total", "", "coordinator", "Workers given up because their lease ran out.") \
  X(kViewChanges, "gossipgrad_view_changes_total", "change=lost|joined|left|evicted|renewed", "coordinator",          \
    "Times that a running job went on with other workers. lost: without one that died, was silent for a lease or failed; joined: with a new one; left: without one that went down in order, was not wanted any more, or had finished already; evicted: without one that was slow for long; renewed: with the same ones, of whom some got the model of another because their own was of no use, or which began anew after what all do together had been broken off.") \
  X(kStragglers, "gossipgrad_stragglers_total", "cause=data|compute|network", "coordinator",                          \
    "Workers of running jobs that were slower than the others for long, by what took its time.")                     \
  X(kGrpcHandled, "grpc_server_handled_total", "grpc_service,grpc_method,grpc_code", "coordinator",                  \
    "RPCs completed on the server, whatever their outcome; a stream counts when it ends.")                           \
  X(kLogMessages, "gossipgrad_log_messages_total", "level=debug|info|warning|error", "both", "Log lines written, by level.") \
  X(kGpuEnergy, "gossipgrad_gpu_energy_joules_total", "gpu", "job",                                                  \
    "Energy that the GPU has taken since the job began to compute on it, for whomever. Not known of a part of a GPU (MIG), and of GPUs older than Volta.")

#define GG_GAUGES(X)                                                                                                 \
  X(kLoss, "gossipgrad_loss", "", "job", "Training loss of the last step (mean over its batch).")                    \
  X(kLearningRate, "gossipgrad_learning_rate", "", "job", "Learning rate of the last step.")                         \
  X(kLossScale, "gossipgrad_loss_scale", "", "job",                                                                  \
    "Factor on the gradient of the loss in the last step, with precision fp16.")                                     \
  X(kGradNorm, "gossipgrad_grad_norm", "", "job",                                                                    \
    "Euclidean norm of the last gradient of all parameters; measured in the first and every 20th step.")             \
  X(kParamNorm, "gossipgrad_param_norm", "", "job",                                                                  \
    "Euclidean norm of all parameters; measured in the first and every 20th step.")                                  \
  X(kUpdateRatio, "gossipgrad_update_to_param_ratio", "", "job",                                                     \
    "Norm of the optimizer's last update (with momentum and rate) over the norm of the parameters; measured in the first and every 20th step.") \
  X(kEpoch, "gossipgrad_epoch", "", "job", "Epochs of the data finished, with the fraction of the current one.")     \
  X(kRank, "gossipgrad_rank", "", "job", "Rank of the worker in its view, from 0.")                                  \
  X(kTransportPeers, "gossipgrad_transport_peers", "transport", "job",                                                \
    "On a worker with RDMA: peers that it has met, by what messages between the two go over now.")                    \
  X(kRdmaRegistered, "gossipgrad_rdma_registered_bytes", "", "job",                                                   \
    "On a worker with RDMA: memory of the exchange that its device may read and write, which is locked. The transport's own is not in it.") \
  X(kGossipPartnerDistance, "gossipgrad_gossip_partner_distance", "", "job",                                         \
    "Norm of own minus partner's weights (gradients where those are exchanged), measured in every 10th exchange. Methods that average models (in every average), and easgd: distance between two models that are as far from their mean as the own one is from the average or the centre; asynchronous easgd measures a strip and scales it.") \
  X(kGossipRound, "gossipgrad_gossip_round", "", "job",                                                              \
    "Rounds of the partner schedule begun; a round has ceil(log2 workers) steps.")                                   \
  X(kGossipRotation, "gossipgrad_gossip_rotation", "", "job",                                                        \
    "Number of the permutation of ranks in force; 0 is the identity, and all there is without rotation.")            \
  X(kGossipStaleness, "gossipgrad_gossip_staleness_steps", "", "job",                                                \
    "Own steps between taking the snapshot that the partner's was matched with and mixing the two, at the last mix: 0, or 1 with overlap `step`.") \
  X(kGossipQuarantined, "gossipgrad_gossip_quarantined_peers", "", "job",                                            \
    "Workers whose messages this one drops unread for a while, because it had to refuse several in a row.")          \
  X(kDataQueueDepth, "gossipgrad_data_queue_depth", "", "job",                                                       \
    "Batches that lay ready when the last step asked for its own: 0, the step waited; 1, it did not.")               \
  X(kTestAccuracy, "gossipgrad_test_accuracy_ratio", "", "job", "Share of test samples classified right at the last evaluation.") \
  X(kCheckpointTime, "gossipgrad_checkpoint_last_success_timestamp_seconds", "", "job",                              \
    "When this worker had written its last checkpoint; not there before the first.")                                 \
  X(kCheckpointDuration, "gossipgrad_checkpoint_duration_seconds", "", "job", "Time that writing the last checkpoint took, beside the training.") \
  X(kCheckpointBytes, "gossipgrad_checkpoint_bytes", "", "job", "Size of this worker's part of the last checkpoint.") \
  X(kCoordinatorConnected, "gossipgrad_coordinator_connected", "", "worker", "1 while the control stream stands, else 0.") \
  X(kCertificateTimeLeft, "gossipgrad_certificate_expiry_seconds", "certificate", "both",                            \
    "Time until the certificate that this daemon shows expires, by its common name: negative once it has. Only with --tls.") \
  X(kConfigReloaded, "gossipgrad_config_last_reload_successful", "config", "both",                                   \
    "1 if the files that the daemon reads again while it runs could be used the last time, else 0: those before stay in use, and the log says why. `config` is tls, for certificate, key and authority. Only with --tls.") \
  X(kWorkerInfo, "gossipgrad_worker_info", "version,device,transport,host", "worker",                                \
    "Always 1; its labels say what the worker is, to be joined with `group_left` on `worker`.")                      \
  X(kMembershipEpoch, "gossipgrad_membership_epoch", "", "both",                                                     \
    "Number of the last view; a view is one agreed membership. On a worker that of its job. No relation to epochs of the data.") \
  X(kJobs, "gossipgrad_jobs", "state", "coordinator", "Jobs on record, by state.")                                   \
  X(kJobState, "gossipgrad_job_state", "train_job,state", "coordinator", "1 for the state that the job is in, 0 for the others.") \
  X(kJobInfo, "gossipgrad_job_info", "train_job,job_id,seed,model,algorithm,schedule,payload,overlap", "coordinator", \
    "Always 1; its labels say what the job is, to be joined with `group_left` on `train_job`. Of jobs with one name the newest.") \
  X(kJobProgress, "gossipgrad_job_progress_ratio", "train_job", "coordinator", "Share of the job's steps that its slowest worker has done.") \
  X(kJobCompletion, "gossipgrad_job_estimated_completion_timestamp_seconds", "train_job", "coordinator",             \
    "When the job's last step is expected, from the mean pace so far; only while the job runs and has a pace.")      \
  X(kJobQueueWait, "gossipgrad_job_queue_wait_seconds", "train_job", "coordinator",                                  \
    "Time from submission, or since the job was resumed or began again, until it got its workers or ended without; grows while it waits.") \
  X(kJobWorkers, "gossipgrad_job_workers", "train_job", "coordinator", "Workers that the job has; 0 while it waits and after its end.") \
  X(kJobWorkersMin, "gossipgrad_job_workers_min", "train_job", "coordinator",                                        \
    "Workers that the job asks for at least (spec.workers.min). With workers.lost `continue` it goes on with fewer.") \
  X(kConsensusDistance, "gossipgrad_consensus_distance", "train_job", "coordinator",                                 \
    "Root mean square distance of the replicas' weights from their mean. While the job runs an estimate from the distances between partners before they mix (their root mean square times the square root of (p - 1) / (2 p) for p workers, or groups with schedule hierarchical), for jobs that exchange weights; of methods that average models the value just before the last average; at the end the exact value, if the job took its closing average.") \
  X(kStragglerScore, "gossipgrad_straggler_score", "train_job,worker", "coordinator",                                \
    "The worker's own time per sample, waiting for partners taken out, over the median of its job's workers; 1 is ordinary, 2 half as fast. Only while the job runs.") \
  X(kWorkers, "gossipgrad_workers", "state", "coordinator", "Registered workers by state.")                          \
  X(kHeartbeatAge, "gossipgrad_heartbeat_age_seconds", "", "coordinator", "Age of the oldest heartbeat among the registered workers.") \
  X(kStoreBytes, "gossipgrad_store_bytes", "", "coordinator", "Size of the coordinator's store.") \
  X(kStoreWritable, "gossipgrad_store_writable", "", "coordinator",                                                  \
    "1 while the coordinator can write to its store, else 0: requests are refused then, and running jobs go on.") \
  X(kGpuUtilization, "gossipgrad_gpu_utilization_ratio", "gpu", "job",                                               \
    "On a worker that computes on an NVIDIA GPU: share of the last moment, a second at most, in which anything ran on it, for whomever. `gpu` is its UUID, as `nvidia-smi -L` has it. Not known of a part of a GPU (MIG).") \
  X(kGpuMemory, "gossipgrad_gpu_memory_bytes", "gpu,state=used|free", "job",                                         \
    "Memory of that GPU, or of the part of it that the job has. used: by whomever, and what the driver keeps for itself.") \
  X(kGpuTemperature, "gossipgrad_gpu_temperature_celsius", "gpu", "job", "Temperature of that GPU.")

#define GG_HISTOGRAMS(X)                                                                                             \
  X(kStepDuration, "gossipgrad_step_duration_seconds", "", "job", "Wall time of one training step.")                 \
  X(kExchangeDuration, "gossipgrad_gossip_exchange_duration_seconds", "", "job",                                     \
    "Time from sending a unit to having the partner's mixed, most of it overlapped with computing.")                 \
  X(kMessageAge, "gossipgrad_gossip_message_age_steps", "", "job",                                                   \
    "Own steps since the partner's message was made, at each unit mixed.")                                           \
  X(kStoreCommit, "gossipgrad_store_commit_duration_seconds", "", "coordinator", "Time of one durable write to the store.") \
  X(kGrpcHandling, "grpc_server_handling_seconds", "grpc_service,grpc_method", "coordinator",                        \
    "Time from the arrival of an RPC to its status; for a stream, how long it stood.")
// clang-format on

#define GG_METRIC_ID_(id, ...) id,
enum class CounterId { GG_COUNTERS(GG_METRIC_ID_) };
enum class GaugeId { GG_GAUGES(GG_METRIC_ID_) };
enum class HistogramId { GG_HISTOGRAMS(GG_METRIC_ID_) };
#undef GG_METRIC_ID_

struct MetricInfo {
  absl::string_view name;
  absl::string_view labels;  // as in the table; "" = none
  absl::string_view scope;   // job | worker | coordinator | both
  absl::string_view help;
};

// Indexed by the enum's value. Static storage.
absl::Span<const MetricInfo> CounterInfos();
absl::Span<const MetricInfo> GaugeInfos();
absl::Span<const MetricInfo> HistogramInfos();

struct LabelInfo {
  std::string name;
  std::vector<std::string> values;  // empty: they turn up as they come
};

// The variable labels of a metric, in their order.
std::vector<LabelInfo> LabelsOf(const MetricInfo& info);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_METRICS_CATALOGUE_H_
