// SPDX-License-Identifier: Apache-2.0
//
// Every metric of every daemon, once: X(Id, name, labels, scope, help).
//   name    in full, in base units
//   labels  the variable labels in the order in which MetricSink takes their values, "a=x|y,b": `a` has the values x and
//           y, those of `b` turn up as they come. Series of known values exist from the start, at 0.
//   scope   where its series live: "job" on a worker, for one job | "worker" | "coordinator" | "both" daemons
// A worker's series also carry `worker`, those of a job `train_job`. No label may be called job, instance, pod, namespace,
// node, container, service or endpoint: those belong to the scraper. No label names a pair of workers.
// To add a metric: one line here and one call to MetricSink. deploy/monitoring/metrics.md is generated from this table.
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
    "Nominal floating-point operations for the samples trained, regardless of the kernels used: 2 per multiply-add of each sample's forward pass, and twice that for the backward pass.") \
  X(kStepPhaseSeconds, "gossipgrad_step_phase_seconds_total", "phase=data|forward|backward|optimizer|comm_wait|mix|other", "job", \
    "Wall time of the training loop by phase; the phases add up to the loop's wall time. comm_wait is time blocked on a partner or on a sample ring neighbour; the latter also counts in gossipgrad_ring_wait_seconds_total. Evaluation is outside the loop.") \
  X(kRingWaitSeconds, "gossipgrad_ring_wait_seconds_total", "", "job",                                               \
    "Part of phase comm_wait spent blocked on a sample ring neighbour; the rest of that phase is spent on the exchange.") \
  X(kGossipExchanges, "gossipgrad_gossip_exchanges_total", "result=ok|late|lost", "job",                             \
    "Buckets expected from a partner, by result. ok: received and mixed. late: missed the step's deadline, or skipped because this worker was late. lost: the partner was unreachable, or the bucket was rejected as corrupt or by the guard.") \
  X(kGossipSkipped, "gossipgrad_gossip_skipped_total", "reason=late|lost|corrupt|nonfinite|norm|stale|quarantine|send_pending|send_failed|average", "job", \
    "Skipped parts of the exchange, by reason. late, lost, corrupt: a partner's bucket was not mixed. nonfinite, norm, stale: the guard rejected it for NaN or infinite values, an excessive norm, or its age. quarantine: it was dropped unread after too many rejections. send_pending: a bucket was not sent because the partner had not received the previous ones. send_failed: the transport could not deliver a bucket. average: a periodic average failed.") \
  X(kGossipMessages, "gossipgrad_gossip_messages_total", "direction=sent|received,transport", "job",                 \
    "Exchange messages that carry parameters or gradients. sent: handed to the transport; received: accepted from the partner. Includes periodic averages but not the final average. Small control messages count only in gossipgrad_transport_messages_total.") \
  X(kGossipBytes, "gossipgrad_gossip_bytes_total", "direction=sent|received,transport", "job",                       \
    "Payload bytes of the messages in gossipgrad_gossip_messages_total.")                                            \
  X(kPushesWithheld, "gossipgrad_gossip_pushes_withheld_total", "", "job",                                           \
    "sgp pushes that this worker withheld because pushes from others arrive so late that it has little push-sum weight left.") \
  X(kTransportBytes, "gossipgrad_transport_bytes_total", "direction=sent|received,transport", "job",                 \
    "Payload bytes of all completed messages between workers: exchange, averages and sample ring. Updated a few times a second.") \
  X(kTransportMessages, "gossipgrad_transport_messages_total", "direction=sent|received,transport", "job",           \
    "All completed messages between workers, including small control messages. Updated a few times a second.")        \
  X(kTransportDropped, "gossipgrad_transport_dropped_total", "reason=stale|checksum", "job",                         \
    "Messages dropped on receipt. stale: from another view, abandoned, or for a finished step. checksum: corrupted in transit.") \
  X(kRdmaLost, "gossipgrad_rdma_lost_total", "", "job",                                                              \
    "Times that traffic to a peer fell back from RDMA although this worker has RDMA. The job's events give the reasons.") \
  X(kRdmaPortLost, "gossipgrad_rdma_port_lost_total", "", "job",                                                       \
    "Times that traffic to a peer fell back to fewer RDMA ports than both workers have. The job's events name the port and the reason.") \
  X(kRdmaErrors, "gossipgrad_rdma_completion_errors_total", "status", "worker",                                       \
    "RDMA work requests that completed with an error, by device status. Excludes requests flushed by a closed connection.") \
  X(kNonFinite, "gossipgrad_nonfinite_total", "kind=loss|gradients|exchange|weights", "job",                         \
    "NaN or infinite values found in the loss, in a step's fp16 gradients, in a partner's bucket or in the final weights.") \
  X(kTradedSamples, "gossipgrad_traded_samples_total", "direction=sent|received", "job",                             \
    "Samples sent to or received from a neighbour on the sample ring.")                                               \
  X(kRingMessages, "gossipgrad_ring_messages_total", "direction=sent|received", "job",                               \
    "Sample ring messages that carry samples. sent: includes retransmissions; received: stored in the shard.") \
  X(kRingBytes, "gossipgrad_ring_bytes_total", "direction=sent|received", "job",                                     \
    "Payload bytes of the messages in gossipgrad_ring_messages_total.")                                              \
  X(kTradesLate, "gossipgrad_trades_late_total", "", "job", "Sample ring transfers that had not arrived when they were due.") \
  X(kDataStallSeconds, "gossipgrad_data_stall_seconds_total", "", "job", "Time the training loop waited for its next batch.") \
  X(kBadRecords, "gossipgrad_data_bad_records_total", "", "job",                                                     \
    "Records skipped because they could not be read or decoded, with data.bad_records `skip`. The job's events give files and reasons.") \
  X(kDataSourceBytes, "gossipgrad_data_source_bytes_total", "", "job",                                               \
    "Bytes of training records read from the source, rather than from memory or the sample ring.")                   \
  X(kCheckpoints, "gossipgrad_checkpoints_total", "result=written|failed", "job",                                    \
    "Checkpoints this worker was due to write, by result. failed: the disk was full, the directory or device returned an error, or the previous checkpoint was still being written. Training continues, and the job's events give the reasons.") \
  X(kJobsFinished, "gossipgrad_jobs_finished_total", "state=succeeded|failed|cancelled", "coordinator", "Jobs that ended, by state.") \
  X(kJobRestarts, "gossipgrad_job_restarts_total", "", "coordinator",                                                \
    "Times that a job restarted automatically from a checkpoint. The job's events give the reasons.")                  \
  X(kLeasesExpired, "gossipgrad_leases_expired_total", "", "coordinator", "Workers declared lost because their lease expired.") \
  X(kViewChanges, "gossipgrad_view_changes_total", "change=lost|joined|left|evicted|renewed|tuned", "coordinator",    \
    "Membership changes of running jobs. lost: a worker died, failed or let its lease expire. joined: a worker was added. left: a worker shut down cleanly, was no longer needed or had already finished. evicted: a persistent straggler was removed. renewed: the same workers continued after diverged replicas were restored from another worker, or after an aborted collective. tuned: the same workers continued with other shares or exchange settings.") \
  X(kStragglers, "gossipgrad_stragglers_total", "cause=data|compute|network", "coordinator",                          \
    "Persistent stragglers found in running jobs, by the phase that slowed them down.")                     \
  X(kGrpcHandled, "grpc_server_handled_total", "grpc_service,grpc_method,grpc_code", "coordinator",                  \
    "RPCs completed on the server, whatever their outcome; a stream counts when it ends.")                           \
  X(kLogMessages, "gossipgrad_log_messages_total", "level=debug|info|warning|error", "both", "Log lines written, by level.") \
  X(kGpuEnergy, "gossipgrad_gpu_energy_joules_total", "gpu", "job",                                                  \
    "Energy used by the GPU, across all processes, since the job started on it. Unavailable for MIG instances and for GPUs older than Volta.")

