// SPDX-License-Identifier: Apache-2.0
//
// --seed: a job's seed, of any verb that draws as the job does.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_COMMANDS_SEED_OPTION_H_
#define GOSSIPGRAD_GGCTL_COMMANDS_SEED_OPTION_H_

#include <cstdint>
#include <string>

namespace CLI {  // NOLINT(readability-identifier-naming): the library's name
class App;
}

namespace gg {

// Takes 0 .. 2^64 - 1 and nothing else. `*seed` is the default, and must outlive `app`.
void AddSeedOption(CLI::App& app, uint64_t* seed, const std::string& help);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMMANDS_SEED_OPTION_H_
