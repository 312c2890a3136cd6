// SPDX-License-Identifier: Apache-2.0
//
// Asks the coordinator every second for what `ggctl top` shows, in a thread of its own, so that keys work while it does not answer.
// Thread-safety: thread-compatible; the inner thread is private.
#ifndef GOSSIPGRAD_GGCTL_SCREENS_TOP_FEED_H_
#define GOSSIPGRAD_GGCTL_SCREENS_TOP_FEED_H_

#include <optional>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "core/sync.h"
#include "ggctl/client/client.h"
#include "ggctl/client/wake_up.h"
#include "ggctl/screens/top_screen.h"

namespace gg {

// All jobs, or the one that is named, with its history. An error is in the result.
TopData ReadTopData(JobClient* client, const std::string& job);

class TopFeed {
 public:
  // Asks the server of `client`, over a client of its own.
  TopFeed(const JobClient* client, std::string job);
  ~TopFeed();
  TopFeed(const TopFeed&) = delete;
  TopFeed& operator=(const TopFeed&) = delete;

  // From now on about this job, at once; "" = all.
  void Ask(const std::string& job);

  // Readable when Take() has something.
  int fd() const { return news_.fd(); }
  std::optional<TopData> Take();

 private:
  void Run();

  JobClient client_;
  WakeUp news_;
  Mutex mu_;
  CondVar changed_;
  std::string job_ ABSL_GUARDED_BY(mu_);
  bool closing_ ABSL_GUARDED_BY(mu_) = false;
  std::optional<TopData> newest_ ABSL_GUARDED_BY(mu_);
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_SCREENS_TOP_FEED_H_
