// SPDX-License-Identifier: Apache-2.0
//
// Where the result of `ggctl compare` goes: standard output or the file of --out. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_COMPARE_COMPARE_OUTPUT_H_
#define GOSSIPGRAD_GGCTL_COMPARE_COMPARE_OUTPUT_H_

#include <string>

#include "ggctl/client/session.h"
#include "ggctl/compare/comparison.h"
#include "ggctl/exit_code.h"

namespace gg {

class CompareOutput {
 public:
  // `form` is "", table, json or html; `file` "" for standard output.
  CompareOutput(std::string form, std::string file)
      : form_(std::move(form)), file_(std::move(file)) {}

  // Whether the file can be written, before hours of work. kUsage, with the mistake shown, when not; what is in it stays.
  ExitCode Probe(Session& session);

  // After the last run. `code` is what the runs ended with; returned is what ggctl ends with.
  // A comparison that was interrupted says on standard error what came of it; on standard output there is nothing then
  // but a JSON document, and every form says that it is partial. Results of no run that succeeded never replace a file.
  // Where the file cannot be written now they go to standard output, whatever their form.
  ExitCode Write(Session& session, const Comparison& comparison, ExitCode code) const;

 private:
  void WriteForm(Session& to, const Comparison& comparison) const;

  const std::string form_, file_;
  bool had_content_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMPARE_COMPARE_OUTPUT_H_
