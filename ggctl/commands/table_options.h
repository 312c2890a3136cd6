// SPDX-License-Identifier: Apache-2.0
//
// Options that stand for a job's fields, in commands that read tables without a job file.
// Thread-safety: main thread only.
#ifndef GOSSIPGRAD_GGCTL_COMMANDS_TABLE_OPTIONS_H_
#define GOSSIPGRAD_GGCTL_COMMANDS_TABLE_OPTIONS_H_

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

#include "ggctl/input/option_checks.h"

namespace gg {

inline void AddEncodingOption(CLI::App& app, std::string* encoding) {
  app.add_option("--encoding", *encoding, "Encoding of a table that is not UTF-8, as data.encoding")
      ->check(RefuseEmpty);
}

inline void AddAnswerOption(CLI::App& app, std::vector<std::string>* columns) {
  app.add_option("--answer", *columns,
                 "A table's column of answers, as data.answer_columns (repeatable)")
      ->check(RefuseEmpty)
      ->allow_extra_args(false);
}

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMMANDS_TABLE_OPTIONS_H_
