// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/results.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <iterator>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "absl/strings/match.h"
#include "core/baselines.h"
#include "core/spec/exchange_use.h"

namespace gg {
namespace {

double Ratio(double a, double b) {
  return b > 0 ? a / b : 0;
}

// Mean over the members that reported each epoch, in the order of epochs.
void AddEpochs(const Job& job, JobResult* result) {
  struct Sum {
    double loss = 0;
    int reports = 0;
    uint64_t correct = 0, samples = 0;
    bool evaluated = false;
  };
  std::map<uint32_t, Sum> epochs;
  for (const JobMember& member : job.members) {
    for (const auto& [epoch, report] : member.epochs) {
      Sum& sum = epochs[epoch];
      sum.loss += report.train_loss;
      ++sum.reports;
      if (!report.evaluated || report.regression) continue;
      sum.evaluated = true;
      sum.correct += report.test_correct;
      sum.samples += report.test_samples;
    }
  }
  for (const auto& [epoch, sum] : epochs) {
    result->train_loss.push_back(sum.loss / sum.reports);
    if (sum.evaluated) {
      result->epoch_test_accuracy.push_back(
          Ratio(static_cast<double>(sum.correct), static_cast<double>(sum.samples)));
    }
  }
}

// Members, or groups of members that train alike.
double DifferentReplicas(const Job& job) {
  const ExchangeSpec& exchange = job.spec.exchange;
  if (exchange.schedule != "hierarchical" || !IsUsed(exchange, "spec.exchange.schedule")) {
    return static_cast<double>(job.members.size());
  }
  std::set<std::string> places;
  for (const JobMember& member : job.members) {
    places.insert(MemberOf(member.worker).topology[job.spec.exchange.topology]);
  }
  return static_cast<double>(places.size());
}

// A member that has come in the middle owes what follows its first report. An epoch before a
// member's last report passed while it was away, or the others took it over in a new view.
bool Owes(const JobMember& member, uint32_t epoch) {
  if (member.epochs.empty()) return !member.midway;
  return member.epochs.rbegin()->first < epoch;
}

// The reports of one epoch; none when one is missing. A script owes none: it may finish early.
std::vector<const EpochReport*> ReportsOf(const Job& job, uint32_t epoch) {
  std::vector<const EpochReport*> reports;
  for (const JobMember& member : job.members) {
    const auto it = member.epochs.find(epoch);
    if (it != member.epochs.end()) {
      reports.push_back(&it->second);
    } else if (!job.spec.runs_script() && Owes(member, epoch)) {
      return {};
    }
  }
  return reports;
}

// One epoch over all members; nothing when one of them has not reported it.
std::optional<EpochPoint> PointOf(const Job& job, uint32_t epoch) {
  const std::vector<const EpochReport*> reports = ReportsOf(job, epoch);
  if (reports.empty()) return std::nullopt;
  EpochPoint point;
  point.epoch = epoch;
  point.step = std::numeric_limits<uint64_t>::max();
  const double size = static_cast<double>(reports.size());
  uint64_t correct = 0, samples = 0;
  double loss_sum = 0;
  bool evaluated = true, has_loss = true;
  std::vector<double> distances;
  std::vector<const LoggedValues*> logged;
  for (const EpochReport* const one : reports) {
    const EpochReport& report = *one;
    point.step = std::min(point.step, report.step);
    point.train_seconds = std::max(point.train_seconds, report.train_seconds);
    point.sent_bytes += static_cast<double>(report.sent_bytes) / size;
    point.train_loss += report.train_loss / size;
    point.comm_wait_ratio += Ratio(report.wait_seconds, report.train_seconds) / size;
    point.ring_wait_ratio += Ratio(report.ring_wait_seconds, report.train_seconds) / size;
    point.ring_sent_bytes += static_cast<double>(report.ring_bytes) / size;
    evaluated = evaluated && report.evaluated && !report.regression;
    // The loss of only some slices is not that of the test set.
    has_loss = has_loss && report.evaluated && !(report.test_loss_sum < 0);
    loss_sum += report.test_loss_sum;
    correct += report.test_correct;
    samples += report.test_samples;
    distances.push_back(report.partner_distance);
    logged.push_back(&report.logged);
  }
  point.logged = MeanOfLogged(logged);
  if (job.spec.runs_script()) point.train_loss = LoggedLoss(point.logged);
  if (evaluated && samples > 0)
    point.test_accuracy = Ratio(static_cast<double>(correct), static_cast<double>(samples));
  if (has_loss && samples > 0) point.test_loss = loss_sum / static_cast<double>(samples);
  point.consensus_distance = ConsensusOfPartners(job, distances);
  return point;
}

std::set<uint32_t> ReportedEpochs(const Job& job) {
  std::set<uint32_t> epochs;
  for (const JobMember& member : job.members) {
    for (const auto& [epoch, report] : member.epochs) epochs.insert(epoch);
  }
  return epochs;
}

// The last epoch before `end` that any member has reported.
std::optional<uint32_t> EpochBefore(const Job& job, uint32_t end) {
  std::optional<uint32_t> last;
  for (const JobMember& member : job.members) {
    const auto next = member.epochs.lower_bound(end);
    if (next != member.epochs.begin()) last = std::max(last.value_or(0), std::prev(next)->first);
  }
  return last;
}

// Of the last epoch that every member has evaluated; without test figures if there is none.
EpochPoint LastEvaluation(const Job& job) {
  if (job.spec.runs_script()) return {};
  for (auto epoch = EpochBefore(job, std::numeric_limits<uint32_t>::max()); epoch.has_value();
       epoch = EpochBefore(job, *epoch)) {
    const std::optional<EpochPoint> point = PointOf(job, *epoch);
    if (point.has_value() && (point->test_accuracy >= 0 || !(point->test_loss < 0))) return *point;
  }
  return {};
}

// Steps of the whole job with the present number of workers; 0 = not known. What was prepared for another number does not say it, but
// a step is always the same share of an epoch.
uint64_t TotalSteps(const Job& job) {
  uint64_t total = 0;
  for (const JobMember& member : job.members) {
    if (!member.prepared.has_value()) continue;
    total = member.prepared->total_steps;
    if (member.prepared_view == job.view) return total;
  }
  if (job.counts_steps) return total;  // the same for any number of workers
  for (const JobMember& member : job.members) {
    const ProgressReport& report = member.progress;
    if (report.step == 0 || !(report.epoch > 0)) continue;
    const double steps =
        static_cast<double>(report.step) / report.epoch * static_cast<double>(TotalEpochs(job));
    // Written so that a number beyond all bounds is none.
    if (!(steps < 1e15)) continue;
    total = static_cast<uint64_t>(std::llround(steps));
    const uint64_t bound = static_cast<uint64_t>(job.spec.train.max_steps);
    return bound > 0 && !job.spec.runs_script() ? std::min(total, bound) : total;
  }
  return total;
}

// What one of them has said last is from before the coordinator was there.
bool SomebodyIsAway(const Job& job) {
  return std::any_of(job.members.begin(), job.members.end(), [](const JobMember& member) {
    return !member.finished.has_value() && std::isinf(member.heard_since_epoch);
  });
}

// What is shown of the job, until its members are beyond that.
void KeepGround(const Job& job, bool reported, JobProgress* progress) {
  const JobProgress& shown = job.progress;
  if (!reported) {
    progress->loss = shown.loss;
    progress->learning_rate = shown.learning_rate;
  }
  // A script that has resumed logs some numbers only at its next evaluation.
  for (const auto& [name, value] : shown.logged) {
    if (!progress->logged.contains(name)) AddLogged(name, value, &progress->logged);
  }
  if (progress->test_accuracy < 0 && progress->test_loss < 0) {
    progress->test_accuracy = shown.test_accuracy;
    progress->test_loss = shown.test_loss;
  }
  progress->regression = progress->regression || shown.regression;
  if (progress->total_steps == 0) progress->total_steps = shown.total_steps;
  const auto at = std::tie(progress->epoch, progress->step);
  const auto shown_at = std::tie(shown.epoch, shown.step);
  if (at > shown_at || (at == shown_at && !SomebodyIsAway(job))) return;
  progress->step = shown.step;
  progress->epoch = shown.epoch;
  progress->eta_seconds = shown.eta_seconds;  // the time since says nothing of the pace
  if (shown.total_steps > 0) progress->total_steps = shown.total_steps;
}

// Of the averaged model; negative unless every member has counted it.
double Top5Accuracy(const Job& job) {
  uint64_t top5 = 0, samples = 0;
  for (const JobMember& member : job.members) {
    const FinishedReport& report = *member.finished;
    if (!report.average_top5_correct.has_value()) return -1;
    top5 += *report.average_top5_correct;
    samples += report.average_samples;
  }
  return samples == 0 ? -1 : static_cast<double>(top5) / static_cast<double>(samples);
}

// With train.keep_best, each member reports on its own best model, and on the whole test set.
void TakeWrittenModel(const Job& job, JobResult* result) {
  const auto writer = std::ranges::find_if(
      job.members, [](const JobMember& member) { return member.finished->model_written; });
  const FinishedReport& report = *(writer == job.members.end() ? job.members[0] : *writer).finished;
  const auto per_sample = [&](double sum) {
    return Ratio(sum, static_cast<double>(report.average_samples));
  };
  result->test_accuracy = per_sample(static_cast<double>(report.average_correct));
  result->test_top5_accuracy =
      per_sample(static_cast<double>(report.average_top5_correct.value_or(0)));
  result->test_loss = per_sample(report.average_loss_sum);
  result->parameter_norm = std::sqrt(report.squared_parameter_norm);
  result->model_checksum = report.model_checksum;
  result->assessment = report.assessment;
}

// A name's value is the mean over the members of the latest epoch that has it. Members that have not
// reported since an evaluation would otherwise blend its result with that of the one before.
LoggedValues NewestLogged(const Job& job) {
  std::map<double, std::vector<const LoggedValues*>, std::greater<>> by_epoch;
  for (const JobMember& member : job.members) {
    const double epoch = std::isfinite(member.progress.epoch) ? member.progress.epoch : 0;
    by_epoch[std::ceil(epoch)].push_back(&member.progress.logged);
  }
  LoggedValues newest;
  for (const auto& [epoch, logged] : by_epoch) {
    for (const auto& [name, mean] : MeanOfLogged(logged)) {
      if (!newest.contains(name)) AddLogged(name, mean, &newest);
    }
  }
  return newest;
}

// A script's result is what it has logged. Each worker's script decides when it has trained enough.
void SetScriptResult(const Job& job, JobResult* result) {
  result->test_accuracy = result->test_top5_accuracy = result->test_loss = -1;
  result->replica_accuracy.clear();
  result->logged = NewestLogged(job);
  result->train_loss.clear();
  if (result->logged.contains("loss")) {
    for (const EpochPoint& point : Curve(job)) result->train_loss.push_back(point.train_loss);
  }
  for (const JobMember& member : job.members) {
    result->steps = std::max(result->steps, member.progress.step);
    result->epochs = std::max(result->epochs, member.progress.epoch);
  }
}

// The members' reports lack the samples of the workers that have left, but not the time.
double Throughput(const Job& job, uint64_t members_samples, double train_seconds) {
  const std::optional<SpeedUse>& use = job.progress.total_speed_use;
  const bool has_lost_samples = !job.gone.empty() || job.restarts > 0;
  if (has_lost_samples && use.has_value() && !job.members[0].progress.sharing.draws_own_batches)
    return use->used_ratio * use->samples_per_second;
  return Ratio(static_cast<double>(members_samples), train_seconds);
}

}  // namespace

int64_t TotalEpochs(const Job& job) {
  return job.spec.runs_script() ? job.progress.total_epochs : job.spec.train.epochs;
}

JobResult Aggregate(const Job& job) {
  JobResult result;
  AddEpochs(job, &result);
  const double size = static_cast<double>(job.members.size());
  uint64_t correct = 0, average_samples = 0, samples = 0;
  double loss_sum = 0, squared_distance = 0;
  bool averaged = true;
  result.steps = std::numeric_limits<uint64_t>::max();
  result.epochs = std::numeric_limits<double>::infinity();
  for (const JobMember& member : job.members) {
    const FinishedReport& report = *member.finished;
    const double steps = static_cast<double>(report.steps);
    correct += report.average_correct;
    average_samples += report.average_samples;
    loss_sum += report.average_loss_sum;
    result.assessment += report.assessment;
    samples += report.samples;
    squared_distance += report.squared_distance;
    averaged = averaged && report.squared_distance >= 0;
    result.replica_accuracy.push_back(report.replica_accuracy);
    result.regression = result.regression || report.regression;
    result.classes = std::max(result.classes, report.classes);
    // Who sent them as rank 0 may have another place by now.
    if (result.class_names.empty()) result.class_names = report.class_names;
    result.train_seconds = std::max(result.train_seconds, report.train_seconds);
    result.sent_bytes_per_step += Ratio(static_cast<double>(report.sent_bytes), steps) / size;
    result.messages_per_step += Ratio(static_cast<double>(report.sent_messages), steps) / size;
    result.comm_wait_ratio += Ratio(report.wait_seconds, report.train_seconds) / size;
    result.ring_wait_ratio += Ratio(report.ring_wait_seconds, report.train_seconds) / size;
    result.exchange_wait_seconds += (report.wait_seconds - report.ring_wait_seconds) / size;
    result.ring_wait_seconds += report.ring_wait_seconds / size;
    result.ring_sent_bytes_per_step += Ratio(static_cast<double>(report.ring_bytes), steps) / size;
    result.ring_messages_per_step += Ratio(static_cast<double>(report.ring_messages), steps) / size;
    result.skipped_exchanges += report.skipped_exchanges;
    result.trades_late += report.trades_late;
    result.steps = std::min(result.steps, report.steps);
    result.epochs = std::min(result.epochs, report.epochs);
    for (const auto& [phase, seconds] : report.phase_seconds) {
      result.phase_seconds[phase] += seconds / size;
    }
  }
  const FinishedReport& zero = *job.members[0].finished;
  result.parameter_norm = std::sqrt(zero.squared_parameter_norm);
  result.parameter_count = zero.parameter_count;
  result.model_checksum = zero.model_checksum;
  result.test_accuracy = Ratio(static_cast<double>(correct), static_cast<double>(average_samples));
  result.test_loss = Ratio(loss_sum, static_cast<double>(average_samples));
  result.samples_per_second = Throughput(job, samples, result.train_seconds);
  result.consensus_distance = averaged ? std::sqrt(squared_distance / size) : -1;
  if (average_samples == 0) result.test_accuracy = result.test_loss = -1;
  result.test_top5_accuracy = Top5Accuracy(job);
  if (result.assessment.samples != average_samples) result.assessment = {};
  if (result.assessment.kept_epoch > 0) TakeWrittenModel(job, &result);
  const TestFigures figures = {
      result.regression ? std::nullopt : std::optional(result.test_accuracy), result.test_loss};
  result.warnings = BaselineWarnings(figures, result.assessment, result.class_names);
  if (result.regression) {
    result.test_accuracy = result.test_top5_accuracy = -1;
    result.replica_accuracy.clear();
  }
  if (job.spec.runs_script()) SetScriptResult(job, &result);
  return result;
}

JobProgress Summarise(const Job& job, absl::Time now) {
  JobProgress progress;
  progress.total_epochs = TotalEpochs(job);
  progress.lost_steps = job.progress.lost_steps;
  progress.last_updated = now;
  progress.speed_use = RecentSpeedUse(job, now);
  progress.total_speed_use = TotalSpeedUse(job, now);
  if (job.members.empty()) return progress;
  const std::optional<PreparedReport>& prepared = job.members.front().prepared;
  progress.bits = prepared.has_value() && prepared->bits > 0 ? prepared->bits : job.progress.bits;
  progress.total_steps = TotalSteps(job);
  const EpochPoint evaluation = LastEvaluation(job);
  progress.test_accuracy = evaluation.test_accuracy;
  progress.test_loss = evaluation.test_loss;
  progress.step = std::numeric_limits<uint64_t>::max();
  progress.epoch = std::numeric_limits<double>::infinity();
  const double size = static_cast<double>(job.members.size());
  int reporting = 0;
  uint64_t furthest = 0;
  const bool script_trains = job.spec.runs_script() && !Remaining(job, -1).empty();
  for (const JobMember& member : job.members) {
    const ProgressReport& report = member.progress;
    if (!member.epochs.empty() && member.epochs.begin()->second.regression)
      progress.regression = true;
    if (member.midway && report.step == 0) continue;
    if (script_trains && member.finished.has_value()) continue;  // early: it holds nobody back
    progress.step = std::min(progress.step, report.step);
    progress.epoch = std::min(progress.epoch, report.epoch);
    progress.samples_per_second += report.samples_per_second;
    progress.comm_wait_ratio += report.comm_wait_ratio / size;
    progress.ring_wait_ratio += report.ring_wait_ratio / size;
    progress.evaluation_ratio += report.evaluation_ratio / size;
    if (report.step == 0) continue;
    if (report.pairing.has_value() &&
        (!progress.pairing.has_value() || report.pairing->last_step > progress.pairing->last_step))
      progress.pairing = report.pairing;
    ++reporting;
    progress.loss += report.loss;
    if (report.step >= furthest) {
      furthest = report.step;
      progress.learning_rate = report.learning_rate;
    }
  }
  if (reporting > 0) progress.loss /= reporting;
  if (progress.step == std::numeric_limits<uint64_t>::max()) progress.step = 0;
  if (std::isinf(progress.epoch)) progress.epoch = 0;
  // Steps before the checkpoint that it began with took no time now.
  const double done =
      progress.epoch > 0
          ? static_cast<double>(progress.step) * (1 - job.begun_epoch / progress.epoch)
          : static_cast<double>(progress.step) - static_cast<double>(job.steps.first);
  if (done > 0 && progress.total_steps >= progress.step && now > job.training) {
    double pace = absl::ToDoubleSeconds(now - job.training) / done;
    // A DDP job counts as training while its program still loads the model.
    const ProgressReport& first = job.members.front().progress;
    if (job.spec.script.ddp && first.step_seconds > 0)
      pace = first.step_seconds + first.step_wait_seconds;
    progress.eta_seconds = pace * static_cast<double>(progress.total_steps - progress.step);
  }
  progress.logged = NewestLogged(job);
  KeepGround(job, reporting > 0, &progress);
  if (job.spec.runs_script()) progress.loss = LoggedLoss(progress.logged);
  return progress;
}

JobProgress AtRest(JobProgress progress) {
  progress.eta_seconds = -1;
  progress.pairing.reset();
  progress.speed_use.reset();
  progress.samples_per_second = progress.comm_wait_ratio = progress.ring_wait_ratio = 0;
  progress.evaluation_ratio = 0;
  return progress;
}

JobProgress AtNewestCheckpoint(const Job& job) {
  JobProgress progress = AtRest(job.progress);
  // Without the number of all steps that of those done says nothing.
  if (!job.checkpoints.empty() && progress.total_steps > 0) {
    progress.step = job.checkpoints.back().step;
    progress.epoch = job.checkpoints.back().epoch;
  }
  return progress;
}

void GoBack(double epoch, JobProgress* progress) {
  if (progress->epoch <= epoch) return;
  const double share = epoch / progress->epoch;
  progress->step = static_cast<uint64_t>(std::llround(static_cast<double>(progress->step) * share));
  progress->epoch = epoch;
}

std::vector<EpochPoint> Curve(const Job& job) {
  std::vector<EpochPoint> curve;
  for (const uint32_t epoch : ReportedEpochs(job)) {
    if (std::optional<EpochPoint> point = PointOf(job, epoch); point.has_value())
      curve.push_back(*point);
  }
  return curve;
}

double ConsensusOfPartners(const Job& job, const std::vector<double>& partner_distances) {
  const ExchangeSpec& exchange = job.spec.exchange;
  if (IsUsed(exchange, "spec.exchange.payload") && !absl::StartsWith(exchange.payload, "weights")) {
    return -1;
  }
  double sum = 0;
  int measured = 0;
  for (const double distance : partner_distances) {
    if (distance < 0) continue;
    sum += distance * distance;
    ++measured;
  }
  if (measured == 0) return -1;
  const double p = DifferentReplicas(job);
  return std::sqrt(sum / measured * (p - 1) / (2 * p));
}

}  // namespace gg
