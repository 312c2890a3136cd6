# SPDX-License-Identifier: Apache-2.0
"""A real Prometheus scrapes a live job of four workers: the pages are well formed, and every panel of every dashboard has data."""
import collections
import math
import pathlib
import re
import subprocess
import unittest

import panels
from gg_daemons import OPENMETRICS, Page, wait_for
from scraper import POLL, Prometheus, TOOLS
from sites import HAS_GPU, Secured, submit, wait_for_steps
from test_rules import catalogue

WORKERS = 4
MOST_SERIES = 50
SPAN = 120  # seconds that the dashboards show


def budget():
    """Series that a worker may have, and the coordinator: in all, and more for each job."""
    text = (catalogue.ROOT / "docs/metrics.md").read_text()
    worker, = re.findall(r"has at most (\d+) series", text)
    (coordinator, job), = re.findall(r"coordinator has up to (\d+) series, (\d+) for each", text)
    return int(worker), int(coordinator) + int(job)


class Live(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.prometheus = cls.enterClassContext(Prometheus({}))
        cls.site = cls.enterClassContext(Secured(WORKERS + 1))
        cls.prometheus.watch({"live": cls.site})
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
            self.assertTrue(Page(address, OPENMETRICS + ";version=1.0.0").families)  # read by prometheus_client's strict parser
            self.assertLessEqual(len(page.samples), most, address)

    def test_every_query_of_every_dashboard_has_data(self):
        left = {query for name, board in panels.dashboards().items() for query in panels.queries(name, board, 1, SPAN)
                if (HAS_GPU or "gossipgrad_gpu_" not in query.text) and "gossipgrad_script_" not in query.text}  # the job runs no script
        legends = {}

        def answered(query):
            if query.instant:
                found = [(labels, [value]) for labels, value in self.prometheus.ask(query.text)]
            else:
                found = self.prometheus.course(query.text, SPAN, 2)
            legends[query] = collections.Counter(re.sub(r"\{\{(\w+)\}\}", lambda m, at=labels: at.get(m.group(1), ""), query.legend)
                                                 for labels, _ in found)
            return any(math.isfinite(value) for _, values in found for value in values)

        def all_answered():
            left.difference_update([query for query in left if answered(query)])
            return not left
        try:
            wait_for(all_answered, "data", 90, every=POLL)
        except AssertionError:
            self.fail("no data for\n" + "\n".join(f"{query.where}: {query.text}" for query in sorted(left)))
        for query, names in legends.items():
            self.assertLessEqual(sum(names.values()), MOST_SERIES, query)
            if not query.instant:
                self.assertEqual(max(names.values()), 1, f"{query}: series with one legend: {names}")


if __name__ == "__main__":
    unittest.main()
