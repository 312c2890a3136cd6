# SPDX-License-Identifier: Apache-2.0
"""Jobs on GPUs. test_device.py, test_other_device.py and test_signs.py have further ones."""

import json
import sys

import pytest
import test_coded_jobs
import test_frameworks
import test_signs
from script_cluster import ROOT
from test_cluster import local_run
from test_frameworks import notes, script
from test_other_device import SCRIPT

gpu = pytest.mark.gpu
long = pytest.mark.long


@gpu(2)
def test_coded_all_reduce(tmp_path):
    check = test_coded_jobs.test_all_workers_get_one_gradient_without_bias_and_correct_for_its_noise
    check(tmp_path, workers=2, encoding="coded4", errors=(0.05, 0.2))


@long
@gpu(4)
@pytest.mark.parametrize("framework", test_frameworks.FRAMEWORKS)
def test_an_adapter_with_two_gpus_for_each_worker(tmp_path, framework):
    test_frameworks.test_each_sample_evaluation_and_save_comes_once(tmp_path, framework, processes=2)


@gpu(2)
@pytest.mark.parametrize(
    "arguments",
    [
        ("transformers", "--set", '{"bf16": true}'),
        pytest.param(("accelerate", "--first", "query"), marks=long),
        pytest.param(("lightning", "--first", "query"), marks=long),
    ],
    ids=lambda arguments: arguments[0],
)
def test_each_worker_takes_its_own_gpu_after_a_query_of_cuda(tmp_path, arguments):
    status, _ = local_run(2, script(tmp_path, *arguments, "--epochs", 1))
    assert status["warnings"] == []
    assert {device for (device,) in notes(tmp_path, "device")} == {"cuda:0", "cuda:1"}


@long
@gpu(2)
@pytest.mark.parametrize("framework", ["transformers", "accelerate"])
def test_workers_whose_models_are_all_on_the_first_gpu_are_refused(tmp_path, framework):
    assert "pass --processes" in local_run(2, script(tmp_path, framework, "--first", "move"), code=8)[1]


@gpu(2)
@pytest.mark.parametrize(
    "algorithm", ["allreduce", pytest.param("gossip-grad", marks=long), pytest.param("sign-mean", marks=long)]
)
def test_earlier_trainings_leave_nothing_on_the_gpu_and_nothing_pinned(tmp_path, algorithm):
    local_run(2, [*SCRIPT, tmp_path, "folds"], exchange__algorithm=algorithm)
    results = [json.loads(path.read_text()) for path in tmp_path.glob("result-*")]
    assert results == [{"added_models": 0, "registered_bytes": 0}] * 2


@gpu(4)
@pytest.mark.parametrize(
    ("kinds", "dtype", "fields"),
    [
        ("offloaded", "bfloat16", {"exchange__encoding": "int8"}),
        pytest.param("offloaded", "bfloat16", {"exchange__algorithm": "sign-mean"}, marks=long),
        pytest.param("offloaded", "bfloat16", {"exchange__algorithm": "local-sgd"}, marks=long),
        pytest.param("fsdp,ddp", "float32", {}, marks=long),
    ],
)
def test_groups_train_over_nccl(tmp_path, kinds, dtype, fields):
    command = [sys.executable, ROOT / "tests/python/scripts/group.py", tmp_path, kinds, dtype, 2, 33]
    local_run(2, command, script__processes=2, checkpoint__folder=tmp_path / "saved", **fields)
    (_, first_loss), (_, last_loss) = notes(tmp_path, "evaluated")
    assert last_loss < 0.8 * first_loss
    assert notes(tmp_path, "final") == notes(tmp_path, "final")[:1] * 4


@long
@gpu(2, mock_only=True)
def test_no_step_of_sign_mean_waits_for_the_compiler(tmp_path):
    command = test_signs.command(tmp_path / "out", "--fused", "--slow-compiler", "--steps", 8, "--rounds", 2)
    local_run(2, command, exchange__algorithm="sign-mean", **test_signs.LOCK_STEP)
    rounds = test_signs.results_in(tmp_path / "out", workers=2)["rounds"]
    assert rounds[-1]["loss"] < rounds[0]["loss"]
