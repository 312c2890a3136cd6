// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/worker_places.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/schedule/sites.h"
#include "core/spec/exchange_use.h"
#include "core/status.h"
#include "core/worker_id.h"

namespace gg {
namespace {

// Adds "rack=0,0,1,1" to `all`.
absl::Status AddPlaces(const std::string& text, int64_t workers, WorkerPlaces& all) {
  const size_t equals = text.find('=');
  const std::string name = text.substr(0, equals);
  std::vector<std::string> places;
  if (equals != std::string::npos) places = absl::StrSplit(text.substr(equals + 1), ',');
  for (const std::string& place : places) {
    GG_RETURN_IF_ERROR(Annotate(CheckTopology({{name, place}}), absl::StrCat("--topology ", text)));
  }
  if (static_cast<int64_t>(places.size()) != workers) {
    return absl::InvalidArgumentError(
        absl::StrCat("--topology ", text, ": expected NAME= and a value for each of ", workers,
                     " workers, separated by commas, such as rack=0,0,1,1; got ", places.size()));
  }
  if (!all.emplace(name, std::move(places)).second) {
    return absl::InvalidArgumentError(absl::StrCat("--topology ", name, " is given twice"));
  }
  return absl::OkStatus();
}

}  // namespace

void AddPlacesOption(CLI::App& app, std::vector<std::string>* texts) {
  app.add_option(
         "--topology", *texts,
         "Topology labels in worker order, for schedule hierarchical: rack=0,0,1,1 (repeatable)")
      ->allow_extra_args(false);
}

absl::StatusOr<WorkerPlaces> ParseWorkerPlaces(const std::vector<std::string>& texts,
                                               int64_t workers) {
  WorkerPlaces places;
  for (const std::string& text : texts) GG_RETURN_IF_ERROR(AddPlaces(text, workers, places));
  return places;
}

void WarnOfUnreadPlaces(Session& session, const WorkerPlaces& places,
                        const std::vector<JobSpec>& specs) {
  for (const auto& entry : places) {
    const std::string& label = entry.first;
    const bool read = std::any_of(specs.begin(), specs.end(), [&](const JobSpec& spec) {
      const bool follows_sites = spec.exchange.schedule == "dissemination" &&
                                 IsUsed(spec.exchange, "spec.exchange.schedule");
      if (label == kSiteLabel && (follows_sites || spec.runs_script())) return true;
      return spec.exchange.topology == label && IsUsed(spec.exchange, "spec.exchange.topology");
    });
    if (read) continue;
    session.Warn(
        absl::StrCat("--topology ", label,
                     "=... has no effect: only schedule hierarchical uses labels, and only ",
                     "the one that spec.exchange.topology names"));
  }
}

}  // namespace gg
