// SPDX-License-Identifier: Apache-2.0
//
// Turns what a script prints into log lines.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_OUTPUT_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_OUTPUT_H_

#include <array>
#include <functional>
#include <string>
#include <thread>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/descriptor.h"
#include "worker/script/process/output_filters.h"

namespace gg {

// Whether a script's error has CUDA's words for broken hardware. A process that fails leaves no code.
bool NamesDeviceFault(absl::string_view text);

// Cuts a stream into valid UTF-8 lines of bounded length, and drops blank ones. Of a progress bar,
// which redraws itself after '\r', it keeps one state per kRedrawInterval and the last one.
// Thread-safety: thread-compatible.
class LineSplitter {
 public:
  static constexpr size_t kMaxLineBytes = 4096;
  static constexpr absl::Duration kRedrawInterval = absl::Seconds(10);

  explicit LineSplitter(std::function<void(const std::string&)> emit) : emit_(std::move(emit)) {}
  void Feed(absl::string_view bytes, absl::Time now);
  void Flush();

 private:
  std::function<void(const std::string&)> emit_;
  std::string line_;
  bool returned_ = false;  // the last byte was '\r'
  absl::Time next_redraw_ = absl::InfinitePast();
};

using ScriptLineSink = std::function<void(absl::string_view stream, const std::string& line)>;

// Drains the two pipes on a thread of its own, which calls `sink`.
// Thread-safety: thread-compatible.
class ScriptOutput {
 public:
  // `wake` is an eventfd. `on_thread_start` may be empty.
  ScriptOutput(Descriptor out, Descriptor err, Descriptor wake, ScriptLineSink sink,
               SecretMask mask, std::function<void()> on_thread_start);
  ~ScriptOutput() { Finish(); }

  const SecretMask& mask() const { return mask_; }
  // Takes what is in the pipes, without waiting for their end. Returns the last line of stderr.
  const std::string& Finish();

 private:
  void Drain();

  const std::array<Descriptor, 2> pipes_;
  const Descriptor wake_;
  const ScriptLineSink sink_;
  const SecretMask mask_;
  std::string last_error_;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_OUTPUT_H_
