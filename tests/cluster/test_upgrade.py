# SPDX-License-Identifier: Apache-2.0
"""Files that earlier releases have written are of use to this one (docs/upgrading.md): `releases` has a store and a checkpoint of each.

tests/record-release runs this file to add those of a new version.
"""
import contextlib
import json
import pathlib
import re
import shutil
import signal
import sqlite3
import subprocess
import unittest

from gg_cluster import BIN, ClusterTest
from gg_daemons import Daemons

RELEASES = pathlib.Path(__file__).parent.resolve() / "releases"
KEPT = ("application_id", "user_version")  # what SQLite's own dump leaves out
JOB = """\
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: small}
spec:
  model: {name: mlp, hidden: [4]}
  data: {format: synthetic, shape: [1, 4, 4], classes: 2, train_samples: 64, test_samples: 16}
  optimizer: {momentum: 0.9}
  train: {epochs: 2, batch_size: 8}
  workers: {min: 1, max: 1}
"""


class OlderStore(Daemons):
    """A coordinator, and no workers, that finds a store."""

    def __init__(self, dump):
        self.dump = dump
        super().__init__(0, "--keep-finished-days", "36500")  # the stored jobs are as old as their release

    def start_coordinator(self):
        with contextlib.closing(sqlite3.connect(pathlib.Path(self.folder.name, "store.db"))) as store:
            store.executescript(self.dump.read_text())
        super().start_coordinator()


class Upgrade(ClusterTest):
    releases = sorted(RELEASES.glob("*"))

    def setUp(self):
        super().setUp()
        self.assertTrue(self.releases, f"there is none in {RELEASES}")

    def test_a_coordinator_takes_over_the_store(self):
        for release in self.releases:
            with self.subTest(release=release.name), OlderStore(release / "store.sql") as cluster:
                jobs = json.loads(cluster.ggctl("get", "jobs", "-o", "json").stdout)["items"]
                self.assertEqual({job["metadata"]["name"]: job["status"]["state"] for job in jobs},
                                 {"done": "Succeeded", "running": "Running", "waits": "Pending"})
                done = json.loads(cluster.ggctl("describe", "job", "done", "-o", "json").stdout)["status"]
                self.assertEqual([point["epoch"] for point in done["progress"]["curve"]], [1, 2])
                self.assertIsNotNone(done["result"]["test_accuracy"])
                points = cluster.ggctl("metrics", "done", "--metric", "loss", "-o", "csv").stdout.splitlines()
                self.assertGreater(len(points), 1)  # of the history, below the names

    def test_apply_knows_the_file_that_0_6_0_has_applied(self):
        script = ("--name", "script", "--", "python", "train.py")
        # That release kept nothing by default, only warned of a mismatch, and derived another label.
        earlier = ("--no-keep", "--set", "metadata.labels.gossipgrad.dev/applied=a1b2")
        for name, job, defaults, edit in (
            ("small", ("-f", self.job()), (), "train.epochs=7"),
            ("script", script, ("--set", "script.mismatch=warn"), "exchange.payload=weights"),
        ):
            with self.subTest(job=name), Daemons(0) as cluster:
                cluster.environment.pop("GGCTL_NO_KEEP", None)
                cluster.ggctl("submit", *earlier, *defaults, *job)
                cluster.ggctl("cancel", name)
                self.assertIn("unchanged", cluster.ggctl("apply", *job).stdout)
                self.assertIn("submitted", cluster.ggctl("apply", "--no-keep", "--set", edit, *job).stdout)
                cluster.ggctl("cancel", name)
                # For a job of this release, it is a change to keep the model.
                self.assertIn("submitted", cluster.ggctl("apply", "--set", edit, *job).stdout)

    def test_a_restart_from_scratch_states_the_columns_that_names_had_chosen(self):
        table, job = self.folder / "t.csv", self.folder / "table.yaml"
        table.write_text("label,id,size\n" + "".join(f"{i % 3},{i * 7 % 61},{i % 3}.{i}\n" for i in range(60)))
        job.write_text(re.sub(" data: .*", " data: {format: csv, path: t.csv}", JOB))
        with Daemons(0) as cluster:
            cluster.ggctl("submit", "-f", job)
            cluster.ggctl("cancel", "small")
            self.assertNotIn("does not say", cluster.ggctl("restart", "small", "--from-checkpoint", "none").stderr)
            data = json.loads(cluster.ggctl("describe", "job", "small", "-o", "json").stdout)["spec"]["data"]
            self.assertEqual((data["answer_columns"], data["ignored_columns"]), (["label"], ["id"]))

    def test_a_snapshot_replaces_no_open_store_and_makes_no_file_named_dash(self):
        with Daemons(0) as cluster:
            cluster.ggctl("submit", "-f", self.job("kept"))
            store, link = pathlib.Path(cluster.folder.name, "store.db"), self.folder / "link.db"
            link.symlink_to(store)
            before = store.stat().st_ino
            for out, why in ((store, "in use"), (link, "in use"), ("-", "name a file")):
                refused = cluster.ggctl("admin", "snapshot", "--out", out, check=False)
                self.assertNotEqual(refused.returncode, 0)
                self.assertIn(why, refused.stderr)
            self.assertEqual(store.stat().st_ino, before)

    def test_a_coordinator_that_starts_from_a_snapshot_has_the_jobs_of_then(self):
        snapshot = self.folder / "snapshot.db"
        with Daemons(0) as cluster:
            for name in ("cancelled", "waits"):
                cluster.ggctl("submit", "-f", self.job(name))
            cluster.ggctl("cancel", "cancelled")
            cluster.ggctl("admin", "snapshot", "--out", snapshot)
            self.assertEqual(snapshot.stat().st_mode & 0o777, 0o600)
            cluster.ggctl("submit", "-f", self.job("later"))
            cluster.process_of["c"].kill()
            cluster.process_of["c"].wait()
            self.assertEqual(cluster.ggctl("admin", "snapshot", "--out", snapshot, check=False).returncode, 7)
            pathlib.Path(cluster.folder.name, "store.db-wal").unlink()
            shutil.copy(snapshot, pathlib.Path(cluster.folder.name, "store.db"))
            cluster.start_coordinator()
            jobs = json.loads(cluster.ggctl("get", "jobs", "-o", "json").stdout)["items"]
            self.assertEqual({job["metadata"]["name"]: job["status"]["state"] for job in jobs},
                             {"cancelled": "Cancelled", "waits": "Pending"})

    def test_a_job_goes_on_from_the_checkpoint(self):
        file = self.folder / "job.yaml"
        file.write_text(JOB)
        for release in self.releases:
            with self.subTest(release=release.name):
                checkpoint = next(release.glob("checkpoint-*"))
                result = self.result("-f", file, "--set", "train.epochs=3", "--set", f"checkpoint.resume_from={checkpoint}")
                self.assertEqual(result["epochs"], 3)
                self.assertEqual(len(result["train_loss"]), 3)  # with those of the first run


