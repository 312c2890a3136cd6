# SPDX-License-Identifier: Apache-2.0
"""A job with default settings and a worker that is slower than the others. No test here asserts a speed."""

import contextlib
import json
import signal
import threading
import unittest

from gg_cluster import ClusterTest, CTest
from gg_daemons import Daemons, Page, wait_for


@contextlib.contextmanager
def slowed(process, stopped=0.18, running=0.02):
    over = threading.Event()

    def stop_and_go():
        while not over.is_set():
            process.send_signal(signal.SIGSTOP)
            over.wait(stopped)
            process.send_signal(signal.SIGCONT)
            over.wait(running)

    thread = threading.Thread(target=stop_and_go)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def workers_with(*fail_points: str) -> Daemons:
    flags = [("--fail-points", points) for points in fail_points]
    return Daemons(len(flags), "--lease-seconds", "30", worker_flags=flags)


class StragglerTest(ClusterTest):
    def status(self, cluster):
        return json.loads(cluster.ggctl("describe", "job", "small", "-o", "json").stdout)["status"]

    def events(self, cluster, reason):
        return [event["message"] for event in self.status(cluster)["events"] if event["reason"] == reason]

    def submit(self, cluster, *settings):
        settings = ("workers.min=3", "workers.max=3", *settings)
        words = [word for setting in settings for word in ("--set", setting)]
        cluster.ggctl("submit", "-f", self.job(samples=24000, epochs=100000), *words)
        cluster.ggctl("wait", "small", "--for", "step>50")

    def shares(self, cluster):
        """By worker, relative to the largest; empty while they are equal."""
        status = self.status(cluster)
        shares = status.get("tuning", {}).get("shares")
        if not shares:
            return {}
        members = [worker for worker in status["workers"] if 0 <= worker["rank"] < len(shares)]
        return {worker["name"]: shares[worker["rank"]] / max(shares) for worker in members}

    def wait_until_named(self, cluster, worker, reason):
        """A busy machine may make a straggler of another one first."""
        wait_for(
            lambda: any(worker in message for message in self.events(cluster, reason)),
            f"an event {reason} for {worker}",
            every=0.2,
        )

    def steps(self, cluster, worker):
        return Page(cluster.workers[worker]).total("gossipgrad_steps_total")


class InjectedStraggler(StragglerTest):
    def test_it_gets_smaller_batches_and_the_job_resumes_from_a_checkpoint_of_that_time(self):
        with workers_with("sample=sleep(2)", "sample=sleep(8)", "sample=sleep(2)") as cluster:
            self.submit(cluster, f"checkpoint.folder={self.folder}", "checkpoint.every_steps=60")
            self.wait_until_named(cluster, "w1", "Shares")
            wait_for(lambda: self.shares(cluster).get("w1", 1) < 0.5, "a smaller share for it", every=0.2)

            def samples(worker):
                return Page(cluster.workers[worker]).total("gossipgrad_samples_total")

            wait_for(lambda: samples(0) > samples(1) + 500, "smaller batches for it", every=0.2)
            cluster.ggctl("pause", "small", "--wait")
            self.assertAlmostEqual(self.steps(cluster, 0), self.steps(cluster, 1), delta=5)
            epoch = self.status(cluster)["progress"]["epoch"]
            cluster.ggctl("resume", "small")
            wait_for(lambda: self.events(cluster, "Resumed"), "the resumed job", every=0.2)
            wait_for(lambda: self.status(cluster)["progress"]["epoch"] > epoch, "further steps", every=0.2)


@CTest(label="data", timeout=900, alone=True)
class Stragglers(StragglerTest):
    def test_a_worker_of_half_the_speed_gets_a_smaller_share_until_it_recovers(self):
        with workers_with("sample=sleep(2)", "sample=300*sleep(4)->sleep(2)", "sample=sleep(2)") as cluster:
            self.submit(cluster)
            wait_for(lambda: self.shares(cluster).get("w1", 1) < 0.75, "a smaller share for it", every=0.2)
            wait_for(lambda: self.shares(cluster).get("w1", 1) > 0.85, "a fair share for it", every=0.2)

    def test_a_worker_that_is_slow_with_any_batch_is_set_aside_and_tried_again(self):
        with workers_with("step=sleep(30)", "step=sleep(200)", "step=sleep(30)") as cluster:
            self.submit(cluster)
            self.wait_until_named(cluster, "w1", "SetAside")
            self.wait_until_named(cluster, "w1", "WorkerJoined")

    def test_a_worker_that_freezes_again_and_again_is_set_aside(self):
        with workers_with(*["sample=sleep(2)"] * 3) as cluster:
            self.submit(cluster)
            with slowed(cluster.process_of["w1"], stopped=3, running=2):
                self.wait_until_named(cluster, "w1", "SetAside")
            before = self.steps(cluster, 0)
            wait_for(lambda: self.steps(cluster, 0) > before + 50, "steps without it", every=0.2)

    def test_equal_workers_get_no_shares_and_end_with_the_same_bits(self):
        # The sleep makes a run last longer than it takes to find a bottleneck.
        job = self.job(samples=24000)
        runs = [
            self.start(
                "local",
                "run",
                "-f",
                job,
                "--workers",
                3,
                "-o",
                "json",
                env={"GOSSIPGRAD_FAIL_POINTS": f"step=50%sleep(20);seed={seed}"},
            )
            for seed in (1, 2)
        ]
        for run in runs:
            self.assertEqual(run.finish(120), 0, run.stderr())
        self.assertEqual(*(run.json()["model_checksum"] for run in runs))

    def test_it_is_named_but_waited_for_where_the_job_asks_for_equal_shares(self):
        for setting in ("exchange.adaptive_deadline=false", "train.deterministic=true"):
            with self.subTest(setting), Daemons(3, "--lease-seconds", "30") as cluster:
                self.submit(cluster, setting)
                with slowed(cluster.process_of["w1"]):
                    self.wait_until_named(cluster, "w1", "Straggler")
                    step = self.status(cluster)["progress"]["step"]
                    cluster.ggctl("wait", "small", "--for", f"step>{step + 200}")
                    self.assertNotIn("tuning", self.status(cluster))
                    self.assertEqual(self.events(cluster, "SetAside"), [])


if __name__ == "__main__":
    unittest.main()
