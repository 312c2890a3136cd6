// SPDX-License-Identifier: Apache-2.0
#include "web/partners.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/ids.h"
#include "core/schedule/by_site.h"
#include "core/schedule/grouping.h"
#include "core/schedule/schedule.h"
#include "core/schedule/sites.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/exchange_use.h"
#include "core/spec/job_spec.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/link_notes.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;

constexpr uint64_t kMostPairs = 1 << 16;

// Those who exchange; who has finished before the others has no partners any more.
View ViewOf(const gossipgrad::v1::Job& job) {
  View view;
  const uint32_t all = job.progress().has_pairing() ? job.progress().pairing().workers()
                                                    : std::numeric_limits<uint32_t>::max();
  for (const gossipgrad::v1::WorkerStatus& worker : job.workers()) {
    if (worker.rank() < 0 || view.members.size() >= all) continue;
    Member member{worker.worker_id(), worker.address()};
    member.topology.insert(worker.topology().begin(), worker.topology().end());
    member.topology.insert({"host", worker.host()});  // unless it has a label of that name
    if (const absl::string_view site = LinkNoteIn(worker.transport(), kSiteNote); !site.empty())
      member.topology[kSiteLabel] = std::string(site);
    view.members.push_back(std::move(member));
  }
  return view;
}

absl::StatusOr<std::unique_ptr<PartnerSchedule>> ScheduleIn(const JobSpec& spec, const View& view,
                                                            uint64_t seed) {
  ScheduleOptions options;
  options.size = view.size();
  options.seed = seed;
  options.rotate = spec.exchange.rotate;
  if (spec.exchange.schedule == "graph") {
    return absl::NotFoundError(absl::StrCat(
        "the workers have the graph file: ggctl schedule explain --schedule graph --graph-file ",
        spec.exchange.graph_file));
  }
  absl::StatusOr<std::vector<std::string>> places = std::vector<std::string>();
  if (spec.exchange.schedule == "hierarchical") places = PlacesOf(view, spec.exchange.topology);
  if (places.ok()) {
    options.places = *std::move(places);
    auto schedule = MakeScheduleForSites(spec.exchange.schedule, options, SitesOf(view));
    if (schedule.ok()) return schedule;
  }
  // With such a number of workers the job goes on with this one.
  return MakeScheduleForSites("dissemination", options, SitesOf(view));
}

Json PairsToJson(const std::vector<Partners>& table) {
  Json pairs = Json::array();
  for (Rank rank = 0; rank < static_cast<Rank>(table.size()); ++rank) {
    if (table[rank].send_to >= 0) pairs.push_back({rank, table[rank].send_to});
  }
  return pairs;
}

// The steps that were asked for and are known, in order.
std::vector<uint64_t> KnownSteps(const gossipgrad::v1::Pairing& pairing,
                                 std::optional<uint64_t> from, uint64_t count) {
  const uint64_t first = pairing.first_step(), last = pairing.last_step();
  const uint64_t begin = from.value_or(last - first < count ? first : last + 1 - count);
  std::vector<uint64_t> steps;
  for (uint64_t step = std::max(begin, first); step <= last && step - begin < count; ++step) {
    steps.push_back(step);
  }
  return steps;
}

}  // namespace

absl::StatusOr<Json> PartnersToJson(const gossipgrad::v1::Job& job, std::optional<uint64_t> from,
                                    uint64_t steps) {
  if (steps > kMostPartnerSteps) {
    return absl::InvalidArgumentError(
        absl::StrCat("steps is ", steps, ", at most ", kMostPartnerSteps));
  }
  const JobSpec spec = FromProto(job.spec());
  const View view = ViewOf(job);
  if (steps * view.members.size() > kMostPairs) {
    return absl::InvalidArgumentError(absl::StrCat("of ", view.size(), " workers at most ",
                                                   kMostPairs / view.members.size(),
                                                   " steps can be had at once"));
  }
  Json workers = Json::array(), all = Json::array();
  for (const Member& member : view.members) workers.push_back(member.worker_id);
  Json name = nullptr, note = nullptr;
  const bool has_partners = IsUsed(spec.exchange, "spec.exchange.schedule");
  if (has_partners && view.members.empty()) {
    name = spec.exchange.schedule;
    note = "the job has no workers now";
  } else if (has_partners) {
    const gossipgrad::v1::Pairing& pairing = job.progress().pairing();
    const auto schedule = ScheduleIn(spec, view, pairing.seed());
    name = schedule.ok() ? std::string((*schedule)->name()) : spec.exchange.schedule;
    const JobSpec tuned = Tuned(spec, FromProto(job.tuning()));
    const auto plan = PlanOf(tuned.exchange, view.size());
    if (!schedule.ok()) {
      note = std::string(schedule.status().message());
    } else if (!IsUsed(tuned.exchange, "spec.exchange.schedule")) {
      note = absl::StrCat("tuned to ", tuned.exchange.algorithm, ", which has no partners");
    } else if (view.size() > 1 && (*schedule)->GroupOf(0).size() == view.members.size()) {
      note =
          "all workers are in one group: each step averages all of them, so there are no partners";
    } else if (!job.progress().has_pairing()) {
      if (view.size() > 1) {
        note = plan.streams ? "not shown with fragments, a period or an outer optimizer"
                            : "no worker has reported its partners yet";
      }
    } else {
      const int64_t partners = plan.partners;
      if (partners > 1) note = absl::StrCat("the first of each step's ", partners, " partners");
      for (const uint64_t step : KnownSteps(pairing, from, steps)) {
        const uint64_t round =
            (pairing.round() + step - pairing.first_step()) * static_cast<uint64_t>(partners);
        all.push_back({{"step", step}, {"pairs", PairsToJson((*schedule)->Table(round))}});
      }
      if (all.empty() && steps > 0) {
        note = absl::StrCat("partners are known for steps ", pairing.first_step(), " to ",
                            pairing.last_step(),
                            ": they are redrawn at each checkpoint and membership change");
      }
    }
  }
  std::vector<Rank> ring;
  if (!spec.runs_script() && spec.data.exchange != "none" && view.size() > 1) {
    ring.resize(view.members.size());
    std::iota(ring.begin(), ring.end(), 0);
  }
  return Json{{"workers", std::move(workers)},
              {"schedule", std::move(name)},
              {"note", std::move(note)},
              {"steps", std::move(all)},
              {"ring", ring}};
}

}  // namespace gg
