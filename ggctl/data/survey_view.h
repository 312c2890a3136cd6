// SPDX-License-Identifier: Apache-2.0
//
// The output of `ggctl data inspect`. The JSON keys are a stable interface.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_DATA_SURVEY_VIEW_H_
#define GOSSIPGRAD_GGCTL_DATA_SURVEY_VIEW_H_

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "ggctl/data/survey.h"
#include "worker/data/formats/open_data.h"

namespace gg {

// Names are as on disk, and may not be UTF-8.
nlohmann::ordered_json SurveyToJson(const OpenedData& data, const DataSurvey& survey);

// Long lists are cut, and no name takes more than its line. `data.warnings` are left to the caller.
std::string SurveyToText(const OpenedData& data, const DataSurvey& survey);

// `count` may exceed those that are listed.
nlohmann::ordered_json BadRecordsToJson(int64_t count, const std::vector<UnreadableRecord>& listed);

// "field: message; remedy" as one line.
std::string DataWarningLine(const DataWarning& warning);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_SURVEY_VIEW_H_
