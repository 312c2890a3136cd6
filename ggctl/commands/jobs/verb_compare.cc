// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "core/spec/exchange_use.h"
#include "core/spec/script_rules.h"
#include "ggctl/client/local_run.h"
#include "ggctl/client/worker_places.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/commands/verb.h"
#include "ggctl/compare/compare_output.h"
#include "ggctl/compare/compare_plan.h"
#include "ggctl/compare/comparison.h"
#include "ggctl/input/job_input.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"

namespace gg {

namespace {

constexpr int64_t kMostSeeds = 1000;

struct CompareOptions {
  JobInput input;
  std::optional<int64_t> workers;
  std::string algorithms;
  int64_t seeds = 1;
  double target = 0.88;
  std::string output;
  std::string out_file;
  std::vector<std::string> topology;
  LocalRunOptions run;
};

// A range takes what is neither below nor above it.
std::string NoNan(const std::string& text) {
  double value = 0;
  return absl::SimpleAtod(text, &value) && std::isnan(value)
             ? "must be a number from 0 to 1, not " + text
             : "";
}

class Compare {
 public:
  Compare(Session& session, const CompareOptions& options) : session_(session), options_(options) {}

  ExitCode Execute() {
    ExitCode code = Prepare();
    if (code == ExitCode::kOk) code = CheckLocalRun(session_, options_.run);
    if (code != ExitCode::kOk) return code;
    CompareOutput output(options_.output, options_.out_file);
    code = output.Probe(session_);
    if (code != ExitCode::kOk) return code;
    code = RunAll();
    comparison_.interrupted = code == ExitCode::kInterrupted;
    return output.Write(session_, comparison_, code);
  }

 private:
  // Checks every item before the first one runs.
  ExitCode Prepare() {
    comparison_.seeds = options_.seeds;
    comparison_.target = options_.target;
    ExitCode code = ExitCode::kOk;
    std::vector<Override> workers;
    if (!AddWorkers(session_, options_.input, options_.workers, &workers, &code)) return code;
    const JobPlace place = {.here = true, .topology = options_.topology};
    const std::optional<JobFileInput> text = ReadJob(session_, options_.input, place, &code);
    if (!text.has_value()) return code;
    code = ChooseItems(*text);
    if (code != ExitCode::kOk) return code;
    std::vector<JobFile> files = Parse(*text, workers);
    HideSettingsOfOthers(files);
    if (!CheckJob(session_, text->name, AllProblems(files), &code).has_value()) return code;
    for (JobFile& file : files) comparison_.specs.push_back(std::move(file.spec));
    // Shown is the job as the file has it, where that is a job without the settings of a method.
    JobFileInput alone = *text;
    alone.overrides.insert(alone.overrides.end(), workers.begin(), workers.end());
    const JobFile file = ParseJobFile(alone);
    comparison_.spec = file.ok() ? file.spec : comparison_.specs.front();
    // All workers are here.
    comparison_.spec.workers.min = comparison_.spec.workers.max;
    for (JobSpec& spec : comparison_.specs) spec.workers.min = spec.workers.max;
    if (!comparison_.spec.model.output.empty()) {
      session_.Warn(
          "spec.model.output is ignored: each run would overwrite the previous run's model");
    }
    for (JobSpec& spec : comparison_.specs) spec.model.output.clear();
    return CheckTogether();
  }

  // Those of --algorithms; without it, all that a script can use.
  ExitCode ChooseItems(JobFileInput job) {
    std::string list = options_.algorithms;
    if (list.empty()) {
      job.more_checks = nullptr;
      if (!ParseJobFile(job).spec.runs_script())
        return session_.Fail(ExitCode::kUsage,
                             "--algorithms is required, unless the job runs a script");
      list = absl::StrJoin(ScriptAlgorithms(), ",");
    }
    auto items = ParseCompareItems(list);
    if (!items.ok()) return session_.Fail(items.status());
    comparison_.items = *std::move(items);
    const std::string set = SetOf(options_.input, {"exchange.algorithm"});
    if (set.empty()) return ExitCode::kOk;
    return session_.Fail(ExitCode::kUsage, absl::StrCat("--algorithms ", list, " and --set ", set,
                                                        " both set the method; remove one"));
  }

  // What the items have to be beside each other, once each is a job by itself.
  ExitCode CheckTogether() {
    if (const absl::Status distinct = CheckDistinct(comparison_.items, comparison_.specs);
        !distinct.ok()) {
      return session_.Fail(distinct);
    }
    const uint64_t seed = comparison_.spec.train.seed;
    const uint64_t more = static_cast<uint64_t>(options_.seeds - 1);
    if (seed > std::numeric_limits<uint64_t>::max() - more) {
      return session_.Fail(ExitCode::kUsage, absl::StrCat("--seeds ", options_.seeds,
                                                          ": too many seeds after spec.train.seed ",
                                                          seed, "; start with a lower one"));
    }
    absl::StatusOr<WorkerPlaces> places =
        ParseWorkerPlaces(options_.topology, comparison_.spec.workers.max);
    if (!places.ok()) return session_.Fail(places.status());
    places_ = *std::move(places);
    WarnOfUnreadPlaces(session_, places_, comparison_.specs);
    return ExitCode::kOk;
  }

  // Of all items, each once: most are of the job that they share.
  static JobFile AllProblems(const std::vector<JobFile>& files) {
    JobFile all;
    all.text = files.front().text;
    for (const JobFile& file : files) {
      AddNew(file.errors, all.errors);
      AddNew(file.warnings, all.warnings);
    }
    return all;
  }

