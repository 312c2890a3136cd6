# SPDX-License-Identifier: Apache-2.0
"""Scripts on real daemons live as they would alone: behind launchers, and through Ctrl-C and SIGTERM."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from test_launch import SECONDS, TORCHRUN, machine, no_launcher  # noqa: F401 (fixtures)

from gossipgrad._launch.programs import program

# ruff: noqa: F811 (fixtures)

# Counts its steps in the model. From step 5 on, it pauses in each step until a signal has come.
SCRIPT = """
import os, pathlib, signal, sys, time
import torch
import gossipgrad

def note(name, text=""):
    pathlib.Path(f"new-{os.getpid()}").write_text(str(text))
    os.rename(f"new-{os.getpid()}", f"{name}-{job.rank}")

def handler(*_):
    caught.append(1)
    if "exits" in sys.argv:
        note("handled", len(caught))
        sys.exit(0)

caught = []
model = torch.nn.Linear(1, 1, bias=False)
model.weight.data.zero_()
job = gossipgrad.join(model, torch.optim.SGD(model.parameters(), lr=1))
if "exits" in sys.argv or "breaks" in sys.argv:
    signal.signal(signal.SIGTERM, handler)
try:
    for step, _ in enumerate(job.loader(range(8 if "short" in sys.argv else 4000), num_workers=1)):
        if step == 0:
            note("first", job.step)
        if "debugs" in sys.argv:
            breakpoint()
        if step == 5:
            note("training", os.getpid())
        if step >= 5 and "short" not in sys.argv:
            time.sleep(600 if "evaluates" in sys.argv else 0.2)
        while "breaks" in sys.argv and step == 5 and not caught:
            time.sleep(0.01)
        model.weight.data += 1
        if "breaks" in sys.argv and caught:
            break
except KeyboardInterrupt:
    time.sleep(4)  # longer than a stopped job's script gets
    note("handled", 1)
