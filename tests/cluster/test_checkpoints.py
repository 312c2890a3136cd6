# SPDX-License-Identifier: Apache-2.0
"""Jobs that lose all their workers and go on from checkpoints."""
import glob
import json
import signal
import struct
import unittest

from gg_cluster import SLOW, ClusterTest, CTest
from gg_daemons import Daemons, Page, wait_for


@CTest(timeout=600)
class Restarts(ClusterTest):

    def status(self, cluster):
        return json.loads(cluster.ggctl("describe", "job", "small", "-o", "json").stdout)["status"]

    def lose_all(self, how):
        """The job loses both of its workers in this way after its first checkpoint, gets two others, and succeeds."""
        paced = ("--fail-points", "step=100*off->sleep(20)")  # or the job may end before its checkpoint is on the disk
        with Daemons(2, "--lease-seconds", "3", "--heartbeat-seconds", "0.3", "--settle-seconds", "0.5",
                     worker_flags=[paced, paced]) as cluster:
            cluster.ggctl("submit", "-f", self.job(samples=48000, epochs=4), "--set", "workers.min=2", "--set", "workers.max=2",
                          "--set", f"checkpoint.folder={self.folder}", "--set", "checkpoint.every_steps=100")
            wait_for(lambda: any(c["replicas"] == 2 for c in self.status(cluster)["checkpoints"]), "a checkpoint", 120)
            for name in ("w0", "w1"):
                cluster.process_of[name].send_signal(how)
            for name in ("w0", "w1"):
                cluster.process_of[name].wait(30)
            wait_for(lambda: self.status(cluster)["state"] == "Pending", "a job that waits for workers", 60)
            cluster.start_worker()
            cluster.start_worker()
            done = cluster.ggctl("watch", "small", "-o", "json", check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            status = json.loads(done.stdout)["status"]
            self.assertEqual(status["restarts"], 1)
            self.assertEqual([point["epoch"] for point in status["progress"]["curve"]], [1, 2, 3, 4])
            resumed = [event["message"] for event in status["events"] if event["reason"] == "Resumed"]
            self.assertEqual(len(resumed), 1, status["events"])
            self.assertIn("Checkpoints:", cluster.ggctl("describe", "job", "small").stdout)
            return resumed[0]

    def test_all_workers_killed(self):
        self.lose_all(signal.SIGKILL)

    def test_all_workers_told_to_end_write_what_they_have(self):
        self.lose_all(signal.SIGTERM)

    def test_one_replica_is_enough_to_pause_and_to_resume(self):
        with Daemons(3, "--settle-seconds", "0.5") as cluster:
            cluster.ggctl("submit", "-f", self.job(samples=9600, epochs=100000), "--set", "workers.min=3",
                          "--set", "workers.max=3", "--set", f"checkpoint.folder={self.folder}",
                          "--set", "checkpoint.replicas=1")
            wait_for(lambda: self.status(cluster)["checkpoints"], "a checkpoint")
            cluster.ggctl("pause", "small", "--wait")
            paused = self.status(cluster)
            self.assertEqual(paused["state"], "Paused")
            # The writer may have begun one more, and delete an old one for it.
            wait_for(lambda: all("job stopped" in cluster.log_of(name).read_text() for name in ("w0", "w1", "w2")),
                     "workers that are done with the job")
            self.assertEqual({path.name for path in self.folder.glob("*/*/*.json")}, {"replica-0000.json"})
            cluster.ggctl("checkpoint", "export", "small", "--out", str(self.folder / "model.safetensors"))
            cluster.ggctl("resume", "small")
            wait_for(lambda: self.status(cluster)["progress"]["epoch"] > paused["progress"]["epoch"] + 2, "more epochs")
            reasons = [event["reason"] for event in self.status(cluster)["events"]]
            self.assertIn("Resumed", reasons)
            self.assertNotIn("CheckpointsPassedOver", reasons)
            cluster.ggctl("cancel", "small")


@CTest(timeout=400)
class Interrupted(ClusterTest):

    def test_the_last_line_says_how_to_go_on(self):
        arguments = ("local", "run", "-f", self.job(samples=24000, epochs=60), "--workers", 2,
                     "--set", f"checkpoint.folder={self.folder}")
        # Slow, so that it is interrupted within the two epochs of the next run.
        run = self.start(*arguments, env={"GOSSIPGRAD_FAIL_POINTS": "step=sleep(20)"})
        run.wait_until_training(2)
        run.process.send_signal(signal.SIGINT)
        self.assertEqual(run.finish(40), 130, run.stderr())
        last = run.stderr().strip().splitlines()[-1]
        self.assertIn("--set checkpoint.resume_from=", last)
        more = last[last.index("--set"):].split(" ")
        again = self.start(*arguments, *more, "--set", "train.epochs=2", "-o", "json")
        self.assertEqual(again.finish(120), 0, again.stderr())
        self.assertEqual(again.json()["state"], "Succeeded")


@CTest(timeout=400)
class ChangedJob(ClusterTest):
    """Eight steps, a checkpoint, and one more step with other settings."""

    def train(self, *settings, workers=1):
        """The weights by name, and the warnings that the user sees."""
        output = self.folder / "out.safetensors"
        settings = ("learning_rate.policy=constant", "train.deterministic=true", f"model.output={output}", *settings)
        run = self.start("local", "run", "-f", self.job(samples=64 * workers, epochs=2), "--workers", workers,
                         *(word for setting in settings for word in ("--set", setting)))
        self.assertEqual(run.finish(120), 0, run.stderr())
        raw = output.read_bytes()
        begin = 8 + struct.unpack_from("<Q", raw)[0]
        weights = {name: memoryview(raw[begin:][slice(*tensor["data_offsets"])]).cast("f").tolist()
                   for name, tensor in json.loads(raw[8:begin]).items() if name != "__metadata__"}
        return weights, [line for line in run.stderr().splitlines() if "ResumeChanged" in line]

    def first(self, *settings, workers=1):
        return self.train(f"checkpoint.folder={self.folder / 'runs'}", *settings, workers=workers)[0]

    def resume(self, *settings, workers=1):
        run, = (self.folder / "runs").iterdir()
        return self.train(f"checkpoint.resume_from={run}", "train.epochs=3", "train.max_steps=9", *settings,
                          workers=workers)

    def assert_warns(self, warnings, text):
        self.assertEqual(len(warnings), 1, warnings)
        self.assertIn(text, warnings[0])

    def test_another_sgd_takes_its_first_step_without_momentum(self):
        self.first("optimizer.name=sgd-pytorch", workers=2)
        weights, warnings = self.resume(workers=2)
        self.assert_warns(warnings, "starts again: spec.optimizer.name changed from sgd-pytorch to sgd")
        self.assertEqual(weights, self.resume("optimizer.momentum=0", workers=2)[0])

    def test_the_momentum_of_another_rate_is_dropped(self):
        self.first()
        weights, warnings = self.resume("learning_rate.base=0.001")
        self.assert_warns(warnings, "spec.learning_rate.base changed from 0.05 to 0.001")
        self.assertEqual(weights, self.resume("learning_rate.base=0.001", "optimizer.momentum=0")[0])

    def test_a_layer_that_is_frozen_now_does_not_coast(self):
        before = self.first()
        weights, warnings = self.resume("optimizer.rate_factors.fc1.*=0")
        self.assertEqual(warnings, [])
        self.assertEqual(weights["fc1.weight"], before["fc1.weight"])
        self.assertEqual(weights["fc2.weight"], self.resume()[0]["fc2.weight"])

    def test_a_released_layer_gets_the_first_step_of_adam(self):
        adam = ("optimizer.name=adam", "learning_rate.base=0.001")
        before = self.first(*adam, "optimizer.rate_factors.fc1.*=0")
        weights, warnings = self.resume(*adam)
        self.assert_warns(warnings, "were frozen and now train: fc1.bias, fc1.weight")
        # With bias correction, the first step is the rate times the sign of the gradient.
        moves = sorted(abs(a - b) for a, b in zip(weights["fc1.weight"], before["fc1.weight"]) if a != b)
        self.assertAlmostEqual(moves[len(moves) // 2], 0.001, delta=1e-6)
        self.assertAlmostEqual(moves[-1], 0.001, delta=1e-6)

    def test_other_inputs_are_named_and_other_regularisation_is_not(self):
        self.first()
        _, warnings = self.resume("data.mean=0.5", "model.dropout=0.1", "model.label_smoothing=0.1",
                                  "optimizer.weight_decay=0.01")
        self.assert_warns(warnings, "other settings: spec.data.mean changed from 0 to 0.5")


@CTest(label="cluster-rest", timeout=600)
class WithoutACoordinator(ClusterTest):
    """Workers train on and write checkpoints while nobody hears of them."""

    def whole(self):
        """Numbers of the checkpoints on the disk of which both replicas are there, the oldest first."""
        # Unlike Path.glob, glob.glob bears a directory that is deleted meanwhile.
        return sorted(int(folder.name.split("-")[1]) for folder in self.folder.glob("*/checkpoint-*")
                      if len(glob.glob("replica-????.json", root_dir=folder)) == 2)

    def slow_at_first(self):
        """A cluster whose first hundred steps take ten seconds however fast the machine is: time to act before the job gets far."""
        paced = ("--fail-points", f"step=100*sleep({300 if SLOW else 100})")
        return Daemons(2, "--settle-seconds", "0.5", worker_flags=[paced, paced])

    def kill_coordinator(self, cluster):
        cluster.process_of["c"].send_signal(signal.SIGKILL)
        cluster.process_of["c"].wait()

    def submit(self, cluster, job, *arguments):
        cluster.ggctl("submit", "-f", job, "--set", "workers.min=2", "--set", "workers.max=2", "--set", f"checkpoint.folder={self.folder}",
                      "--set", "exchange.deadline_seconds=60", *arguments)

    def status(self, cluster, name):
        return json.loads(cluster.ggctl("describe", "job", name, "-o", "json").stdout)["status"]

    def trained(self, cluster):
        return min(Page(worker).total("gossipgrad_steps_total") for worker in cluster.workers)

    def test_the_newest_checkpoints_are_known_afterwards_and_a_restart_goes_on_from_there(self):
        with self.slow_at_first() as cluster:
            self.submit(cluster, self.job(samples=8000, epochs=9))
            wait_for(lambda: self.status(cluster, "small")["progress"]["step"] > 0, "a job that trains")
            self.kill_coordinator(cluster)
            wait_for(lambda: self.whole()[-1:] == [9], "the last checkpoint", 120)
            cluster.start_coordinator()
            done = cluster.ggctl("watch", "small", "-o", "json", check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            known = json.loads(done.stdout)["status"]["checkpoints"]
            # 7, 8 and 9, unless a busy disk made the workers skip some.
            lines = map(json.loads, cluster.log_of("w0").read_text().split("\n")[:-1])
            newest = [line["checkpoint"] for line in lines if line["message"] == "checkpoint written"][-3:]
            self.assertEqual([(c["name"], c["replicas"]) for c in known], [(name, 2) for name in newest])
            self.assertEqual(self.whole(), [int(name.split("-")[1]) for name in newest])
            shown = cluster.ggctl("restart", "small", "--set", "train.epochs=10", "--wait").stdout
            self.assertTrue(shown.startswith(f"job/small restarted from {known[-1]['name']}, after 9 epochs\n"), shown)

    def test_a_job_that_was_cancelled_as_soon_as_the_coordinator_was_back_goes_on_from_its_newest_checkpoint(self):
        with Daemons(2, "--settle-seconds", "0.5") as cluster:
            self.submit(cluster, self.long_job(), "--set", "checkpoint.every_steps=600")
            wait_for(lambda: self.status(cluster, "long")["progress"]["step"] > 0, "a job that trains")
            self.kill_coordinator(cluster)
            wait_for(lambda: self.whole()[-1:] >= [5], "more checkpoints than are kept", 120)
            before = self.whole()[-1]
            cluster.start_coordinator()
            cluster.ggctl("cancel", "long")
            cluster.ggctl("restart", "long")
            resumed = wait_for(lambda: [e["message"] for e in self.status(cluster, "long")["events"] if e["reason"] == "Resumed"],
                               "a job that goes on")
            self.assertGreaterEqual(int(resumed[0].split("checkpoint-")[1].split("-")[0]), before, resumed)
            cluster.ggctl("cancel", "long")

    def test_a_pause_that_was_wished_before_loses_no_steps(self):
        with self.slow_at_first() as cluster:
            self.submit(cluster, self.long_job(), "--set", "checkpoint.every_steps=3000")
            wait_for(lambda: self.status(cluster, "long")["progress"]["step"] > 0, "a job that trains")
            cluster.ggctl("pause", "long")
            self.kill_coordinator(cluster)
            number = wait_for(self.whole, "a checkpoint that nobody hears of", 120)[-1]
            wait_for(lambda: self.trained(cluster) > 3000 * number + 300, "steps after it", 120)
            before = self.trained(cluster)
            cluster.start_coordinator()
            cluster.ggctl("pause", "long", "--wait")
            status = self.status(cluster, "long")
            self.assertGreaterEqual(status["progress"]["step"], before, status["events"])
            cluster.ggctl("cancel", "long")


if __name__ == "__main__":
    unittest.main()
