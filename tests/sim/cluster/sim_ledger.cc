// SPDX-License-Identifier: Apache-2.0
#include "tests/sim/cluster/sim_ledger.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/hex.h"

namespace gg {
namespace {

// How many of `samples` are not among `others`.
int64_t Beyond(SampleSet samples, const SampleSet& others) {
  samples.Merge(others);
  return samples.count() - others.count();
}

}  // namespace

SampleSet SimLedger::Parse(absl::string_view text) const {
  const std::string bits = BytesFromHex(text.substr(0, text.find(',')));
  std::vector<uint8_t> bytes(bits.begin(), bits.end());
  bytes.resize(SampleSet::WireBytes(spec_.data.train_samples));
  return SampleSet::Read(spec_.data.train_samples, bytes).value();
}

SampleSet& SimLedger::Of(std::map<int64_t, SampleSet>& by_epoch, int64_t epoch) const {
  return by_epoch.try_emplace(epoch, spec_.data.train_samples).first->second;
}

void SimLedger::Hear(const std::string& process, absl::string_view message, LogFields fields) {
  const auto field = [&](absl::string_view name) {
    for (const auto& [key, value] : fields) {
      if (key == name) return value;
    }
    balance_.violations.push_back(absl::StrCat("the log has '", message, "' without ", name));
    return std::string("00");
  };
  const bool assigned = message == "job assigned";
  if (assigned) worker_of_[process] = &workers_.emplace_back();
  if (!worker_of_.contains(process)) return;
  Worker*& present = worker_of_[process];
  const bool goes_on = message == "job continues with other members";
  if (goes_on) {
    const auto missed = met_.upper_bound(present->section.first);
    if (missed != met_.end() && *missed < std::stoll(field("view"))) {
      present = &workers_.emplace_back(*present);
    }
  }
  Worker& worker = *present;
  if (assigned || goes_on) {
    worker.section = {std::stoll(field("view")), 0};
    worker.view_size = std::stoul(field("workers"));
  } else if (message == "job prepared" && worker.epoch > 0) {
    met_.insert(worker.section.first);
  } else if (message == "samples open") {
    worker.section.second = std::stoll(field("section"));
    worker.complained = false;
  } else if (message == "samples dealt") {
    worker.epoch = std::stoll(field("epoch"));
    Dealt(worker, Parse(field("known")), Parse(field("part")));
  } else if (message == "samples read") {
    SampleSet& own = Of(worker.read, worker.epoch);
    own.Merge(Parse(field("read")));
    own.Merge(Parse(field("fillers")));
    Of(read_, worker.epoch).Merge(own);
  } else if (absl::StartsWith(message, "sample ring problem")) {
    worker.complained = true;
  } else if (message == "job finished") {
    worker.epoch = spec_.train.epochs + 1;
  }
}

void SimLedger::Dealt(Worker& worker, const SampleSet& known, SampleSet part) {
  const int64_t epoch = worker.epoch;
  ExpectNone(Beyond(known, Of(read_, epoch)), epoch, worker.section, "count as read, and are not");
  ExpectNone(Beyond(Of(worker.read, epoch), known), epoch, worker.section,
             "that a member has read are dealt again");
  Deal& deal = deals_[epoch][worker.section];
  deal.view_size = worker.view_size;
  deal.known = known;
  deal.parts.emplace_back(&worker, std::move(part));
  deal.half_traded |= worker.complained && known.count() == 0;
}

SimLedger::Balance SimLedger::Close() {
  for (int64_t epoch = 1; epoch <= spec_.train.epochs; ++epoch) Judge(epoch);
  return std::move(balance_);
}

void SimLedger::Judge(int64_t epoch) {
  const int64_t total = spec_.data.train_samples;
  const std::map<Section, Deal>& deals = deals_[epoch];
  if (deals.empty()) return ExpectNone(total, epoch, {}, "were never dealt");
  const SampleSet& read = Of(read_, epoch);
  if (read.count() < total) ++balance_.short_epochs;
  for (const auto& [section, deal] : deals) {
    if (deal.half_traded) continue;
    SampleSet dealt = deal.known;
    for (const auto& [worker, part] : deal.parts) {
      ExpectNone(part.count() - Beyond(part, dealt), epoch, section, "are dealt twice");
      dealt.Merge(part);
      if (section == deals.rbegin()->first && worker->epoch > epoch) {
        ExpectNone(Beyond(part, read), epoch, section, "of a member that went on are unread");
      }
    }
    if (deal.parts.size() == deal.view_size) {
      ExpectNone(total - dealt.count(), epoch, section, "are dealt to nobody");
    }
  }
}

void SimLedger::ExpectNone(int64_t samples, int64_t epoch, Section section,
                           absl::string_view what) {
  if (samples == 0) return;
  balance_.violations.push_back(absl::StrCat("ledger: epoch ", epoch, ", view ", section.first, ".",
                                             section.second, ": ", samples, " samples ", what));
}

}  // namespace gg
