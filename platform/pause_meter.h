// SPDX-License-Identifier: Apache-2.0
//
// How long this process has not run at all: stopped, throttled by its CPU quota, or swapped out. A
// thread sleeps in short naps and adds up those that lasted far too long.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_PLATFORM_PAUSE_METER_H_
#define GOSSIPGRAD_PLATFORM_PAUSE_METER_H_

#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/time/time.h"
#include "core/clock.h"

namespace gg {

class PauseMeter {
 public:
  PauseMeter();
  ~PauseMeter();

  // Since construction; includes a pause that has just ended.
  absl::Duration Total();

 private:
  void Tick() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);

  Monitor monitor_;
  absl::Time ticked_ ABSL_GUARDED_BY(monitor_.mu);
  absl::Duration total_ ABSL_GUARDED_BY(monitor_.mu);
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
  std::thread thread_;
};

// How long the main thread of process `pid`, or with 0 the calling thread, has been ready to run
// without a core. Zero where Linux does not tell.
absl::Duration CoreWait(int pid);

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_PAUSE_METER_H_
