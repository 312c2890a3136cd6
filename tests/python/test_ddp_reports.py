# SPDX-License-Identifier: Apache-2.0
"""What a DDP program tells the worker of its job. test_trainer_resume.py has a Trainer's reports."""

import os
import signal
import subprocess
import sys

import pytest
from ddp_ranks import run_ranks
from trainer_records import SCRIPTS, Records

PROGRAM = [sys.executable, SCRIPTS / "small_programs.py"]
long = pytest.mark.long


def ops(requests):
    return [each["op"] for each in requests]


@pytest.mark.parametrize(
    ("programs", "mode"), [("alone ddp", "auto"), ("unwrapped", "auto"), pytest.param("ddp", "off", marks=long)]
)
def test_each_step_in_the_jobs_world_is_reported(tmp_path, programs, mode):
    for requests in run_ranks([*PROGRAM, *programs.split()], [tmp_path] * 2, hello={}, GOSSIPGRAD_DDP=mode):
        assert ops(requests) == ["start"] + ["next"] * 6
        assert {each["bits"] for each in requests[1:]} == {32}


def test_one_rank_has_no_bits(tmp_path):
    (requests,) = run_ranks([*PROGRAM, "alone"], [tmp_path], hello={})
    assert ops(requests) == ["start"] + ["next"] * 6
    assert "bits" not in requests[1]


def test_a_worker_of_another_protocol_is_told_to_fail_the_job(tmp_path):
    ((error, *_),) = run_ranks([*PROGRAM, "alone"], [tmp_path], hello={"version": 3})
    assert error["op"] == "error"
    assert "speaks version 3" in error["message"]


def test_the_empty_step_of_a_distributed_load_does_not_count(tmp_path):
    for start, *steps in run_ranks([*PROGRAM, "resumed_fsdp"], [tmp_path] * 2, hello={}):
        assert start == {"op": "start", "loaded": True, "first_step": 40}
        assert ops(steps) == ["next"] * 6


@long
@pytest.mark.parametrize(("program", "loaded"), [("ddp", [False, None]), ("loads_weights_on_rank_0", [None, None])])
@pytest.mark.plain
def test_only_a_rank_that_is_sure_says_that_nothing_was_loaded(tmp_path, program, loaded):
    machines = run_ranks([*PROGRAM, program], [tmp_path] * 2, hello={})
    assert [requests[0].get("loaded") for requests in machines] == loaded


@pytest.mark.parametrize(
    ("program", "host", "remedy"),
    [
        ("all_are_rank_0", "127.0.0.1", "several of them are rank 0"),
        ("world_of_one", "127.0.0.1", "only 1 of the 2"),
        ("ddp", "never-contacted.invalid", "looks for rank 0 at 127.0.0.1"),
        ("trainer", "127.0.0.1", "use_cpu=True"),
    ],
)
def test_a_process_outside_the_jobs_world_fails_the_job(tmp_path, program, host, remedy):
    command = Records(tmp_path).command(use_cpu=False) if program == "trainer" else [*PROGRAM, program]
    _, (error,) = run_ranks(command, [tmp_path] * 2, code=1, hello={}, host=host)
    assert error["op"] == "error"
    assert remedy in error["message"]


def test_processes_may_train_separately_on_request(tmp_path):
    for requests in run_ranks([*PROGRAM, "world_of_one"], [tmp_path] * 2, hello={}, GOSSIPGRAD_INDEPENDENT=1):
        assert ops(requests) == ["start"] + ["next"] * 6


@pytest.mark.parametrize(
    ("module", "method"),
    [
        ("accelerate", "Accelerator.prepare_optimizer"),
        pytest.param("transformers", "Trainer.train", marks=long),
        pytest.param("lightning", "Trainer.fit", marks=long),
        pytest.param("pytorch_lightning", "Trainer.fit", marks=long),
    ],
)
def test_a_framework_is_hooked_if_it_is_the_first_to_import_torch(tmp_path, module, method):
    run_ranks([sys.executable, "-c", f"import {module}; {module}.{method}.__wrapped__"], [tmp_path], hello={})


def test_a_program_without_torch_prints_its_stack_and_continues():
    number = signal.SIGRTMIN + 3
    program = f"import signal, sys\nsys.stderr = None\ndef stalled(): signal.raise_signal({number})\nstalled()"
    environment = os.environ | {"GOSSIPGRAD_STACK_SIGNAL": str(number)}
    done = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0
    assert "in stalled" in done.stderr
