// SPDX-License-Identifier: Apache-2.0
//
// How model files store Graph::class_names in their metadata. Thread-safety: pure function.
#ifndef GOSSIPGRAD_MODEL_CLASS_NAMES_H_
#define GOSSIPGRAD_MODEL_CLASS_NAMES_H_

#include <string>
#include <vector>

namespace gg::model {

inline constexpr char kClassNamesKey[] = "class_names";

// A JSON list of strings. Bytes that are not valid UTF-8 become '?'.
std::string ClassNamesJson(const std::vector<std::string>& names);

}  // namespace gg::model

#endif  // GOSSIPGRAD_MODEL_CLASS_NAMES_H_
