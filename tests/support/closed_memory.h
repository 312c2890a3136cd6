// SPDX-License-Identifier: Apache-2.0
//
// Memory that the host must not touch, as that of a GPU: any access by its own addresses ends the program with SIGSEGV. Cards and
// copies reach it under other ones.
// Thread-safety: thread-safe, but for what is read and written there.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_CLOSED_MEMORY_H_
#define GOSSIPGRAD_TESTS_SUPPORT_CLOSED_MEMORY_H_

#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <map>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "core/sync.h"
#include "tests/support/fake_rdma/fabric.h"
#include "worker/transport/transport.h"

namespace gg {

class ClosedMemory final : public rdma::FakeGpuMemory {
 public:
  explicit ClosedMemory(size_t bytes) : bytes_(bytes) {
    const int file = memfd_create("closed memory", MFD_CLOEXEC);
    if (file < 0 || ftruncate(file, static_cast<off_t>(bytes)) != 0) std::abort();
    closed_ = Map(file, PROT_NONE);
    open_ = Map(file, PROT_READ | PROT_WRITE);
    close(file);
  }
  ~ClosedMemory() override {
    munmap(closed_, bytes_);
    munmap(open_, bytes_);
  }

  // Whole pages.
  Bytes Take(size_t bytes) {
    const size_t whole = (bytes + kPage - 1) / kPage * kPage;
    MutexLock lock(&mu_);
    if (const auto free = free_.find(whole); free != free_.end()) {
      return {free_.extract(free).mapped(), whole};
    }
    if (used_ + whole > bytes_) std::abort();
    return {closed_ + std::exchange(used_, used_ + whole), whole};
  }
  void Give(Bytes pages) {
    MutexLock lock(&mu_);
    free_.emplace(pages.size(), pages.data());
  }
  uint8_t* Open(const void* address) const {
    return open_ + (static_cast<const uint8_t*>(address) - closed_);
  }

  bool Holds(const void* address) const override {
    return address >= closed_ && address < closed_ + bytes_;
  }
  void Copy(void* to, const void* from, size_t bytes) override {
    if (Holds(from)) read_ += bytes;
    if (Holds(to)) written_ += bytes;
    std::memcpy(Holds(to) ? Open(to) : to, Holds(from) ? Open(from) : from, bytes);
  }
  // By cards.
  uint64_t read() const { return read_; }
  uint64_t written() const { return written_; }

 private:
  static constexpr size_t kPage = 4096;
  uint8_t* Map(int file, int protection) const {
    void* const memory = mmap(nullptr, bytes_, protection, MAP_SHARED, file, 0);
    if (memory == MAP_FAILED) std::abort();
    return static_cast<uint8_t*>(memory);
  }

  const size_t bytes_;
  uint8_t *closed_ = nullptr, *open_ = nullptr;
  Mutex mu_;
  size_t used_ ABSL_GUARDED_BY(mu_) = 0;
  std::multimap<size_t, uint8_t*> free_ ABSL_GUARDED_BY(mu_);  // by size
  std::atomic<uint64_t> read_ = 0, written_ = 0;
};

// Copies take their time, on threads that its end waits for.
class ClosedTwin final : public DeviceTwin {
 public:
  ClosedTwin(std::shared_ptr<ClosedMemory> memory, Bytes host)
      : memory_(std::move(memory)), host_(host) {}
  ~ClosedTwin() override {
    for (std::thread& copy : copies_) copy.join();
    if (!pages_.empty()) memory_->Give(pages_);
  }

  absl::StatusOr<Bytes> Allocate() override { return pages_ = memory_->Take(host_.size()); }
  absl::StatusOr<int> Export() override { return eventfd(0, EFD_CLOEXEC); }
  void CopyToHost(size_t offset, size_t bytes, Done done) override {
    copies_.emplace_back([this, offset, bytes, done = std::move(done)]() mutable {
      std::memcpy(host_.data() + offset, memory_->Open(pages_.data() + offset), bytes);
      done(absl::OkStatus());
    });
  }
  size_t copies() const { return copies_.size(); }

  // Its addresses, and the same bytes for the test.
  Bytes closed() const { return pages_.first(host_.size()); }
  Bytes open() const { return {memory_->Open(pages_.data()), host_.size()}; }

 private:
  const std::shared_ptr<ClosedMemory> memory_;
  const Bytes host_;
  Bytes pages_;
  std::vector<std::thread> copies_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_CLOSED_MEMORY_H_
