// SPDX-License-Identifier: Apache-2.0
#include "telemetry/metrics_markdown.h"

#include <cstddef>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "core/metrics/catalogue.h"
#include "core/metrics/worker_report.h"
#include "telemetry/prometheus_sink.h"

namespace gg {
namespace {

struct Question {
  absl::string_view question;
  absl::string_view query;
};

constexpr Question kQuestions[] = {
    {"Samples per second of a job",  //
     "sum by (train_job) (rate(gossipgrad_samples_total[1m]))"},
    {"Exposed communication: fraction of time that workers are blocked on a partner",
     "(sum by (train_job) (rate(gossipgrad_step_phase_seconds_total{phase=\"comm_wait\"}[5m]))\n"
     "  - sum by (train_job) (rate(gossipgrad_ring_wait_seconds_total[5m])))\n"
     "  / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[5m]))"},
    {"Fraction of time that workers are blocked on the sample ring",
     "sum by (train_job) (rate(gossipgrad_ring_wait_seconds_total[5m]))\n"
     "  / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[5m]))"},
    {"Seconds per step, by phase",
     "sum by (train_job, phase) (rate(gossipgrad_step_phase_seconds_total[5m]))\n"
     "  / on (train_job) group_left sum by (train_job) (rate(gossipgrad_steps_total[5m]))"},
    {"99th percentile of step time",
     "histogram_quantile(0.99,\n"
     "  sum by (train_job, le) (rate(gossipgrad_step_duration_seconds_bucket[5m])))"},
    {"Bytes that a worker sends per step, which should not grow with the number of workers",
     "sum by (train_job) (rate(gossipgrad_gossip_bytes_total{direction=\"sent\"}[5m]))\n"
     "  / sum by (train_job) (rate(gossipgrad_steps_total[5m]))"},
    {"Fraction of exchanges that were skipped",
     "sum by (train_job) (rate(gossipgrad_gossip_exchanges_total{result!=\"ok\"}[5m]))\n"
     "  / sum by (train_job) (rate(gossipgrad_gossip_exchanges_total[5m]))"},
    {"Stragglers and their hosts",
     "(gossipgrad_straggler_score > 1.5)\n"
     "  * on (worker) group_left (host) max by (worker, host) (gossipgrad_worker_info)"},
    {"Replica drift: the consensus distance relative to an hour ago",
     "gossipgrad_consensus_distance / (gossipgrad_consensus_distance offset 1h)"},
    {"Fraction of time that workers wait for data",
     "avg by (train_job) (rate(gossipgrad_data_stall_seconds_total[5m]))"},
    {"GPU power of a job, in watts; a GPU shared by several workers counts once",
     "sum by (train_job) (max by (train_job, gpu) (rate(gossipgrad_gpu_energy_joules_total[5m])))"},
    {"Seconds until a job is done",
     "gossipgrad_job_estimated_completion_timestamp_seconds - time()"},
    {"Failed jobs and their ids",
     "(gossipgrad_job_state{state=\"failed\"} == 1)\n"
     "  * on (train_job) group_left (job_id) gossipgrad_job_info"},
    {"Coordinator RPC errors per second",
     "sum by (grpc_method, grpc_code) (rate(grpc_server_handled_total{grpc_code!=\"OK\"}[5m]))"},
};

// "`direction` (sent, received), `transport`"
std::string LabelCell(const MetricInfo& info) {
  std::vector<std::string> parts;
  for (const LabelInfo& label : LabelsOf(info)) {
    parts.push_back(label.values.empty() ? absl::StrCat("`", label.name, "`")
                                         : absl::StrCat("`", label.name, "` (",
                                                        absl::StrJoin(label.values, ", "), ")"));
  }
  return absl::StrJoin(parts, ", ");
}

void AppendRows(absl::Span<const MetricInfo> infos, absl::string_view type, std::string* out) {
  for (const MetricInfo& info : infos) {
    absl::StrAppend(out, "| `", info.name, "` | ", type, " | ", LabelCell(info), " | ", info.scope,
                    " | ", info.help, " |\n");
  }
}

std::string RelaySection() {
  return absl::StrCat(
      R"(## Scraping only the coordinator

Workers send their metrics to the coordinator once a second. It serves them with the prefix `gossipgrad_relayed_` and the
label `worker`: `gossipgrad_loss` becomes `gossipgrad_relayed_loss`, and `process_open_fds` becomes
`gossipgrad_relayed_process_open_fds`. The names differ so that no query counts a worker twice if you scrape it as well.
The dashboards and alerts take a worker's own series if Prometheus has it, and otherwise the relayed one:

```promql
sum by (train_job) (
  rate(gossipgrad_samples_total[1m]) or on (train_job, worker) rate(gossipgrad_relayed_samples_total[1m]))
```

- The coordinator relays up to )",
      kDefaultRelayedWorkers, " workers (`--relayed-workers`; 0 turns it off), and up to ",
      kMaxRelayedSeriesPerWorker, R"( series of each.
- It takes whole jobs, the oldest first, and then idle workers. A job that does not fit has no relayed series: raise the
  limit and the coordinator's memory, or scrape its workers.
- The panel "Workers without metrics" counts the workers that are missing.
- A worker's relayed series end when it disconnects, or 15 seconds after its last report.
- A worker can report only known metrics, under its own name and for its own jobs.

)");
}

constexpr absl::string_view kSpeedUseSection = R"(## Use of the summed speed

A machine's *speed* is the samples per second that it trains with its present batch, without waits for other workers.
`gossipgrad_job_speed_used_ratio` is the job's throughput divided by the sum of these speeds. `ggctl top`, the page and
the result show the same figure. The result's covers all training, but not the time in which the job starts, is paused
or waits for workers. `gossipgrad_job_speed_lost_ratio` divides the rest by `cause`:

| cause | what holds the job back |
| --- | --- |
| `compute` | One worker needs longer for its share than the others. New shares follow if that lasts. |
| `data` | One worker waits for its own samples. |
| `fixed-batch` | Batches have a fixed shape, so a slow worker cannot get a smaller one. |
| `small-batch` | A step has too few samples to divide them by speed. |
| `own-batches` | The script draws its own batches, and `job.steps` has no `micro_batches=`. |
| `loop-length` | The script relies on `len(loader)`, so new shares wait for the end of its loop. A script that counts its batches itself gets none. |
| `shares-off` | The job's settings keep the shares equal, as `exchange.adaptive_deadline: false` does. |
| `set-aside` | Machines that would only slow the job are set aside. Their speed counts as unused. |
| `link` | All workers wait, and the measured link explains it. |
| `exchange` | All workers wait, although the link is fast: their steps vary in length, or share busy CPUs. |
| `evaluation` | Workers evaluate or save. This part is always the mean since the job last started. |

)";

}  // namespace

