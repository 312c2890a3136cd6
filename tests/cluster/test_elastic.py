# SPDX-License-Identifier: Apache-2.0
"""Running jobs that change their members: workers that die, leave, freeze, come back or come late, and a coordinator that restarts."""
import json
import os
import re
import signal
import time
import unittest

from gg_cluster import SOURCE, ClusterTest, metrics_of, steps_of
from gg_daemons import Daemons, wait_for

EXAMPLE = SOURCE / "examples" / "fashion-lenet.yaml"


class Losses(ClusterTest):
    """One `ggctl local run` each: what its user sees."""

    def run_job(self, workers, *more, epochs=4):
        run = self.start("local", "run", "-f", self.job(samples=48000, epochs=epochs), "--workers", workers, "-o", "json", *more)
        return run, run.wait_until_training(workers)

    def outcome(self, run, finished, lost):
        """Of a run that ends well with `finished` workers."""
        self.assertEqual(run.finish(300), 0, run.stderr())
        result = run.json()
        self.assertEqual(result["state"], "Succeeded")
        self.assertEqual(len(result["replica_accuracy"]), finished, result)
        self.assertEqual(len(result["lost_workers"]), lost, result)
        self.assertEqual(run.stderr().count("the others continue"), lost, run.stderr())
        self.assertLess(result["train_loss"][-1], 0.7 * result["train_loss"][0])
        return result

    def test_two_workers_killed_one_after_the_other(self):
        run, pids = self.run_job(4)
        os.kill(pids[3], signal.SIGKILL)
        run.wait_for(lambda: "the others continue" in run.stderr(), "the first warning")
        os.kill(pids[1], signal.SIGKILL)
        self.outcome(run, finished=2, lost=2)

    def test_without_its_first_worker_the_next_one_writes_the_model(self):
        model = self.folder / "trained.safetensors"
        run, pids = self.run_job(3, "--set", f"model.output={model}")
        first, = (pid for pid in pids if metrics_of(pid)["gossipgrad_rank"] == 0)
        os.kill(first, signal.SIGKILL)
        self.outcome(run, finished=2, lost=1)
        self.assertGreater(model.stat().st_size, 1000)

    def test_a_worker_that_is_told_to_end_leaves_in_order(self):
        run, pids = self.run_job(3)
        os.kill(pids[1], signal.SIGTERM)
        result = self.outcome(run, finished=2, lost=1)
        self.assertIn(f"(pid {pids[1]}) exited with code 143", run.stderr())
        self.assertIn("SIGTERM", result["lost_workers"][0]["reason"])

    def test_the_last_one_finishes_alone(self):
        run, pids = self.run_job(2)
        os.kill(pids[0], signal.SIGKILL)
        self.outcome(run, finished=1, lost=1)

    def test_nobody_left_is_a_failure(self):
        run, pids = self.run_job(2, epochs=1000)
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        self.assertEqual(run.finish(20), 8, run.stderr())
        self.assertEqual(run.json()["state"], "Failed")


