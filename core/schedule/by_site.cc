// SPDX-License-Identifier: Apache-2.0
#include "core/schedule/by_site.h"

#include <algorithm>
#include <map>
#include <set>

#include "core/schedule/rotated_schedule.h"
#include "core/schedule/topology.h"

namespace gg {
namespace {

class SiteSchedule final : public PartnerSchedule {
 public:
  SiteSchedule(ScheduleOptions options, const std::vector<std::string>& names) {
    std::map<std::string, int> numbers;
    for (Rank rank = 0; rank < std::ssize(names); ++rank) {
      const int site =
          numbers.try_emplace(names[rank], static_cast<int>(numbers.size())).first->second;
      sites_.resize(numbers.size());
      seats_.push_back({site, static_cast<int>(sites_[site].ranks.size())});
      sites_[site].ranks.push_back(rank);
    }
    options.size = static_cast<int>(sites_.size());
    between_ = RotatedSchedule::Of(kDissemination, options);
    for (Site& site : sites_) {
      options.size = static_cast<int>(site.ranks.size());
      site.within = RotatedSchedule::Of(kDissemination, options);
      round_length_ = std::max(round_length_, site.within->round_length());
    }
  }

  absl::string_view name() const override { return "dissemination by site"; }
  int size() const override { return static_cast<int>(seats_.size()); }
  // That of the largest site. An update needs several of them to reach all workers.
  int round_length() const override { return round_length_; }

  std::vector<Rank> Rotation(uint64_t step) const override {
    std::vector<Rank> ranks;
    for (const int site : between_->Rotation(step)) {
      for (const int place : sites_[site].within->Rotation(step))
        ranks.push_back(sites_[site].ranks[place]);
    }
    return ranks;
  }
  uint64_t RotationIndex(uint64_t step) const override {
    return sites_.front().within->RotationIndex(step);
  }

  std::vector<Partners> Table(uint64_t step) const override {
    std::vector<Partners> table;
    for (Rank rank = 0; rank < size(); ++rank) table.push_back(At(rank, step));
    return table;
  }

  Partners At(Rank self, uint64_t step) const override {
    const auto [site, place] = seats_[self];
    const Partners others = between_->At(site, step);
    Partners partners = sites_[site].At(place, step);
    if (place == 0) partners.send_to = sites_[others.send_to].At(0, step).send_to;
    if (partners.recv_from == sites_[site].ranks.front())
      partners.recv_from = sites_[others.recv_from].ranks.front();
    return partners;
  }

 private:
  struct Site {
    // Returns the partners within the site, as ranks. A lone worker is its own.
    Partners At(int place, uint64_t step) const {
      const Partners places = ranks.size() > 1 ? within->At(place, step) : Partners{0, 0};
      return {ranks[places.send_to], ranks[places.recv_from]};
    }

    std::vector<Rank> ranks;
    std::unique_ptr<PartnerSchedule> within;
  };
  struct Seat {
    int site;
    int place;
  };

  std::vector<Site> sites_;
  std::vector<Seat> seats_;  // By rank.
  std::unique_ptr<PartnerSchedule> between_;
  int round_length_ = 1;
};

}  // namespace

absl::StatusOr<std::unique_ptr<PartnerSchedule>> MakeScheduleForSites(
    absl::string_view name, const ScheduleOptions& options, const std::vector<std::string>& sites) {
  const size_t count = std::set<std::string>(sites.begin(), sites.end()).size();
  if (name != kDissemination.name || std::ssize(sites) != options.size || count < 2 ||
      count == sites.size())
    return MakeSchedule(name, options);
  return std::make_unique<SiteSchedule>(options, sites);
}

}  // namespace gg
