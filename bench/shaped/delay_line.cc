// SPDX-License-Identifier: Apache-2.0
//
// gg-bench-delay LOSS_PPM SEED FD MICROSECONDS [FD MICROSECONDS]...: an Ethernet switch between TAP
// devices. A packet is delayed by the sum of its two ports' times. LOSS_PPM of a million IP packets
// are dropped, except from and to the first port.
//
// It stands in for netem, which not every kernel has. net.py opens the devices without blocking and
// with offloads, so that one read carries up to 64 kB. Loss still hits single TCP segments.
#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <map>
#include <span>
#include <vector>

#include "core/rng.h"

namespace {

using Steady = std::chrono::steady_clock;
using Frame = std::span<const uint8_t>;

constexpr int kReadsPerTurn = 64;

// Offsets in a frame, which begins with a virtio_net_hdr.
constexpr size_t kGsoType = 1;
constexpr size_t kGsoSize = 4;
constexpr size_t kToMac = 10;
constexpr size_t kFromMac = 16;
constexpr size_t kEtherType = 22;
constexpr size_t kIp = 24;
constexpr size_t kTcp = kIp + 20;

uint64_t BigEndian(Frame frame, size_t at, size_t bytes) {
  uint64_t value = 0;
  for (const uint8_t byte : frame.subspan(at, bytes)) value = value << 8 | byte;
  return value;
}

void PutBigEndian(std::vector<uint8_t>& frame, size_t at, size_t bytes, uint64_t value) {
  for (; bytes > 0; value >>= 8) frame[at + --bytes] = static_cast<uint8_t>(value);
}

// Returns a TCP packet with the bytes `begin` to `end` of the frame, whose data starts at `data`.
// The kernel does not check the TCP checksum of an offloaded packet.
std::vector<uint8_t> Segments(Frame frame, size_t data, size_t begin, size_t end) {
  std::vector<uint8_t> part(data + end - begin);
  std::memcpy(part.data(), frame.data(), data);
  std::memcpy(part.data() + data, frame.data() + begin, end - begin);
  std::memset(&part[2], 0, 2);  // hdr_len, a hint that must not exceed the packet
  PutBigEndian(part, kTcp + 4, 4, BigEndian(frame, kTcp + 4, 4) + begin - data);
  if (end < frame.size()) part[kTcp + 13] &= 0xf6;  // FIN and PSH belong to the last segment.
  PutBigEndian(part, kIp + 2, 2, part.size() - kIp);
  PutBigEndian(part, kIp + 10, 2, 0);
  uint64_t sum = 0;
  for (size_t at = kIp; at < kTcp; at += 2) sum += BigEndian(part, at, 2);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >> 16);
  PutBigEndian(part, kIp + 10, 2, ~sum);
  return part;
}

class Switch {
 public:
  Switch(uint64_t loss_ppm, uint64_t seed) : loss_ppm_(loss_ppm), seed_(seed) {}

  void AddPort(int fd, std::chrono::microseconds delay) {
    ports_.push_back({delay, gg::Rng(seed_, "loss", ports_.size())});
    devices_.push_back({fd, POLLIN, 0});
  }

  // Returns only after an error, which is in errno.
  void Run() {
    std::vector<uint8_t> buffer(size_t{1} << 17);
    while (Deliver()) {
      const std::chrono::nanoseconds wait =
          line_.empty() ? std::chrono::seconds(1)
                        : std::max(line_.begin()->first - Steady::now(), Steady::duration::zero());
      const timespec timeout = {wait.count() / 1'000'000'000, wait.count() % 1'000'000'000};
      if (ppoll(devices_.data(), devices_.size(), &timeout, nullptr) < 0 && errno != EINTR) return;
      for (size_t port = 0; port < devices_.size(); ++port) {
        for (int i = 0; devices_[port].revents != 0 && i < kReadsPerTurn; ++i) {
          const ssize_t size = read(devices_[port].fd, buffer.data(), buffer.size());
          if (size < 0 && errno != EAGAIN) return;
          if (size < ssize_t{kIp}) break;
          Route(port, Frame(buffer).first(static_cast<size_t>(size)));
        }
      }
    }
  }

