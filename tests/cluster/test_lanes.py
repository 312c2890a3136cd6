# SPDX-License-Identifier: Apache-2.0
"""The streaming relay of DDP programs, sites, and links with delay and loss. No assertion is about speed."""

import json
import pathlib
import re
import signal
import subprocess
import sys
import time
import unittest

from gg_cluster import BIN, PATIENCE, ClusterTest, CTest
from gg_daemons import Daemons, Page
from gg_machines import ShapedMachines, ShapedNetwork, why_not

PROGRAM = pathlib.Path(__file__).resolve().parent / "programs/lanes.py"
WHY_NOT = why_not()


def submit(daemons, scenario, workers, *flags):
    script = {"ddp": True, "command": [sys.executable, "-B", str(PROGRAM), scenario, str(daemons.directory)]}
    spec = {"workers": {"min": workers, "max": workers}, "script": script}
    job = daemons.directory / "job.yaml"
    head = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "lanes"}}
    job.write_text(json.dumps({**head, "spec": spec}))
    daemons.ggctl("submit", "-f", job, *flags)


def status_of(daemons):
    return json.loads(daemons.ggctl("describe", "job", "lanes", "-o", "json").stdout)["status"]


def step_of(daemons):
    return (status_of(daemons)["progress"] or {}).get("step", 0)


def wait_until(condition):
    deadline = time.monotonic() + 60 * PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, "waited in vain"
        time.sleep(0.3)
    return result


class Lanes(ClusterTest):
    def setUp(self):
        super().setUp()
        flags = [("--allow-scripts", "--topology", f"site={site}") for site in "aab"]
        self.daemons = self.enterContext(Daemons(3, worker_flags=flags))

    def test_lanes_stream_independently_and_deliver_after_an_exit(self):
        submit(self.daemons, "streams", 3, "--wait")
        for worker in status_of(self.daemons)["workers"]:
            self.assertIn(f"; site: measured-{worker['topology']['site']}", worker["transport"])
        described = self.daemons.ggctl("describe", "job", "lanes").stdout
        self.assertRegex(described, r"Sites:\n  SITE +RANKS\n  a +\d,\d\n  b +\d\n")
        pages = [Page(self.daemons.addresses(f"w{i}")["http"]) for i in range(3)]
        sent, received = (
            sum(page.total("gossipgrad_gossip_bytes_total", direction=way) for page in pages)
            for way in ("sent", "received")
        )
        self.assertEqual(sent, received)
        self.assertGreater(sent, 20_000_000)

    def test_a_break_reaches_all_watchers_and_ends_no_job(self):
        submit(self.daemons, "breaks", 3, "--wait")
        self.assertEqual(status_of(self.daemons)["restarts"], 0)

    def test_a_program_of_another_protocol_is_refused(self):
        submit(self.daemons, "outdated", 3)
        wait_until(lambda: status_of(self.daemons)["state"] == "Failed")
        self.assertIn("use the Python package gossipgrad of the same release", status_of(self.daemons)["reason"])

    def test_a_worker_that_dies_breaks_an_idle_relay(self):
        submit(self.daemons, "idles", 3)
        directory = self.daemons.directory
        wait_until(lambda: len(list(directory.glob("ready-*"))) == 3)
        self.daemons.process_of["c"].kill()  # It would stop the programs.
        self.daemons.process_of["w1"].kill()
        wait_until(lambda: [path.read_text()[:9] for path in directory.glob("reason-*")] == ["lost rank"] * 2)


def used_connections(network):
    """Counts the connections on which one worker has sent the other a megabyte."""
    sockets = subprocess.check_output([*network.inside(1), "ss", "-tniH", "dst", network.address[2]], text=True)
    return sum(int(sent) > 1_000_000 for sent in re.findall(r"bytes_acked:(\d+)", sockets))


def finish(daemons):
    """Ends the scenario `steps`, and returns the job's status."""
    (daemons.directory / "stop").touch()
    wait_until(lambda: status_of(daemons)["state"] in ("Succeeded", "Failed"))
    return status_of(daemons)


@unittest.skipIf(WHY_NOT, WHY_NOT)
class CappedFlows(ClusterTest):
    def test_a_link_without_delay_gets_more_connections(self):
        network = self.enterContext(ShapedNetwork(3))
        network.cap_flows(100, flow_mbit=20)
        daemons = self.enterContext(ShapedMachines(network))
        submit(daemons, "steps", 2)
        wait_until(lambda: used_connections(network) > 4)
        status = finish(daemons)
        self.assertEqual((status["state"], status["restarts"]), ("Succeeded", 0))

    def test_a_flag_sets_the_number(self):
        network = self.enterContext(ShapedNetwork(3))
        network.shape_all(100)
        daemons = self.enterContext(ShapedMachines(network, worker_flags=("--connections", 7)))
        submit(daemons, "steps", 2)
        wait_until(lambda: used_connections(network) == 7)
        self.assertEqual(finish(daemons)["state"], "Succeeded")