std::string MetricsMarkdown() {
  std::string out = absl::StrCat(
      "# Metrics\n\n"
      "Generated by `gg-worker --print-metrics-markdown` from `core/metrics/catalogue.h`; do not "
      "edit by hand.\n\n"
      "Every daemon serves its metrics on `/metrics`, in Prometheus text format 0.0.4.\n"
      "A worker's series also carry the label `worker`. Each daemon also exports "
      "`gossipgrad_build_info` and\n"
      "the standard `process_*` metrics. The scraper adds labels such as `job` and `instance`.\n\n",
      RelaySection(),
      "## Series lifetime\n\n"
      "| scope | daemon | lifetime |\n"
      "| --- | --- | --- |\n"
      "| job | worker | labelled `train_job`; starts when the job is assigned. The last values "
      "stay for ",
      absl::ToInt64Minutes(kSeriesOutliveJob),
      " minutes after the job ends and until they are scraped, unless the next job ends first or "
      "has the same name |\n"
      "| worker, both | worker | the life of the process |\n"
      "| coordinator, both | coordinator | the life of the process; series labelled `train_job` "
      "last as long as the job's record |\n\n"
      "Counters and histograms whose label values are listed here start at 0, so that `rate()` "
      "sees the first event. An\n"
      "unlisted label value counts as `unknown`.\n\n"
      "## Cardinality\n\n"
      "A worker that runs a job has at most ",
      kWorkerSeriesBudget,
      " series: about 81 counters and gauges, two dozen histogram series, the\n"
      "`process_*` series, and five for an NVIDIA GPU. RDMA adds nine, and a script one for each "
      "name that it logs. The retained series of a "
      "previous job are extra.\n"
      "No metric is labelled by worker pair. The coordinator has up to 156 series, 16 for each job "
      "on record, 12 more\n"
      "while it runs, and 4 for each worker of a running job, besides the relayed ones.\n\n",
      kSpeedUseSection,
      "## Not provided\n\n"
      "- Detail levels. One set of series makes every panel and alert work on every cluster. Drop "
      "unwanted series with\n"
      "  Prometheus' `metric_relabel_configs`.\n"
      "- Exemplars, because there are no traces. `ggctl metrics` shows a job's metrics by step, "
      "and `ggctl get events` names\n"
      "  stragglers.\n"
      "- Peak FLOP/s. To get device utilization, divide the rate of `gossipgrad_flops_total` by "
      "the data sheet's figure for\n"
      "  the job's precision.\n\n"
      "## Example queries\n\n"
      "If you scrape only the coordinator, use the relayed names of the workers' metrics.\n\n");
  for (const Question& each : kQuestions) {
    absl::StrAppend(&out, each.question, ":\n\n```promql\n", each.query, "\n```\n\n");
  }
  absl::StrAppend(&out,
                  "## All metrics\n\n"
                  "| name | type | labels | scope | meaning |\n| --- | --- | --- | --- | --- |\n");
  AppendRows(CounterInfos(), "counter", &out);
  AppendRows(GaugeInfos(), "gauge", &out);
  AppendRows(HistogramInfos(), "histogram", &out);
  return out;
}

}  // namespace gg