  static void AddNew(const std::vector<Problem>& problems, std::vector<Problem>& all) {
    for (const Problem& problem : problems) {
      if (std::find(all.begin(), all.end(), problem) == all.end()) all.push_back(problem);
    }
  }

  // By item.
  std::vector<JobFile> Parse(const JobFileInput& text, const std::vector<Override>& workers) const {
    std::vector<JobFile> files;
    for (const CompareItem& item : comparison_.items) {
      JobFileInput one = text;
      one.overrides.insert(one.overrides.end(), workers.begin(), workers.end());
      for (Override& override_ : item.overrides()) one.overrides.push_back(std::move(override_));
      files.push_back(ParseJobFile(one));
    }
    return files;
  }

  // The job serves all methods: a setting that one of them reads is there for that one, unless the
  // item has it for itself.
  static void HideSettingsOfOthers(std::vector<JobFile>& files) {
    for (JobFile& file : files) {
      std::erase_if(file.warnings, [&](const Problem& warning) {
        return !absl::StartsWith(warning.source, "--algorithms ") &&
               !IsUsed(file.spec.exchange, warning.path) &&
               std::any_of(files.begin(), files.end(), [&](const JobFile& other) {
                 return IsUsed(other.spec.exchange, warning.path);
               });
      });
    }
  }

  // Seed by seed, so that what a busy machine does to the times meets all methods alike.
  ExitCode RunAll() {
    ExitCode first_failure = ExitCode::kOk;
    const size_t total = comparison_.planned();
    for (int64_t k = 0; k < options_.seeds; ++k) {
      for (size_t item = 0; item < comparison_.specs.size(); ++item) {
        JobSpec spec = comparison_.specs[item];
        spec.train.seed += static_cast<uint64_t>(k);
        session_.Hint(absl::StrCat("run ", comparison_.runs.size() + 1, " of ", total, ": ",
                                   comparison_.items[item].label, ", seed ", spec.train.seed));
        ComparedRun& run = comparison_.runs.emplace_back();
        run.item = item;
        run.seed = spec.train.seed;
        LocalRunOptions run_options = options_.run;
        run_options.topology = places_;
        run.outcome = RunOnce(session_, spec, run_options, &signals_);
        const ExitCode code = static_cast<ExitCode>(run.outcome.exit_code);
        if (code == ExitCode::kInterrupted) return code;
        if (code != ExitCode::kOk && first_failure == ExitCode::kOk) first_failure = code;
        if (code == ExitCode::kOk) Report(run.outcome);
        // Between two runs nothing else looks; after the last one there is nothing to stop.
        const bool stop = Signals::IsStop(signals_.Wait(absl::ZeroDuration()));
        if (stop && comparison_.runs.size() < total) return ExitCode::kInterrupted;
      }
    }
    return first_failure;
  }

  void Report(const RunOutcome& outcome) {
    const auto& result = outcome.job.result();
    std::string text = "no final average";
    if (comparison_.spec.runs_script()) {
      const auto loss = result.logged().find("loss");
      text = loss == result.logged().end() ? "done" : absl::StrCat("loss ", loss->second);
    } else if (result.test_accuracy() >= 0) {
      text = Percent(result.test_accuracy(), 2);
    } else if (result.regression() && !(result.test_loss() < 0)) {
      text = absl::StrCat("test loss ", result.test_loss());
    }
    session_.Hint(absl::StrCat("  ", text, " after ", ShortDuration(outcome.wall_seconds)));
  }

  Session& session_;
  const CompareOptions& options_;
  Signals signals_;
  Comparison comparison_;
  WorkerPlaces places_;
};

}  // namespace

Action AddCompare(CLI::App& app) {
  auto options = std::make_shared<CompareOptions>();
  AddJobInput(app, &options->input);
  app.add_option("--algorithms", options->algorithms,
                 "Comma-separated methods to compare, each with optional settings after colons: "
                 "gossip-grad,gossip-grad:schedule=ring:payload=weights-momentum,easgd:optimizer."
                 "nesterov=true. A field without a dot belongs to spec.exchange. Required, except "
                 "for a script: the default is all that scripts can use")
      ->check(RefuseEmpty);
  AddWorkersOption(app, &options->workers);
  AddPlacesOption(app, &options->topology);
  app.add_option("--seeds", options->seeds,
                 "Runs per method, with consecutive seeds starting at spec.train.seed")
      ->check(CLI::Range(int64_t{1}, kMostSeeds))
      ->capture_default_str();
  app.add_option(
         "--target", options->target,
         "Target test accuracy, 0..1; the result shows the epochs and seconds needed to reach it")
      ->check(CLI::Range(0.0, 1.0))
      ->check(NoNan)
      ->capture_default_str();
  AddOutput(app, &options->output,
            {{"table", "mean and standard deviation over the seeds (default)"},
             {"json", "every run with its curve, one JSON document"},
             {"html", "charts and tables in one self-contained HTML file"}});
  app.add_option("--out", options->out_file, "Write the result to this file")->check(RefuseEmpty);
  options->run.script_output = ScriptConsole::Mode::kNone;
  options->run.script_to_err = true;
  AddScriptOutputOption(app, &options->run.script_output);
  AddBinDirOption(app, &options->run.bin_folder);
  return [options](Session& session) { return Compare(session, *options).Execute(); };
}

}  // namespace gg
