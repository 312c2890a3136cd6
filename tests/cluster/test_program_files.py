# SPDX-License-Identifier: Apache-2.0
"""What a DDP program writes stays with its job, although the job names no place for it."""

import shutil
import sys
import textwrap
from pathlib import Path

from gg_cluster import ClusterTest, CTest
from gg_daemons import wait_for
from gg_team import Team

SAVES_AND_RESUMES = """
    Path("data").mkdir(exist_ok=True)
    Path("data/corpus").write_bytes(bytes(2 << 20))
    Path("config.json").write_text("settings")
    first = int(Path("runs/last.pt").read_text()) if Path("runs/last.pt").exists() else 0
    print("rank", RANK, "starts at", first)
    train(3)
    if RANK == 0 and not first:
        for name in "runs/last.pt", "best.pt", ".cache/kernel":
            Path(name).parent.mkdir(exist_ok=True)
            Path(name).write_text("3")
    train_until(sys.argv[1])
    Path(f"shard-{RANK}.pt").write_text("final")
    """


@CTest(label="cluster-rest", timeout=600)
class ProgramFiles(ClusterTest):
    def setUp(self):
        super().setUp()
        self.team = self.enterContext(Team(self.folder))
        self.team.open()
        self.team.add_worker("box0")
        self.end = self.folder / "end"
        shutil.copy(Path(__file__).with_name("programs") / "saver.py", self.team.project)

    def submit(self, text, *flags, **fields):
        (self.team.project / "run.py").write_text("import os, sys\nfrom saver import *\n" + textwrap.dedent(text))
        self.team.submit("run", [sys.executable, "run.py", self.end], "--ddp", *flags, **fields)

    def await_save(self):
        wait_for(lambda: any(each.get("uploaded") for each in self.team.status("run")["checkpoints"]), "a save")

    def pulled_names(self):
        self.team.ggctl("model", "pull", "run")
        files = self.folder / "run-files"
        return sorted(str(file.relative_to(files)) for file in files.rglob("*") if file.is_file())

    def check_loss_of_all_machines(self, **fields):
        self.team.add_worker("box1")
        self.submit(SAVES_AND_RESUMES, "--workers=2", **fields)
        self.await_save()
        for lost in "box0", "box1":
            self.team.kill(lost)
        for spare in "box2", "box3":
            self.team.add_worker(spare)
        for rank in 0, 1:
            self.team.await_log("run", f"rank {rank} starts at 3")
        self.end.touch()
        self.team.ggctl("wait", "run", "--timeout=2m")
        self.assertEqual(self.pulled_names(), ["best.pt", "config.json", "runs/last.pt", "shard-0.pt", "shard-1.pt"])
        events = self.team.status("run")["events"]
        self.assertFalse({"UploadFailed", "NeverSaved", "StartedOver"} & {event["reason"] for event in events})

    def test_its_files_outlive_all_machines_without_its_data_and_caches(self):
        self.check_loss_of_all_machines()

    def test_they_do_so_beside_a_named_checkpoint_directory(self):
        self.check_loss_of_all_machines(checkpoint__folder="runs")

    def test_a_restart_of_a_success_has_its_last_save_at_the_same_path(self):
        text = """
            first = int(Path(Path("latest").read_text()).read_text()) if Path("latest").exists() else 0
            train(3)
            Path(f"step-{first + 3}.pt").write_text(str(first + 3))
            Path("latest").write_text(os.path.abspath(f"step-{first + 3}.pt"))
            """
        self.submit(text, "--wait")
        self.team.ggctl("restart", "run", "--wait")
        self.team.kill("box0")
        shutil.rmtree(self.folder / "box0")
        self.team.add_worker("box0")
        self.team.ggctl("restart", "run", "--wait")
        self.assertEqual(self.pulled_names(), ["latest", "step-3.pt", "step-6.pt", "step-9.pt"])

    def test_a_program_without_steps_delivers_all_that_it_wrote(self):
        text = "mkdir out; head -c 2M /dev/zero >out/model; ln -s out best; ln -s $PWD/out/model last; ln -s /usr data"
        self.team.shell("run", text, "--wait")
        self.assertEqual(self.pulled_names(), ["best/model", "last", "out/model"])
        self.team.shell("idle", "true", "--wait")
        self.assertIn("has written no files", self.team.ggctl("model", "pull", "idle", code=None))
