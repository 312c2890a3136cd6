// SPDX-License-Identifier: Apache-2.0
//
// gg-bench-delay MICROSECONDS FD FD [FD FD]...: copies the packets of each TAP device to the other of
// its pair, after a fixed delay. It stands in for netem, which not every kernel has. net.py opens the
// devices without blocking and with offloads, so that one packet carries up to 64 kB.
#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <deque>
#include <vector>

namespace {

using Steady = std::chrono::steady_clock;

struct Packet {
  Steady::time_point due;
  int to;
  std::vector<char> bytes;
};

// Returns only after an error, which is in errno.
void Forward(std::chrono::microseconds delay, std::vector<pollfd> devices) {
  std::deque<Packet> line;
  std::vector<char> buffer(size_t{1} << 17);
  for (;;) {
    for (; !line.empty() && line.front().due <= Steady::now(); line.pop_front()) {
      const Packet& packet = line.front();
      // EIO: the device is down, and drops the packet as a cable would.
      if (write(packet.to, packet.bytes.data(), packet.bytes.size()) < 0 && errno != EIO) return;
    }
    const std::chrono::nanoseconds wait =
        line.empty() ? std::chrono::seconds(1)
                     : std::max(line.front().due - Steady::now(), Steady::duration::zero());
    const timespec timeout = {wait.count() / 1'000'000'000, wait.count() % 1'000'000'000};
    if (ppoll(devices.data(), devices.size(), &timeout, nullptr) < 0 && errno != EINTR) return;
    for (size_t i = 0; i < devices.size(); ++i) {
      if (devices[i].revents == 0) continue;
      const ssize_t size = read(devices[i].fd, buffer.data(), buffer.size());
      if (size < 0 && errno != EAGAIN) return;
      if (size <= 0) continue;
      line.push_back(
          {Steady::now() + delay, devices[i ^ 1].fd, {buffer.begin(), buffer.begin() + size}});
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<int> numbers;
  for (int i = 1; i < argc; ++i) {
    const char* const end = argv[i] + std::strlen(argv[i]);
    int number = -1;
    if (std::from_chars(argv[i], end, number).ptr == end && number >= 0) numbers.push_back(number);
  }
  if (argc < 4 || argc % 2 != 0 || static_cast<int>(numbers.size()) != argc - 1) {
    std::fputs("usage: gg-bench-delay MICROSECONDS FD FD [FD FD]...\n", stderr);
    return 2;
  }
  std::vector<pollfd> devices;
  for (size_t i = 1; i < numbers.size(); ++i) devices.push_back({numbers[i], POLLIN, 0});
  // Lets one wake-up serve several packets.
  prctl(PR_SET_TIMERSLACK, 200'000);
  Forward(std::chrono::microseconds(numbers[0]), devices);
  std::perror("gg-bench-delay");
  return 1;
}
