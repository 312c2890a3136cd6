// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/channel.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>

#include "tests/support/mock_cuda/memory.h"
#include "tests/support/mock_cuda/report.h"
#include "tests/support/mock_cuda/timeline.h"

namespace gg::mock_cuda {
namespace {

struct Announcement {
  char call[112];
  size_t bytes;
  double ready_seconds;
};

void Require(bool has_worked, const std::string& path) {
  if (!has_worked) Fail("gap", "cannot pass a message through " + path);
}

}  // namespace

Channel::Channel(const std::string& name) : path_(SharedPath(name)) {
  mkfifo(path_.c_str(), 0600);  // The other end may have made it.
  pipe_ = open(path_.c_str(), O_RDWR | O_CLOEXEC);
  Require(pipe_ >= 0, path_);
}

Channel::~Channel() {
  close(pipe_);
}

void Channel::Send(const std::string& call, const void* data, size_t bytes, double ready_seconds) {
  Require(std::ofstream(NextFile()).write(OnHost(data), bytes).flush().good(), path_);
  Announcement announcement = {{}, bytes, ready_seconds};
  call.copy(announcement.call, sizeof announcement.call - 1);
  Require(write(pipe_, &announcement, sizeof announcement) > 0, path_);
}

Channel::Message Channel::Receive(const std::string& call) {
  const double deadline = NowSeconds() + Setting("MOCK_CUDA_HANG_SECONDS", 120);
  pollfd readable = {pipe_, POLLIN, 0};
  while (poll(&readable, 1, /*timeout=*/100) < 1) {
    if (NowSeconds() > deadline) Fail("collective", call + " hangs, and waits for " + path_);
  }
  Announcement announcement;
  Require(read(pipe_, &announcement, sizeof announcement) > 0, path_);
  if (call != announcement.call) Fail("collective", call + " meets " + announcement.call);
  Message message = {std::string(announcement.bytes, 0), announcement.ready_seconds};
  const std::string file = NextFile();
  Require(std::ifstream(file).read(message.bytes.data(), announcement.bytes).good(), file);
  unlink(file.c_str());
  return message;
}

std::string Channel::NextFile() {
  return path_ + "." + std::to_string(messages_++);
}

}  // namespace gg::mock_cuda
