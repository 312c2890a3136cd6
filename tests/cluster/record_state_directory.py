# SPDX-License-Identifier: Apache-2.0
"""Records a cluster of the programs in GG_BIN_DIR as state_directories/VERSION. tests/record-release runs it."""

import gzip
import json
import re
import shutil
import socket
import ssl
import sys
import tempfile
from pathlib import Path

from gg_certificate_dates import redate
from gg_daemons import wait_for
from gg_released import (
    BUCKET_FLAG,
    BUCKET_PREFIX,
    FIXTURES,
    TEST_ONLY,
    TOKEN_CERTIFICATE,
    TeamAtHome,
    edit_token,
    holder_name,
)
from harness.bucket import Bucket
from test_upgrade import JOB, dump

ROOT = Path(__file__).resolve().parents[2]
# While it is recorded, the script is slow enough to be paused after its first epoch.
SLOW_SCRIPT = """\
import os, runpy, time
from torch.optim.optimizer import register_optimizer_step_post_hook
register_optimizer_step_post_hook(lambda *_: time.sleep(float(os.environ.get("STEP_SECONDS", 0))))
runpy.run_path("released.py")
"""
DDP_PROGRAM = """
    [ ! -e saved/state ] || exec echo $(cat saved/state) with $MADE_UP >model.pt
    mkdir -p saved; while echo saved on $MACHINE >saved/state; do sleep 10; done"""


def prolong(team, certificate):
    old = ssl.PEM_cert_to_DER_cert(certificate.read_text())
    certificate.write_text(ssl.DER_cert_to_PEM_cert(redate(old, team.state / "certs/ca.key")))


def issue_token(team, name, role, expired=False):
    token = team.ggctl("join-command", "--role", role, "--token-only")
    token = edit_token(token, TOKEN_CERTIFICATE, lambda old: redate(old, team.state / "certs/ca.key", expired))
    (team.directory / "tokens").mkdir(exist_ok=True)
    (team.directory / "tokens" / name).write_text(token + "\n")
    return token


def found_cluster(team):
    """Starts a cluster whose CA, tokens and certificates do not expire, and returns its worker's id."""
    # Members name a directory after the CA's hash, so its dates change before anybody joins.
    team.serve()
    wait_for((team.state / "login").exists, "the login")
    team.kill("coordinator")
    prolong(team, team.state / "certs/ca.crt")
    shutil.rmtree(team.state / "certs/coordinator")
    (team.state / "login").unlink()
    team.open()
    team.token = issue_token(team, "worker", "worker")
    issue_token(team, "expired", "worker", expired=True)
    team.ggctl("login", issue_token(team, "submit", "submit"), user="ada")
    worker = team.add_worker("box1")
    for certificate in team.directory.rglob("tls.crt"):
        prolong(team, certificate)
    return worker


def pause(team, job):
    team.ggctl("wait", job, "--for", "running")
    team.ggctl("pause", job, "--wait")
    status = team.status(job)
    assert status["state"] == "Paused" and status["checkpoints"][-1].get("uploaded"), status


def add_jobs(team):
    team.shell("done", "echo trained; echo weights >model.pt", "--wait", model__output="model.pt", user="ada")
    (team.project / "job.yaml").write_text(JOB)
    fields = ("data.train_samples=16000", "learning_rate.base=0.0001", "train.epochs=5")
    paths = ("model.output=/proc/self/cwd/model.safetensors", "checkpoint.folder=/proc/self/cwd/saved")
    sets = [f"--set={field}" for field in (*fields, *paths)]
    team.ggctl("submit", "-f", team.project / "job.yaml", "--name", "paused", "--upload-checkpoints", *sets, user="ada")
    pause(team, "paused")
    shutil.copy(ROOT / "tests/python/scripts/released.py", team.project)
    (team.project / "slow.py").write_text(SLOW_SCRIPT)
    team.submit("script", ["python", "slow.py", "result.json"], "--upload-checkpoints", user="ada")
    pause(team, "script")
    for file in team.project.iterdir():
        file.unlink()
    team.shell("waiting", "echo more >model.pt", "--workers", 2, model__output="model.pt", user="ada")


def add_what_0_4_0_added(team):
    team.ggctl("revoke", issue_token(team, "revoked", "submit"))
    team.shell("directory", "mkdir -p out/in; echo part >out/in/file", "--wait", model__output="out")
    team.environment["MADE_UP"] = "a secret for tests"
    team.shell("ddp", DDP_PROGRAM, "--secret", "MADE_UP", checkpoint__folder="saved", model__output="model.pt")
    pause(team, "ddp")


def pulled_save(team, job):
    with tempfile.TemporaryDirectory() as out:
        team.ggctl("checkpoint", "pull", job, "--out", f"{out}/", code=None)
        return [file.read_text() for file in Path(out).rglob("model")]


