# SPDX-License-Identifier: Apache-2.0
"""A worker that comes late gets the results of the set-up, and a slow checkpoint costs no exchange."""

import json
import signal
import sys

import pytest
import torch
from fake_worker import Worker
from script_cluster import ROOT, Team, wait_for

COMMAND = [sys.executable, ROOT / "tests/python/scripts/slow_copy.py"]


@pytest.fixture
def team(tmp_path):
    with Team(tmp_path) as made:
        made.open()
        yield made


def start(team, workers, copy_seconds, **fields):
    for number in range(workers):
        team.add_worker(f"box{number}")
    team.submit("job", [*COMMAND, team.project, copy_seconds], "--workers", workers, **fields)


def test_a_worker_that_replaces_rank_0_gets_the_results_of_the_calls_before_the_loop(team):
    start(team, 2, 0)
    wait_for(lambda: team.status("job")["progress"]["step"] > 0, "a step", every=0.2)
    team.kill("box0")
    team.add_worker("spare")
    wait_for(lambda: team.events("job", "WorkerJoined"), "the spare to join", every=0.2)
    first, *others = (json.loads(path.read_text()) for path in team.project.glob("results-*"))
    assert others == [first, first]
    assert len(first[1]) == 2


def test_a_job_that_resumes_on_other_machines_agrees_on_the_same_value_and_gathers_again(team):
    start(team, 2, 0)
    wait_for(lambda: any(each.get("uploaded") for each in team.status("job")["checkpoints"]), "an upload", every=0.3)
    paths = list(team.project.glob("results-*"))
    agreed, gathered, _ = json.loads(paths[0].read_text())
    for path in paths:
        path.unlink()
    for name in "box0", "box1":
        team.kill(name)
    wait_for(lambda: team.status("job")["state"] == "Pending", "the loss of both", every=0.3)
    for name in "box2", "box3":
        team.add_worker(name)
    wait_for(lambda: len(team.events("job", "Running")) == 2, "the resume", every=0.3)
    first, second = (json.loads(path.read_text()) for path in team.project.glob("results-*"))
    assert first == second
    assert first[0] == agreed
    assert not set(first[1]) & set(gathered)


@pytest.mark.filterwarnings("ignore::gossipgrad.ScriptWarning")  # The stand-in answers no gather.
def test_a_late_worker_refuses_a_large_value_that_differs():
    def agree(worker, value):
        model = torch.nn.Linear(1, 1)
        with worker:
            job = worker.join(model, torch.optim.SGD(model.parameters()))
            job.agree(value)
            list(job.steps(1))
        return worker.plan["set_up_results"]

    results = agree(Worker(), torch.zeros(100_000))
    assert len(results) < 100
    with pytest.raises(RuntimeError, match=r"job\.agree\(\) before the loop .* 256 KiB"):
        agree(Worker(joins=True, set_up_results=results), torch.ones(100_000))


def test_nobody_skips_an_exchange_while_rank_0_copies_its_state(team):
    start(team, 4, 6, exchange__adaptive_deadline="false")
    (checkpoint, *_) = wait_for(lambda: team.status("job")["checkpoints"], "a checkpoint", every=0.3)
    wait_for(lambda: team.status("job")["progress"]["step"] > checkpoint["step"] + 20, "more steps", every=0.3)
    assert [worker["skipped_exchanges"] for worker in team.status("job")["workers"]] == [0] * 4


def test_a_worker_that_was_frozen_at_the_end_of_a_round_continues(team):
    for name in "box0", "box1":
        team.add_worker(name)
    script = ROOT / "tests/python/scripts/frozen_at_round_end.py"
    team.submit("job", [sys.executable, script, team.project], "--workers", 2)
    wait_for((team.project / "waiting").exists, "the end of the first round")
    team.process_of["box1"].send_signal(signal.SIGSTOP)
    (team.project / "go").touch()
    wait_for(lambda: team.events("job", "WorkerLost"), "the loss", every=0.3)
    lost_at = team.status("job")["progress"]["step"]
    wait_for(lambda: team.status("job")["progress"]["step"] > lost_at + 10, "the next round", every=0.3)
    team.process_of["box1"].send_signal(signal.SIGCONT)
    wait_for(lambda: team.events("job", "WorkerJoined"), "its return", every=0.3)
    (team.project / "stop").touch()
    team.ggctl("wait", "job", "--timeout=2m")
    assert "VersionError" not in team.ggctl("logs", "job")
    assert team.status("job")["reason"] == "finished on 2 workers"
