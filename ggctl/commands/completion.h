// SPDX-License-Identifier: Apache-2.0
//
// What could stand where the cursor is, for the shells. Their scripts (`ggctl completion bash`) ask `ggctl __complete WORD...`, so that
// what is completed is what this program takes, and the names are those of the cluster.
// Thread-safety: pure functions, but for the calls to the coordinator.
#ifndef GOSSIPGRAD_GGCTL_COMMANDS_COMPLETION_H_
#define GOSSIPGRAD_GGCTL_COMMANDS_COMPLETION_H_

#include <ostream>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "ggctl/client/session.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library's name
class App;
}

namespace gg {

inline constexpr char kCompleteVerb[] = "__complete";
// Who has pressed the key waits.
inline constexpr absl::Duration kCompletionPatience = absl::Seconds(1);

struct Completion {
  std::string word, help;
};
struct Completions {
  std::vector<Completion> words;
  bool files = false;    // names of files would do too
  bool goes_on = false;  // no space after the word
};

// `words` are those after "ggctl" up to the cursor; the last one is to be completed and may be "". A coordinator that cannot be asked has
// no jobs and no workers.
Completions CompleteWords(const CLI::App& ggctl, const std::vector<std::string>& words,
                          const Session& session);

// A word a line, with a tab before its help, and a line with ":" and a sum of 2 (no space) and 4 (no files). That is how programs made with
// Go's cobra answer, and what kubectl wants of its plugins.
void PrintCompletions(const Completions& completions, std::ostream& out);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMMANDS_COMPLETION_H_
