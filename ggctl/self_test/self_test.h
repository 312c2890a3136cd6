// SPDX-License-Identifier: Apache-2.0
//
// `ggctl doctor --self-test`: decides which parts this machine can run, runs them one after another,
// and writes the report. It needs only the three programs.
// Thread-safety: main thread, before any other thread exists.
#ifndef GOSSIPGRAD_GGCTL_SELF_TEST_SELF_TEST_H_
#define GOSSIPGRAD_GGCTL_SELF_TEST_SELF_TEST_H_

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "ggctl/client/session.h"
#include "ggctl/exit_code.h"

namespace gg {

struct SelfTestOptions {
  std::string bin_folder;   // "" = beside this executable
  std::string report_file;  // "" = a name with the time, in the current directory
  std::string output;       // "json", "yaml" or ""
  absl::Duration part_timeout;
  std::vector<std::string> doctor_arguments;  // for the checks of plain `ggctl doctor`
};

// kGeneral: a part failed. kInterrupted: no process and no file is left.
ExitCode SelfTest(Session& session, const SelfTestOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_SELF_TEST_SELF_TEST_H_
