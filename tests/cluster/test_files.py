# SPDX-License-Identifier: Apache-2.0
"""Checkpoints and outputs of DDP programs on the coordinator's disk."""

from gg_cluster import CTest
from gg_daemons import wait_for
from gg_sharded import MIB, ShardedTest

FAILED = 8
REFUSED = 77  # gg-worker's exit code.


@CTest(label="cluster-rest", timeout=600)
class Files(ShardedTest):
    def blocks(self):
        return list(self.team.state.glob("store.db.files/blocks/j*/*/*"))

    def test_what_rank_0_has_rotated_away_is_gone_from_all_machines(self):
        self.team.open()
        self.submit(2, MIB)
        self.save(1)
        self.save(2)
        self.assertEqual(self.pull("checkpoint"), ["saves/2/shard-0", "saves/2/shard-1"])
        self.assertEqual(list(self.folder.glob("box*/**/saves/1")), [])
        self.assertEqual(len(self.team.status("run")["checkpoints"]), 2)

    def test_nothing_travels_that_the_other_side_has(self):
        self.team.open()
        self.order("keep")
        self.submit(1, 9 * MIB)
        self.save(1)
        first = {block: block.stat().st_mtime_ns for block in self.blocks()}
        self.save(2)
        self.assertEqual((len(first), len(self.blocks())), (2, 4))
        self.assertEqual({block: block.stat().st_mtime_ns for block in first}, first)

        # The machine lacks only the end of one file, and only that can still be downloaded.
        self.team.kill("box0")
        with next(self.folder.glob("box0/**/saves/2/shard-0")).open("r+b") as file:
            file.truncate(8 * MIB + 5)
        for block in self.blocks():
            if block in first or block.stat().st_size > MIB:
                block.write_text("corrupt")
        self.team.add_worker("box0")
        self.team.await_log("run", "finds saves/1/shard-0 saves/2/shard-0 and")
        self.assertIn("checksum mismatch", self.team.ggctl("checkpoint", "pull", "run", code=None))
        self.assertEqual([path.suffix for path in self.folder.glob("checkpoint-*")], [".incomplete"])

    def test_a_save_and_then_the_model_displace_the_jobs_own_checkpoint(self):
        self.team.open("--files-gib", 3 / 1024)
        self.submit(2, MIB)
        self.save(1)
        self.save(2)
        self.finish()
        self.assertEqual(self.pull("model"), ["out/shard-0", "out/shard-1"])
        self.assertEqual(self.team.events("run", "UploadFailed"), [])
        self.assertEqual(self.pull("checkpoint", code=None), [])

    def test_a_save_that_can_never_fit_is_called_so(self):
        self.team.open("--files-gib", 3 / 1024)
        self.submit(2, 2 * MIB)
        self.order(1)
        self.await_event("4.0 MiB, which can never fit")

    def test_a_missing_shard_fails_the_pull_until_its_worker_has_delivered_it(self):
        self.team.open("--files-gib", 1 / 1024)
        self.team.add_worker("box0")
        self.team.add_worker("box1")
        text = "mkdir out.v2; head -c $((RANK * 2000000 + 1)) /dev/urandom >out.v2/shard-$RANK"
        self.team.shell("run", text, "--workers=2", "--wait", model__output="out.v2", code=FAILED)

        def pull(out, *flags):
            said = self.team.ggctl("model", "pull", "run", "--out", out, *flags, code=None)
            return sorted(file.name for file in self.folder.glob(f"{out}/*")) or said

        wait_for(lambda: "the output is incomplete" in pull("unasked"), "the refusal", every=0.3)
        self.assertEqual(pull("asked", "--incomplete"), ["shard-0"])
        self.restart_coordinator()
        wait_for(lambda: pull("later") == ["shard-0", "shard-1"], "the second shard", every=0.3)

    def test_every_rank_delivers_what_it_wrote_before_a_failure(self):
        self.team.open()
        self.team.add_worker("box0")
        self.team.add_worker("box1")
        text = f"""mkdir out; echo >out/shard-$RANK; touch {self.orders}/$RANK
            until [ $RANK = 0 -a -e {self.orders}/1 ]; do sleep 0.1; done; exit 1"""
        self.team.shell("run", text, "--workers=2", "--wait", model__output="out", checkpoint__restarts=0, code=FAILED)
        self.team.ggctl("model", "pull", "run")
        self.assertEqual(sorted(file.name for file in self.folder.glob("out/*")), ["shard-0", "shard-1"])

    def test_a_restore_on_the_same_disk_keeps_later_revocations_and_brings_deleted_files_back(self):
        self.team.open()
        worker = self.team.add_worker("box0")
        self.submit(1, MIB)
        self.finish()
        self.team.ggctl("admin", "snapshot", "--out", "snapshot")
        self.team.ggctl("revoke", worker)
        self.team.ggctl("delete", "job", "run")
        wait_for(lambda: not self.blocks(), "the deletion")
        self.team.kill("box0")
        self.restore("snapshot", on_new_disk=False)
        self.assertEqual(self.pull("model"), ["out/shard-0"])
        self.assertEqual(self.team.boot("box0").wait(60), REFUSED)
