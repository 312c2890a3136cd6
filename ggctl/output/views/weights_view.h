// SPDX-License-Identifier: Apache-2.0
//
// What a safetensors file holds, in the forms in which that is shown.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WEIGHTS_VIEW_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WEIGHTS_VIEW_H_

#include <nlohmann/json.hpp>
#include <string>

#include "model/safetensors/safetensors.h"

namespace gg {

std::string WeightsToText(const std::string& path, const model::SafetensorsHeader& header);
nlohmann::ordered_json WeightsToJson(const std::string& path,
                                     const model::SafetensorsHeader& header);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WEIGHTS_VIEW_H_
