// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/tables.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "core/rdma_offer.h"
#include "ggctl/exit_code.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/job_workers.h"
#include "ggctl/output/views/script_job.h"
#include "ggctl/output/views/speed_use_view.h"
#include "proto/codec/link_notes.h"
#include "proto/json/brief_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

std::string Age(bool has, const google::protobuf::Timestamp& time) {
  return has ? ShortDuration(std::max(0.0, absl::ToDoubleSeconds(absl::Now() - ToTime(time))))
             : "<unknown>";
}

std::string Float(double v) {
  return absl::StrFormat("%.4f", v);
}

// Empty for a script that logs none.
template <typename Message>
std::string LossCell(const v1::Job& job, const Message& message) {
  return RunsScript(job) && message.logged().count("loss") == 0 ? "" : Float(message.loss());
}

// The first few beside the loss: val_loss=1.25,lr=0.0003,...
std::string LoggedCell(const v1::JobProgress& progress) {
  constexpr size_t kMaxShown = 3;
  std::vector<std::string> cells;
  for (const std::string& name : LoggedNamesOf(progress)) {
    if (name != "loss")
      cells.push_back(absl::StrCat(name, "=", LoggedText(LoggedValue(progress, name))));
  }
  if (cells.size() > kMaxShown) {
    cells.resize(kMaxShown);
    cells.emplace_back("...");
  }
  return absl::StrJoin(cells, ",");
}

// For a column that other jobs fill with samples per second.
std::string ThroughputCell(const v1::Job& job) {
  const double value = Throughput(job, job.progress().samples_per_second());
  return CountsSteps(job) ? StepRateText(value) + "(steps)" : absl::StrFormat("%.0f", value);
}

// Appends the cells of BITS, SAVED-STEP and LOST-STEPS.
void AddDdpCells(const v1::Job& job, std::vector<std::string>& row) {
  const v1::JobProgress& progress = job.progress();
  const v1::Checkpoint* const save = LastKeptSave(job);
  row.push_back(progress.bits() > 0 ? absl::StrCat(progress.bits()) : "");
  row.push_back(save != nullptr && save->step() > 0 ? absl::StrCat(save->step()) : "");
  row.push_back(progress.has_lost_steps() ? absl::StrCat(progress.lost_steps()) : "");
}

std::string SaveAgeCell(const v1::Job& job) {
  const v1::Checkpoint* const save = LastKeptSave(job);
  return save == nullptr ? "" : Age(save->has_time(), save->time());
}

// "3(machine:2,program:1)". The causes are those of the last restarts.
std::string RestartsCell(const v1::Job& job) {
  std::map<std::string, int> causes;
  for (const v1::Restart& restart : job.last_restarts()) ++causes[Printable(restart.cause())];
  if (causes.empty()) return absl::StrCat(job.restarts());
  return absl::StrCat(job.restarts(), "(", absl::StrJoin(causes, ",", absl::PairFormatter(":")),
                      ")");
}

std::string SitesCell(const v1::Job& job) {
  const std::map<std::string, uint32_t> sites(job.sites().begin(), job.sites().end());
  return Printable(absl::StrJoin(sites, ",", absl::PairFormatter(":")));
}

// No spaces in values, so that awk can read the table.
std::string OneWord(std::string text) {
  std::replace(text.begin(), text.end(), ' ', '-');
  return text;
}

// Why it has none says -o json.
std::string Rdma(const v1::WorkerStatus& worker) {
  return ParseRdmaOffer(worker.rdma()).why_none.empty() ? OneWord(worker.rdma()) : "none";
}

// The labels that a worker was started with: rack=3,row=b.
std::string Topology(const v1::WorkerStatus& worker) {
  // The map of protobuf has no order.
  const std::map<std::string, std::string> labels(worker.topology().begin(),
                                                  worker.topology().end());
  return absl::StrJoin(labels, ",", absl::PairFormatter("="));
}

}  // namespace

std::string ShortAddress(absl::string_view address) {
  address = address.substr(0, address.find(';'));
  absl::ConsumePrefix(&address, "grpc:");
  return std::string(address);
}

std::string TuningText(const v1::Job& job) {
  const v1::ExchangeTuning& tuning = job.tuning();
  std::string text = tuning.shares().empty() ? "equal shares" : "shares by speed";
  if (!tuning.algorithm().empty()) absl::StrAppend(&text, ", algorithm ", tuning.algorithm());
  if (!tuning.payload().empty()) absl::StrAppend(&text, ", payload ", tuning.payload());
  if (!tuning.overlap().empty()) absl::StrAppend(&text, ", overlap ", tuning.overlap());
  if (!tuning.encoding().empty()) absl::StrAppend(&text, ", encoding ", tuning.encoding());
  if (tuning.partners() > 0) absl::StrAppend(&text, ", partners ", tuning.partners());
  if (tuning.fragments() > 0) absl::StrAppend(&text, ", fragments ", tuning.fragments());
  if (tuning.period() > 0) absl::StrAppend(&text, ", period ", tuning.period());
  if (tuning.ring_paused() && !RunsScript(job)) absl::StrAppend(&text, ", sample ring paused");
  return Printable(text);
}