def dump(file):
    """Returns the SQL that rebuilds a store."""
    with contextlib.closing(sqlite3.connect(file)) as store:
        pragmas = [f"PRAGMA {name}={store.execute(f'PRAGMA {name}').fetchone()[0]};" for name in KEPT]
        return "\n".join([*pragmas, *store.iterdump()]) + "\n"


def record():
    version = subprocess.run([BIN / "gg-coordinator", "--version"], check=True, capture_output=True, text=True).stdout.split()[-1]
    release = RELEASES / version
    shutil.rmtree(release, ignore_errors=True)
    release.mkdir(parents=True)
    with Daemons(1) as cluster:
        folder = pathlib.Path(cluster.folder.name)
        file = folder / "job.yaml"
        file.write_text(JOB)
        cluster.ggctl("submit", "-f", file, "--name", "done", "--set", f"checkpoint.folder={folder}", "--wait")
        newest = max(folder.glob("done-*/checkpoint-*"))
        shutil.copytree(newest, release / newest.name)
        cluster.ggctl("submit", "-f", file, "--name", "running", "--set", "train.epochs=1000000")
        cluster.ggctl("wait", "running", "--for", "running")
        cluster.ggctl("submit", "-f", file, "--name", "waits")
        cluster.process_of["c"].send_signal(signal.SIGKILL)  # with the end of its process goes its lock
        cluster.process_of["c"].wait()
        (release / "store.sql").write_text(dump(folder / "store.db"))
    print(f"written: {release}")


if __name__ == "__main__":
    record()
