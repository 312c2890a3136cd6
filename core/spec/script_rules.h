// SPDX-License-Identifier: Apache-2.0
//
// What differs for a job whose script trains (spec.script): which fields it has, their defaults,
// and what it cannot use. Paths are those of core/spec/schema.h. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_SCRIPT_RULES_H_
#define GOSSIPGRAD_CORE_SPEC_SCRIPT_RULES_H_

#include <vector>

#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "core/spec/schema.h"
#include "core/spec/validate.h"

namespace gg {

// Whether the field belongs to this kind of job: spec.script only to a script job, and the settings
// of the built-in engine only to the others.
bool JobHasField(const JobSpec& spec, absl::string_view path);

// Whether a field of spec.script is `written` or differs from its default, even without a command.
bool WantsScript(const JobSpec& spec, const FieldPaths& written = {});

// Returns the spec.exchange.algorithm of every DDP job: the all-reduce, which its program may code.
std::string DdpAlgorithm();

// Gives a script job its own defaults in the fields that are not chosen (choices.h).
void ApplyScriptDefaults(JobSpec* spec);

// Returns whether the field has the value that this job would have if it did not set it.
bool HasDefault(const JobSpec& spec, const Field& field);

// The values of spec.exchange.algorithm that scripts can use, in the order of the table.
std::vector<absl::string_view> ScriptAlgorithms();

// For a job that WantsScript(); includes ExchangeErrors(). A field of the built-in engine is an
// error if it is `written` or differs from its default.
std::vector<FieldError> ScriptErrors(const JobSpec& spec, const FieldPaths& written = {});

// Returns whether a path of an uploaded job stays below the job's directory.
bool IsBelowJobDirectory(const std::string& path);

// Returns whether spec.model.output of a script that joins is a directory, in which the worker
// writes the final weights beside the script's own files.
bool FillsOutputDirectory(const JobSpec& spec);
inline constexpr char kWeightsInOutputDirectory[] = "final.safetensors";

// "model.pt" has one, and "out" and "v1.5" have none.
bool HasFileEnding(const std::string& path);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_SCRIPT_RULES_H_
