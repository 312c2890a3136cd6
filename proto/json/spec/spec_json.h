// SPDX-License-Identifier: Apache-2.0
//
// A JobSpec as a document in the form of the job file.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_JSON_SPEC_SPEC_JSON_H_
#define GOSSIPGRAD_PROTO_JSON_SPEC_SPEC_JSON_H_

#include <nlohmann/json.hpp>

#include "core/spec/job_spec.h"
#include "core/spec/schema.h"

namespace gg {

// {"metadata": {...}, "spec": {...}} with every field that this kind of job has
// (core/spec/script_rules.h), defaults too, in the order of the table.
nlohmann::ordered_json SpecToJson(const JobSpec& spec);

// The same with apiVersion, kind and spec.chosen: a job file that reads back as an equal spec.
nlohmann::ordered_json JobFileJson(const JobSpec& spec);

// Returns whether views for people skip the field: a DDP job has it only as a default that says
// nothing about its program, such as the exchange's algorithm.
bool IsIdleDdpField(const JobSpec& spec, const Field& field);
// Removes those fields from a document of `spec`. It still reads back as an equal spec.
nlohmann::ordered_json WithoutIdleDdpFields(const JobSpec& spec, nlohmann::ordered_json document);

// One value as JSON.
nlohmann::ordered_json ValueToJson(const FieldValue& value);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_JSON_SPEC_SPEC_JSON_H_
