// SPDX-License-Identifier: Apache-2.0
//
// A worker's end of one view of its job: its rank, the links to the others, and what it tells the coordinator as a member.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_VIEW_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_VIEW_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/clock.h"
#include "core/ids.h"
#include "core/spec/job_spec.h"
#include "worker/elastic/epoch_barrier.h"
#include "worker/elastic/read_reports.h"
#include "worker/elastic/transfer_heartbeat.h"
#include "worker/elastic/writer_pause.h"
#include "worker/job/job_parts.h"
#include "worker/job/job_reporter.h"
#include "worker/job/pair_watch.h"
#include "worker/job/sample_log.h"
#include "worker/transport/transport.h"

namespace gg {

struct JobView {
  View view;
  Rank rank = 0;
  std::unique_ptr<PeerGroup> group;              // null in a view of one
  std::unique_ptr<TransferHeartbeat> heartbeat;  // null also in simulated time
  // Null unless only some members write checkpoints. It lasts as long as the links, since slower
  // members need this one's messages after it has ended its training.
  std::unique_ptr<EpochBarrier> epochs;
  // Null unless the job takes checkpoints by the clock. A script needs no reports.
  std::unique_ptr<WriterPause> writer_pause;
  std::unique_ptr<ReadReports> read_reports;
  std::unique_ptr<JobReporter> reporter;
  std::unique_ptr<SampleLog> samples;  // null: nobody asks
};

// Opens the links, over what the job asks for. `enforce`: as in JobReporterParts. kInvalidArgument: the worker does not have this
// place; kFailedPrecondition: the job demands RDMA, which there is not with all others; or the transport's.
absl::StatusOr<std::unique_ptr<JobView>> EnterView(const JobParts& parts, const std::string& job_id,
                                                   const JobSpec& spec, View view, Rank rank,
                                                   PairWatch& pairs, std::function<void()> enforce);

// Worker ids of those whose links are broken, as far as this end knows by now; takes a tenth of a second.
std::map<std::string, absl::Status> LostMembers(PeerGroup& group, Clock& clock);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_VIEW_H_