def add_what_0_6_0_added(team):
    """Adds a job with a skipped save, a loaded one, and an output that only its saves have."""
    for name in "saver.py", "spoiler.py":
        shutil.copy(ROOT / "tests/cluster/programs" / name, team.project)
    fields = {"checkpoint__folder": "saves", "checkpoint__save_wait_seconds": 1, "model__output": "out"}
    team.submit("history", ["python3", "spoiler.py"], "--ddp", **fields)
    for state in "good", "spoiled":
        wait_for(lambda state=state: pulled_save(team, "history") == [state], f"the {state} save", 120, 0.5)
        (team.directory / f"box1/kept-{state}").touch()
    team.await_log("history", "trains on")
    pause(team, "history")
    assert team.events("history", "SaveSkipped")


def add_what_0_7_0_added(team):
    """Adds a script with default settings that is paused within an epoch, and has saved a file."""
    shutil.copy(ROOT / "tests/python/scripts/released_files.py", team.project)
    team.submit("files", ["python", "released_files.py"], user="ada")
    team.await_log("files", "saved epoch 0")
    pause(team, "files")
    assert 1 < team.status("files")["checkpoints"][-1]["epoch"] < 2


def save_snapshot(team, file):
    team.ggctl("admin", "snapshot", "--out", file.name)
    file.with_name(f"{file.name}.gz{TEST_ONLY}").write_bytes(gzip.compress((team.directory / file.name).read_bytes()))


def record_bucket(team, release):
    """Records a model in a bucket, a snapshot that knows it, and a later checkpoint that only the bucket knows."""
    with Bucket(team) as bucket:
        team.kill("coordinator")
        team.coordinator_variables = bucket.variables
        team.serve(*BUCKET_FLAG)
        team.shell("in-bucket", "echo blocks >model.pt", "--wait", model__output="model.pt")
        program = "echo waits; until [ -e ~/go ]; do sleep 1; done" + DDP_PROGRAM
        team.shell("later", program, checkpoint__folder="saved")
        team.await_log("later", "waits")
        save_snapshot(team, release / "bucket-snapshot")
        (team.directory / "box2/go").touch()
        pause(team, "later")
        bucket.rclone("copy", bucket.remote(BUCKET_PREFIX), release / "objects")


def check_paths(name, content):
    for path in (ROOT, Path(sys.prefix), Path.home()):
        assert f"{path}/".encode() not in content, f"{name} names {path}"


def save(team, release):
    """Copies the files of a cluster whose coordinator has stopped."""
    (release / "store.sql").write_text(dump(team.state / "store.db"))
    for pattern in ("state/**/*", "tokens/*", "*/.config/**/*", "*/.local/state/**/*"):
        for file in filter(Path.is_file, team.directory.glob(pattern)):
            name = str(file.relative_to(team.directory))
            check_paths(name, file.read_bytes())
            if file.name == "store.db" or file.suffix == ".lock":
                continue
            name = name.replace(f"/worker@{holder_name()}/", "/worker@HOLDER/")
            name = name.replace(f"/name-of-{socket.gethostname()}", "/name-of-HOSTNAME")
            if re.search(r"\.key$|secret|^state/login$|^tokens/", name):
                name += TEST_ONLY
            (release / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(file, release / name)


def record(version):
    release = FIXTURES / version
    shutil.rmtree(release, ignore_errors=True)
    release.mkdir()
    with tempfile.TemporaryDirectory() as directory, TeamAtHome(Path(directory)) as team:
        team.environment["STEP_SECONDS"] = "1"
        worker = found_cluster(team)
        if version != "0.3.0":
            add_what_0_4_0_added(team)
        if version not in ("0.3.0", "0.4.0", "0.5.0"):
            add_what_0_6_0_added(team)
        if version not in ("0.3.0", "0.4.0", "0.5.0", "0.6.0"):
            add_what_0_7_0_added(team)
        add_jobs(team)
        jobs = [job["metadata"]["name"] for job in json.loads(team.ggctl("get", "jobs", "-o", "json"))["items"]]
        save_snapshot(team, release / "snapshot")
        team.kill("coordinator")
        team.kill("box1")
        save(team, release)

        # What the release itself makes of these files is what later ones must make of them.
        team.serve()
        described = {job: json.loads(team.ggctl("describe", "job", job, "-o", "json")) for job in jobs}
        recorded = {"address": team.grpc, "directory": directory, "worker": worker, "jobs": described}
        (release / "recorded.json").write_text(json.dumps(recorded) + "\n")
        team.ggctl("cancel", "waiting")
        team.add_worker("box2")
        team.ggctl("resume", "paused")
        team.ggctl("wait", "paused")
        team.ggctl("model", "pull", "paused", "--out", release / "resumed.safetensors")
        if version not in ("0.3.0", "0.4.0"):
            record_bucket(team, release)
    print(f"written: {release}")


if __name__ == "__main__":
    record(sys.argv[1])
