// SPDX-License-Identifier: Apache-2.0
//
// kubectl as a child process: it knows the user's cluster of Kubernetes, and who the user is there.
// Thread-safety: call from the main thread, as ggctl/cluster/child_process.h.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_KUBECTL_H_
#define GOSSIPGRAD_GGCTL_CLIENT_KUBECTL_H_

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "ggctl/cluster/child_process.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/cluster/temp_folder.h"

namespace gg {

class Kubectl {
 public:
  // `options` are those of every call, as {"--namespace", "training"}. kInvalidArgument: no folder for temporary files.
  static absl::StatusOr<std::unique_ptr<Kubectl>> Make(std::vector<std::string> options);
  ~Kubectl();  // ends what still runs
  Kubectl(const Kubectl&) = delete;
  Kubectl& operator=(const Kubectl&) = delete;

  // Starts a call that goes on; one before it is ended.
  absl::Status Start(const std::vector<std::string>& arguments);
  // Nothing while it runs.
  std::optional<ChildExit> Ended();
  // What the call has written so far, its errors among it.
  std::string Said() const;

  // Starts a call and waits for its end. Returns what it has written. kNotFound: there is no kubectl. kUnavailable: it failed, in its own
  // words. kCancelled: the user does not want to wait.
  absl::StatusOr<std::string> Run(const std::vector<std::string>& arguments, Signals* signals);

 private:
  Kubectl(std::vector<std::string> options, std::unique_ptr<TempFolder> folder)
      : options_(std::move(options)), folder_(std::move(folder)) {}
  std::string log() const { return folder_->path() + "/kubectl.log"; }
  void Stop();

  const std::vector<std::string> options_;
  const std::unique_ptr<TempFolder> folder_;
  pid_t running_ = -1;
  std::optional<ChildExit> end_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_KUBECTL_H_
