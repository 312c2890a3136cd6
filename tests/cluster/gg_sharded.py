# SPDX-License-Identifier: Apache-2.0
"""The base of tests that run programs/sharder.py as the job "run"."""

import random
import shutil
import sys
import tempfile
from pathlib import Path

from gg_cluster import ClusterTest
from gg_daemons import wait_for
from gg_team import Team

MIB = 2**20


class ShardedTest(ClusterTest):
    def setUp(self):
        super().setUp()
        self.team = self.enterContext(Team(self.folder))
        self.orders = self.folder / "orders"
        self.orders.mkdir()
        for name in "saver.py", "sharder.py":
            shutil.copy(Path(__file__).with_name("programs") / name, self.team.project)

    def submit(self, workers, shard_bytes, **fields):
        for rank in range(workers):
            if f"box{rank}" not in self.team.process_of:
                self.team.add_worker(f"box{rank}")
        self.shard_bytes = shard_bytes
        command = [sys.executable, "sharder.py", self.orders, shard_bytes]
        fields = {"checkpoint__folder": "saves", "model__output": "out", **fields}
        self.team.submit("run", command, "--ddp", f"--workers={workers}", **fields)
        for rank in range(workers):
            self.team.await_log("run", f"rank {rank} finds and trains")

    def order(self, name):
        (self.orders / str(name)).touch()

    def await_save(self, number):
        """Waits until the coordinator's checkpoint has that save."""
        wait_for(lambda: f"saves/{number}/shard-0" in self.pull("checkpoint", code=None), f"save {number}", 120, 0.5)

    def save(self, number):
        self.order(number)
        self.await_save(number)

    def finish(self, code=0):
        self.order("end")
        self.team.ggctl("wait", "run", "--timeout=2m", code=code)

    def pull(self, what, *flags, code=0):
        """Returns the pulled paths, after it has checked their bytes."""
        with tempfile.TemporaryDirectory(dir=self.folder) as out:
            self.team.ggctl(what, "pull", "run", "--out", f"{out}/", *flags, code=code)
            files = sorted([*Path(out).glob("checkpoint-*/saves/*/*"), *Path(out).glob("out/*")])
            paths = ["/".join(file.relative_to(out).parts[-3:]) for file in files]
            for file, path in zip(files, paths, strict=True):
                self.assertTrue(file.read_bytes() == random.Random(path).randbytes(self.shard_bytes), path)
            return paths

    def await_event(self, text):
        return wait_for(
            lambda: [each for each in self.team.events("run", "UploadFailed") if text in each], text, 180, 0.3
        )

    def restart_coordinator(self, *flags):
        self.team.kill("coordinator")
        self.team.serve(*flags)

    def restore(self, snapshot, *flags, on_new_disk=True):
        self.team.kill("coordinator")
        if on_new_disk:
            shutil.rmtree(self.team.state)
            self.team.state.mkdir()
        shutil.copy(self.folder / snapshot, self.team.state / "store.db")
        self.team.serve(*flags)