class ByHand(ClusterTest):
    """Daemons started one by one, which outlive what happens to the others."""

    LEASE = ("--lease-seconds", "3", "--heartbeat-seconds", "0.3")

    def submit(self, cluster, workers, *more, job=None):
        cluster.ggctl("submit", "-f", job or self.long_job(), "--set", f"workers.min={workers}", "--set", f"workers.max={workers}",
                      *more)

    def status(self, cluster, name="long"):
        return json.loads(cluster.ggctl("describe", "job", name, "-o", "json").stdout)["status"]

    def members(self, cluster, name="long"):
        """Names of those who train, in the order of their ranks."""
        return [worker["name"] for worker in self.status(cluster, name)["workers"]
                if worker["rank"] is not None and worker["state"] == "running"]

    def wait_for_members(self, cluster, names, seconds=60):
        wait_for(lambda: sorted(self.members(cluster)) == names, f"training on {names}", seconds)

    def wait_for_steps(self, cluster, names, more=20):
        """Until each of them has done `more` steps from now on."""
        pids = [cluster.process_of[name].pid for name in names]
        before = [steps_of(pid) for pid in pids]
        wait_for(lambda: all(steps_of(pid) >= was + more for pid, was in zip(pids, before)), f"steps of {names}")

    def test_a_worker_that_froze_comes_back_as_a_new_member(self):
        with Daemons(3, *self.LEASE) as cluster:
            self.submit(cluster, 3)
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            cluster.process_of["w1"].send_signal(signal.SIGSTOP)
            self.wait_for_members(cluster, ["w0", "w2"])
            self.wait_for_steps(cluster, ["w0", "w2"])
            cluster.process_of["w1"].send_signal(signal.SIGCONT)
            self.wait_for_members(cluster, ["w0", "w1", "w2"])
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            self.assertIn("ModelMerged", [event["reason"] for event in self.status(cluster)["events"]])

    def test_who_is_gone_with_the_coordinator_does_not_hold_the_others_up(self):
        with Daemons(3, *self.LEASE, "--comeback-seconds", "600") as cluster:
            self.submit(cluster, 3, "--set", "exchange.algorithm=allreduce", "--set", "exchange.collective_seconds=600")
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            cluster.process_of["c"].kill()
            cluster.process_of["c"].wait()
            cluster.process_of["w1"].send_signal(signal.SIGSTOP)  # as without power: no connection is closed
            cluster.start_coordinator()
            self.wait_for_steps(cluster, ["w0", "w2"])
            self.assertIn("the others are blocked on it", str(self.status(cluster)["events"]))
            cluster.process_of["w1"].kill()

    def test_a_worker_whose_id_was_taken_over_stops_its_job_and_leaves_the_files(self):
        model = self.folder / "model.safetensors"
        # The first process would need ten minutes, so that it is in the middle of the job whenever it wakes up.
        with Daemons(1, "--lease-seconds", "10", worker_flags=[("--fail-points", "step=sleep(1000)")]) as cluster:
            self.submit(cluster, 1, "--set", f"model.output={model}", "--set", f"checkpoint.folder={self.folder}",
                        job=self.job(samples=9600))
            self.wait_for_steps(cluster, ["w0"], more=1)
            cluster.process_of["w0"].send_signal(signal.SIGSTOP)
            cluster.start_worker(worker_id="w0")
            cluster.ggctl("watch", "small")
            trained, files = model.read_bytes(), sorted(self.folder.rglob("*"))
            cluster.process_of["w0"].send_signal(signal.SIGCONT)
            stopped, = wait_for(lambda: re.findall(r"job stopped.*\n", cluster.log_of("w0").read_text()), "the end of its job")
            self.assertRegex(stopped, "another process has its id now|w0 is already registered")
            self.assertEqual(model.read_bytes(), trained)
            self.assertEqual(sorted(self.folder.rglob("*")), files)

    def test_a_minority_waits_where_the_job_says_so(self):
        with Daemons(3, *self.LEASE) as cluster:
            self.submit(cluster, 3, "--set", "workers.partition=pause-minority")
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            for name in ("c", "w1", "w2"):
                cluster.process_of[name].kill()
                cluster.process_of[name].wait()
            alone = cluster.process_of["w0"].pid

            def stands_still():
                before = steps_of(alone)
                time.sleep(2)
                return steps_of(alone) == before
            wait_for(stands_still, "the worker to wait")
            cluster.start_coordinator()
            self.wait_for_steps(cluster, ["w0"])

    def test_a_worker_that_comes_late_joins(self):
        with Daemons(2, *self.LEASE, "--settle-seconds", "0.5") as cluster:
            cluster.ggctl("submit", "-f", self.long_job(), "--set", "workers.min=2", "--set", "workers.max=3")
            self.wait_for_steps(cluster, ["w0", "w1"])
            cluster.start_worker()
            self.wait_for_members(cluster, ["w0", "w1", "w2"])
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            self.assertEqual(self.members(cluster), ["w0", "w1", "w2"])  # a newcomer has the last rank

    def test_a_job_is_scaled_down_and_up_while_it_runs(self):
        with Daemons(3, *self.LEASE, "--settle-seconds", "0.5") as cluster:
            self.submit(cluster, 3)
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            cluster.ggctl("scale", "long", "--workers", 1)
            self.wait_for_members(cluster, ["w0"])
            self.wait_for_steps(cluster, ["w0"])
            cluster.ggctl("scale", "long", "--max", 3)
            self.wait_for_members(cluster, ["w0", "w1", "w2"])
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])

    def test_a_drained_worker_leaves_and_stays_idle_until_it_is_taken_back(self):
        with Daemons(2, *self.LEASE, "--settle-seconds", "0.5") as cluster:
            self.submit(cluster, 2)
            self.wait_for_steps(cluster, ["w0", "w1"])
            cluster.ggctl("drain", "w0", "--reason", "new memory")
            self.wait_for_members(cluster, ["w1"])
            self.wait_for_steps(cluster, ["w1"])
            self.assertRegex(cluster.ggctl("get", "workers").stdout, r"w0 +idle,drained")
            cluster.ggctl("drain", "w0", "--undo")
            self.wait_for_members(cluster, ["w0", "w1"])
            self.wait_for_steps(cluster, ["w0", "w1"])

    def test_training_goes_on_while_the_coordinator_is_away(self):
        with Daemons(2) as cluster:
            self.submit(cluster, 2, job=self.job("small", samples=48000, epochs=6))
            self.wait_for_steps(cluster, ["w0", "w1"])
            coordinator = cluster.process_of["c"]
            coordinator.kill()
            coordinator.wait()
            self.wait_for_steps(cluster, ["w0", "w1"], more=100)
            cluster.start_coordinator()
            done = cluster.ggctl("watch", "small", "-o", "json", check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            job = json.loads(done.stdout)["status"]
            self.assertEqual(len(job["result"]["replica_accuracy"]), 2, job)
            self.assertEqual([point["epoch"] for point in job["progress"]["curve"]], [1, 2, 3, 4, 5, 6])

    def test_a_coordinator_may_miss_the_end(self):
        with Daemons(2) as cluster:
            self.submit(cluster, 2, job=self.job("small", samples=24000, epochs=2))
            self.wait_for_steps(cluster, ["w0", "w1"], more=1)
            coordinator = cluster.process_of["c"]
            coordinator.kill()
            coordinator.wait()
            wait_for(lambda: all("job finished" in cluster.log_of(name).read_text() for name in ("w0", "w1")), "the end of the job")
            cluster.start_coordinator()
            done = cluster.ggctl("watch", "small", check=False)
            self.assertEqual(done.returncode, 0, done.stderr)


class OnFashionMnist(ClusterTest):
    """Accuracy without one worker of four."""

    SHORT = ("--set", "data.limit_train=8192", "--set", "data.limit_test=2000", "--set", "train.epochs=4")

    def test_a_killed_worker_costs_no_accuracy(self):
        for method in ("gossip-grad", "allreduce"):
            with self.subTest(method=method):
                arguments = ("-f", EXAMPLE, "--workers", 4, *self.SHORT, "--set", f"exchange.algorithm={method}")
                undisturbed = self.result(*arguments, seconds=300)
                run = self.start("local", "run", *arguments, "-o", "json")
                pids = run.wait_until_training(4)
                # In the middle of the second epoch of 32 steps.
                run.wait_for(lambda pids=pids: steps_of(pids[2]) > 45, "the second epoch", 300)
                os.kill(pids[2], signal.SIGKILL)
                self.assertEqual(run.finish(300), 0, run.stderr())
                result = run.json()
                self.assertEqual(len(result["replica_accuracy"]), 3)
                self.assertGreater(result["test_accuracy"], undisturbed["test_accuracy"] - 0.05)
                self.assertGreater(result["test_accuracy"], 0.6)


if __name__ == "__main__":
    unittest.main()
