// SPDX-License-Identifier: Apache-2.0
//
// The results of `ggctl simulate` as text, JSON and HTML. A simulation has at least one result.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SIMULATION_VIEW_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SIMULATION_VIEW_H_

#include <nlohmann/json.hpp>
#include <string>

#include "ggctl/simulator/simulation.h"

namespace gg {

std::string SimulationToText(const simulator::Cluster& cluster,
                             const simulator::Simulation& simulation);
nlohmann::ordered_json SimulationToJson(const simulator::Cluster& cluster,
                                        const simulator::Simulation& simulation);
std::string SimulationToHtml(const simulator::Cluster& cluster,
                             const simulator::Simulation& simulation);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_SIMULATION_VIEW_H_
