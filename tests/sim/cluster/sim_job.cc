// SPDX-License-Identifier: Apache-2.0
#include "tests/sim/cluster/sim_job.h"

#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/checkpoint_id.h"
#include "core/rng.h"
#include "tests/sim/cluster/sim_coordinator.h"
#include "tests/sim/cluster/sim_daemon.h"
#include "tests/sim/cluster/sim_fabric.h"
#include "tests/sim/cluster/sim_ledger.h"

namespace gg {
namespace {

constexpr absl::Duration kLimit = absl::Minutes(30);
constexpr absl::Duration kFaultsWithin = absl::Seconds(5);
constexpr int kLeastLeft = 3;  // workers that no fault takes away

// A place for worker processes, one after the other.
class Seat {
 public:
  Seat(SimClock& clock, SimFabric& fabric, SimCoordinator& coordinator, std::string id,
       absl::Duration ahead)
      : clock_(clock),
        fabric_(fabric),
        coordinator_(coordinator),
        id_(std::move(id)),
        ahead_(ahead) {}

  void Serve() {
    MutexLock lock(&monitor_.mu);
    while (!closed_) {
      daemon_ =
          std::make_unique<SimDaemon>(clock_, fabric_, coordinator_, id_, ++incarnation_, ahead_);
      daemon_->on_report = on_report;
      daemon_->on_log = on_log;
      wanted_ = false;
      monitor_.mu.Unlock();
      daemon_->Serve();
      monitor_.mu.Lock();
      log_ += daemon_->log();
      gone_.push_back(std::move(daemon_));
      clock_.Await(
          monitor_, [this] { return closed_ || wanted_; }, absl::InfiniteFuture());
    }
  }
  bool there() const { return daemon_ != nullptr && !dead_; }
  void Kill(bool told) {
    dead_ = true;
    daemon_->Kill(told);
  }
  void Terminate() {
    dead_ = true;
    daemon_->Terminate();
  }
  void StartAgain() {
    if (std::exchange(dead_, false)) wanted_ = true;
  }
  void Close() {
    closed_ = true;
    if (daemon_ != nullptr) daemon_->Close();
  }
  SimDaemon& daemon() { return *daemon_; }
  std::string log() const { return daemon_ == nullptr ? log_ : log_ + daemon_->log(); }

  decltype(SimDaemon::on_report) on_report;
  decltype(SimDaemon::on_log) on_log;

 private:
  SimClock& clock_;
  SimFabric& fabric_;
  SimCoordinator& coordinator_;
  const std::string id_;
  const absl::Duration ahead_;  // of its machine's clock
  Monitor monitor_;
  std::unique_ptr<SimDaemon> daemon_;
  std::vector<std::unique_ptr<SimDaemon>> gone_;  // events may still speak of them
  uint64_t incarnation_ = 0;
  bool wanted_ = false, closed_ = false, dead_ = false;
  std::string log_;
};

class Drama {
 public:
  explicit Drama(const FaultyRun& run)
      : run_(run),
        rng_(run.seed, "sim-faults"),
        damage_(run.seed, "sim-damage"),
        clock_(kLimit),
        fabric_(clock_, {.seed = run.seed,
                         .min_delay = absl::Milliseconds(20),
                         .max_delay = absl::Milliseconds(200)}),
        coordinator_(clock_, run.seed),
        ledger_(run.spec) {
    Rng clocks(run.seed, "sim-clocks");
    fabric_.mixes_views = run.mixes_views;
    fabric_.claims_samples = run.claims_samples;
    fabric_.fate = [this](const std::string&, const std::string&, const Tag&) {
      SimFate fate;
      if (damage_.Uniform() < run_.damaged_share) fate.kind = SimFate::kIsCorrupt;
      return fate;
    };
    for (int i = 0; i < run.workers; ++i) {
      seats_.push_back(std::make_unique<Seat>(clock_, fabric_, coordinator_, absl::StrCat("w", i),
                                              SomeError(clocks)));
      seats_.back()->on_report = [this, i](const auto& report) { Heard(i, report); };
      seats_.back()->on_log = [this](const auto&... line) { ledger_.Hear(line...); };
    }
    coordinator_.on_end = [this](const std::string& state, const std::string& reason) {
      Ended(state, reason);
    };
    coordinator_.on_crash.push_back([this] {
      for (const auto& seat : seats_) {
        if (seat->there()) seat->daemon().BreakStream();
      }
    });
  }

