# SPDX-License-Identifier: Apache-2.0
"""A DDP program's directories on two machines behave as one shared disk."""

import shutil
import sys
import tempfile
from pathlib import Path

from gg_cluster import CTest
from gg_daemons import wait_for
from gg_sharded import ShardedTest


def shards(directory, number):
    return {f"{directory}/shard-{rank}": f"{number} of {rank}" for rank in (0, 1)}


@CTest(label="cluster-rest", timeout=600)
class SharedDisk(ShardedTest):
    def run_program(self, scenario, *flags, workers=2, **fields):
        self.team.open()
        shutil.copy(Path(__file__).with_name("programs") / "sharer.py", self.team.project)
        for rank in range(workers):
            self.team.add_worker(f"box{rank}")
        command = [sys.executable, "sharer.py", scenario, self.orders]
        fields = {"checkpoint__folder": "saves", "model__output": "out", **fields}
        self.team.submit("run", command, "--ddp", f"--workers={workers}", *flags, **fields)

    def contents(self, what):
        """Returns the text of each pulled shard, by its directory and name."""
        with tempfile.TemporaryDirectory(dir=self.folder) as out:
            self.team.ggctl(what, "pull", "run", "--out", f"{out}/", code=None)
            return {f"{file.parent.name}/{file.name}": file.read_text() for file in Path(out).rglob("shard-*")}

    def await_checkpoint(self, expected):
        wait_for(lambda: self.contents("checkpoint") == expected, f"a checkpoint with {expected}", 120, 0.5)

    def test_a_rotation_of_names_moves_every_machines_shards(self):
        self.run_program("rotates")
        self.await_checkpoint(shards("last", 3) | shards("previous", 2))

    def test_a_link_to_a_save_delivers_every_machines_shards(self):
        self.run_program("links", "--wait")
        self.assertEqual(self.contents("model"), shards("best", 1))

    def test_what_only_looks_like_a_copy_leaves_a_ranks_own_file_alone(self):
        self.run_program("repeats_a_shard", "--wait", checkpoint__restarts=0)
        self.assertEqual(self.contents("model"), {"out/shard-0": "1 of 0", "out/shard-1": "2 of 1"})

    def test_no_machine_keeps_its_half_of_an_output_that_no_save_has(self):
        self.run_program("leaves_half_an_output")
        self.await_checkpoint(shards("saves", 1))
        self.order("kept")
        wait_for(lambda: len(list(self.orders.glob("written-?"))) == 2, "the output")
        self.team.kill("box1")
        self.team.add_worker("box2")
        self.team.await_log("run", "finds no output")
        wait_for(lambda: self.team.status("run")["state"] in ("Succeeded", "Failed"), "the end")
        self.assertNotIn("finds an output", self.team.ggctl("logs", "run"))

    def test_a_start_that_hangs_on_a_save_takes_the_one_before(self):
        timeouts = {"script__step_timeout_seconds": 5, "workers__start_timeout_seconds": 10}
        self.run_program("hangs_on_its_second_save", workers=1, **timeouts)
        for number in 1, 2:
            self.await_checkpoint({"saves/shard-0": f"{number} of 0"})
            self.order(f"kept-{number}")
        self.team.ggctl("wait", "run", "--timeout=2m")
        self.assertEqual(len(self.team.events("run", "SaveSkipped")), 1)