Rows JobTable(const std::vector<v1::Job>& jobs, bool wide) {
  std::vector<std::string> head = {"NAME", "STATE", "WORKERS", EpochTitle(jobs),
                                   "STEP", "LOSS",  "ACCURACY"};
  if (wide)
    head.insert(head.end(), {"ALGORITHM", "SCHEDULE", "PAYLOAD", "SAMPLES/S", "EXPOSED",
                             "RING-WAIT", "ETA", "ID"});
  head.push_back("AGE");
  // Last, so that it moves no other column when it appears in a watch.
  const bool scripts = std::ranges::any_of(jobs, RunsScript);
  if (scripts) head.emplace_back("LOGGED");
  const bool has_ddp = std::ranges::any_of(jobs, RunsDdp);
  if (has_ddp) head.insert(head.end(), {"BITS", "SAVED-STEP", "LOST-STEPS"});
  const bool has_saves = std::ranges::any_of(jobs, &v1::Job::has_last_save);
  if (has_saves) head.emplace_back("SAVE-AGE");
  const bool has_restarts = std::ranges::any_of(jobs, &v1::Job::last_restarts_size);
  if (has_restarts) head.emplace_back("RESTARTS");
  const bool has_sites = std::ranges::any_of(jobs, &v1::Job::sites_size);
  if (has_sites) head.emplace_back("SITES");
  Rows rows = {head};
  for (const v1::Job& job : jobs) {
    const v1::JobProgress& p = job.progress();
    const bool begun = p.step() > 0;
    const double accuracy = job.has_result() ? job.result().test_accuracy() : p.test_accuracy();
    std::vector<std::string> row = {
        job.spec().name(),
        StateName(job.state()),
        absl::StrCat(CountMembers(job), "/", job.spec().workers().max()),
        begun && !RunsDdp(job) ? absl::StrFormat("%.1f/%d", p.epoch(), p.total_epochs()) : "",
        begun
            ? absl::StrCat(p.step(), p.total_steps() > 0 ? absl::StrCat("/", p.total_steps()) : "")
            : "",
        begun ? LossCell(job, p) : "",
        begun && accuracy >= 0 ? Percent(accuracy) : ""};
    if (wide) {
      row.insert(
          row.end(),
          {RunsDdp(job) ? "ddp" : job.spec().exchange().algorithm(),
           RunsDdp(job) ? "" : job.spec().exchange().schedule(),
           RunsDdp(job) ? "" : job.spec().exchange().payload(), begun ? ThroughputCell(job) : "",
           begun ? Percent(ExposedRatio(p)) : "",
           begun && !RunsScript(job) ? Percent(p.ring_wait_ratio()) : "",
           begun && p.eta_seconds() >= 0 && !IsFinal(job.state()) ? ShortDuration(p.eta_seconds())
                                                                  : "",
           job.id()});
    }
    row.push_back(Age(job.has_created(), job.created()));
    if (scripts) row.push_back(LoggedCell(p));
    if (has_ddp) AddDdpCells(job, row);
    if (has_saves) row.push_back(SaveAgeCell(job));
    if (has_restarts) row.push_back(RestartsCell(job));
    if (has_sites) row.push_back(OneWord(SitesCell(job)));
    rows.push_back(std::move(row));
  }
  return rows;
}

Rows WorkerTable(const std::vector<v1::WorkerStatus>& workers, bool wide) {
  std::vector<std::string> head = {"NAME", "STATE", "JOB", "RANK", "STEP", "SAMPLES/S"};
  if (wide)
    head.insert(head.end(), {"EXPOSED", "RING-WAIT", "SKIPPED", "HOST", "TOPOLOGY", "PID",
                             "ADDRESS", "TRANSPORT", "RDMA", "DEVICE"});
  head.push_back("HEARTBEAT");
  const bool scripts = std::ranges::any_of(workers, &v1::WorkerStatus::runs_scripts);
  if (scripts) head.emplace_back("SCRIPTS");
  Rows rows = {head};
  for (const v1::WorkerStatus& w : workers) {
    const bool ranked = w.rank() >= 0 && !w.job().empty();
    std::vector<std::string> row = {w.worker_id(),
                                    absl::StrCat(w.state(), w.drained() ? ",drained" : ""),
                                    w.job(),
                                    ranked ? absl::StrCat(w.rank()) : "",
                                    ranked ? absl::StrCat(w.step()) : "",
                                    ranked ? absl::StrFormat("%.0f", w.samples_per_second()) : ""};
    if (wide) {
      row.insert(row.end(),
                 {Percent(ExposedRatio(w)), Percent(w.ring_wait_ratio()),
                  absl::StrCat(w.skipped_exchanges()), w.host(), Topology(w), absl::StrCat(w.pid()),
                  ShortAddress(w.address()), OneWord(std::string(WithoutLinkNotes(w.transport()))),
                  Rdma(w), OneWord(w.device())});
    }
    row.push_back(Age(w.has_last_heartbeat(), w.last_heartbeat()));
    if (scripts) row.emplace_back(w.runs_scripts() ? "yes" : "no");
    rows.push_back(std::move(row));
  }
  return rows;
}