  FaultyOutcome Play() {
    std::vector<std::function<void()>> bodies;
    bodies.push_back([this] { coordinator_.Serve(); });
    for (const auto& seat : seats_) bodies.push_back([&seat] { seat->Serve(); });
    clock_.After(absl::Milliseconds(100), [this] { Submit(); });
    for (int i = 0; i < run_.faults; ++i) {
      clock_.After(absl::Seconds(1) + rng_.Uniform() * kFaultsWithin, [this] { Fault(); });
    }
    const absl::Status played = clock_.Run(std::move(bodies));
    outcome_.lasted = clock_.elapsed();
    if (!played.ok()) Violated(played.ToString());
    if (!over_) Violated("the job has not ended");
    for (const SimCoordinator::StoredJob& job : coordinator_.Stored()) {
      outcome_.views = static_cast<int>(job.view);
      const std::string& model = run_.spec.model.output;
      if (!job.succeeded) {
        Violated(absl::StrCat("the job is ", job.state, ": ", job.reason));
      }
      if (job.succeeded && !model.empty() && !std::filesystem::exists(model)) {
        Violated("the job has succeeded without its model");
      }
      if (job.succeeded) {
        const SimLedger::Balance balance = ledger_.Close();
        for (const std::string& violation : balance.violations) Violated(violation);
        outcome_.short_epochs = balance.short_epochs;
      }
    }
    if (!outcome_.violations.empty()) {
      outcome_.story += coordinator_.log();
      for (const auto& seat : seats_) outcome_.story += seat->log();
    }
    return std::move(outcome_);
  }

 private:
  void Note(const std::string& line) {
    absl::StrAppend(&outcome_.story, absl::FormatDuration(clock_.elapsed()), " ", line, "\n");
  }
  void Violated(std::string what) { outcome_.violations.push_back(std::move(what)); }

  void Submit() {
    if (!coordinator_.Submit("the-one", run_.spec)) {
      clock_.After(absl::Milliseconds(100), [this] { Submit(); });
    }
  }

  void Heard(int seat, const gossipgrad::v1::WorkerMessage& report) {
    if (report.has_checkpointed()) Written(seat, report.checkpointed());
    if (report.has_origin()) Begun(report.origin());
    if (!report.has_finished()) return;
    const auto& finished = report.finished();
    ++outcome_.finished;
    // Whoever has closed with the same average has the same model.
    const auto [first, is_first] = models_.emplace(finished.view(), finished.model_checksum());
    if (!is_first && first->second != finished.model_checksum()) {
      Violated(absl::StrCat("two models after the closing average of view ", finished.view()));
    }
  }

  void Written(int seat, const gossipgrad::v1::Checkpointed& replica) {
    if (!replica.error().empty()) return Violated(absl::StrCat("checkpoint: ", replica.error()));
    // Counted from the first replica: at times the others are still to be written.
    if (writers_.empty()) {
      const absl::Duration within = rng_.Below(4) == 0 ? absl::Milliseconds(200) : kFaultsWithin;
      clock_.After(rng_.Uniform() * within, [this] { Blackout(); });
    }
    const CheckpointId id = ParseCheckpointName(replica.name()).value();
    writers_[id].insert(seat);
    if (writers_[id].size() == replica.workers()) whole_.insert(id);
  }

  // All members begin with the same checkpoint, and with none older than one that was whole.
  void Begun(const gossipgrad::v1::Origin& origin) {
    const CheckpointId id = ParseCheckpointName(origin.checkpoint()).value_or(CheckpointId());
    const std::string what = absl::StrCat("checkpoint: view ", origin.view(), " begins with ",
                                          id.number == 0 ? "none" : NameOf(id));
    const auto [first, is_first] = origins_.emplace(origin.view(), id);
    if (first->second != id) Violated(absl::StrCat(what, ", and with ", NameOf(first->second)));
    if (!is_first) return;
    Note(what);
    outcome_.resumed |= id.number > 0;
    for (const CheckpointId& whole : whole_) {
      if (whole.view < origin.view() && whole > id) {
        Violated(absl::StrCat(what, ", though ", NameOf(whole), " was whole"));
      }
    }
  }

  // All workers end in one moment, and all or most come back.
  void Blackout() {
    if (over_) return;
    enum How { kTold, kKilled, kNoPower };
    const auto how = static_cast<How>(rng_.Below(3));
    const absl::Duration away = absl::Seconds(2 + 4 * rng_.Uniform());
    const size_t back = seats_.size() - rng_.Below(2) * seats_.size() / 8;
    Note(absl::StrCat("all ",
                      how == kTold     ? "are told to end"
                      : how == kKilled ? "are killed"
                                       : "lose power",
                      ", ", back, " come back after ", absl::FormatDuration(away)));
    if (how == kNoPower) coordinator_.Crash(away);
    for (size_t i = 0; i < seats_.size(); ++i) {
      Seat& seat = *seats_[i];
      if (i < back) clock_.After(away, [&seat] { seat.StartAgain(); });
      if (!seat.there()) continue;
      how == kTold && !seat.daemon().frozen() ? seat.Terminate() : seat.Kill(how != kNoPower);
    }
    if (run_.loses_checkpoints) std::filesystem::remove_all(run_.spec.checkpoint.folder);
  }

