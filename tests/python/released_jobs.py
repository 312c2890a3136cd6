# SPDX-License-Identifier: Apache-2.0
"""Defines the jobs whose checkpoints are in `releases`. tests/record-release runs this file to record them."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from conftest import start_fork_server
from script_cluster import BIN, ROOT
from test_cluster import local_run
from test_frameworks import notes, script

RELEASES = ROOT / "tests/python/releases"
SCRIPT = [sys.executable, ROOT / "tests/python/scripts/released.py"]
BY_STEPS = {"eval_strategy": "steps", "eval_steps": 4, "save_strategy": "steps", "save_steps": 8, "max_steps": 40}
ADAPTED = {
    "transformers": ["--set", json.dumps(BY_STEPS)],
    "lightning": ["--set", json.dumps({"max_steps": 44, "val_check_interval": 40})],
    "accelerate": ["--epochs", 8],
}
# A job's name is its program, and then its algorithm if it has two workers.
JOBS = [*ADAPTED, "script+sign-mean", "accelerate+sign-mean"]


def run_job(name, out, **fields):
    """Runs a job to its end, and returns how much it has trained and its final values."""
    program, _, algorithm = name.partition("+")
    if algorithm:
        fields |= {"exchange__algorithm": algorithm, "exchange__adaptive_deadline": "false"}
    out.mkdir(exist_ok=True)
    command = script(out, program, "--no-lessons", *ADAPTED[program]) if program in ADAPTED else [*SCRIPT, "result"]
    result, _ = local_run(2 if algorithm else 1, command, script__directory=out, **fields)
    assert result["warnings"] == []
    if program in ADAPTED:
        return {"batches": len(notes(out, "read")), "final": notes(out, "final")[0]}
    written = json.loads((out / "result").read_text())
    return {"epochs": written["epochs"], "final": written["values"]}


def run_ddp(*arguments):
    """Runs scripts/released_ddp.py on two ranks under a compressing ggrun, and returns what it printed."""
    flags = ["--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0", "--local-addr=127.0.0.1", "--nproc-per-node=2"]
    command = [BIN / "ggrun", *flags, ROOT / "tests/python/scripts/released_ddp.py", *arguments]
    environment = dict(os.environ, GOSSIPGRAD_DDP="compress", GLOO_SOCKET_IFNAME="lo")
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr


def record_checkpoint(name, out, destination):
    """Keeps a checkpoint from the first third of the job, when it is still far from its result."""
    run_job(name, out, checkpoint__folder=out / "saved", checkpoint__keep=100)
    checkpoints = sorted(out.glob("saved/*/checkpoint-*"))
    early = checkpoints[(len(checkpoints) - 1) // 3]
    shutil.copytree(early, destination / early.name)


def record(release, scratch):
    shutil.rmtree(release, ignore_errors=True)
    record_checkpoint("script", scratch / "script", release)
    for name in JOBS:
        record_checkpoint(name, scratch / name, release / name)
        rest = run_job(name, scratch / f"{name}-rest", checkpoint__resume_from=release / name)
        (release / name / "rest.json").write_text(json.dumps(rest) + "\n")
    (release / "ggrun").mkdir()
    os.environ["TEST_PLAIN"] = "1"  # The ggrun of 0.3.0 does not compress in a forked process.
    said = run_ddp("save", release / "ggrun")
    assert "gossipgrad: compressing" in said and "returning to DDP" not in said, said
    print(f"written: {release}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory, start_fork_server(f"{directory}/socket"):
        os.environ["TEST_FORK_SERVERS"] = f"{directory}/socket"
        record(RELEASES / sys.argv[1], Path(directory))
