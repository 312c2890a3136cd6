# SPDX-License-Identifier: Apache-2.0
"""Every cause of a stop, for every kind of job, disk and moment, keeps what the job has saved (docs/stops.md)."""

import itertools
import re
import shutil
import sys

import pytest
from script_cluster import ROOT, Team, wait_for

CAUSES = ("preemption", "eviction", "drain", "suspension", "pause", "limit", "resize", "failure")
KINDS = ("builtin", "script", "ddp")
DISKS = ("shared", "private")
MOMENTS = ("before", "during", "after")
IN_CI = {
    ("preemption", "ddp", "private", "before"),
    ("eviction", "builtin", "shared", "after"),
    ("drain", "ddp", "shared", "during"),
    ("suspension", "ddp", "private", "after"),
    ("pause", "script", "private", "before"),
    ("limit", "builtin", "private", "before"),
    ("resize", "script", "shared", "after"),
    ("failure", "ddp", "private", "during"),
}
PLAIN = {("preemption", "script", "shared", "after"), ("preemption", "ddp", "shared", "before")}
SAVE_STEPS = 20
LEAVING = {"preemption": ["box0"], "eviction": ["box1"], "suspension": ["box0", "box1"]}
BUILT_IN_JOB = """
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: job}
spec:
  model: {name: mlp, hidden: [8]}
  data: {format: synthetic}
  train: {epochs: 1000, batch_size: 2}
"""


class Row:
    """A job on two machines, and what the test does to it."""

    def __init__(self, team, cause, kind, disk, moment):
        self.team = team
        self.cause = cause
        self.kind = kind
        self.is_shared = disk == "shared"
        self.moment = moment
        self.saves = team.directory / "saves" if self.is_shared or kind == "builtin" else "saves"
        self.is_run = cause in ("eviction", "suspension")
        self.ids = [self.add_worker(name) for name in ("box0", "box1")]

    def add_worker(self, name):
        is_slow_disk = self.moment == "during" and self.kind != "ddp"
        points = "step=sleep(50)" + ";file.sync=sleep(300)" * is_slow_disk
        return self.team.add_worker(name, f"--fail-points={points}", *["--job=job"] * self.is_run)

    def submit(self):
        fields = {
            "checkpoint.folder": self.saves,
            "checkpoint.upload": str(not self.is_shared).lower(),
            "workers.dedicated": str(self.is_run).lower(),
        }
        if self.cause == "limit":
            fields["workers.max_seconds"] = 6 if self.kind == "builtin" else 40
        command = [sys.executable, ROOT / "tests/python/scripts/stopped.py", self.team.directory]
        if self.kind == "ddp":
            fields["script.ddp"] = "true"
            command += ["--saves", self.saves, "--moment", self.moment]
        else:
            fields["checkpoint.every_steps"] = 10**4 if self.moment == "before" else SAVE_STEPS
            fields["checkpoint.save_wait_seconds"] = 1
            fields["workers.min_left"] = 2 if self.cause in LEAVING else 1
        flags = ["--workers=2", *(f"--set={name}={value}" for name, value in fields.items())]
        if self.kind == "builtin":
            (self.team.directory / "job.yaml").write_text(BUILT_IN_JOB)
            self.team.ggctl("submit", "-f", "job.yaml", *flags)
        else:
            (self.team.project / "empty").touch()
            self.team.submit("job", command, *flags)

    def await_status(self, what, condition):
        return wait_for(lambda: condition(self.team.status("job")), what, seconds=120, every=0.2)

    def await_checkpoint(self):
        self.await_status("a save", lambda status: any(each["replicas"] == 2 for each in status["checkpoints"]))

    def await_moment(self):
        directory = self.team.directory
        if self.kind == "ddp":
            self.await_checkpoint()
            (directory / "kept").touch()
            wait_for(lambda: len(list(directory.glob("ready-*"))) == 2, "both ranks")
            return
        self.await_status("steps", lambda status: status["progress"]["step"] > 5)
        if self.moment == "during":
            wait_for(lambda: any(directory.glob("**/saves/*/checkpoint-*")), "a save to begin", every=0.05)
        elif self.moment == "after":
            self.await_checkpoint()

    def stop(self):
        team = self.team
        for name in LEAVING.get(self.cause, []):
            team.process_of[name].terminate()
        if self.cause == "drain":
            team.ggctl("drain", self.ids[0])
        elif self.cause == "pause":
            team.ggctl("pause", "job")
        elif self.cause == "resize":
            team.ggctl("scale", "job", "--workers=1")
        elif self.cause == "limit":
            self.await_status("the time limit", lambda status: "time limit" in status["reason"])
        elif self.cause == "failure" and self.kind == "builtin":
            team.kill("box1")
        elif self.cause == "failure":
            (team.directory / "fail").touch()
        (team.directory / "go").touch()

    def resume(self):
        team = self.team
        if self.cause == "pause":
            team.ggctl("pause", "job", "--wait")
        if self.kind == "builtin" and not self.is_shared:  # Its workers have one directory, which they now lose.
            for name in LEAVING.get(self.cause, []):
                team.process_of[name].wait(60)
            self.await_status("the upload", lambda status: "Delivering" not in str(status["conditions"]))
            shutil.rmtree(self.saves)
        for name in LEAVING.get(self.cause, ["box0"] * (self.cause == "drain")):
            self.add_worker(f"new-{name}")
        if self.cause == "pause":
            team.ggctl("resume", "job")
        elif self.cause == "limit":
            team.ggctl("restart", "job")


