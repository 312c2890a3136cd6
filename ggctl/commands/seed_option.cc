// SPDX-License-Identifier: Apache-2.0
#include "ggctl/commands/seed_option.h"

#include <CLI/CLI.hpp>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace gg {

void AddSeedOption(CLI::App& app, uint64_t* seed, const std::string& help) {
  app.add_option("--seed", *seed, help)
      // The library's conversion takes "-1", and what is too large, for the largest number.
      ->check([](const std::string& text) {
        uint64_t value = 0;
        return absl::SimpleAtoi(text, &value)
                   ? ""
                   : absl::StrCat("must be a whole number from 0 to ", UINT64_MAX, ", got ", text);
      })
      ->capture_default_str();
}

}  // namespace gg
