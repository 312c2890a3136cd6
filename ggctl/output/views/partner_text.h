// SPDX-License-Identifier: Apache-2.0
//
// Who exchanges with whom in the newest step of a job, in words: "step 421: a > b > c > a".
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_PARTNER_TEXT_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_PARTNER_TEXT_H_

#include <string>
#include <utility>
#include <vector>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

// `pairs` of who sends and who gets it, by their places in `names`, each at most once on either side. Those who send on to one another
// follow each other; two who swap stand with a double arrow; parts are separated by commas.
std::string PairsToText(const std::vector<std::pair<int, int>>& pairs,
                        const std::vector<std::string>& names, bool utf8);

// Also why there are no partners.
std::string PartnersNow(const gossipgrad::v1::Job& job, bool utf8);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_PARTNER_TEXT_H_
