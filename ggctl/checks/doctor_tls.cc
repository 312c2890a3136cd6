// SPDX-License-Identifier: Apache-2.0
//
// The check `tls` of a cluster: who shows what to whom, and for how long.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "ggctl/checks/doctor_cluster.h"
#include "ggctl/output/format.h"
#include "platform/host.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr absl::Duration kSoon = absl::Hours(14 * 24);

// Of a certificate that somebody in the cluster uses.
struct Lifetime {
  std::string whose;
  absl::Time from, until;
};

std::vector<Lifetime> LifetimesOf(const ClusterFacts& facts) {
  std::vector<Lifetime> all = {{"your certificate", facts.own->not_before, facts.own->not_after}};
  if (facts.coordinator.has_value()) {
    all.push_back({"the coordinator's certificate", facts.coordinator->not_before,
                   facts.coordinator->not_after});
  }
  if (!facts.workers.ok()) return all;
  for (const v1::ProbedWorker& worker : facts.workers->workers()) {
    if (!worker.has_identity()) continue;
    all.push_back({absl::StrCat("the certificate of ", worker.status().worker_id()),
                   ToTime(worker.identity().valid_from()),
                   ToTime(worker.identity().valid_until())});
  }
  return all;
}

// What renews certificates by itself does so when a third of their life is left.
bool EndsSoon(const Lifetime& lifetime, absl::Time now) {
  return lifetime.until - now < std::min(kSoon, (lifetime.until - lifetime.from) / 4);
}

std::string EndOf(const Lifetime& lifetime, absl::Time now) {
  const double left = absl::ToDoubleSeconds(lifetime.until - now);
  return left > 0 ? absl::StrCat(lifetime.whose, " expires in ", ShortDuration(left))
                  : absl::StrCat(lifetime.whose, " expired ", ShortDuration(-left), " ago");
}

}  // namespace

Check CheckConnection(const ClusterFacts& facts) {
  if (!facts.own.has_value()) {
    const bool near = IsLoopback(facts.server).value_or(false);
    return Fine("tls", absl::StrCat("plain connection", near ? ", on this machine"
                                                             : ": neither encrypted nor "
                                                               "authenticated"));
  }
  const std::vector<Lifetime> lifetimes = LifetimesOf(facts);
  const auto first =
      std::min_element(lifetimes.begin(), lifetimes.end(),
                       [](const Lifetime& a, const Lifetime& b) { return a.until < b.until; });
  const std::string found =
      absl::StrCat("encrypted; you are ", facts.own->Describe(),
                   facts.coordinator.has_value()
                       ? absl::StrCat(", the coordinator is ", facts.coordinator->Describe())
                       : "");
  std::vector<std::string> ending;
  for (const Lifetime& lifetime : lifetimes) {
    if (EndsSoon(lifetime, facts.asked)) ending.push_back(EndOf(lifetime, facts.asked));
  }
  if (ending.empty()) {
    return Fine("tls", absl::StrCat(found, "; ", EndOf(*first, facts.asked),
                                    ", and no other expires earlier"));
  }
  return {"tls", first->until <= facts.asked ? Verdict::kFailed : Verdict::kWarning,
          absl::StrCat(found, "; ", Listed(ending)),
          "replace the files, which are reloaded automatically: an expired certificate cannot open "
          "new connections"};
}

}  // namespace gg
