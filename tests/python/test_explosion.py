# SPDX-License-Identifier: Apache-2.0
"""Weights that have exploded count as diverged, although they are finite."""

import sys
from pathlib import Path

import pytest
import torch
from fake_worker import Worker
from test_cluster import local_run

SCRIPT = [sys.executable, str(Path(__file__).with_name("scripts") / "exploding.py")]
LOWEST = torch.finfo(torch.float32).min
FAILED = 8  # ggctl's exit code


@pytest.mark.parametrize(
    ("start", "end", "answer"),
    [
        ([0.3, -0.3], [2e18, -1], b"1 2e+18 in bias"),
        ([0, 0], [-2e18, -3e18], b"1 2e+18 in bias"),
        ([0.3, LOWEST], [2e18, LOWEST], b"1 2e+18 in bias"),
        ([1e10, 0], [2e18, 0], b"1 2e+18 in bias"),
        ([0.3, LOWEST], [0.5, LOWEST], b"1"),
        ([LOWEST, LOWEST], [LOWEST, LOWEST], b"1"),
        ([0.3, 0.3], [0.5, LOWEST], b"1"),
        ([0, 0], [5e8, -5e8], b"1"),
        ([1e8, 0], [1e10, 0], b"1"),
    ],
)
def test_the_script_names_a_weight_that_has_exploded(start, end, answer):
    model, answers = torch.nn.Linear(2, 2), []
    model.bias.data.copy_(torch.tensor(start))
    with Worker(on={1: lambda worker: answers.append(worker.get_state("finite"))}) as worker:
        for _ in worker.join(model, torch.optim.SGD(model.parameters())).steps(2):
            model.bias.data.copy_(torch.tensor(end))
    assert answers == [answer]


@pytest.mark.parametrize(("workers", "case"), [(1, "rate"), (2, "rate"), (1, "early stop")])
def test_a_job_whose_weights_have_exploded_fails(workers, case):
    _, said = local_run(workers, [*SCRIPT, case], FAILED)
    assert "the weights have exploded, to " in said


def test_a_job_with_masks_succeeds_and_resumes(tmp_path):
    local_run(1, [*SCRIPT, "none"], checkpoint__folder=tmp_path, checkpoint__every_steps=20)
    local_run(1, [*SCRIPT, "none"], checkpoint__resume_from=min(tmp_path.glob("*/checkpoint-*")))


def test_a_worker_whose_weights_have_exploded_gets_another_model(tmp_path):
    local_run(2, [*SCRIPT, "one worker", tmp_path / "exploded"], exchange__tune="none")
    assert (tmp_path / "exploded").exists()
