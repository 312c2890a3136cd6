// SPDX-License-Identifier: Apache-2.0
//
// Finds the sites of a view whose workers have no label for them, from the round trip between each
// two (docs/reference/long-links.md#sites). It takes about ten round trips.
// Thread-safety: Run once, by one thread; Abort from any.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_SITE_SURVEY_H_
#define GOSSIPGRAD_WORKER_ELASTIC_SITE_SURVEY_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "core/clock.h"
#include "worker/elastic/dissemination.h"
#include "worker/transport/transport.h"

namespace gg {

// Returns whether the view may have sites that its labels do not name, and is small enough to
// measure.
bool NeedsSiteSurvey(const View& view);

class SiteSurvey {
 public:
  // `group` and `clock` must outlive this and the group's operations.
  SiteSurvey(PeerGroup& group, Clock& clock)
      : group_(group), clock_(clock), among_all_(group, clock, "measuring the sites") {}

  // Every member must call this, and gets the same name for each rank's site. There are none if
  // all workers are near each other, or no two are. The errors are those of Dissemination.
  absl::StatusOr<std::vector<std::string>> Run(absl::Time deadline);

  void Abort(absl::Status why) { among_all_.Abort(std::move(why)); }

 private:
  PeerGroup& group_;
  Clock& clock_;
  Dissemination among_all_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_SITE_SURVEY_H_
