// SPDX-License-Identifier: Apache-2.0
//
// YAML joins the lines of a value with spaces unless it is written with `|`. A second command then
// becomes arguments of the first before ParseCommand can refuse it.
// Thread-safety: pure function.
#ifndef GOSSIPGRAD_GGCTL_JOBFILE_FOLDED_COMMAND_H_
#define GOSSIPGRAD_GGCTL_JOBFILE_FOLDED_COMMAND_H_

#include <optional>

#include "ggctl/jobfile/problem.h"
#include "ggctl/jobfile/yaml_tree.h"

namespace gg {

// Returns an error if a joined line of `command` begins with a known program. Another line that is
// no flag gets a warning, because tools wrap long values at any space. The caller sets the
// problem's source and path.
std::optional<Problem> CheckFoldedCommand(const YamlNode& command);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_JOBFILE_FOLDED_COMMAND_H_
