# SPDX-License-Identifier: Apache-2.0
"""The page in front of a cluster that trains, and as the coordinator serves it."""
import http.client
import json
import pathlib
import re
import subprocess
import tempfile
import unittest

from playwright.sync_api import expect

from gg_cluster import BIN, SYNTHETIC
from gg_daemons import Daemons
from page_server import PAGE, TYPES, Live
from page_test import PHONE, PageTest

JOB = SYNTHETIC.format(name="small", samples=200000, epochs=1000).replace("min: 1, max: 1", "min: 2, max: 2")


def paced():
    """Two workers that leave the processor to the browser, and are not given up when it takes all of it."""
    return Daemons(2, "--lease-seconds", "600", worker_flags=[["--fail-points", "step=sleep(10)"]] * 2)


@unittest.skipUnless((BIN / "gg-coordinator").exists(), f"no programs in {BIN}")
class LiveCluster(PageTest):
    def test_job_from_its_start_to_its_end(self):
        daemons = self.enterContext(paced())
        self.server.answer = Live(f"http://{daemons.coordinator}")
        page = self.open()
        expect(page.get_by_role("heading", name="No jobs yet")).to_be_visible()
        file = pathlib.Path(daemons.folder.name, "job.yaml")
        file.write_text(JOB)
        daemons.ggctl("submit", "-f", file)
        page.get_by_role("link", name="small").click()
        expect(page.locator(".chart .line").first).to_have_attribute("d", re.compile("L"))
        expect(page.get_by_role("region", name="Partners", exact=True)).to_contain_text("step ")
        daemons.ggctl("cancel", "small")
        expect(page.locator(".title")).to_contain_text("Cancelled")

    def test_report_shows_its_charts_and_asks_for_nothing(self):
        daemons = self.enterContext(paced())
        file = pathlib.Path(daemons.folder.name, "job.yaml")
        file.write_text(JOB)
        daemons.ggctl("submit", "-f", file)
        daemons.ggctl("wait", "small", "--for", "step>200")
        page = self.open_report(daemons.ggctl("report", "small", "-o", "-").stdout, viewport=PHONE)
        expect(page.get_by_role("heading", name="small", exact=True)).to_be_visible()
        for chart in ("Training loss", "Throughput", "Step time, mean over the workers"):
            expect(page.get_by_role("img", name=chart, exact=True).locator(".line").first).to_have_attribute("d", re.compile("L"))
        expect(page.locator(".heat-0[d^=M]")).to_have_count(1)
        expect(page.locator("[data-chart]")).to_have_count(0)
        self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), PHONE["width"])

    def test_test_loss_goes_from_the_workers_to_page_report_and_metrics(self):
        daemons = self.enterContext(Daemons(2, "--lease-seconds", "600"))
        file = pathlib.Path(daemons.folder.name, "job.yaml")
        file.write_text(SYNTHETIC.format(name="small", samples=2000, epochs=3).replace("min: 1, max: 1", "min: 2, max: 2"))
        daemons.ggctl("submit", "-f", file)
        daemons.ggctl("wait", "small")
        self.server.answer = Live(f"http://{daemons.coordinator}")
        losses = [point["test_loss"] for point in self.server.answer("/api/v1/jobs/small", {})[1]["status"]["progress"]["curve"]]
        self.assertEqual([loss > 0 for loss in losses], [True] * 3)
        self.assertEqual(json.loads(daemons.ggctl("metrics", "small", "-o", "json").stdout)["items"][-1]["test_loss"], losses[-1])
        page = self.open_job("small")
        expect(page.get_by_role("figure").filter(has_text="Test loss of the replicas")).to_contain_text(f"to {losses[-1]:.4f}")
        report = self.open_report(daemons.ggctl("report", "small", "-o", "-").stdout)
        expect(report.get_by_role("img", name="Test loss of the replicas")).to_be_visible()

    def test_comparison_draws_for_dark_screens_and_paper(self):
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "job.yaml")
        file.write_text(SYNTHETIC.format(name="small", samples=2000, epochs=3))
        command = [BIN / "ggctl", "compare", "-f", file, "--workers", "2", "--seeds", "2", "--algorithms", "gossip-grad,allreduce", "-o", "html"]
        page = self.open_report(subprocess.run(command, check=True, capture_output=True, text=True, timeout=300).stdout, color_scheme="dark")
        loss = page.get_by_role("img", name="Training loss against epochs")
        expect(loss).to_contain_text("loss (log scale)")
        expect(loss.locator(".line.faint[d*=L]")).to_have_count(4)
        expect(page.get_by_role("img", name="Exposed communication").locator(".fill")).to_have_count(2)
        expect(page.locator("body")).not_to_have_css("background-color", "rgb(255, 255, 255)")
        page.emulate_media(media="print")
        expect(page.locator("body")).to_have_css("background-color", "rgb(255, 255, 255)")
        expect(loss).to_be_visible()

    def test_coordinator_serves_these_files(self):
        connection = http.client.HTTPConnection(self.enterContext(Daemons(0)).coordinator, timeout=30)
        for file in sorted(PAGE.iterdir(), reverse=True):
            if file.suffix not in TYPES:
                continue
            connection.request("GET", "/" + file.name)
            reply = connection.getresponse()
            self.assertEqual((reply.status, reply.read()), (200, file.read_bytes()), f"{file.name}: are the programs older than the page?")
            self.assertEqual(reply.headers["Content-Type"], TYPES[file.suffix])
            self.assertIn("script-src 'self'; style-src 'self'", reply.headers["Content-Security-Policy"])
