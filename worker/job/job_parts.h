// SPDX-License-Identifier: Apache-2.0
//
// What a worker's jobs have in common, from its daemon.
// Thread-safety: a value; what it borrows is thread-safe but for `compute`.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_PARTS_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_PARTS_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "core/clock.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "telemetry/logging.h"
#include "telemetry/prometheus_sink.h"
#include "worker/job/gpu_watch.h"
#include "worker/job/job_device.h"
#include "worker/job/job_transfers.h"
#include "worker/job/job_transport.h"
#include "worker/train/workload.h"

namespace gg {

class JobMembership;
class JobOrders;
struct JobParts;

// What a job asks its workload to be made from. Borrowed parts outlive the workload.
struct WorkloadRequest {
  const JobParts& parts;
  const std::string& job_id;
  const JobSpec& spec;
  Device& device;
  Rank rank = 0;  // in the first view; a joining worker takes the number of members
  int size = 1;
  // For seeds: the number of the one that it was assigned with. 1 at the job's first start, since a
  // coordinator numbers the views of all its jobs in one sequence.
  uint64_t view = 0;
  bool joins = false;  // a job that is running
  PeerGroup* group =
      nullptr;  // of the first view, until the workload is made; null: alone, or joins
  std::function<absl::Status()> may_continue;
  std::function<absl::Status()> may_wait_for_members;  // ends a wait for those that still prepare
  std::function<void(const std::string&)> warn;  // an event of the job; for rank 0, while preparing
  // Binds the calling thread to the job's CPUs and memory: call once, before the model is made.
  std::function<void()> bind_thread;
  std::function<void()> on_thread_start;            // frees a helper thread from that binding
  std::map<std::string, std::string> secrets = {};  // as in Assign
  bool resumes = false;             // a script's first members may begin with a checkpoint
  std::string set_up_results = {};  // as in Assign, or of this worker's newest checkpoint
};

// A job with spec.script.ddp, which has no workload. It has not entered a view yet.
struct DdpRequest {
  const JobParts& parts;
  const gossipgrad::v1::Assign& assign;
  const JobSpec& spec;
  Device& device;
  JobOrders& orders;
  JobMembership& membership;
};

// Borrowed parts must outlive the jobs.
struct JobParts {
  std::string worker_id;
  std::string files;  // folder outside of which jobs may name no file; "" = none
  std::vector<std::string> data_urls = {};  // prefixes of the URLs that jobs may name
  std::string cache_dir = {};               // "" = none
  bool hands_over = false;                  // on SIGTERM, the model of a job without checkpoints
  std::string saved_models = {};            // directory of saved_model.h; "" = none
  std::string job_directories = {};         // where archives are unpacked; "" = nowhere
  JobTransfers* transfers = nullptr;        // null: nothing is transferred
  ComputeParts compute;
  std::function<absl::StatusOr<std::unique_ptr<Workload>>(const WorkloadRequest&)> make_workload;
  std::function<absl::Status(const DdpRequest&)> run_ddp = nullptr;  // to the end of the job
  JobTransports transports;
  PrometheusSink* metrics = nullptr;
  GpuWatch* gpu = nullptr;  // null: nobody asks for its metrics
  Logger* log = nullptr;
  bool log_samples = false;  // sample_log.h
  Clock* clock = nullptr;
  std::function<void(gossipgrad::v1::WorkerMessage)> send;  // must not block
  // Called once, when so many jobs were trained to their end and the coordinator knows; 0 = never.
  int jobs = 0;
  std::function<void()> done = nullptr;  // must not block
  // Called after a job has failed or was stopped here. May be empty; must not block.
  std::function<void(const absl::Status& why)> interrupted = nullptr;
  // Called before a job, and with its first view once nothing of it runs here. Likewise.
  std::function<void(const gossipgrad::v1::Assign&)> taken = nullptr;
  std::function<void(uint64_t view)> released = nullptr;
  // For a simulated clock, which knows the job thread alone: is called there with what writes a checkpoint. Null: a thread of its own does.
  std::function<void(absl::FunctionRef<void()> write)> write_at_once = nullptr;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_PARTS_H_