@unittest.skipIf(WHY_NOT, WHY_NOT)
@CTest(label="data", timeout=900, alone=True)
class LongLinks(ClusterTest):
    def lossy(self):
        network = self.enterContext(ShapedNetwork(3, 60, BIN / "gg-bench-delay", loss_percent=0.5))
        network.shape_all(400)
        network.set_congestion_control("cubic", locked=True)
        return network, self.enterContext(ShapedMachines(network, "--lease-seconds", 600))

    def test_doctor_names_the_setting(self):
        _, daemons = self.lossy()
        wait_until(lambda: len(json.loads(daemons.ggctl("get", "workers", "-o", "json").stdout)["items"]) == 2)
        found = daemons.ggctl("doctor", "-o", "json", check=False).stdout
        self.assertRegex(found, r"to \S+, round trip 6\d ms, loss .* without BBR, .*tcp_allowed_congestion_control")

    def test_a_lossy_link_gets_stripes_and_outlives_an_outage(self):
        network, daemons = self.lossy()
        submit(daemons, "steps", 2)
        wait_until(lambda: any("16 connections" in worker["transport"] for worker in status_of(daemons)["workers"]))
        network.cut_site(1)
        time.sleep(20)
        network.restore_site(1)
        status = finish(daemons)
        self.assertEqual((status["state"], status["restarts"]), ("Succeeded", 0))
        self.assertEqual({event["type"] for event in status["events"] if event["reason"] == "LinkMeasured"}, {"Normal"})

    def test_a_connection_with_a_closed_window_outlasts_a_minute(self):
        network = self.enterContext(ShapedNetwork(3))
        network.shape_all(40)
        with network.within(2):
            pathlib.Path("/proc/sys/net/ipv4/tcp_rmem").write_text("4096 65536 65536")
        daemons = self.enterContext(ShapedMachines(network, "--lease-seconds", 600))
        submit(daemons, "steps", 2)
        wait_until(lambda: step_of(daemons) > 0)

        def probing():
            sockets = subprocess.check_output([*network.inside(1), "ss", "-tnoH", "dst", network.address[2]], text=True)
            return [line for line in sockets.splitlines() if "persist" in line]

        receiver = daemons.process_of["w1"]
        receiver.send_signal(signal.SIGSTOP)
        wait_until(probing)
        network.cut_site(1)
        time.sleep(55)
        self.assertTrue(probing(), "the kernel has given up")
        network.restore_site(1)
        receiver.send_signal(signal.SIGCONT)

    def test_the_bytes_of_one_worker_leave_a_site(self):
        with ShapedNetwork(8, sites=[4, 3]) as network, ShapedMachines(network) as daemons:
            settings = (
                "model.hidden=[300,300]",
                "data.exchange=none",
                "exchange.final_average=false",
                "exchange.partners=2",
            )
            words = [word for setting in settings for word in ("--set", setting)]
            done = daemons.ggctl("submit", "-f", self.job(samples=4000), "--workers", 7, "--wait", "-o", "json", *words)
            result = json.loads(done.stdout)["status"]["result"]
            self.assertEqual(result["skipped_exchanges"], 0)
            of_one_worker = result["steps"] * result["sent_bytes_per_step"]
            self.assertLess(network.bytes_from_site(0) / of_one_worker, 1.5)  # It is 2 without labels.

    def test_sign_mean_sums_within_measured_sites_also_after_a_loss(self):
        network = self.enterContext(ShapedNetwork(7, 30, BIN / "gg-bench-delay", sites=[3, 3]))
        daemons = self.enterContext(ShapedMachines(network, label="unknown"))
        settings = (
            "model.hidden=[600,600]",
            "data.exchange=none",
            "exchange.algorithm=sign-mean",
            "exchange.tune=none",
        )
        settings += ("workers.min=5", "workers.max=6", "train.epochs=10000", "metadata.name=lanes")
        wait_until(lambda: len(daemons.ggctl("get", "workers", "-o", "name").stdout.split()) == 6)
        daemons.ggctl("submit", "-f", self.job(samples=4000), *(f"--set={each}" for each in settings))

        def bits_that_leave_a_site(workers):
            def mark(after):
                wait_until(lambda: sum(each["rank"] is not None for each in status_of(daemons)["workers"]) == workers)
                wait_until(lambda: step_of(daemons) > after)
                return step_of(daemons), network.bytes_from_site(0)

            first, before = mark(mark(0)[0] + 10)
            last, after = mark(first + 40)
            return 8 * (after - before) / (last - first) / 600**2

        self.assertLess(bits_that_leave_a_site(6), 3)  # It is over 4 without sites.
        self.assertIn("; site: site-1", status_of(daemons)["workers"][-1]["transport"])
        daemons.process_of["w4"].kill()
        self.assertLess(bits_that_leave_a_site(5), 3)
