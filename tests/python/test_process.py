# SPDX-License-Identifier: Apache-2.0
"""How a script's process starts and ends."""

import os
import pickle
import subprocess
import sys
import traceback
from pathlib import Path

import pytest
import torch
from fake_worker import TIMEOUT_SECONDS, Worker

import gossipgrad

ENVIRONMENT = {**os.environ, "PYTHONPATH": str(Path(gossipgrad.__file__).parents[1]), "OMP_NUM_THREADS": "1"}
SCRIPT = """import os, sys, torch, gossipgrad
descriptor = int(os.environ["GOSSIPGRAD_FD"])
def collate(batch):
    assert "socket" not in os.path.realpath(f"/proc/self/fd/{descriptor}") or os.fstat(descriptor).st_ino != inode
    return batch
inode = os.fstat(descriptor).st_ino
model = torch.nn.Linear(1, 1)
job = gossipgrad.join(model, torch.optim.SGD(model.parameters(), 0.1))
assert "GOSSIPGRAD_FD" not in os.environ and not os.get_inheritable(descriptor)
for batch in job.loader(range(4), num_workers=1, collate_fn=collate, multiprocessing_context="fork"):
    exec(sys.argv[1])
print("saved")
"""


def run(tmp_path, body, **options):
    (tmp_path / "train.py").write_text(SCRIPT)
    with Worker(**options) as worker:
        descriptor = worker.script_socket.fileno()
        # It returns only when the DataLoader's process has closed the pipes too.
        result = subprocess.run(
            [sys.executable, "-W", "ignore", tmp_path / "train.py", body],
            env={**ENVIRONMENT, "GOSSIPGRAD_FD": str(descriptor)},
            pass_fds=[descriptor],
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
        )
    return result, [request["message"] for request in worker.ops("error")]


def test_a_script_need_not_call_finish(tmp_path):
    result, errors = run(tmp_path, "pass")
    assert (result.returncode, result.stdout, result.stderr, errors) == (0, "saved\n", "", [])


def test_an_exception_is_reported_and_printed(tmp_path):
    result, errors = run(tmp_path, "torch.nn.functional.dropout(torch.ones(1), 2)")
    assert result.returncode == 1 and "Traceback" in result.stderr
    assert errors == ["ValueError: dropout probability has to be between 0 and 1, but got 2 (<string>:1)"]


def test_an_early_exit_is_reported(tmp_path):
    _, errors = run(tmp_path, "job.step == 1 and sys.exit(0)")
    assert errors == ["the script exited in step 1 of 4; to stop early, leave the loop and call job.finish()"]


def test_stop_ends_the_script_quietly_even_inside_backward(tmp_path):
    on = {"update": lambda worker: worker.stop("paused")}
    result, _ = run(tmp_path, "model.bias.sum().backward()", sync="gradients", on=on)
    assert (result.returncode, result.stdout) == (1, "")
    assert result.stderr == "gossipgrad: the job is over on this worker: paused\n"


def test_a_vanished_worker_ends_the_script_at_every_request():
    model = torch.nn.Linear(1, 1)
    with Worker(on={1: Worker.vanish}) as worker:
        job = worker.join(model, torch.optim.SGD(model.parameters(), 0.1))
        for request in (lambda: list(job.steps(3)), job.finish):
            with pytest.raises(SystemExit, match="gg-worker has gone"):
                request()


def test_another_version_is_refused():
    with Worker(version=3) as worker, pytest.raises(gossipgrad.VersionError, match="version 3"):
        worker.join(None, None)


def test_import_without_torch_says_how_to_get_it():
    command = [sys.executable, "-S", "-c", "import gossipgrad"]
    result = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    assert "pip install torch" in result.stderr.splitlines()[-1]


def test_the_kinds_of_errors_and_warnings_are_public_and_caught_by_their_bases():
    for name in ("UsageError", "LaunchError", "VersionError", "JobError", "StateError"):
        error = pickle.loads(pickle.dumps(getattr(gossipgrad, name)("why")))
        assert isinstance(error, gossipgrad.Error) and isinstance(error, RuntimeError)
        assert traceback.format_exception_only(error) == [f"gossipgrad.{name}: why\n"]
    model = torch.nn.Linear(1, 1)
    with Worker(size=2) as worker, pytest.warns(UserWarning, match="^gossipgrad: job.gather") as caught:
        job = worker.join(model, torch.optim.SGD(model.parameters(), 0.1))
        job.gather(1)
        with pytest.raises(gossipgrad.StateError, match="without pickle"):
            job.gather(object())
    assert [(warning.category, warning.filename) for warning in caught] == [(gossipgrad.ScriptWarning, __file__)]
