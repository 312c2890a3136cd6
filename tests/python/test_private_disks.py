# SPDX-License-Identifier: Apache-2.0
"""Scripts on a cluster that nobody watches. tests/cluster/test_unattended.py has the cases that need no torch."""

import os
import re
import shutil
import sys

import pytest
import torch
from safetensors.torch import load_file
from script_cluster import ROOT, Team

SCRIPT = [sys.executable, "unattended.py"]
FAILED = 8  # ggctl's exit code.


@pytest.fixture
def team(tmp_path):
    with Team(tmp_path) as made:
        made.open("--files-gib", 0.002)
        shutil.copy(ROOT / "tests/python/scripts/unattended.py", made.project)
        made.add_worker("box1")
        made.add_worker("box2")
        yield made


def test_an_exception_fails_the_job_only_if_all_workers_have_it(team, tmp_path):
    team.environment["KEY"] = "made-up-value"
    flags = ("--workers", 2, "--wait", "--secret", "KEY")
    team.submit("one", [*SCRIPT, "--fails-on", "box1"], *flags, model__output="out")
    (event,) = team.events("one", "WorkerFailed")
    assert re.search(r"cannot read record \d+ with \*\*\*", event)
    team.ggctl("model", "pull", "one")
    assert sorted(os.listdir(tmp_path / "out")) == ["config.json", "final.safetensors"]
    command = [*SCRIPT, "--fails-on", "box1,box2"]
    assert "cannot read" in team.submit("all", command, *flags, "--upload-checkpoints", code=FAILED)
    assert team.status("all")["restarts"] == 0
    team.await_log("all", "Traceback")


def submit_keeps_best(team, slow, *flags):
    """Returns the best model's bias and the machine that has saved it, once the next epoch has ended."""
    shutil.copy(ROOT / "tests/python/scripts/keeps_best.py", team.project)
    slow.touch()
    team.submit("job", [sys.executable, "keeps_best.py", slow], "--workers", 2, *flags, model__output="out")
    bias = team.await_log("job", r"the best bias is (\S+)")[1]
    (writer,) = (name for name in ("box1", "box2") if "the best bias" in team.log_of(name).read_text())
    team.await_log("job", "epoch 1 ends")
    return float(bias), writer


def test_the_best_model_outlives_its_writer(team, tmp_path):
    (team.project / "out").mkdir()
    (team.project / "out/best.pt").write_text("pulled from an earlier job")
    bias, writer = submit_keeps_best(team, tmp_path / "slow")
    team.kill(writer)
    (tmp_path / "slow").unlink()
    team.ggctl("wait", "job")
    team.ggctl("model", "pull", "job")
    assert load_file(tmp_path / "out/final.safetensors")["bias"].item() == bias
    assert torch.load(tmp_path / "out/best.pt")["bias"].item() == bias
    assert (tmp_path / "out/latest").read_bytes() == (tmp_path / "out/best.pt").read_bytes()
    assert os.listdir(tmp_path / "out/job-files") == ["earlier-writer-1"]
    # The successor has replaced this one.
    assert os.listdir(tmp_path / "out/job-files/earlier-writer-1/out") == ["last.pt"]
    assert team.events("job", "ScriptWarning") == []


@pytest.mark.parametrize("replaces_machines", [True, pytest.param(False, marks=pytest.mark.long)])
def test_a_paused_job_resumes_with_its_files_by_default(team, tmp_path, replaces_machines):
    bias, _ = submit_keeps_best(team, tmp_path / "slow")
    team.ggctl("pause", "job", "--wait")
    if replaces_machines:
        for old, new in (("box1", "box3"), ("box2", "box4")):
            team.kill(old)
            team.add_worker(new)
    (tmp_path / "slow").unlink()
    team.ggctl("resume", "job")
    team.ggctl("wait", "job")
    team.ggctl("model", "pull", "job")
    assert team.ggctl("logs", "job").count("the best bias is") == 1
    assert load_file(tmp_path / "out/final.safetensors")["bias"].item() == bias
    assert torch.load(tmp_path / "out/best.pt")["bias"].item() == bias
    assert team.events("job", "ScriptWarning") == []


@pytest.mark.long
def test_the_only_workers_script_restarts_after_a_hang(team):
    shutil.copy(ROOT / "tests/python/scripts/hangs_once.py", team.project)
    team.kill("box2")
    flags = ("--workers", 1, "--upload-checkpoints", "--wait")
    team.submit("job", [sys.executable, "hangs_once.py"], *flags, script__step_timeout_seconds=20)
    (restart,) = team.status("job")["last_restarts"]
    assert restart["cause"] == "program" and "has not finished a step" in restart["reason"]


def test_a_job_fails_at_its_start_if_its_model_will_not_fit(team, tmp_path):
    command = [*SCRIPT, "--width", 1024, "--steps", 1000, "--slow-while", tmp_path]
    assert re.search(r"will take 4\.\d MiB, but .* room for", team.submit("job", command, "--wait", code=FAILED))


@pytest.mark.long
@pytest.mark.parametrize("workers", [1, 2])
def test_a_ddp_program_resumes_from_a_whole_checkpoint(team, tmp_path, workers):
    slow = tmp_path / "slow"
    stall = tmp_path / "stall"
    slow.touch()
    command = [*SCRIPT, "--steps", 1000, "--slow-while", slow, "--stalls-if", stall]
    team.submit("job", command, "--ddp", "--workers", workers, checkpoint__folder="saved")
    team.await_log("job", "resumes at")
    team.ggctl("pause", "job", "--wait")
    team.ggctl("resume", "job")
    team.await_log("job", r"resumes at \[\d")
    stall.touch()
    stalled = int(team.await_log("job", r"stalled in (\d+)")[1])
    team.kill("box1")
    team.kill("box2")
    stall.unlink()
    slow.unlink()
    names = [team.add_worker(name) for name in ("box3", "box4")[:workers]]
    team.ggctl("wait", "job")
    for name in names:
        resumed = re.search(r"resumes at \[(\d+), \1]", team.ggctl("logs", "job", "--worker", name))
        assert int(resumed[1]) < stalled
    team.ggctl("restart", "job", "--wait")
    team.await_log("job", r"resumes at \[(\d+), \1]")
