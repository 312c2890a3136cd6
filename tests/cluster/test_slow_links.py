# SPDX-License-Identifier: Apache-2.0
"""Deadlines apply to silence. A model of 8 MB needs 3.3 s on a link of 20 Mbit/s, and a chunk of it 0.4 s."""
import json
import random
import unittest

from gg_cluster import ClusterTest, CTest
from gg_machines import Machines, Network, why_not

WHY_NOT = why_not()


@unittest.skipIf(WHY_NOT, WHY_NOT)
@CTest(timeout=600)
class SlowLinks(ClusterTest):
    def train(self, mbits, steps, *settings):
        names = [f"w{i}" for i in range(len(mbits))]
        settings = ("model.hidden=[1400,1300]", "learning_rate.base=0.001", "exchange.final_average=false", *settings)
        job = self.job(samples=16 * len(names) * steps)
        with Network("c", *names) as network:
            for name, mbit in zip(names, mbits, strict=True):
                network.limit(name, mbit)
            flags = [("--insecure-network", "--listen", f"{network.address[name]}:0") for name in names]
            with Machines(network, flags) as daemons:
                done = daemons.ggctl("submit", "-f", job, "--workers", len(names), "--wait", "-o", "json",
                                     *(word for setting in settings for word in ("--set", setting)), check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)["status"]

    def test_gossip_waits_for_a_message_that_is_arriving(self):
        status = self.train([20, 20], 2, "exchange.deadline_seconds=2", "data.exchange=none")
        self.assertEqual(status["result"]["skipped_exchanges"], 0)

    def test_a_collective_waits_behind_the_slow_link_of_another(self):
        status = self.train([20, 1000, 1000], 1, "exchange.algorithm=allreduce", "exchange.collective_seconds=2.5",
                            "exchange.collective=recursive-doubling", "data.exchange=none")
        self.assertEqual((status["state"], status["view"]), ("Succeeded", 1))

    def test_tuning_starts_from_the_idle_link(self):
        status = self.train([20, 20], 12, "exchange.tune=auto")
        tuned = [event["message"] for event in status["events"] if event["reason"] == "ExchangeTuned"]
        # Behind the model, a probe would take seconds. link_probe_test.cc has exact readings, with injected times.
        self.assertRegex(tuned[0], r"Mbit/s with a round trip of \d{1,3}\.\d ms")


@unittest.skipIf(WHY_NOT, WHY_NOT)
@CTest(label="cluster-rest", timeout=600)
class SlowDownload(ClusterTest):
    def test_a_prepared_worker_waits_for_one_whose_download_advances(self):
        """The download takes 44 s: more than the start timeout, and than the 30 s that a worker adds to it."""
        project = self.folder / "project"
        for directory in project, self.folder / "w0", self.folder / "w1":
            directory.mkdir()
        (project / "data.bin").write_bytes(random.Random(1).randbytes(22_000_000))
        with Network("c", "w0", "w1") as network:
            network.limit_receiving("w1", 4)
            flags = [("--insecure-network", "--allow-scripts", "--listen", f"{network.address[name]}:0",
                      "--job-files", self.folder / name) for name in ("w0", "w1")]
            with Machines(network, flags, ("--lease-seconds", 20)) as daemons:
                done = daemons.ggctl("submit", "--upload", project, "--workers", 2, "--ddp", "--wait", "-o", "json",
                                     "--set", "workers.start_timeout_seconds=8", "--", "test", "-s", "data.bin",
                                     check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        status = json.loads(done.stdout)["status"]
        self.assertEqual((status["state"], status["restarts"]), ("Succeeded", 0))