def check_ddp_program(row):
    first_job = row.team.ggctl("get", "job", "job", "-o", "jsonpath={.metadata.id}").strip()
    row.stop()
    row.resume()
    resumed = row.team.await_log("job", r"resumes at (\[.*])")[1]
    last_save = max(map(int, re.findall(r"saved (\d+)", row.team.ggctl("logs", first_job))))
    assert resumed == str([last_save] * 3)
    if row.moment != "before":
        assert last_save == 20
    elif row.cause == "failure":  # Rank 0 cannot save alone.
        assert last_save == 3
    else:
        assert last_save > (20 if row.cause in ("drain", "pause", "resize") else 10)


def resume_job(row, reasons):
    """Returns the step of the checkpoint that the job has loaded, and the view in which it was saved."""

    def events():
        return [event for reason in reasons for event in row.team.events("job", reason)]

    row.resume()
    event, *_ = wait_for(events, "the job to resume", seconds=120, every=0.2)
    return int(re.search(r"at step (\d+)", event)[1]), int(re.search(r"-view-(\d+)", event)[1])


def check_stopped_gossip_job(row):
    before = row.team.status("job")
    row.stop()
    reached = (row.team.status("job") if row.cause == "limit" else before)["progress"]["step"]
    # A pause takes a checkpoint that is being written.
    least = min(reached, SAVE_STEPS) if (row.cause, row.moment) == ("pause", "during") else reached
    step, _ = resume_job(row, ["Resumed"])
    assert step >= least


def check_continuing_gossip_job(row):
    """The other worker continues from where it is, and its saves hold the steps that it has taken since."""
    before = row.team.status("job")
    row.stop()
    row.await_status("a new view", lambda status: status["view"] > before["view"])
    changed_at = before["progress"]["step"]
    assert row.team.status("job")["progress"]["step"] >= changed_at
    # One worker counts twice as many steps for the same samples.
    row.await_status("steps", lambda status: status["progress"]["step"] > 2 * changed_at + 3 * SAVE_STEPS)
    assert row.team.status("job")["restarts"] == 0
    row.cause = "pause"
    row.stop()
    row.add_worker("replacement")
    step, view = resume_job(row, ["Resumed", "Resized"])
    assert view > before["view"]
    assert step > changed_at


def as_parameter(case):
    marks = [] if case in IN_CI else [pytest.mark.long]
    if case in PLAIN:
        marks.append(pytest.mark.plain)
    return pytest.param(case, id="-".join(case), marks=marks)


@pytest.mark.parametrize("case", [as_parameter(case) for case in itertools.product(CAUSES, KINDS, DISKS, MOMENTS)])
def test_the_step_of_the_resume(tmp_path, case):
    with Team(tmp_path) as team:
        team.open()
        row = Row(team, *case)
        row.submit()
        row.await_moment()
        if row.kind == "ddp":
            check_ddp_program(row)
        elif row.cause in ("drain", "resize", "failure"):
            check_continuing_gossip_job(row)
        else:
            check_stopped_gossip_job(row)
