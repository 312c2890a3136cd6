# SPDX-License-Identifier: Apache-2.0
"""Jobs that are paused, and go on."""
import json
import shutil
import signal
import unittest

from gg_cluster import LOCK_STEP, ClusterTest, CTest
from gg_daemons import Daemons, wait_for


@CTest(timeout=600)
class Pausing(ClusterTest):

    # Nobody is given up because this machine is slow: with a deadline missed the bits are others.
    JOB = ("--set", "workers.min=2", "--set", "workers.max=2", "--set", "checkpoint.every_steps=50", "--set", "exchange.deadline_seconds=60",
           *LOCK_STEP)

    def status(self, cluster, name):
        return json.loads(cluster.ggctl("describe", "job", name, "-o", "json").stdout)["status"]

    def outcome(self, cluster, name):
        done = cluster.ggctl("watch", name, "-o", "json", check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)["status"]

    def submit(self, cluster, name, *arguments):
        cluster.ggctl("submit", "-f", self.job(name, samples=24000, epochs=2), *self.JOB, "--set", f"checkpoint.folder={self.folder}", *arguments)

    def test_a_paused_job_frees_its_workers_and_ends_with_the_bits_of_one_that_was_not(self):
        # A job has 1500 steps. The second begins slowly, or it may end before a checkpoint is on the disk.
        paced = ("--fail-points", "step=1500*off->400*sleep(25)")
        with Daemons(2, "--settle-seconds", "0.5", worker_flags=[paced, paced]) as cluster:
            self.submit(cluster, "straight")
            straight = self.outcome(cluster, "straight")
            self.submit(cluster, "paused")
            wait_for(lambda: self.status(cluster, "paused")["progress"]["step"] > 0, "a job that trains")
            paused = cluster.ggctl("pause", "paused", "--reason", "another first", "--wait")
            self.assertEqual(paused.stdout, "job/paused paused\n")
            status = self.status(cluster, "paused")
            self.assertEqual(status["state"], "Paused")
            self.assertIn("another first", status["reason"])
            self.assertEqual(status["progress"]["step"] % 50, 0, status["progress"])
            self.assertEqual(cluster.ggctl("get", "jobs", "--state", "paused", "-o", "name").stdout, "job/paused\n")

            # Both workers do something else, and the coordinator dies.
            cluster.ggctl("submit", "-f", self.job("other"), "--set", "workers.min=2", "--set", "workers.max=2", "--wait")
            cluster.process_of["c"].send_signal(signal.SIGKILL)
            cluster.process_of["c"].wait()
            cluster.start_coordinator()
            self.assertEqual(self.status(cluster, "paused")["state"], "Paused")

            wait_for(lambda: len(json.loads(cluster.ggctl("get", "workers", "-o", "json").stdout)["items"]) == 2, "both workers")
            cluster.ggctl("resume", "paused")
            resumed = self.outcome(cluster, "paused")
            self.assertEqual(resumed["result"]["skipped_exchanges"], 0)
            self.assertEqual(resumed["result"]["model_checksum"], straight["result"]["model_checksum"])
            self.assertEqual(resumed["result"]["train_loss"], straight["result"]["train_loss"])
            self.assertEqual(resumed["restarts"], 0)
            self.assertIsNotNone(status["started"])
            self.assertEqual(resumed["started"], status["started"])

    def test_progress_does_not_jump_back(self):
        """Neither when the coordinator dies nor after a pause."""
        with Daemons(2, "--settle-seconds", "0.5") as cluster:
            cluster.ggctl("submit", "-f", self.job("long", samples=6400, epochs=10000), *self.JOB, "--set", f"checkpoint.folder={self.folder}",
                          "--set", "checkpoint.every_steps=300")
            seen = []

            def reaches(step):
                progress = self.status(cluster, "long")["progress"]
                seen.append((progress["epoch"], progress["step"]))
                return progress["step"] >= step
            wait_for(lambda: reaches(300), "a job that trains")
            for name in ("w0", "w1"):  # so that they do not come back at once
                cluster.process_of[name].send_signal(signal.SIGSTOP)
            reaches(0)
            cluster.process_of["c"].send_signal(signal.SIGKILL)
            cluster.process_of["c"].wait()
            cluster.start_coordinator()
            reaches(0)
            for name in ("w0", "w1"):
                cluster.process_of[name].send_signal(signal.SIGCONT)
            more = seen[-1][1] + 200
            wait_for(lambda: reaches(more), "a job that trains on")
            self.assertEqual(seen, sorted(seen))
            cluster.ggctl("pause", "long", "--wait")
            seen.clear()
            reaches(0)
            further = seen[0][1] + 200
            cluster.ggctl("resume", "long")
            wait_for(lambda: reaches(further), "a job that goes on")
            self.assertEqual(seen, sorted(seen))
            cluster.ggctl("cancel", "long")

    def test_who_waits_for_a_pause_can_stop_waiting(self):
        with Daemons(1) as cluster:
            cluster.ggctl("submit", "-f", self.long_job(), "--set", f"checkpoint.folder={self.folder}",
                          "--set", "checkpoint.every_epochs=900")  # so that the pause stays pending
            wait_for(lambda: self.status(cluster, "long")["progress"]["step"] > 0, "a job that trains")
            waiting = self.start("--server", cluster.grpc, "pause", "long", "--wait")
            wait_for(lambda: any(c["reason"] == "Pausing" for c in self.status(cluster, "long")["conditions"]), "a job that pauses")
            waiting.process.send_signal(signal.SIGINT)
            self.assertEqual(waiting.finish(20), 130, waiting.stderr())
            self.assertIn("job/long pauses at its next checkpoint.\n  resume it:        ggctl resume long", waiting.stderr())
            cluster.ggctl("cancel", "long")

    def test_a_job_whose_checkpoints_were_deleted_begins_anew_and_says_so(self):
        kept = self.folder / "kept"
        with Daemons(1) as cluster:
            cluster.ggctl("submit", "-f", self.long_job(), "--set", f"checkpoint.folder={kept}", "--set", "checkpoint.every_steps=500",
                          "--set", "checkpoint.wait_seconds=1")
            wait_for(lambda: self.status(cluster, "long")["progress"]["step"] > 0, "a job that trains")
            cluster.ggctl("pause", "long", "--wait")
            # It may have been writing the next one.
            wait_for(lambda: "job stopped" in cluster.log_of("w0").read_text(), "a worker that is done with the job")
            deleted = {checkpoint["name"] for checkpoint in self.status(cluster, "long")["checkpoints"]}
            self.assertTrue(deleted)
            shutil.rmtree(kept)
            cluster.ggctl("resume", "long")
            wait_for(lambda: self.status(cluster, "long")["progress"]["eta_seconds"], "the time that the job still takes")
            status = self.status(cluster, "long")
            self.assertIn("CheckpointsPassedOver", [event["reason"] for event in status["events"]])
            self.assertFalse(deleted & {checkpoint["name"] for checkpoint in status["checkpoints"] if not checkpoint.get("passed_over")})

    def test_only_what_can_go_on_is_paused(self):
        with Daemons(1) as cluster:
            cluster.ggctl("submit", "-f", self.job("waits"), "--set", "workers.min=2", "--set", "workers.max=2")
            self.assertEqual(cluster.ggctl("pause", "waits").stdout, "job/waits paused\n")
            cluster.ggctl("submit", "-f", self.long_job())
            wait_for(lambda: self.status(cluster, "long")["state"] == "Running", "a job that trains")
            refused = cluster.ggctl("pause", "long", check=False)
            self.assertEqual(refused.returncode, 5)
            self.assertIn("spec.checkpoint.folder", refused.stderr)
            for name in ("waits", "long"):
                self.assertEqual(cluster.ggctl("delete", "job", name, check=False).returncode, 5)
                cluster.ggctl("cancel", name)
            self.assertEqual(cluster.ggctl("delete", "jobs", "--older-than", "0s").stdout, "job/waits deleted\njob/long deleted\n")
            self.assertEqual(cluster.ggctl("get", "jobs", "-o", "name").stdout, "")


if __name__ == "__main__":
    unittest.main()