#define GG_GAUGES(X)                                                                                                 \
  X(kLoss, "gossipgrad_loss", "", "job", "Training loss of the last step (mean over its batch).")                    \
  X(kLearningRate, "gossipgrad_learning_rate", "", "job", "Learning rate of the last step.")                         \
  X(kLossScale, "gossipgrad_loss_scale", "", "job",                                                                  \
    "Loss scale of the last step, with precision fp16.")                                     \
  X(kGradNorm, "gossipgrad_grad_norm", "", "job",                                                                    \
    "Euclidean norm of the last gradient of all parameters; measured in the first and every 20th step.")             \
  X(kParamNorm, "gossipgrad_param_norm", "", "job",                                                                  \
    "Euclidean norm of all parameters; measured in the first and every 20th step.")                                  \
  X(kUpdateRatio, "gossipgrad_update_to_param_ratio", "", "job",                                                     \
    "Norm of the optimizer's last update (including momentum and learning rate) divided by the norm of the parameters; measured in the first and every 20th step.") \
  X(kEpoch, "gossipgrad_epoch", "", "job", "Epochs completed, including the fraction of the current one.")     \
  X(kRank, "gossipgrad_rank", "", "job", "Rank of the worker in its view, from 0.")                                  \
  X(kTransportPeers, "gossipgrad_transport_peers", "transport", "job",                                                \
    "On a worker with RDMA: peers contacted so far, by the transport currently used for each.")                    \
  X(kRdmaRegistered, "gossipgrad_rdma_registered_bytes", "", "job",                                                   \
    "On a worker with RDMA: locked exchange memory registered with the device. Excludes the transport's own buffers.") \
  X(kGossipPartnerDistance, "gossipgrad_gossip_partner_distance", "", "job",                                         \
    "Norm of the difference between this worker's and its partner's weights (or gradients, if those are exchanged), measured in every 10th exchange. For easgd and for methods that average models (measured at every average): the equivalent pairwise distance, derived from this model's distance to the average or the centre. Asynchronous easgd measures one slice and scales it.") \
  X(kGossipRound, "gossipgrad_gossip_round", "", "job",                                                              \
    "Cycles of the partner schedule started; a cycle has ceil(log2 workers) steps.")                                   \
  X(kGossipRotation, "gossipgrad_gossip_rotation", "", "job",                                                        \
    "Index of the current rank permutation; 0 is the identity, the only one used without rotation.")            \
  X(kGossipStaleness, "gossipgrad_gossip_staleness_steps", "", "job",                                                \
    "Local steps between taking the snapshot that was paired with the partner's and mixing the two, at the last mix: 0, or 1 with overlap `step`.") \
  X(kGossipQuarantined, "gossipgrad_gossip_quarantined_peers", "", "job",                                            \
    "Peers whose messages this worker temporarily drops unread after rejecting several in a row.")          \
  X(kDataQueueDepth, "gossipgrad_data_queue_depth", "", "job",                                                       \
    "Batches ready when the last step asked for one: 0 if the step had to wait, 1 if not.")               \
  X(kDataMemoryBytes, "gossipgrad_data_memory_bytes", "", "job", "Memory that holds the records of this worker's shard.") \
  X(kTestAccuracy, "gossipgrad_test_accuracy_ratio", "", "job", "Fraction of test samples classified correctly at the last evaluation.") \
  X(kScriptValue, "gossipgrad_script_value", "name", "job",                                                          \
    "The newest value of each number that a script passes to job.log(); at most 32 names.")                          \
  X(kCheckpointTime, "gossipgrad_checkpoint_last_success_timestamp_seconds", "", "job",                              \
    "When this worker finished writing its last checkpoint; absent before the first.")                                 \
  X(kCheckpointDuration, "gossipgrad_checkpoint_duration_seconds", "", "job", "Time taken to write the last checkpoint, in the background.") \
  X(kCheckpointBytes, "gossipgrad_checkpoint_bytes", "", "job", "Size of this worker's part of the last checkpoint.") \
  X(kCoordinatorConnected, "gossipgrad_coordinator_connected", "", "worker", "1 while the control stream is connected, else 0.") \
  X(kCertificateTimeLeft, "gossipgrad_certificate_expiry_seconds", "certificate", "both",                            \
    "Time until this daemon's certificate expires, by common name; negative after expiry. Only with --tls.") \
  X(kConfigReloaded, "gossipgrad_config_last_reload_successful", "config", "both",                                   \
    "1 if the daemon's last reload of its files succeeded, else 0: the previous files stay in use, and the log says why. `config` is tls, for the certificate, key and CA. Only with --tls.") \
  X(kWorkerInfo, "gossipgrad_worker_info", "version,device,transport,host", "worker",                                \
    "Always 1; the labels describe the worker. Join with `group_left` on `worker`.")                      \
  X(kMembershipEpoch, "gossipgrad_membership_epoch", "", "both",                                                     \
    "Number of the latest view (an agreed set of members); on a worker, the view of its job. Unrelated to training epochs.") \
  X(kJobs, "gossipgrad_jobs", "state", "coordinator", "Jobs on record, by state.")                                   \
  X(kJobState, "gossipgrad_job_state", "train_job,state", "coordinator", "1 for the job's current state, 0 for the others.") \
  X(kJobInfo, "gossipgrad_job_info", "train_job,job_id,seed,model,algorithm,schedule,payload,overlap", "coordinator", \
    "Always 1; the labels describe the job. Join with `group_left` on `train_job`. If jobs share a name, only the newest appears.") \
  X(kJobProgress, "gossipgrad_job_progress_ratio", "train_job", "coordinator", "Fraction of the job's steps that its slowest worker has completed.") \
  X(kJobCompletion, "gossipgrad_job_estimated_completion_timestamp_seconds", "train_job", "coordinator",             \
    "Estimated time of the job's last step, from its mean speed so far; present only while the job runs and its speed is known.")      \
  X(kJobQueueWait, "gossipgrad_job_queue_wait_seconds", "train_job", "coordinator",                                  \
    "Time the job waited for workers since it was submitted, resumed or restarted; grows while it waits.") \
  X(kJobWorkers, "gossipgrad_job_workers", "train_job", "coordinator", "Workers assigned to the job; 0 while it waits and after it ends.") \
  X(kJobWorkersMin, "gossipgrad_job_workers_min", "train_job", "coordinator",                                        \
    "Minimum number of workers the job asks for (spec.workers.min). With workers.lost `continue` it can continue with fewer.") \
  X(kConsensusDistance, "gossipgrad_consensus_distance", "train_job", "coordinator",                                 \
    "Root mean square distance of the replicas' weights from their mean. While a job that exchanges weights runs, this is estimated from the distances between partners before mixing: their root mean square times the square root of (p - 1) / (2 p), for p workers (or groups, with schedule hierarchical). Methods that average models report the value just before the last average. After the final average, if there is one, the value is exact.") \
  X(kStragglerScore, "gossipgrad_straggler_score", "train_job,worker", "coordinator",                                \
    "The worker's slowness, as in events, ggctl and the page: its step time without waits, divided by the median of the other workers; 1 is normal, 2 is half as fast. Only while the job runs.") \
  X(kJobSpeedUsed, "gossipgrad_job_speed_used_ratio", "train_job", "coordinator",                                    \
    "Fraction of its machines' summed speed that the job uses. A machine's speed is its samples per second without waits for others. Only while the job runs, and not for a DDP program.") \
  X(kJobSpeedLost, "gossipgrad_job_speed_lost_ratio", "train_job,cause", "coordinator",                              \
    "The rest of the summed speed, by what holds the job back; `ggctl top` gives the remedy.")                       \
  X(kMachineSamples, "gossipgrad_machine_step_samples", "train_job,worker", "coordinator",                           \
    "The worker's samples of a step; 0 while it is set aside. Only while the job runs, for its 64 slowest workers.") \
  X(kMachineSpeed, "gossipgrad_machine_speed_ratio", "train_job,worker", "coordinator",                              \
    "The worker's speed, divided by that of the job's fastest. Only while the job runs, for its 64 slowest workers.") \
  X(kMachineUsed, "gossipgrad_machine_speed_used_ratio", "train_job,worker", "coordinator",                          \
    "Fraction of the worker's speed that the job uses. Only while the job runs, for its 64 slowest workers.")        \
  X(kWorkers, "gossipgrad_workers", "state", "coordinator", "Registered workers by state.")                          \
  X(kPoolWorkersWanted, "gossipgrad_pool_workers_wanted", "", "coordinator",                                         \
    "Workers that the pool needs, for an autoscaler: those that jobs hold, plus workers.min of each pending job. Jobs with workers.dedicated do not count.") \
  X(kJobSuspended, "gossipgrad_job_suspended", "train_job", "coordinator",                                           \
    "Only for jobs with workers.dedicated: 1 while the job is pending and none of its workers is registered, as when its Kubernetes Job is suspended or deleted, else 0.") \
  X(kFilesBytes, "gossipgrad_files_bytes", "", "coordinator",                                                        \
    "Size of the stored files: uploaded code, checkpoints, models, outputs and logs. Absent if the coordinator keeps no files.") \
  X(kFilesRoom, "gossipgrad_files_room_bytes", "", "coordinator",                                                    \
    "Room for more stored files: what is left of --files-gib or of the disk (less its reserve), whichever is smaller.") \
  X(kHeartbeatAge, "gossipgrad_heartbeat_age_seconds", "", "coordinator", "Age of the oldest heartbeat among the registered workers.") \
  X(kStoreBytes, "gossipgrad_store_bytes", "", "coordinator", "Size of the coordinator's store.") \
  X(kStoreWritable, "gossipgrad_store_writable", "", "coordinator",                                                  \
    "1 while the coordinator can write to its store, else 0: it then refuses requests, and running jobs continue.") \
  X(kGpuUtilization, "gossipgrad_gpu_utilization_ratio", "gpu", "job",                                               \
    "On a worker with an NVIDIA GPU: fraction of the last sampling period (at most a second) in which any process used the GPU. `gpu` is its UUID, as in `nvidia-smi -L`. Unavailable for MIG instances.") \
  X(kGpuMemory, "gossipgrad_gpu_memory_bytes", "gpu,state=used|free", "job",                                         \
    "Memory of the job's GPU or MIG instance. used: by all processes, including what the driver reserves.") \
  X(kGpuTemperature, "gossipgrad_gpu_temperature_celsius", "gpu", "job", "Temperature of the job's GPU.")

#define GG_HISTOGRAMS(X)                                                                                             \
  X(kStepDuration, "gossipgrad_step_duration_seconds", "", "job", "Wall time of one training step.")                 \
  X(kExchangeDuration, "gossipgrad_gossip_exchange_duration_seconds", "", "job",                                     \
    "Time from sending a bucket to mixing the partner's; most of it overlaps with computation.")                 \
  X(kMessageAge, "gossipgrad_gossip_message_age_steps", "", "job",                                                   \
    "Age of the partner's message in local steps, for each bucket mixed.")                                           \
  X(kStoreCommit, "gossipgrad_store_commit_duration_seconds", "", "coordinator", "Time of one durable write to the store.") \
  X(kGrpcHandling, "grpc_server_handling_seconds", "grpc_service,grpc_method", "coordinator",                        \
    "Time from the arrival of an RPC to its status; for a stream, how long it was open.")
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