 private:
  struct Port {
    std::chrono::microseconds delay;
    gg::Rng rng;
  };
  struct Packet {
    int to;
    std::vector<uint8_t> bytes;
  };

  bool Deliver() {
    for (; !line_.empty() && line_.begin()->first <= Steady::now(); line_.erase(line_.begin())) {
      const Packet& packet = line_.begin()->second;
      // EIO: the device is down, and drops the packet as a cable would.
      if (write(packet.to, packet.bytes.data(), packet.bytes.size()) < 0 && errno != EIO)
        return false;
    }
    return true;
  }

  void Route(size_t from, Frame frame) {
    port_of_[BigEndian(frame, kFromMac, 6)] = from;
    const auto known = port_of_.find(BigEndian(frame, kToMac, 6));
    for (size_t to = 0; to < ports_.size(); ++to) {
      if (to != from && (known == port_of_.end() || known->second == to)) Carry(from, to, frame);
    }
  }

  void Carry(size_t from, size_t to, Frame frame) {
    const Steady::time_point due = Steady::now() + ports_[from].delay + ports_[to].delay;
    const auto queue = [&](std::vector<uint8_t> bytes) {
      line_.emplace(due, Packet{devices_[to].fd, std::move(bytes)});
    };
    const auto is_lost = [&] { return ports_[from].rng.Below(1'000'000) < loss_ppm_; };
    const bool may_lose =
        loss_ppm_ > 0 && from > 0 && to > 0 && BigEndian(frame, kEtherType, 2) == 0x0800;
    if (!may_lose || frame[kGsoType] == 0) {
      if (!may_lose || !is_lost()) queue({frame.begin(), frame.end()});
      return;
    }
    uint16_t segment = 0;
    std::memcpy(&segment, &frame[kGsoSize], sizeof(segment));
    const size_t data = kTcp + size_t{4} * (frame[kTcp + 12] >> 4);
    size_t begin = data;
    for (size_t at = data; at < frame.size(); at += segment) {
      if (!is_lost()) continue;
      if (begin < at) queue(Segments(frame, data, begin, at));
      begin = at + segment;
    }
    if (begin < frame.size()) queue(Segments(frame, data, begin, frame.size()));
  }

  const uint64_t loss_ppm_;
  const uint64_t seed_;
  std::vector<Port> ports_;
  std::vector<pollfd> devices_;         // By port.
  std::map<uint64_t, size_t> port_of_;  // By MAC address.
  std::multimap<Steady::time_point, Packet> line_;
};

}  // namespace

int main(int argc, char** argv) {
  std::vector<int> numbers;
  for (int i = 1; i < argc; ++i) {
    const char* const end = argv[i] + std::strlen(argv[i]);
    int number = -1;
    if (std::from_chars(argv[i], end, number).ptr == end && number >= 0) numbers.push_back(number);
  }
  if (argc < 5 || argc % 2 == 0 || static_cast<int>(numbers.size()) != argc - 1) {
    std::fputs("usage: gg-bench-delay LOSS_PPM SEED FD MICROSECONDS [FD MICROSECONDS]...\n",
               stderr);
    return 2;
  }
  Switch line(static_cast<uint64_t>(numbers[0]), static_cast<uint64_t>(numbers[1]));
  for (size_t i = 2; i < numbers.size(); i += 2)
    line.AddPort(numbers[i], std::chrono::microseconds(numbers[i + 1]));
  // Lets one wake-up serve several packets.
  prctl(PR_SET_TIMERSLACK, 200'000);
  line.Run();
  std::perror("gg-bench-delay");
  return 1;
}
