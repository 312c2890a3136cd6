// SPDX-License-Identifier: Apache-2.0
//
// What `ggctl top` shows and what its keys do: the jobs that are not over, or one job. It reads and draws nothing itself.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_SCREENS_TOP_SCREEN_H_
#define GOSSIPGRAD_GGCTL_SCREENS_TOP_SCREEN_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

enum class Key { kUp, kDown, kEnter, kBack, kSort, kQuit };

struct TopStyle {
  int width = 80;
  int height = 0;  // lines of the window; 0: as many as there are, and no line about keys
  bool utf8 = true;
  bool color = false;
};

// What the coordinator has said.
struct TopData {
  std::string name;                       // of the job that was asked for; "" = all
  std::vector<gossipgrad::v1::Job> jobs;  // all, when `name` is ""
  gossipgrad::v1::Job job;                // else this one
  gossipgrad::v1::JobHistory history;
  absl::Status status;  // why there is nothing newer
};

class TopScreen {
 public:
  // "" = all jobs.
  explicit TopScreen(std::string job) : job_(std::move(job)) {}

  // False: the user wants to leave.
  bool Press(Key key);
  // What is about another job than the one that is shown by now is ignored. An error leaves what was there, and is shown beside it.
  void Update(TopData data);

  // The job to ask for; "" = all.
  const std::string& job() const { return job_; }
  // At most `style.height` lines, each of fewer than `style.width` columns.
  std::vector<std::string> Draw(const TopStyle& style) const;

 private:
  std::vector<std::string> DrawJobs(const TopStyle& style) const;
  std::vector<std::string> DrawJob(const TopStyle& style) const;
  std::vector<std::string> DrawWorkers(const TopStyle& style, int room) const;
  std::vector<gossipgrad::v1::Job> ShownJobs() const;
  std::string KeysText() const;

  std::string job_;
  TopData data_;
  bool known_ = false;       // data_ is about what is shown
  std::string chosen_;       // id of a job in the list; "" = the first
  size_t first_worker_ = 0;  // row at the top of the table
  size_t job_order_ = 0, worker_order_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_SCREENS_TOP_SCREEN_H_
