// SPDX-License-Identifier: Apache-2.0
//
// How a thread tells a loop that polls descriptors that there is news.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_WAKE_UP_H_
#define GOSSIPGRAD_GGCTL_CLIENT_WAKE_UP_H_

#include <sys/eventfd.h>
#include <unistd.h>

namespace gg {

class WakeUp {
 public:
  WakeUp() : fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}
  ~WakeUp() {
    if (fd_ >= 0) close(fd_);
  }
  WakeUp(const WakeUp&) = delete;
  WakeUp& operator=(const WakeUp&) = delete;

  // Readable from Ring() to Clear().
  int fd() const { return fd_; }
  void Ring() const { eventfd_write(fd_, 1); }
  // Nothing to clear is fine: the loop may look without having been woken.
  void Clear() const {
    eventfd_t unused = 0;
    eventfd_read(fd_, &unused);
  }

 private:
  const int fd_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_WAKE_UP_H_
