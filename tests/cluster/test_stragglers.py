# SPDX-License-Identifier: Apache-2.0
"""A job with default settings and a worker that runs only part of the time. No test here asserts a speed."""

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
        """By worker; empty in lock step."""
        status = self.status(cluster)
        shares = status.get("tuning", {}).get("shares")
        if not shares:
            return {}
        self.assertEqual(status["tuning"]["mode"], "no-wait")
        return {worker["name"]: shares[worker["rank"]] for worker in status["workers"]}

    def wait_until_named(self, cluster, worker):
        """A busy machine may make a straggler of another one first."""
        wait_for(
            lambda: any(worker in message for message in self.events(cluster, "Straggler")),
            "the straggler's name",
            every=0.2,
        )

    def steps(self, cluster, worker):
        return Page(cluster.workers[worker]).total("gossipgrad_steps_total")


class InjectedStraggler(StragglerTest):
    def test_the_job_names_it_leaves_lock_step_and_gives_its_samples_to_the_others(self):
        flags = [("--fail-points", f"step=sleep({ms})") for ms in (30, 200, 30)]
        with Daemons(3, "--lease-seconds", "30", worker_flags=flags) as cluster:
            self.submit(cluster)
            self.wait_until_named(cluster, "w1")
            wait_for(lambda: self.shares(cluster).get("w1", 64) < 48, "a smaller share for it", 120, every=0.2)
            wait_for(lambda: self.steps(cluster, 0) > self.steps(cluster, 1) + 50, "steps without it", every=0.2)


@CTest(label="data", timeout=900, alone=True)
class Stragglers(StragglerTest):
    def test_the_others_take_over_its_samples_and_give_them_back(self):
        with Daemons(3, "--lease-seconds", "30") as cluster:
            self.submit(cluster)
            with slowed(cluster.process_of["w1"]):
                self.wait_until_named(cluster, "w1")
                wait_for(lambda: self.shares(cluster).get("w1", 64) < 32, "a small share for it", every=0.2)
            wait_for(lambda: min(self.shares(cluster).values(), default=64) > 32, "a fair share for it", every=0.2)

    def test_the_others_train_through_epochs_and_checkpoints_while_it_is_frozen(self):
        with Daemons(3, "--lease-seconds", "300") as cluster:
            self.submit(cluster, f"checkpoint.folder={self.folder}", "exchange.deadline_seconds=300")
            slow = cluster.process_of["w1"]
            with slowed(slow):
                wait_for(lambda: '"tuning":"shares=' in cluster.log_of("w1").read_text(), "a view without lock step")
                before = self.steps(cluster, 0)
                wait_for(lambda: self.steps(cluster, 0) > before + 100, "steps in that view", every=0.1)
            slow.send_signal(signal.SIGSTOP)
            before = self.steps(cluster, 0)
            wait_for(lambda: self.steps(cluster, 0) > before + 3000, "several epochs without it", 30, every=0.1)
            slow.send_signal(signal.SIGCONT)

            # The checkpoints that each worker wrote by itself can be resumed.
            cluster.ggctl("pause", "small", "--wait")
            cluster.ggctl("resume", "small")
            self.assertTrue(wait_for(lambda: self.events(cluster, "Resumed"), "the resumed job", every=0.2))

    def test_the_others_go_back_for_the_samples_that_a_lost_straggler_had_left(self):
        with Daemons(3, "--lease-seconds", "300", worker_flags=[("--log-level", "debug")] * 3) as cluster:

            def logged(message, worker="w0"):
                lines = cluster.log_of(worker).read_text().split("\n")[:-1]
                return [int(json.loads(line)["epoch"]) for line in lines if f'"{message}"' in line]

            self.submit(cluster)
            slow = cluster.process_of["w1"]
            with slowed(slow):
                wait_for(
                    lambda: all(logged("samples open", worker)[1:] for worker in ("w0", "w1", "w2")),
                    "a view without lock step",
                    every=0.1,
                )
            slow.send_signal(signal.SIGSTOP)
            stopped_in = max(logged("samples dealt", "w1"))
            wait_for(lambda: max(logged("samples dealt")) > stopped_in + 2, "epochs without it", 30, every=0.1)
            # After the last of an epoch's 500 steps, the samples that it has left are those of the next.
            (step,) = (worker["step"] for worker in self.status(cluster)["workers"] if worker["name"] == "w1")
            unfinished = stopped_in + 1 if step == 500 * stopped_in else stopped_in
            views = len(logged("samples open"))
            slow.kill()
            wait_for(lambda: logged("samples open")[views:], "a view without it", every=0.1)
            self.assertLessEqual(logged("samples open")[views], unfinished)

    def test_a_worker_of_half_the_speed_gets_a_smaller_share(self):
        flags = [("--fail-points", f"step=sleep({ms})") for ms in (30, 60, 30)]
        with Daemons(3, "--lease-seconds", "30", worker_flags=flags) as cluster:
            self.submit(cluster)
            wait_for(lambda: self.shares(cluster).get("w1", 64) < 56, "a smaller share for it", every=0.2)

    def test_equal_workers_stay_in_lock_step_and_end_with_the_same_bits(self):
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

    def test_it_is_named_but_waited_for_where_the_job_asks_for_lock_step(self):
        for setting in ("exchange.adaptive_deadline=false", "train.deterministic=true"):
            with self.subTest(setting), Daemons(3, "--lease-seconds", "30") as cluster:
                self.submit(cluster, setting)
                with slowed(cluster.process_of["w1"]):
                    self.wait_until_named(cluster, "w1")
                    step = self.status(cluster)["progress"]["step"]
                    cluster.ggctl("wait", "small", "--for", f"step>{step + 200}")
                    self.assertNotIn("tuning", self.status(cluster))


if __name__ == "__main__":
    unittest.main()