job.finish()
job.log(loss=0)
note("done", model.weight.item())
"""
CALL = "import subprocess, sys; sys.exit(subprocess.call(sys.argv[1:]))"
TWICE = "import subprocess, sys; [p.wait() for p in [subprocess.Popen(sys.argv[1:]) for _ in range(2)]]"
LAUNCHER = [sys.executable, "-c", CALL]
SANDBOX = ["unshare", "--map-root-user", "--net"]
TRAIN = [sys.executable, "train.py"]
pytestmark = pytest.mark.plain  # The tree of processes is the subject.
long = pytest.mark.long
KEEP = "checkpoint.folder=kept"


@pytest.fixture(autouse=True)
def script(machine):
    (machine.directory / "train.py").write_text(SCRIPT)


def local_run(machine, command, *settings, workers=1):
    if "unshare" in command and subprocess.run([*SANDBOX, "true"], check=False).returncode != 0:
        pytest.skip("this user may not create namespaces")
    sets = [word for setting in settings for word in ("--set", setting)]
    return machine.start(program("ggctl"), "local", "run", f"--workers={workers}", *sets, "--", *command)


def noted(machine, name):
    return [float(path.read_text()) for path in sorted(machine.directory.glob(f"{name}-*"))]


def checkpointed_steps(machine):
    manifests = machine.directory.glob("kept/*/*/*.json")
    return [json.loads(path.read_text())["manifest"]["state"]["step"] for path in manifests]


def named(machine, name):
    return [pid for pid in machine.processes() if Path(f"/proc/{pid}/comm").read_text().strip() == name]


@pytest.mark.parametrize("front", [[sys.executable, "-c", TWICE], SANDBOX], ids=["two behind a launcher", "sandbox"])
def test_one_script_reaches_its_worker(front, machine):
    log = machine.ends(local_run(machine, [*front, *TRAIN, "short"]))
    assert noted(machine, "done") == [8]
    assert ("another process has already joined" in log) == (front is not SANDBOX)


def test_a_script_that_cannot_reach_its_worker_says_why(machine):
    log = machine.ends(local_run(machine, [*SANDBOX, *LAUNCHER, *TRAIN]), well=False)
    assert "must pass that descriptor on, or stay in the worker's network namespace" in log


@pytest.mark.parametrize("command", [[*TRAIN, "debugs"], [sys.executable, "-c", "input()"]])
def test_the_job_says_why_there_is_no_input(command, machine):
    log = machine.ends(local_run(machine, command), well=False)
    assert "has no standard input" in next(line for line in log.splitlines() if line.startswith("error:"))


def test_ctrl_c_interrupts_a_long_step_behind_a_launcher(machine):
    run = local_run(machine, [*LAUNCHER, *TRAIN, "evaluates"])
    machine.training(0)
    run.send_signal(signal.SIGINT)
    assert run.wait(SECONDS) == 130
    assert (noted(machine, "handled"), noted(machine, "done")) == ([1], [5])
    machine.assert_nothing_is_left()


def test_ctrl_c_writes_a_checkpoint_that_resumes_under_another_name(machine):
    run = local_run(machine, TRAIN, KEEP, workers=2)
    machine.training(0)
    machine.training(1)
    run.send_signal(signal.SIGINT)
    assert run.wait(SECONDS) == 130
    assert noted(machine, "handled") == [1, 1]
    steps = checkpointed_steps(machine)
    assert len(steps) == 2 and min(steps) >= 5

    (checkpoint,) = machine.directory.glob("kept/*/*")
    checkpoint.rename(machine.directory / "best")
    for path in machine.directory.glob("training-*"):
        path.unlink()
    run = local_run(machine, TRAIN, "checkpoint.resume_from=best", workers=2)
    machine.training(0)
    assert min(steps) <= noted(machine, "first")[0] <= max(steps)
    run.terminate()
    assert run.wait(SECONDS) == 130


@pytest.mark.parametrize(
    ("number", "word"),
    [(signal.SIGINT, ""), *(pytest.param(signal.SIGTERM, word, marks=long) for word in ("", "exits"))],
)
def test_a_signal_to_torchrun_writes_the_checkpoint(number, word, machine):
    torchrun = machine.torchrun(2, word, GOSSIPGRAD_SET=KEEP)
    machine.training(0)
    machine.training(1)
    torchrun.send_signal(number)
    log = machine.ends(torchrun, well=False)
    steps = checkpointed_steps(machine)
    assert len(steps) == 2 and min(steps) >= 5, log
    assert noted(machine, "handled") == ([1, 1] if word or number == signal.SIGINT else []), log
    machine.assert_nothing_is_left()


@pytest.mark.parametrize(
    "command",
    [
        [*LAUNCHER, *TRAIN, "breaks"],
        [*TORCHRUN, "--standalone", "train.py", "exits"],
        pytest.param([*SANDBOX, *TRAIN], marks=long),
    ],
    ids=["launcher", "torchrun", "sandbox"],
)
def test_sigterm_to_every_process_of_a_worker_writes_the_checkpoint(command, machine):
    run = local_run(machine, command, KEEP)
    machine.training(0)
    spared = [run.pid, *named(machine, "gg-coordinator")]
    loader, *others = sorted(set(machine.processes()) - set(spared), reverse=True)
    os.kill(loader, signal.SIGTERM)
    time.sleep(0.1)  # The script hears of that death before its own signal.
    for pid in others:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    log = machine.ends(run, well=False)
    (step,) = checkpointed_steps(machine)
    assert step >= 6, log
    assert noted(machine, "handled") == ([1] if "exits" in command else []), log
    assert noted(machine, "done") == ([6] if "breaks" in command else []), log
    machine.assert_nothing_is_left()


def test_sigterm_to_the_worker_alone_reaches_the_handler_of_the_script(machine):
    run = local_run(machine, [*TRAIN, "exits"], KEEP)
    machine.training(0)
    os.kill(*named(machine, "gg-worker"), signal.SIGTERM)
    machine.ends(run, well=False)
    assert (len(checkpointed_steps(machine)), noted(machine, "handled")) == (1, [1])


def test_sigterm_to_the_script_alone_ends_it(machine):
    run = local_run(machine, [*TRAIN, "evaluates"])
    os.kill(machine.training(0), signal.SIGTERM)
    assert "killed by signal 15" in machine.ends(run, well=False)
