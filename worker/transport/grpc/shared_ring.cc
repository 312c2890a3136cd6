// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/shared_ring.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

// Without them the other process could cut the memory short, and an access would end in SIGBUS.
constexpr int kRingSeals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;

// Chunks begin on cache lines.
uint64_t RingSpace(uint64_t bytes) {
  return (bytes + 63) / 64 * 64;
}

absl::Status RingError(absl::string_view call) {
  return absl::UnavailableError(absl::StrCat(call, ": ", strerror(errno)));
}

}  // namespace

uint64_t SharedRing::BytesFor(int members) {
  // Larger rings need fewer wake-ups (docs/benchmarks/network.md#fast-links-and-tls), but partners rotate, so a worker
  // ends up with one for every peer on its host.
  return members <= 16 ? 2 << 20 : 1 << 20;
}

absl::StatusOr<int> SharedRing::CreateMemory(uint64_t bytes) {
  // ftruncate beyond the limit raises SIGXFSZ.
  if (rlimit limit = {}; getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < bytes) {
    return absl::UnavailableError(
        absl::StrCat("the file size limit (ulimit -f) is below ", bytes, " bytes"));
  }
  const int fd = memfd_create("gossipgrad-ring", MFD_CLOEXEC | MFD_ALLOW_SEALING);
  if (fd < 0) return RingError("memfd_create");
  if (ftruncate(fd, static_cast<off_t>(bytes)) == 0 && fcntl(fd, F_ADD_SEALS, kRingSeals) == 0) {
    return fd;
  }
  const absl::Status error = RingError("cannot size and seal a memfd");
  close(fd);
  return error;
}

absl::StatusOr<std::unique_ptr<SharedRing>> SharedRing::Map(int fd, End end) {
  const int seals = fcntl(fd, F_GET_SEALS);
  if (seals < 0 || (seals & kRingSeals) != kRingSeals) {
    return absl::InvalidArgumentError("the ring's memory is not sealed");
  }
  struct stat file = {};
  if (fstat(fd, &file) != 0) return RingError("fstat");
  const auto bytes = static_cast<uint64_t>(file.st_size);
  if (bytes < kMinBytes || bytes > kMaxBytes || !std::has_single_bit(bytes)) {
    return absl::InvalidArgumentError(absl::StrCat("a ring cannot have ", bytes, " bytes"));
  }
  void* data = mmap(nullptr, bytes, end == End::kWriter ? PROT_READ | PROT_WRITE : PROT_READ,
                    MAP_SHARED, fd, 0);
  if (data == MAP_FAILED) return RingError("mmap");
  return std::unique_ptr<SharedRing>(
      new SharedRing(static_cast<uint8_t*>(data), bytes, file.st_ino));
}

SharedRing::~SharedRing() {
  munmap(data_, bytes_);
}

bool SharedRing::Write(const uint8_t* from, uint64_t bytes) {
  if (position_ + RingSpace(bytes) - freed_ > bytes_) return false;
  const uint64_t at = position_ % bytes_, first = std::min(bytes, bytes_ - at);
  std::memcpy(data_ + at, from, first);
  std::memcpy(data_, from + first, bytes - first);
  position_ += RingSpace(bytes);
  return true;
}

absl::Status SharedRing::Free(uint64_t position) {
  if (position < freed_ || position > position_) {
    return absl::InvalidArgumentError(absl::StrCat("the ring is freed up to ", position, ", but ",
                                                   freed_, " to ", position_, " is in use"));
  }
  freed_ = position;
  return absl::OkStatus();
}

absl::Status SharedRing::Read(uint8_t* into, uint64_t bytes) {
  if (bytes > max_chunk_bytes()) {
    return absl::InvalidArgumentError(
        absl::StrCat("a chunk of ", bytes, " bytes in a ring of ", bytes_));
  }
  if (into != nullptr) {
    const uint64_t at = position_ % bytes_, first = std::min(bytes, bytes_ - at);
    std::memcpy(into, data_ + at, first);
    std::memcpy(into + first, data_, bytes - first);
  }
  position_ += RingSpace(bytes);
  return absl::OkStatus();
}

std::optional<uint64_t> SharedRing::TakeFreed() {
  // Each report wakes the writer, which lacks room only when three quarters are in use.
  if (position_ - freed_ < bytes_ / 2) return std::nullopt;
  freed_ = position_;
  return freed_;
}

}  // namespace gg
