// SPDX-License-Identifier: Apache-2.0
//
// What the Python package mock_cuda calls through ctypes.
#include <pthread.h>

#include "tests/support/mock_cuda/report.h"
#include "tests/support/mock_cuda/timeline.h"

namespace gg::mock_cuda {
extern "C" {

int64_t mock_count(const char* name, int64_t added) {
  return Count(name, added);
}

void mock_report(const char* kind, const char* text) {
  Report(kind, text);
}

double mock_launch(void* handle, double seconds) {
  Stream& stream = timeline().Resolve(handle);
  const double end_seconds = timeline().Launch(stream) + seconds;
  timeline().BusyUntil(stream, end_seconds);
  return end_seconds;
}

void mock_use(void* stream, const void* begin, size_t bytes, bool writes, const char* name) {
  timeline().Use(timeline().Resolve(stream), {begin, bytes, writes, name});
}

void mock_use_on_host(const void* begin, size_t bytes, const char* name) {
  timeline().UseOnHost({begin, bytes, true, name});
}

void mock_begin_thread() {
  pthread_setname_np(pthread_self(), "mock_python");
}

void mock_send_clock(int64_t mailbox) {
  timeline().SendClock(mailbox);
}

void mock_receive_clock(int64_t mailbox) {
  timeline().ReceiveClock(mailbox);
}

}  // extern "C"
}  // namespace gg::mock_cuda