  void Ended(const std::string& state, const std::string& reason) {
    Note(absl::StrCat("the job ends: ", state, " ", reason));
    over_ = true;
    clock_.After(absl::Seconds(1), [this] {
      for (const auto& seat : seats_) seat->Close();
      coordinator_.Close();
    });
  }

  int Left() const {
    int left = 0;
    for (const auto& seat : seats_) left += seat->there() ? 1 : 0;
    return left;
  }

  void Fault() {
    if (over_) return;
    Seat& seat = *seats_[rng_.Below(seats_.size())];
    const absl::Duration away = absl::Seconds(0.2 + 4 * rng_.Uniform());
    switch (rng_.Below(10)) {
      case 0:
      case 1:
      case 2: {
        if (!seat.there() || Left() <= kLeastLeft) return;
        const bool told = rng_.Below(3) != 0;
        Note(absl::StrCat(told ? "killed: " : "lost power: ", seat.daemon().address()));
        seat.Kill(told);
        if (rng_.Below(2) == 0) clock_.After(away, [&seat] { seat.StartAgain(); });
        return;
      }
      case 3:
        Note(absl::StrCat("the coordinator dies for ", absl::FormatDuration(away)));
        return coordinator_.Crash(away);
      case 4:
        Note("the coordinator dies at a write");
        return coordinator_.CrashAtWrite(static_cast<int>(rng_.Below(3)), rng_.Below(2) == 0, away);
      case 5:
        Note(absl::StrCat("the coordinator's disk is full for ", absl::FormatDuration(away)));
        return coordinator_.FillDisk(away);
      case 6:
        if (!seat.there()) return;
        Note(absl::StrCat("control stream cut for ", absl::FormatDuration(away), ": ",
                          seat.daemon().address()));
        return seat.daemon().CutOffUntil(clock_.Now() + away);
      case 7:
        if (!seat.there() || seat.daemon().frozen()) return;
        Note(
            absl::StrCat("frozen for ", absl::FormatDuration(away), ": ", seat.daemon().address()));
        return seat.daemon().FreezeUntil(clock_.Now() + away);
      case 8:
        if (!seat.there() || seat.daemon().frozen() || Left() <= kLeastLeft) return;
        Note(absl::StrCat("told to end: ", seat.daemon().address()));
        seat.Terminate();
        if (rng_.Below(2) == 0) clock_.After(away, [&seat] { seat.StartAgain(); });
        return;
      default: {
        std::set<std::string> side;
        for (const auto& other : seats_) {
          if (other->there() && rng_.Below(4) == 0) side.insert(other->daemon().address());
        }
        const bool one_way = rng_.Below(2) == 0;
        Note(absl::StrCat(side.size(), one_way ? " workers not heard by" : " workers cut off from",
                          " the others for ", absl::FormatDuration(away)));
        fabric_.Partition(side, one_way);
        clock_.After(away, [this] { fabric_.Heal(); });
      }
    }
  }

  const FaultyRun& run_;
  Rng rng_, damage_;
  SimClock clock_;
  SimFabric fabric_;
  SimCoordinator coordinator_;
  SimLedger ledger_;
  std::vector<std::unique_ptr<Seat>> seats_;
  std::map<uint64_t, uint64_t> models_;            // by view
  std::map<uint64_t, CheckpointId> origins_;       // by view
  std::map<CheckpointId, std::set<int>> writers_;  // seats
  std::set<CheckpointId> whole_;
  bool over_ = false;
  FaultyOutcome outcome_;
};

}  // namespace

JobSpec SmallJobForAll(int workers) {
  JobSpec spec;
  spec.name = "small";
  spec.model.name = "mlp";
  spec.model.hidden = {3};
  spec.data.format = "synthetic";
  spec.data.shape = {1, 2, 2};
  spec.data.classes = 2;
  spec.data.train_samples = workers * 2 * 5;
  spec.data.test_samples = workers;
  spec.train.epochs = 3;
  spec.train.batch_size = 2;
  spec.exchange.deadline_seconds = 0.5;
  spec.workers.device = "reference";
  spec.workers.min = workers;
  spec.workers.max = workers;
  return spec;
}

FaultyOutcome RunUnderFaults(const FaultyRun& run) {
  return Drama(run).Play();
}

}  // namespace gg
