// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/timeline.h"

#include <pthread.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <utility>

#include "tests/support/mock_cuda/devices.h"
#include "tests/support/mock_cuda/memory.h"
#include "tests/support/mock_cuda/report.h"

namespace gg::mock_cuda {
namespace {

constexpr double kPollLagSeconds = 0.05;
constexpr uintptr_t kMaxDefaultHandle = 2;  // This is cudaStreamPerThread.

// Torch synchronizes the stream after a copy that has blocked anyway. The two count as one wait.
thread_local const Stream* drained_by_copy = nullptr;

std::string ThreadName() {
  char name[16] = {};
  pthread_getname_np(pthread_self(), name, sizeof name);
  return name;
}

// A thread inherits the name of its creator, so only the first to ask with a name is autograd's.
bool ClaimAutogradName() {
  return ThreadName().starts_with("pt_autograd") && Count("thread " + ThreadName()) == 1;
}

bool IsProgramThread() {
  thread_local const bool is_program = gettid() == getpid() || ClaimAutogradName();
  return is_program;
}

// NCCL's watchdog has no fixed name. python_api.cc names the threads that Python starts.
bool MayBeWatchdog() {
  return !IsProgramThread() && ThreadName() != "mock_python" &&
         !ThreadName().starts_with("pt_gloo");
}

}  // namespace

Timeline& timeline() {
  static Timeline& instance = *new Timeline;
  return instance;
}

double NowSeconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

Stream& Timeline::NewStream(int priority) {
  MutexLock lock(&mutex_);
  return AddStream(priority);
}

Stream& Timeline::AddStream(int priority) {
  streams_.push_back({static_cast<int>(streams_.size()), EnsureContext(), priority});
  return streams_.back();
}

Stream& Timeline::Resolve(void* handle) {
  if (reinterpret_cast<uintptr_t>(handle) > kMaxDefaultHandle) return *static_cast<Stream*>(handle);
  MutexLock lock(&mutex_);
  Stream*& stream = default_streams_[CurrentDevice()];
  if (stream == nullptr) stream = &AddStream(0);
  return *stream;
}

double Timeline::Launch(Stream& stream) {
  Count("operators");
  drained_by_copy = nullptr;
  MutexLock lock(&mutex_);
  stream.clock.Join(ThreadClock());
  ++stream.clock.latest[stream.id];
  stream.clock.seconds = std::max(stream.clock.seconds, NowSeconds());
  return stream.clock.seconds;
}

void Timeline::Use(Stream& stream, const Access& access) {
  if (ReachableBytes(access.begin) < access.bytes) {
    Report("fault", std::string(access.name) + " uses an illegal address");
  }
  MutexLock lock(&mutex_);
  races_.Check(access, stream.clock);
  races_.Record(access, stream.clock.LatestOf(stream.id));
}

void Timeline::BusyUntil(Stream& stream, double seconds) {
  MutexLock lock(&mutex_);
  stream.clock.seconds = std::max(stream.clock.seconds, seconds);
}

void Timeline::Copy(Stream& stream, void* target, const void* source, size_t bytes) {
  const bool is_download = DeviceOf(target) == kHost;
  const bool is_upload = DeviceOf(source) == kHost;
  const char* name = is_download ? "download" : is_upload ? "upload" : "copy";
  char* host = OnHost(is_download ? target : source);
  const bool is_pinned = is_download != is_upload && ReachableBytes(host) > 0;
  Launch(stream);
  Count(std::string(name) + "_bytes", bytes);
  // Pinned memory changes hands unseen, through torch's allocator or through another process.
  if (is_pinned) Reuse(host, bytes);
  if (!is_upload || is_pinned) Use(stream, {source, bytes, false, name});
  if (!is_download || is_pinned) Use(stream, {target, bytes, true, name});

  MutexLock lock(&mutex_);
  if (is_pinned) copies_.FinishOverlapping(host, bytes);
  std::memmove(OnHost(target), OnHost(source), bytes);
  if (is_pinned) {
    copies_.Add(stream.clock.LatestOf(stream.id), host, bytes, is_download);
  } else if (is_download) {
    Wait(stream.clock);
    drained_by_copy = &stream;
  }
}

void Timeline::Record(Stream& stream, Event& event) {
  MutexLock lock(&mutex_);
  event.clock = stream.clock;
  event.clock.Join(ThreadClock());
  event.clock.seconds = std::max(event.clock.seconds, NowSeconds());
  event.first_poll_seconds = 0;
}

void Timeline::StreamWaits(Stream& stream, const Event& event) {
  drained_by_copy = nullptr;
  MutexLock lock(&mutex_);
  stream.clock.Join(event.clock);
}

void Timeline::WaitForEvent(const Event& event) {
  MutexLock lock(&mutex_);
  Wait(event.clock);
}

void Timeline::WaitForStream(const Stream& stream) {
  MutexLock lock(&mutex_);
  const bool follows_copy = std::exchange(drained_by_copy, nullptr) == &stream;
  if (!follows_copy || !ThreadClock().CoversAll(stream.clock)) Wait(stream.clock);
}

void Timeline::WaitForDevice() {
  const int device = EnsureContext();
  MutexLock lock(&mutex_);
  VectorClock all;
  for (const Stream& stream : streams_) {
    if (stream.device == device) all.Join(stream.clock);
  }
  Wait(all);
}

bool Timeline::Poll(Event& event) {
  MutexLock lock(&mutex_);
  const double now = NowSeconds();
  if (event.first_poll_seconds == 0) event.first_poll_seconds = now;
  const double due = std::max(event.first_poll_seconds + kPollLagSeconds, event.clock.seconds);
  if (now < due && !seen_by_any_thread_.CoversAll(event.clock)) return false;
  Observe(event.clock);
  // The watchdog polls every collective, but no program may rely on that.
  if (!MayBeWatchdog()) copies_.FinishCovered(event.clock);
  return true;
}

void Timeline::UseOnHost(const Access& access) {
  MutexLock lock(&mutex_);
  races_.Check(access, ThreadClock());
}

void Timeline::Reuse(const void* begin, size_t bytes) {
  MutexLock lock(&mutex_);
  races_.Forget(begin, bytes, seen_by_any_thread_);
}

void Timeline::Free(const Stream& stream, const void* begin, size_t bytes) {
  MutexLock lock(&mutex_);
  races_.Forget(begin, bytes, seen_by_any_thread_);
  const Access access = {begin, bytes, true, "cudaFreeAsync"};
  races_.Check(access, stream.clock);
  races_.Record(access, Operation());
}

void Timeline::SendClock(int64_t mailbox) {
  MutexLock lock(&mutex_);
  mailboxes_[mailbox].Join(ThreadClock());
}

void Timeline::ReceiveClock(int64_t mailbox) {
  MutexLock lock(&mutex_);
  ThreadClock().Join(mailboxes_[mailbox]);
}

VectorClock& Timeline::ThreadClock() {
  thread_local VectorClock* own = nullptr;
  if (own == nullptr) own = IsProgramThread() ? &program_clock_ : &thread_clocks_.emplace_back();
  return *own;
}

void Timeline::CountWait(const VectorClock& clock) {
  Count(IsProgramThread() ? "waits" : "background_waits");
  if (!IsProgramThread()) return;
  if (Setting("MOCK_CUDA_TRACE_WAITS", 0) != 0) WriteWithStack(STDERR_FILENO, "the host waits");
  for (const auto& [device, stream] : default_streams_) {
    const Operation last = stream->clock.LatestOf(stream->id);
    if (clock.Covers(last) && !program_clock_.Covers(last)) Count("stalls");
  }
}

void Timeline::Wait(VectorClock clock) {
  CountWait(clock);
  CondVar never_notified;
  while (NowSeconds() < clock.seconds) {
    const auto nanoseconds = static_cast<int64_t>(1e9 * (clock.seconds - NowSeconds()));
    never_notified.WaitFor(&mutex_, std::chrono::nanoseconds(nanoseconds));
  }
  Observe(clock);
  copies_.FinishCovered(clock);
}

void Timeline::Observe(const VectorClock& clock) {
  ThreadClock().Join(clock);
  seen_by_any_thread_.Join(clock);
}

}  // namespace gg::mock_cuda
