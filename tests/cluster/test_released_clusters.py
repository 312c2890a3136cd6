# SPDX-License-Identifier: Apache-2.0
"""Today's programs take over the cluster that each release has left in `state_directories`."""

import array
import json
import shutil

from gg_cluster import ClusterTest, CTest
from gg_released import BUCKET_FLAG, BUCKET_PREFIX, FIXTURES, ReleasedTeam, releases
from harness.bucket import Bucket

REFUSED = 77  # gg-worker's exit code.


def leaves(value, path=""):
    """Yields the path and the value of each scalar in a JSON document."""
    if isinstance(value, dict | list):
        for key, member in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(member, f"{path}/{key}")
    else:
        yield path, value


def weights(file):
    """Returns all values of a safetensors file in float32."""
    content = file.read_bytes()
    return array.array("f", content[8 + int.from_bytes(content[:8], "little") :])


class ReleasedTest(ClusterTest):
    def for_each_release(self, check, without=()):
        for release in releases(without):
            with self.subTest(release=release.name), ReleasedTeam(release, self.folder / release.name) as team:
                check(team)

    def assert_jobs_are_as_recorded(self, team):
        for job, recorded in team.recorded["jobs"].items():
            found = dict(leaves(json.loads(team.ggctl("describe", "job", job, "-o", "json", user="ada"))))
            expected = {path: value for path, value in leaves(recorded) if not path.endswith(("/reason", "/message"))}
            # The releases show the last start, and none while a job is paused.
            if last_start := expected.pop("/status/started"):
                self.assertLessEqual(found["/status/started"], last_start, job)
            # The migration turns these keys into the record of chosen fields, and gives a DDP job its true algorithm.
            for key in "use_job_seed", "use_step_timeout", "step_gaps":
                if expected.pop(f"/spec/script/{key}", False):
                    self.assertTrue(any(path.startswith("/spec/chosen/") for path in found), job)
            if expected.get("/spec/script/ddp"):
                expected["/spec/exchange/algorithm"] = "allreduce"
            changed = {path: (value, found.get(path)) for path, value in expected.items() if found.get(path) != value}
            self.assertEqual(changed, {}, job)
        self.assertEqual((team.pull("done") / "model.pt").read_text(), "weights\n")

    def take_over(self, team):
        team.open()
        self.assert_jobs_are_as_recorded(team)
        team.ggctl("login", team.old_token("submit"), user="bob")

        # A new machine joins with the old token, and has only the coordinator's copy of the checkpoint.
        team.add_worker("box2")
        team.ggctl("resume", "paused", user="bob")
        team.ggctl("wait", "paused", "--timeout", "2m")
        newest = team.recorded["jobs"]["paused"]["status"]["checkpoints"][-1]["name"]
        self.assertRegex(team.log_of("box2").read_text(), rf"resumes from \S*{newest}")
        found = weights(team.pull("paused") / "model.safetensors")
        for ours, theirs in zip(found, weights(team.directory / "resumed.safetensors"), strict=True):
            self.assertAlmostEqual(ours, theirs, delta=1e-3)

        # An expired token admits nobody, so the old machine can only return with its certificate.
        team.token = team.old_token("expired")
        self.assertEqual(team.boot("box3").wait(120), REFUSED)
        team.add_worker("box1")
        team.ggctl("wait", "waiting", "--timeout", "2m")
        self.assertEqual((team.pull("waiting") / "model.pt").read_text(), "more\n")


class OldestRelease(ReleasedTest):
    def test_members_jobs_and_files_stay(self):
        self.take_over(self.enterContext(ReleasedTeam(FIXTURES / "0.3.0", self.folder / "team")))

    def test_kept_days_count_from_a_restore(self):
        team = self.enterContext(ReleasedTeam(FIXTURES / "0.4.0", self.folder / "team"))
        team.place_snapshot()
        team.open(kept_days=1)
        team.kill("coordinator")
        team.serve("--keep-finished-days", 1)
        team.add_worker("box1")
        self.assertEqual((team.pull("done") / "model.pt").read_text(), "weights\n")


@CTest(label="data", timeout=900)
class AllReleases(ReleasedTest):
    def test_members_jobs_and_files_stay(self):
        self.for_each_release(self.take_over, without=["0.3.0"])

    def test_a_snapshot_restores_the_cluster(self):
        self.for_each_release(self.restore)

    def restore(self, team):
        if team.version != "0.3.0":  # Its snapshots have only the store.
            shutil.rmtree(team.state)
            team.state.mkdir()
        team.place_snapshot()
        team.open()
        self.assert_jobs_are_as_recorded(team)

    def test_what_0_4_0_added_stays(self):
        self.for_each_release(self.use_additions, without=["0.3.0"])

    def use_additions(self, team):
        team.open()
        self.assertIn("trained", team.ggctl("logs", "done"))
        self.assertEqual([file.read_text() for file in team.pull("directory").rglob("in/file")], ["part\n"])
        self.assertIn("revoked", team.ggctl("login", team.old_token("revoked"), user="bob", code=None))
        self.assertEqual(team.add_worker("box1"), team.recorded["worker"])
        team.ggctl("drain", team.recorded["worker"])
        team.add_worker("box2")
        team.ggctl("resume", "ddp")
        team.ggctl("wait", "ddp", "--timeout", "2m")
        self.assertEqual((team.pull("ddp") / "model.pt").read_text(), "saved on box1 with a secret for tests\n")

    def test_a_history_of_saves_stays(self):
        self.for_each_release(self.use_history, without=["0.3.0", "0.4.0", "0.5.0"])

    def use_history(self, team):
        team.open()
        team.ggctl("cancel", "waiting")
        # saver.py stands in for the Python package, so today's replaces the one in the job's upload.
        team.environment |= {"PYTHONSAFEPATH": "1", "PYTHONPATH": str(FIXTURES.parent / "programs")}
        team.add_worker("box2")
        (team.directory / "box2/finish").touch()
        team.ggctl("resume", "history")
        team.ggctl("wait", "history", "--timeout", "2m")
        output = {file.name: file.read_text() for file in team.pull("history").rglob("out/*")}
        self.assertEqual(output, {"best": "written in the first start", "loaded": "good"})
        # A coordinator that had forgotten the skipped save would find out again by a failed start.
        self.assertEqual(team.events("history", "SaveSkipped"), [])

    def test_files_in_a_bucket_stay(self):
        self.for_each_release(self.use_bucket, without=["0.3.0", "0.4.0"])

    def use_bucket(self, team):
        shutil.rmtree(team.state)
        team.state.mkdir()
        team.place_snapshot("bucket-snapshot")
        with Bucket(team) as bucket:
            bucket.rclone("copy", team.directory / "objects", bucket.remote(BUCKET_PREFIX))
            team.coordinator_variables = bucket.variables
            team.open(*BUCKET_FLAG)
            self.assertEqual((team.pull("in-bucket") / "model.pt").read_text(), "blocks\n")
            team.ggctl("checkpoint", "pull", "later", "--out", "later/")
            self.assertEqual([file.read_text() for file in team.directory.glob("later/**/state")], ["saved on box2\n"])
