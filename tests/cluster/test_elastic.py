# SPDX-License-Identifier: Apache-2.0
"""Running jobs that change their members: workers that die, leave, freeze, come back or come late, and a coordinator that restarts."""
import contextlib
import http.client
import json
import os
import re
import signal
import time
import unittest

from gg_cluster import PACED, SLOW_START, SOURCE, ClusterTest, CTest, metrics_of, steps_of
from gg_daemons import Daemons, wait_for

EXAMPLE = SOURCE / "examples" / "fashion-lenet.yaml"


@CTest(label="kill", timeout=900)
class Losses(ClusterTest):
    """One `ggctl local run` each: what its user sees."""

    def run_job(self, workers, *more, epochs=4):
        run = self.start("local", "run", "-f", self.job(samples=48000, epochs=epochs), "--workers", workers, "-o", "json", *more,
                         env={"GOSSIPGRAD_FAIL_POINTS": SLOW_START})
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


@CTest(label="cluster-rest", timeout=900)
class ByHand(ClusterTest):
    """Daemons started one by one, which outlive what happens to the others."""

    def with_short_leases(self, workers, *flags):
        lease = ("--lease-seconds", "3", "--heartbeat-seconds", "0.3")
        return Daemons(workers, *lease, *flags, worker_flags=[("--fail-points", PACED)] * workers)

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

    def test_a_failing_device_costs_only_its_worker(self):
        # INTERNAL is what CUDA reports for an ECC error, and it does not go away.
        with Daemons(3, worker_flags=[(), ("--fail-points", "step=30*off->return(internal)"), ()]) as cluster:
            self.submit(cluster, 3, "--wait", job=self.job(samples=48000, epochs=2))
            status = self.status(cluster, "small")
            self.assertEqual(status["state"], "Succeeded")
            reasons = [event["reason"] for event in status["events"]]
            self.assertIn("WorkerFailed", reasons)
            self.assertNotIn("ModelSick", reasons)

    def test_a_spare_resumes_the_job_of_a_failing_device(self):
        with Daemons(2, worker_flags=[("--fail-points", "step=30*off->return(internal)"), ()]) as cluster:
            self.submit(cluster, 1, "--wait", "--set", f"checkpoint.folder={self.folder}/saved", job=self.job(samples=960, epochs=2))
            status = self.status(cluster, "small")
            self.assertEqual(status["state"], "Succeeded")
            self.assertIn("ggctl drain w0 --undo", str(status["events"]))

    def test_a_worker_that_froze_comes_back_as_a_new_member(self):
        with self.with_short_leases(3) as cluster:
            self.submit(cluster, 3)
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            cluster.process_of["w1"].send_signal(signal.SIGSTOP)
            self.wait_for_members(cluster, ["w0", "w2"])
            self.wait_for_steps(cluster, ["w0", "w2"])
            cluster.process_of["w1"].send_signal(signal.SIGCONT)
            self.wait_for_members(cluster, ["w0", "w1", "w2"])
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            merges = [event["message"] for event in self.status(cluster)["events"] if event["reason"] == "ModelMerged"]
            self.assertRegex(merges[0], r"at step [1-9]")

    def test_who_is_gone_with_the_coordinator_does_not_hold_the_others_up(self):
        with self.with_short_leases(3, "--comeback-seconds", "600") as cluster:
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
        with self.with_short_leases(3) as cluster:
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
        with self.with_short_leases(2, "--settle-seconds", "0.5") as cluster:
            cluster.ggctl("submit", "-f", self.long_job(), "--set", "workers.min=2", "--set", "workers.max=3")
            self.wait_for_steps(cluster, ["w0", "w1"])
            cluster.start_worker()
            self.wait_for_members(cluster, ["w0", "w1", "w2"])
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            self.assertEqual(self.members(cluster), ["w0", "w1", "w2"])  # a newcomer has the last rank

    def test_a_job_is_scaled_down_and_up_while_it_runs(self):
        with self.with_short_leases(3, "--settle-seconds", "0.5") as cluster:
            self.submit(cluster, 3)
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])
            cluster.ggctl("scale", "long", "--workers", 1)
            self.wait_for_members(cluster, ["w0"])
            self.wait_for_steps(cluster, ["w0"])
            cluster.ggctl("scale", "long", "--max", 3)
            self.wait_for_members(cluster, ["w0", "w1", "w2"])
            self.wait_for_steps(cluster, ["w0", "w1", "w2"])

    def test_a_drained_worker_leaves_and_stays_idle_until_it_is_taken_back(self):
        with self.with_short_leases(2, "--settle-seconds", "0.5") as cluster:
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
        with Daemons(2, worker_flags=[("--fail-points", SLOW_START)] * 2) as cluster:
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
        with Daemons(2, worker_flags=[("--fail-points", SLOW_START)] * 2) as cluster:
            self.submit(cluster, 2, job=self.job("small", samples=24000, epochs=2))
            self.wait_for_steps(cluster, ["w0", "w1"], more=1)
            coordinator = cluster.process_of["c"]
            coordinator.kill()
            coordinator.wait()
            wait_for(lambda: all("job finished" in cluster.log_of(name).read_text() for name in ("w0", "w1")), "the end of the job")
            cluster.start_coordinator()
            done = cluster.ggctl("watch", "small", check=False)
            self.assertEqual(done.returncode, 0, done.stderr)


