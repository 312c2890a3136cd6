// SPDX-License-Identifier: Apache-2.0
//
// The texts of the events about a job's tuning. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_MESSAGES_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_MESSAGES_H_

#include <string>

#include "coordinator/state/job.h"
#include "coordinator/state/tuning/links.h"
#include "coordinator/state/tuning/shares.h"

namespace gg {

std::string SharesMessage(const Job& job, const ShareChange& change);
// `chosen` is a result of FitToLink.
std::string TunedMessage(const JobSpec& spec, const LinkFacts& link, const ExchangeTuning& chosen);
// For a link-bound job that the coordinator cannot tune: what would help, and how much.
// `obstacle`: why `tune: auto` cannot act; empty if it could.
std::string LinkBoundMessage(const Job& job, const LinkFacts& link, const std::string& obstacle);
// For a job that stays link-bound because of its max_loss_gap: what a higher one would gain and cost.
std::string WithheldMessage(const Job& job, const LinkFacts& link, const Withheld& withheld);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_MESSAGES_H_
