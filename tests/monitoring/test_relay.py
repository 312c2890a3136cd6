# SPDX-License-Identifier: Apache-2.0
"""Relayed series count each worker once, keep to their limit, and leave with their worker."""

import itertools
import tempfile
import unittest

import panels
import yaml
from gg_daemons import Page, wait_for
from scraper import POLL, Prometheus
from sites import paced, submit
from test_rules import catalogue, promtool, rules


def relayed_workers(site, metric="worker_info", **labels):
    return {
        sample.labels["worker"]
        for sample in Page(site.coordinator).samples
        if sample.name == f"gossipgrad_relayed_{metric}" and labels.items() <= sample.labels.items()
    }


def series_of_two_workers():
    """Yields made-up series. Both workers are relayed, but only w0 is scraped, and has a twin."""
    for name, metric in catalogue.metrics().items():
        if catalogue.relayed(name) not in catalogue.metrics() or name in catalogue.STANDARD:
            continue
        choices = {label: values or ["x"] for label, values in metric.labels.items() if label != "worker"}
        if name.endswith("_bucket"):
            choices["le"] = ["1", "+Inf"]
        for i, values in enumerate(itertools.product(*choices.values()), start=1):
            labels = "".join(f'{label}="{value}",' for label, value in zip(choices, values, strict=True))
            for shown, source, worker, slope in (
                (name, "direct", "w0", 60 * i),
                (catalogue.relayed(name), "twin", "w0", 60 * i),
                (catalogue.relayed(name), "relayed", "w1", 180 + 60 * i),
            ):
                selector = f'{shown}{{{labels}worker="{worker}",job="{source}",instance="{source}"}}'
                yield {"series": selector, "values": f"0+{slope}x10"}


def without_twins(query):
    def narrow(match):
        return match[0] + '{instance!="twin"}'

    return catalogue.NAME.sub(narrow, query).replace('"twin"}{', '"twin",')


class Relay(unittest.TestCase):
    def test_a_second_source_changes_no_panel_and_no_rule(self):
        queries = [q.text for name, board in panels.dashboards().items() for q in panels.queries(name, board, 60)]
        queries += [rule["expr"] for rule in rules()]
        differences = [f"abs(({q}) - ({without_twins(q)})) > 1e-9" for q in queries if "_relayed_" in q]
        checks = [{"expr": difference, "eval_time": "10m", "exp_samples": []} for difference in differences]
        series = [*series_of_two_workers(), {"series": 'gossipgrad_job_info{train_job="x"}', "values": "1x10"}]
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
            yaml.safe_dump({"tests": [{"interval": "1m", "input_series": series, "promql_expr_test": checks}]}, file)
            file.flush()
            done = promtool("test", "rules", file.name)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_coordinator_has_the_workers_counts_under_other_names(self):
        with paced(2) as site:
            submit(site, "short", 2, "train.epochs=1")
            site.ggctl("wait", "short")
            samples = sum(Page(worker).total("gossipgrad_samples_total") for worker in site.workers)
            self.assertGreater(samples, 0)
            wait_for(lambda: relayed_workers(site, "samples_total"), "a report", every=POLL)
            wait_for(lambda: Page(site.coordinator).total("gossipgrad_relayed_samples_total") == samples, samples)
            of_workers = {sample.name for sample in Page(site.coordinator).samples if "worker" in sample.labels}
            self.assertLessEqual({n for n in of_workers if "_relayed_" not in n}, {"gossipgrad_straggler_score"})

    def test_series_return_after_a_restart_and_leave_with_their_worker(self):
        with paced(2) as site:
            submit(site, "long", 2)
            wait_for(lambda: len(relayed_workers(site, "loss")) == 2, "both workers", every=POLL)
            site.process_of["c"].kill()
            site.process_of["c"].wait()
            site.start_coordinator()
            wait_for(lambda: len(relayed_workers(site, "loss")) == 2, "both workers again", every=POLL)
            site.process_of["w1"].kill()
            wait_for(lambda: 'worker="w1"' not in Page(site.coordinator).text, "w1 to leave", every=POLL)
            self.assertEqual(relayed_workers(site), {"w0"})

    def test_a_job_over_the_limit_is_shown_as_missing(self):
        queries = panels.queries("job", panels.dashboards()["job.json"])
        (query,) = (query.text for query in queries if query.where == "job: Workers without metrics")
        with Prometheus({}) as prometheus, paced(3, "--relayed-workers", "1") as site:

            def missing():
                return {labels["train_job"]: value for labels, value in prometheus.ask(query)}

            submit(site, "large", 2)
            submit(site, "small", 1)
            prometheus.watch({"limited": site}, workers=0)
            wait_for(lambda: missing() == {"large": 2, "small": 0}, "the large job to be missing", every=POLL)
            wait_for(lambda: relayed_workers(site, "loss", train_job="small"), "the small job", every=POLL)
            self.assertEqual(len(relayed_workers(site)), 1)
            prometheus.watch({"limited": site})
            wait_for(lambda: missing() == {"large": 0, "small": 0}, "the scraped workers", every=POLL)


if __name__ == "__main__":
    unittest.main()
