# SPDX-License-Identifier: Apache-2.0
"""What a gossiping script saves, in the cases that test_drawn_saves.py seldom draws."""

import random
import shutil
import sys
from pathlib import Path

from gg_cluster import ClusterTest
from gg_daemons import wait_for
from gg_team import Team

REWRITES_STATUS = """
import threading
def rewrite():
    while True:
        Path(".status").write_text(str(time.time()))
        Path(".status").replace("status.json")
        time.sleep(0.002)
threading.Thread(target=rewrite, daemon=True).start()
"""


class ScriptFiles(ClusterTest):
    def setUp(self):
        super().setUp()
        self.team = self.enterContext(Team(self.folder))
        for name in "gossiper.py", "obeyer.py":
            shutil.copy(Path(__file__).with_name("programs") / name, self.team.project)
        self.team.open()
        self.team.add_worker("first")
        self.team.submit("run", [sys.executable, "-S", "obeyer.py", self.folder / "order"], "--workers=1")

    def run_in_script(self, code):
        (self.folder / "draft").write_text(code)
        order = (self.folder / "draft").rename(self.folder / "order")
        wait_for(lambda: not order.exists(), f"the script to run {code}")

    def pulled(self):
        shutil.rmtree(self.folder / "run-files", ignore_errors=True)
        self.team.ggctl("model", "pull", "run", code=None)
        return sorted(path.name for path in self.folder.glob("run-files/*"))

    def move_job(self, old, new):
        self.team.ggctl("pause", "run", "--wait")
        self.team.process_of[old].terminate()
        self.team.process_of[old].wait(60)
        self.team.add_worker(new)
        self.team.ggctl("resume", "run")

    def test_a_file_that_never_rests_holds_back_no_other(self):
        self.run_in_script(REWRITES_STATUS)
        self.run_in_script("Path('best.pt').write_bytes(bytes(50_000_000))")
        wait_for(lambda: "best.pt" in self.pulled(), "best.pt at the coordinator", every=0.5)

    def test_the_last_save_of_a_drained_writer_reaches_its_successor(self):
        (writer,) = (worker["name"] for worker in self.team.status("run")["workers"])
        self.run_in_script("Path('early.pt').touch()")
        self.team.add_worker("second")
        self.team.ggctl("scale", "run", "--workers=2")
        wait_for(lambda: self.team.events("run", "WorkerJoined"), "the second worker", every=0.2)
        self.team.ggctl("scale", "run", "--min=1", "--max=2")
        (directory,) = self.folder.glob("first/.cache/gossipgrad/jobs/*/")
        (self.folder / "large").write_bytes(random.Random(0).randbytes(200_000_000))
        (self.folder / "large").rename(directory / "best.pt")
        self.team.ggctl("drain", writer)
        wait_for(lambda: list(self.folder.glob("second/.cache/gossipgrad/jobs/*/best.pt")), "best.pt to be inherited")
        self.run_in_script("Path('late.pt').touch()")
        wait_for(lambda: self.pulled() == ["best.pt", "early.pt", "late.pt"], "the files of both writers", every=0.5)

    def test_a_successor_finds_the_times_of_directories(self):
        self.run_in_script("import os; os.mkdir('save'); Path('save/model').touch(); os.utime('save', (7, 7))")
        self.move_job("first", "second")
        self.run_in_script("pass")
        (save,) = self.folder.glob("second/.cache/gossipgrad/jobs/*/save")
        self.assertEqual(save.stat().st_mtime, 7)

    def test_a_disk_that_returns_adds_only_what_it_had_not_sent(self):
        self.run_in_script("for name in 'save-1', 'work', 'kept': Path(name).mkdir(); Path(name, 'file').touch()")
        self.move_job("first", "second")
        (directory,) = self.folder.glob("first/.cache/gossipgrad/jobs/*/")
        (directory / "unsent").write_bytes(bytes(2_000_000))  # As if the first worker had died before its upload.
        self.run_in_script("import shutil; shutil.rmtree('save-1'); Path('work/file').unlink()")
        self.move_job("second", "first")
        self.run_in_script("pass")
        self.assertEqual(self.pulled(), ["kept", "unsent"])
        self.assertFalse((directory / "save-1").exists())
        self.assertEqual(list((directory / "work").iterdir()), [])
