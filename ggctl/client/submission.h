// SPDX-License-Identifier: Apache-2.0
//
// What `submit` and `restart` do once the job is known: hand it to the coordinator, and stay with it as the options want.
// Thread-safety: thread-compatible, main thread.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_SUBMISSION_H_
#define GOSSIPGRAD_GGCTL_CLIENT_SUBMISSION_H_

#include <memory>
#include <string>
#include <vector>

#include <optional>
#include "core/spec/job_spec.h"
#include "ggctl/client/client.h"
#include "ggctl/client/session.h"
#include "ggctl/client/transfers.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/exit_code.h"
#include "ggctl/jobfile/job_file.h"
#include "gossipgrad/v1/job.pb.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library's name
class App;
}

namespace gg {

struct SubmissionOptions {
  std::string name;
  bool watch = false, wait = false, logs = false;
  std::string timeout = "0";
  std::string dry_run;
  std::string output;
  std::string upload;

  // What --name sets of the job.
  std::vector<Override> Overrides() const;
  // The directory of --upload, if any. Adds what that sets of the job.
  absl::StatusOr<std::optional<PackedDirectory>> Pack(std::vector<Override>* overrides) const;
};

// Declares --name, --upload, --watch, --wait, --logs, --timeout, --dry-run and -o.
void AddSubmissionOptions(CLI::App& app, SubmissionOptions* options);

class Submission {
 public:
  // Make it before the first call to the coordinator: who stays with the job gets the signals of this process.
  Submission(Session& session, const SubmissionOptions& options);

  JobClient& client() { return client_; }
  Signals* signals() { return signals_.get(); }  // Null unless it stays with the job.

  // `done` is what people are told: "job/NAME submitted".
  ExitCode Submit(const JobSpec& spec, const std::string& done,
                  const std::optional<PackedDirectory>& packed = std::nullopt);
  // Like Submit, but follows the job if it exists already (applied_job.h).
  ExitCode Apply(const JobSpec& spec, const std::string& key,
                 const std::optional<PackedDirectory>& packed);

 private:
  absl::Status CheckOutput() const;
  absl::Status MayContinue();
  ExitCode Report(gossipgrad::v1::Job job, const std::string& done);
  bool stays() const { return options_.watch || options_.wait || options_.logs; }
  absl::Status Upload(const JobSpec& spec, const PackedDirectory& packed);
  ExitCode DryRun(const JobSpec& spec);
  // Until the job is over, with what --watch and --logs show of it.
  ExitCode StayWith(gossipgrad::v1::Job* job);

  Session& session_;
  const SubmissionOptions options_;
  const std::unique_ptr<Signals> signals_;  // null: it does not stay
  JobClient client_;
  std::string request_id_ = NewRequestId();
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_SUBMISSION_H_
