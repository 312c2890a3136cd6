// SPDX-License-Identifier: Apache-2.0
//
// Owns a file descriptor. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_CORE_DESCRIPTOR_H_
#define GOSSIPGRAD_CORE_DESCRIPTOR_H_

#include <unistd.h>

#include <utility>

namespace gg {

class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() { Close(); }

  int get() const { return fd_; }  // negative: none
  void Close() {
    if (fd_ >= 0) close(std::exchange(fd_, -1));
  }

 private:
  int fd_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_DESCRIPTOR_H_