Rows MemberTable(const v1::Job& job, bool wide) {
  std::vector<std::string> head = {"RANK",    "NAME",
                                   "STATE",   "STEP",
                                   "LOSS",    CountsSteps(job) ? "STEPS/S" : "SAMPLES/S",
                                   "EXPOSED", "RING-WAIT",
                                   "SKIPPED", "TRANSPORT"};
  if (wide)
    head.insert(head.end(), {EpochTitle({&job, 1}), "HOST", "TOPOLOGY", "PID", "ADDRESS", "RDMA",
                             "DEVICE", "HEARTBEAT"});
  const v1::SpeedUse* const use = ShownSpeedUse(job);
  if (use != nullptr) head.insert(head.end(), {"SAMPLES/STEP", "SPEED", "USED"});
  head.push_back("REASON");
  Rows rows = {head};
  for (const v1::WorkerStatus& w : job.workers()) {
    std::vector<std::string> row = {w.rank() < 0 ? "" : absl::StrCat(w.rank()),
                                    w.worker_id(),
                                    w.state(),
                                    absl::StrCat(w.step()),
                                    LossCell(job, w),
                                    CountsSteps(job)
                                        ? StepRateText(w.samples_per_second())
                                        : absl::StrFormat("%.0f", w.samples_per_second()),
                                    Percent(ExposedRatio(w)),
                                    Percent(w.ring_wait_ratio()),
                                    absl::StrCat(w.skipped_exchanges()),
                                    OneWord(std::string(WithoutLinkNotes(w.transport())))};
    if (wide) {
      row.insert(row.end(),
                 {RunsDdp(job) ? "" : absl::StrFormat("%.1f", w.epoch()), w.host(), Topology(w),
                  absl::StrCat(w.pid()), ShortAddress(w.address()), Rdma(w), OneWord(w.device()),
                  w.has_last_heartbeat() ? Age(true, w.last_heartbeat()) : ""});
    }
    if (use != nullptr) row.append_range(MachineCells(*use, w.worker_id()));
    row.push_back(w.reason());
    rows.push_back(std::move(row));
  }
  if (!RunsScript(job)) return rows;
  std::erase(head, "RING-WAIT");
  return ColumnsOf(rows, {head.begin(), head.end()});
}

Rows SiteTable(const v1::Job& job) {
  std::map<absl::string_view, std::vector<int>> ranks_by_site;
  for (const v1::WorkerStatus& worker : job.workers()) {
    const absl::string_view site = LinkNoteIn(worker.transport(), kSiteNote);
    if (worker.rank() >= 0 && !site.empty()) ranks_by_site[site].push_back(worker.rank());
  }
  if (ranks_by_site.size() < 2) return {};
  Rows rows = {{"SITE", "RANKS"}};
  constexpr size_t kMaxRanksShown = 16;
  for (const auto& [site, ranks] : ranks_by_site) {
    const size_t shown = std::min(ranks.size(), kMaxRanksShown);
    std::string cell = absl::StrJoin(absl::MakeSpan(ranks).first(shown), ",");
    if (shown < ranks.size()) absl::StrAppend(&cell, " and ", ranks.size() - shown, " more");
    rows.push_back({Printable(site), std::move(cell)});
  }
  return rows;
}

Rows PhaseTable(const v1::JobResult& result) {
  // The map of protobuf has no order.
  const std::map<std::string, double> sorted(result.phase_seconds().begin(),
                                             result.phase_seconds().end());
  double sum = 0;
  for (const auto& [phase, seconds] : sorted) sum += seconds;
  Rows rows = {{"PHASE", "SECONDS", "SHARE"}};
  for (const auto& [phase, seconds] : sorted) {
    rows.push_back(
        {phase, absl::StrFormat("%.3f", seconds), sum > 0 ? Percent(seconds / sum) : ""});
  }
  return rows;
}

Rows ColumnsOf(const Rows& table, const std::vector<absl::string_view>& titles) {
  Rows rows(table.size());
  for (const absl::string_view title : titles) {
    const auto found = std::find(table[0].begin(), table[0].end(), title);
    if (found == table[0].end()) continue;
    const auto column = static_cast<size_t>(found - table[0].begin());
    for (size_t i = 0; i < rows.size(); ++i) rows[i].push_back(table[i][column]);
  }
  return rows;
}

}  // namespace gg
