# SPDX-License-Identifier: Apache-2.0
"""A real Prometheus scrapes the coordinator of a live job: the pages are well formed, and every panel of every dashboard has data."""
import collections
import math
import os
import pathlib
import re
import subprocess
import unittest

import panels
from gg_cluster import SOURCE
from gg_daemons import Page, wait_for
from scraper import POLL, Prometheus, TOOLS
from sites import HAS_GPU, PACE, Secured, paced, submit, wait_for_steps
from test_rules import catalogue

WORKERS = 4
MOST_SERIES = 50
SPAN = 120  # seconds that the dashboards show


def budget():
    """Series that a worker may have, and the coordinator: with one running job."""
    text = (catalogue.ROOT / "deploy/monitoring/metrics.md").read_text()
    worker, = re.findall(r"has at most (\d+) series", text)
    (coordinator, job, running, member), = re.findall(
        r"coordinator has up to (\d+) series, (\d+) for each job on record, (\d+) more\swhile it runs, and (\d+) for each worker", text)
    return int(worker), int(coordinator) + int(job) + int(running) + (WORKERS + 1) * int(member)


def all_queries():
    return [query for name, board in panels.dashboards().items() for query in panels.queries(name, board, 1, SPAN)]


def await_data(prometheus, queries):
    """Waits until each query returns a finite number, and returns the series of each."""
    answers = {}

    def all_answered():
        for query in set(queries) - answers.keys():
            if query.instant:
                found = [(labels, [value]) for labels, value in prometheus.ask(query.text)]
            else:
                found = prometheus.course(query.text, SPAN, 2)
            if any(math.isfinite(value) for _, values in found for value in values):
                answers[query] = found
        return answers.keys() == set(queries)
    try:
        wait_for(all_answered, "data", 90, every=POLL)
    except AssertionError as error:
        raise AssertionError("no data for\n" + "\n".join(f"{query.where}: {query.legend}" for query in queries if query not in answers)) from error
    return answers


class Live(unittest.TestCase):
    maxDiff = None
    scraped_workers = 0
    coordinator_flags = ()

    @classmethod
    def setUpClass(cls):
        cls.prometheus = cls.enterClassContext(Prometheus({}))
        cls.site = cls.enterClassContext(Secured(WORKERS + 1, *cls.coordinator_flags))
        cls.prometheus.watch({"live": cls.site}, cls.scraped_workers)
        checkpoints = pathlib.Path(cls.site.folder.name, "checkpoints")
        submit(cls.site, "live", WORKERS + 1, f"checkpoint.folder={checkpoints}", "checkpoint.every_steps=50")
        wait_for_steps(cls.site.workers, 100)
        # One is lost, so that there is a change of members to show.
        cls.site.process_of[f"w{WORKERS}"].kill()
        cls.site.workers.pop()

    def test_pages_are_well_formed_and_keep_to_their_budget(self):
        of_worker, of_coordinator = budget()
        for address, most in [(self.site.coordinator, of_coordinator), *((worker, of_worker) for worker in self.site.workers)]:
            page = Page(address)
            checked = subprocess.run([TOOLS / "promtool", "check", "metrics"], input=page.text, capture_output=True, text=True, timeout=60,
                                     check=False)
            self.assertEqual((checked.returncode, checked.stdout + checked.stderr), (0, ""), address)
            relayed = collections.Counter(sample.labels["worker"] for sample in page.samples if "_relayed_" in sample.name)
            self.assertLessEqual(len(page.samples) - relayed.total(), most, address)
            self.assertLessEqual(max(relayed.values(), default=0), of_worker)

    def test_every_query_of_every_dashboard_has_data(self):
        wanted = [query for query in all_queries()
                  if (HAS_GPU or "gossipgrad_gpu_" not in query.text) and "gossipgrad_script_" not in query.text]  # the job runs no script
        for query, found in await_data(self.prometheus, wanted).items():
            names = collections.Counter(re.sub(r"\{\{(\w+)\}\}", lambda m, at=labels: at.get(m.group(1), ""), query.legend)
                                        for labels, _ in found)
            self.assertLessEqual(sum(names.values()), MOST_SERIES, query)
            if not query.instant:
                self.assertEqual(max(names.values()), 1, f"{query}: series with one legend: {names}")

    def test_the_menu_offers_every_worker(self):
        menu = panels.dashboards()["worker.json"]["templating"]["list"][-1]
        selector = re.fullmatch(r"label_values\((.+), worker\)", menu["definition"])[1]
        wait_for(lambda: len(self.prometheus.get("label/worker/values", **{"match[]": selector})) > WORKERS, "all workers", every=POLL)


class LiveWithoutRelay(Live):
    """Prometheus scrapes every worker, and the coordinator relays none."""

    scraped_workers = None
    coordinator_flags = ("--relayed-workers", "0")


class PlainJobs(unittest.TestCase):
    """Without TLS, GPUs or scraped workers, each panel has data or says what it needs."""

    def check(self, start, met_needs):
        with Prometheus({}) as prometheus, paced(0) as site:
            site.environment |= {"PYTHONPATH": str(SOURCE / "python"), "OMP_NUM_THREADS": "1", "CUDA_VISIBLE_DEVICES": "-1"}
            for _ in range(2):
                site.start_worker("--allow-scripts", "--fail-points", PACE, cwd=site.directory)
            prometheus.watch({"plain": site}, workers=0)
            start(site)
            wait_for_steps(site.workers, 5)
            await_data(prometheus, [query for query in all_queries()
                                    if "annotation" not in query.where and (not query.needs or re.search(met_needs, query.needs))])
            for name in ("w0", "w1"):
                site.process_of[name].terminate()  # A killed worker's script would outlive the cluster for a moment.
                site.process_of[name].wait(60)

    def check_program(self, met_needs, flags, *program):
        python = pathlib.Path(os.environ["GG_TORCH_TOOLS"], "bin/python")
        self.check(lambda site: site.ggctl("submit", "--name", "plain", "--workers", 2, "--set", f"script.directory={site.directory}",
                                           *flags, "--", python, *program), met_needs)

    def test_a_built_in_job(self):
        self.check(lambda site: submit(site, "plain", 2), "built-in|gossip")

    def test_a_script(self):
        self.check_program("script|gossip", [], SOURCE / "examples/pytorch/spirals.py", "--sleep", 0.1)

    def test_a_ddp_program(self):
        self.check_program("keeps files", ["--ddp"], SOURCE / "tests/monitoring/endless_ddp.py")


if __name__ == "__main__":
    unittest.main()
