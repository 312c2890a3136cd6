// SPDX-License-Identifier: Apache-2.0
//
// Orders the work of streams and host threads. An operation runs when it is launched, but it counts
// as complete only for those streams and threads that have waited for it.
//
// Each host thread has its own clock. The exception is autograd's threads, which take turns with the
// main thread and share its clock. Together these are "the program".
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_TIMELINE_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_TIMELINE_H_

#include <cstdint>
#include <list>
#include <map>

#include "core/sync.h"
#include "tests/support/mock_cuda/pending_copies.h"
#include "tests/support/mock_cuda/race_detector.h"
#include "tests/support/mock_cuda/vector_clock.h"

namespace gg::mock_cuda {

struct Stream {
  int id;
  int device;
  int priority;
  VectorClock clock = {};  // Only the Timeline may use it.
};

struct Event {
  int device;
  bool has_timing;
  VectorClock clock = {};
  double first_poll_seconds = 0;
};

class Timeline {
 public:
  // The stream is on the current device, and lives as long as the process.
  Stream& NewStream(int priority);

  // Returns the stream behind a cudaStream_t.
  Stream& Resolve(void* handle);

  // Begins an operation, and returns the time at which a GPU would begin it.
  double Launch(Stream& stream);

  // These describe the stream's last operation.
  void Use(Stream& stream, const Access& access);
  void BusyUntil(Stream& stream, double seconds);

  // Does what cudaMemcpyAsync does.
  void Copy(Stream& stream, void* target, const void* source, size_t bytes);

  void Record(Stream& stream, Event& event);
  void StreamWaits(Stream& stream, const Event& event);

  // The calling thread sleeps until the work would be complete.
  void WaitForEvent(const Event& event);
  void WaitForStream(const Stream& stream);
  void WaitForDevice();

  // Returns whether the event is complete. It says so late, because an early yes would hide races.
  bool Poll(Event& event);

  // Reports the operations on this pinned memory that the calling thread has not waited for.
  void UseOnHost(const Access& access);

  // Call it when an allocator hands out memory. It may rely on the wait of any thread.
  void Reuse(const void* begin, size_t bytes);

  // Frees memory in the order of a stream, which must have waited for all its users.
  void Free(const Stream& stream, const void* begin, size_t bytes);

  // A thread that receives from a mailbox learns what the threads that sent to it had waited for.
  void SendClock(int64_t mailbox);
  void ReceiveClock(int64_t mailbox);

 private:
  Stream& AddStream(int priority) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  VectorClock& ThreadClock() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CountWait(const VectorClock& clock) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Wait(VectorClock clock) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Observe(const VectorClock& clock) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  std::list<Stream> streams_ ABSL_GUARDED_BY(mutex_);
  std::map<int, Stream*> default_streams_ ABSL_GUARDED_BY(mutex_);  // By device.
  VectorClock program_clock_ ABSL_GUARDED_BY(mutex_);
  std::list<VectorClock> thread_clocks_ ABSL_GUARDED_BY(mutex_);
  VectorClock seen_by_any_thread_ ABSL_GUARDED_BY(mutex_);
  std::map<int64_t, VectorClock> mailboxes_ ABSL_GUARDED_BY(mutex_);
  RaceDetector races_ ABSL_GUARDED_BY(mutex_);
  PendingCopies copies_ ABSL_GUARDED_BY(mutex_);
};

// CUDA's interface implies one for the process. It is never destroyed, since torch calls CUDA at exit.
Timeline& timeline();

// Reads the monotonic clock.
double NowSeconds();

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_TIMELINE_H_
