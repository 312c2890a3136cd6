# SPDX-License-Identifier: Apache-2.0
"""A job that names no place for its model and its checkpoints keeps both."""

import base64
import json
import shutil

from gg_cluster import PACED, ClusterTest
from gg_daemons import wait_for
from gg_team import Team


class OnACluster(ClusterTest):
    def setUp(self):
        super().setUp()
        self.team = self.enterContext(Team(self.folder))
        self.team.open()

    def add_workers(self, *names):
        for name in names:
            self.team.add_worker(name, "--fail-points", PACED)

    def submit(self, workers, *flags):
        self.team.ggctl("submit", "-f", self.job("job", samples=2048, epochs=10000), "--workers", workers, *flags)

    def uploaded_steps(self):
        return [one["step"] for one in self.team.status("job")["checkpoints"] if one.get("uploaded")]

    def test_it_survives_the_writer_and_then_all_machines(self):
        self.add_workers("box1", "box2")
        self.submit(2)
        first = wait_for(self.uploaded_steps, "a checkpoint", every=0.3)[-1]
        (writer,) = (name for name in ("box1", "box2") if "checkpoint written" in self.team.log_of(name).read_text())
        self.team.kill(writer)
        wait_for(lambda: self.uploaded_steps()[-1] > first, "the successor's checkpoint", every=0.3)
        self.team.kill("box1" if writer == "box2" else "box2")
        self.add_workers("box3", "box4")
        (resumed,) = wait_for(lambda: self.team.events("job", "Resized"), "the resume", every=0.3)
        self.assertRegex(resumed, r"resumes from checkpoint-\d+-view-2")

    def test_a_worker_saves_without_the_coordinator_and_rank_0(self):
        self.add_workers("box1", "box2")
        self.submit(2, "--set", "exchange.deadline_seconds=0.2")
        wait_for(lambda: self.team.status("job")["progress"]["step"] > 0, "a step", every=0.1)
        (other,) = (one["name"] for one in self.team.status("job")["workers"] if one["rank"] == 1)
        (survivor,) = (name for name in ("box1", "box2") if f"worker={other}" in self.team.log_of(name).read_text())
        self.team.kill("coordinator")
        self.team.kill("box1" if survivor == "box2" else "box2")
        wait_for(lambda: "checkpoint written" in self.team.log_of(survivor).read_text(), "its checkpoint", 15)

    def test_a_cancel_takes_a_checkpoint_and_the_model_can_be_pulled(self):
        self.add_workers("box1")
        self.submit(1)
        wait_for(lambda: self.team.status("job")["progress"]["step"] > 0, "a step", every=0.1)
        self.team.ggctl("cancel", "job")
        step = wait_for(self.uploaded_steps, "the checkpoint", every=0.1)[-1]
        self.team.kill("box1")
        shutil.rmtree(self.folder / "box1")
        self.add_workers("box2")
        self.team.ggctl("restart", "job", "--set", f"train.max_steps={step + 10}", "--wait")
        self.assertEqual(len(self.team.events("job", "Resumed")), 1)
        self.team.ggctl("model", "pull", "job")
        self.assertGreater((self.folder / "model.safetensors").stat().st_size, 0)


class OnOneMachine(ClusterTest):
    def run_job(self, *flags):
        """Returns the checksum of the model."""
        job = self.job(samples=2048, epochs=12)
        words = ("local", "run", "-f", job, "--workers", 3, "--deterministic", "-o", "json", *flags)
        return json.loads(self.team.ggctl(*words))["model_checksum"]

    def test_checkpoints_by_the_clock_do_not_change_the_result(self):
        self.team = self.enterContext(Team(self.folder))
        plain = self.run_job("--no-keep")
        self.assertEqual(list(self.folder.glob("gossipgrad-runs")), [])
        self.team.environment["GOSSIPGRAD_FAIL_POINTS"] = "step=sleep(25)"
        self.assertEqual(self.run_job(), plain)
        (run,) = self.folder.glob("gossipgrad-runs/*")
        self.assertTrue((run / "model.safetensors").exists())
        self.assertNotEqual(list(run.glob("checkpoints/*/checkpoint-*/*.json")), [])

    def test_a_checkpoint_by_the_clock_counts_the_samples_of_all_workers(self):
        self.team = self.enterContext(Team(self.folder))
        self.team.environment["GOSSIPGRAD_FAIL_POINTS"] = "step=sleep(25)"
        self.team.ggctl("local", "run", "-f", self.job(samples=4 * 16 * 480), "--workers", 4)
        newest = max(self.folder.glob("gossipgrad-runs/*/checkpoints/*/checkpoint-*/*.json"))
        manifest = json.loads(newest.read_text())["manifest"]
        (read,) = manifest["read"]
        per_step = int.from_bytes(base64.b64decode(read["samples"])).bit_count() / manifest["state"]["step"]
        self.assertGreater(per_step, 1.5 * 16)
        self.assertLessEqual(per_step, 4 * 16)
