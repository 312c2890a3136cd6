// SPDX-License-Identifier: Apache-2.0
//
// What the trainer reports, as messages to the coordinator, log lines and metrics of the transport.
// Thread-safety: as Reporter; `send` must not block.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_REPORTER_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_REPORTER_H_

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "core/metrics/sink.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "telemetry/logging.h"
#include "worker/job/job_transport.h"
#include "worker/job/pair_ways.h"
#include "worker/train/reporter.h"
#include "worker/train/training_result.h"
#include "worker/transport/transport.h"

namespace gg {

struct JobReporterParts {
  std::string job_id;
  uint64_t view = 0;
  std::string transport;                     // name of the one without RDMA
  PeerGroup* group = nullptr;                // may be null
  std::shared_ptr<PairWays> ways = nullptr;  // null: there is no RDMA
  std::function<void()> enforce = [] {};     // what the job demands of them, a few times a second
  MetricSink* metrics = nullptr;
  Logger* log = nullptr;
  std::function<void(gossipgrad::v1::WorkerMessage)> send;
};

class JobReporter final : public Reporter {
 public:
  explicit JobReporter(JobReporterParts parts) : p_(std::move(parts)) {}

  // `listener` hears of each epoch that is reported from now on, on the reporting thread.
  void ListenToEpochs(std::function<void(const EpochSummary&)> listener) {
    epoch_listener_ = std::move(listener);
  }
  void set_counts_rounds(bool counts) { counts_rounds_ = counts; }

  void OnProgress(const TrainProgress& progress) override;
  void OnEpoch(const EpochSummary& epoch) override;
  void OnIncident(const PartnerIncident& incident) override;
  void OnRingTrouble(uint64_t step, const absl::Status& why) override;
  void OnBadRecord(uint64_t step, const std::string& detail) override;
  void OnDataWarning(const std::string& detail) override;
  // A member that the job cannot do without is not reached any more.
  void OnLoss(const std::string& worker_id, const absl::Status& why);
  // What this worker's model computes is not finite.
  void OnSickness(const absl::Status& why);
  // What the members do together was broken off, and none of them is gone.
  void OnInterruption(const absl::Status& why);
  // Not all have come to a checkpoint, and the links to `lost` are broken; training goes on.
  void OnUnmet(const std::map<std::string, absl::Status>& lost, const absl::Status& why);
  // The trained model could not be written as things are now; training goes on.
  void OnModelTrouble(const absl::Status& why);
  // A checkpoint that cannot be written or read; the job does without it.
  void OnCheckpointTrouble(const absl::Status& why);
  // What the run begins with on this worker, as the members have agreed: a checkpoint after so many epochs; "" = nothing.
  void OnOrigin(const std::string& checkpoint, double epochs);
  // That checkpoint was made by `before` workers, `now` go on.
  void OnResumed(uint64_t step, const std::string& checkpoint, int before, int now);
  // What starts again, or differs from the job that wrote that checkpoint.
  void OnResumeChanged(uint64_t step, const std::string& detail);
  enum class Model { kDropped, kKept, kWritten };  // what became of the trained one
  void Finished(const TrainingResult& result, Model model);
  // What the links have carried since the last report, in the metrics: also before they are closed.
  void CountTransport();

  // What the exchange runs over, in words.
  std::string TransportText() const;

 private:
  // Where the method has a schedule of partners.
  void TellPairing(const TrainProgress& progress, gossipgrad::v1::Progress* out) const;
  // What `ways` has of news.
  void TellWays(uint64_t step);
  // An incident to the coordinator; `partner` may be empty.
  void SendIncident(uint64_t step, const std::string& partner, IncidentKind kind,
                    const std::string& detail);

  const JobReporterParts p_;
  std::function<void(const EpochSummary&)> epoch_listener_;
  bool counts_rounds_ = false;
  uint32_t logged_epoch_ = 0;
  // Counted so far.
  struct Traffic {
    uint64_t plain = 0, rdma = 0;
  };
  Traffic sent_bytes_, received_bytes_, sent_messages_, received_messages_;
  uint64_t dropped_stale_ = 0, dropped_checksum_ = 0;
  uint64_t lost_ = 0;           // of `ways`, counted so far
  uint64_t ports_lost_ = 0;     // likewise
  uint64_t step_ = 0;           // last one told
  std::string transport_told_;  // to the coordinator
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_REPORTER_H_