@CTest(label="cluster-rest", timeout=900)
class RollingRestart(ClusterTest):
    """As a StatefulSet does it: SIGTERM, wait for the exit, start a successor with that id, wait until it is ready."""

    @contextlib.contextmanager
    def running(self, workers, *settings, members=None, epochs=1000, fail_points="step=sleep(20)"):
        """A job of 20 slow steps per epoch and worker, which has begun to train."""
        members = members or workers
        self.volumes = self.folder / f"volumes-{len(list(self.folder.iterdir()))}"
        self.processes, self.addresses, self.fail_points = {}, {}, fail_points
        with Daemons(0) as self.cluster:
            for worker in range(workers):
                self.start_worker(worker)
            settings = (f"workers.min={members}", f"workers.max={members}", *settings)
            self.cluster.ggctl("submit", "-f", self.job(samples=320 * members, epochs=epochs),
                               *(word for setting in settings for word in ("--set", setting)))
            wait_for(lambda: self.status()["progress"]["step"] > 0, "the first step")
            yield

    def start_worker(self, worker, volume="kept"):
        files = self.volumes / f"{volume}-{worker}"
        files.mkdir(parents=True, exist_ok=True)
        name = self.cluster.start_worker("--job-files", str(files), "--fail-points", self.fail_points,
                                         "--log-level", "debug", worker_id=f"pod-{worker}")
        self.processes[worker], self.addresses[worker] = self.cluster.process_of[name], self.cluster.workers[-1]
        wait_for(lambda: self.is_ready(worker), f"pod-{worker} to be ready")

    def is_ready(self, worker):
        with contextlib.closing(http.client.HTTPConnection(self.addresses[worker], timeout=30)) as connection:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200

    def stop_worker(self, worker):
        self.processes[worker].terminate()
        self.assertEqual(self.processes[worker].wait(30), 128 + signal.SIGTERM)

    def roll(self, volume="kept"):
        for worker in sorted(self.processes, reverse=True):
            self.stop_worker(worker)
            self.start_worker(worker, volume)

    def status(self):
        return json.loads(self.cluster.ggctl("describe", "job", "small", "-o", "json").stdout)["status"]

    def reasons(self):
        return [event["reason"] for event in self.status()["events"]]

    def wait_for_epoch(self, epoch):
        wait_for(lambda: (now := self.status())["progress"]["epoch"] >= epoch or now["state"] == "Failed",
                 f"epoch {epoch}", every=0.1)

    def assert_trains_on(self, restarts=0):
        self.wait_for_epoch(self.status()["progress"]["epoch"] + 0.2)
        status = self.status()
        self.assertEqual((status["state"], status["restarts"]), ("Running", restarts), status["events"])

    def assert_succeeds(self, epochs, restarts=0):
        self.cluster.ggctl("watch", "small", check=False)
        status = self.status()
        self.assertEqual((status["state"], status["restarts"]), ("Succeeded", restarts), status["events"])
        self.assertEqual([point["epoch"] for point in status["progress"]["curve"]], list(range(1, epochs + 1)))
        self.assertGreater(status["result"]["test_accuracy"], 0.5)
        self.assertEqual(list(self.volumes.glob("*/saved-models/*")), [])

    def test_early_with_every_algorithm(self):
        for algorithm in ("gossip-grad", "allreduce", "allreduce-layerwise", "reduce-scatter", "periodic-average",
                          "local-sgd", "cocod", "sign-mean", "d-psgd", "ad-psgd", "sgp", "gosgd", "easgd", "hybrid", "none"):
            with self.subTest(algorithm), self.running(2, f"exchange.algorithm={algorithm}"):
                self.roll(volume="empty")
                self.assert_trains_on()

    def test_a_coded_allreduce_with_a_kill(self):
        with self.running(3, "exchange.algorithm=allreduce", "exchange.encoding=coded2"):
            self.processes[0].kill()
            self.assert_trains_on()
            self.start_worker(0, "empty")
            wait_for(lambda: "WorkerJoined" in self.reasons(), "the join")
            self.assert_trains_on()

    def test_samples_stay_read_when_workers_leave_in_order(self):
        def logged(message, field):
            """How many samples each such line of any worker names."""
            logs = (self.cluster.log_of(name).read_text().split("\n")[:-1] for name in self.cluster.process_of)
            sets = (json.loads(line)[field] for log in logs for line in log if f'"{message}"' in line)
            return [bin(int(text or "0", 16)).count("1") for text in sets]

        with self.running(3, "data.train_samples=192000", fail_points="step=200*off->sleep(20)"):
            self.cluster.ggctl("wait", "small", "--for", "step>200")
            self.roll()
            self.cluster.ggctl("drain", "pod-2")
            wait_for(lambda: "job stopped" in self.cluster.log_of("w3").read_text(), "pod-2 to leave")
            # Four have left, each with three steps that had not spread yet.
            wait_for(lambda: 0 < sum(logged("samples read", "read")) - max(logged("samples dealt", "known")) < 100 * 16,
                     "nearly all samples to stay read", 10)

    def test_in_the_last_tenth(self):
        with self.running(3, epochs=10, fail_points="step=180*off->sleep(300)"):
            self.wait_for_epoch(9)
            self.fail_points = "step=sleep(300)"
            self.roll(volume="empty")
            self.assert_succeeds(epochs=10)
            self.assertIn("WorkerJoined", self.reasons())

    def test_during_the_final_evaluation(self):
        with self.running(2, "train.evaluate_every_epochs=0", "data.test_samples=200000", epochs=3,
                          fail_points="step=sleep(20);evaluate=sleep(10)"):  # 4 s on any machine
            wait_for(lambda: "job completing" in self.cluster.log_of("w1").read_text(), "the final evaluation")
            self.fail_points = "step=sleep(20)"
            self.roll(volume="empty")
            self.assert_succeeds(epochs=3)
            self.assertIn("WorkerLeft", self.reasons())

    def test_the_only_member_hands_over_to_an_idle_worker(self):
        with self.running(2, members=1, epochs=8):
            self.wait_for_epoch(2)
            self.roll(volume="empty")
            self.assert_succeeds(epochs=8)
            self.assertIn("WorkerJoined", self.reasons())

    def test_a_single_worker_resumes_from_its_volume(self):
        with self.running(1, epochs=8):
            self.wait_for_epoch(2)
            self.roll()
            self.assert_succeeds(epochs=8, restarts=1)
            resumed, = (event["message"] for event in self.status()["events"] if event["reason"] == "Resumed")
            self.assertGreaterEqual(int(re.search(r"at step (\d+)", resumed)[1]), 40)

    def test_a_single_worker_without_a_volume_starts_over(self):
        with self.running(1):
            self.roll(volume="empty")
            self.assert_trains_on(restarts=1)
            self.assertIn("StartedOver", self.reasons())

    def test_all_workers_stopped_at_once(self):
        with self.running(2, "exchange.algorithm=allreduce"):
            self.wait_for_epoch(1)
            self.processes[0].terminate()
            self.stop_worker(1)
            self.processes[0].wait(30)
            for worker in (0, 1):
                self.start_worker(worker)
            wait_for(lambda: "WorkerJoined" in self.reasons(), "both workers to train")
            self.assert_trains_on(restarts=1)
            self.assertTrue({"Resumed", "Resized"} & set(self.reasons()), self.reasons())

    def test_the_coordinator_restarts_during_the_handover(self):
        with self.running(2, members=1):
            self.cluster.process_of["c"].terminate()
            self.cluster.process_of["c"].wait()
            self.processes[0].terminate()
            self.cluster.start_coordinator()
            self.processes[0].wait(30)
            self.start_worker(0)
            wait_for(lambda: self.status()["state"] == "Running", "the job to run")
            self.assert_trains_on(restarts=self.status()["restarts"])
            self.assertNotIn("StartedOver", self.reasons())

    def test_the_saved_model_of_a_cancelled_job_is_deleted(self):
        with self.running(1):
            self.stop_worker(0)
            self.assertEqual(len(list(self.volumes.glob("*/saved-models/*"))), 1)
            self.cluster.ggctl("cancel", "small")
            self.start_worker(0)
            self.assertEqual(list(self.volumes.glob("*/saved-models/*")), [])

    def test_a_job_that_needs_all_workers_still_fails(self):
        with self.running(1, "workers.lost=fail"):
            self.stop_worker(0)
            wait_for(lambda: self.status()["state"] == "Failed", "the job to fail")
            self.assertEqual(list(self.volumes.glob("*/saved-models/*")), [])


@CTest(label="data", timeout=900)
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
