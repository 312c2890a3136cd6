// SPDX-License-Identifier: Apache-2.0
//
// A JobSpec back as a job file: its document (proto/json/spec) as YAML, as any JSON document.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_JOBFILE_SPEC_WRITER_H_
#define GOSSIPGRAD_GGCTL_JOBFILE_SPEC_WRITER_H_

#include <nlohmann/json.hpp>
#include <string>

#include "proto/json/spec/spec_json.h"

namespace gg {

// JobFileJson() as text that is read again: every '$' is escaped (ggctl/jobfile/environment.h).
nlohmann::ordered_json JobFileDocument(const JobSpec& spec);
// The same escaping for a part of a job file.
nlohmann::ordered_json WithEscapedVariables(nlohmann::ordered_json json);

// JSON that is safe on a terminal: control characters are escaped, and bytes that are no UTF-8 are
// replaced. `indent` -1 gives one line.
std::string JsonToText(const nlohmann::ordered_json& json, int indent = -1);

// Block style; text that YAML could take for something else is put in quotes. Ends with a newline.
std::string JsonToYaml(const nlohmann::ordered_json& json);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_JOBFILE_SPEC_WRITER_H_
