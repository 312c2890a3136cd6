// SPDX-License-Identifier: Apache-2.0
//
// Hands the script's end of the link to the first process that asks for it, so that a launcher in
// between need not pass descriptors on (docs/environment.md#launchers). A process asks by sending a
// secret to a datagram socket in the abstract namespace. The answer is one byte, with the link
// attached for the first process only. Thread-safety: one thread serves; any may call the rest.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_LINK_LINK_SERVER_H_
#define GOSSIPGRAD_WORKER_SCRIPT_LINK_LINK_SERVER_H_

#include <atomic>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "core/descriptor.h"

namespace gg {

class LinkServer {
 public:
  // Keeps a copy of `link` until a process takes it. Null, with errno, if the system refuses.
  static std::unique_ptr<LinkServer> Make(int link);
  ~LinkServer() { Descriptor(joined_.load()).Close(); }

  // The value of GOSSIPGRAD_LINK: "NAME:SECRET:INODE", the last being that of the link.
  const std::string& address() const { return address_; }
  // Answers at most one request, and waits up to `timeout` for it.
  void Serve(absl::Duration timeout);

  // Of the process that has the link. False if none has asked, it has ended, or Linux has no pidfd.
  bool JoinedRuns() const;
  bool SignalJoined(int signal) const;
  int joined_pid() const { return joined_pid_; }  // 0 = none has asked

 private:
  LinkServer() = default;

  Descriptor socket_, link_;
  std::string secret_, address_;
  std::atomic<int> joined_ = -1;  // a pidfd, owned
  std::atomic<int> joined_pid_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_LINK_LINK_SERVER_H_
