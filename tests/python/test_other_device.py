# SPDX-License-Identifier: Apache-2.0
"""Adapters and groups on GPUs (scripts/on_other_device.py), and a worker's choice of GPUs."""

import json
import sys

import pytest
import torch
from fake_worker import Worker
from script_cluster import ROOT, ScriptCluster, wait_for
from test_cluster import local_run

import gossipgrad
from gossipgrad._base import device

SCRIPT = [sys.executable, ROOT / "tests/python/scripts/on_other_device.py"]


@pytest.mark.parametrize(
    ("way", "fields"),
    [
        pytest.param("group", {"script__processes": 2}, marks=pytest.mark.gpu(4)),
        pytest.param("accelerate", {"exchange__algorithm": "allreduce"}, marks=pytest.mark.gpu(2, mock_only=True)),
        pytest.param("transformers", {}, marks=[pytest.mark.gpu(2), pytest.mark.long]),
        pytest.param("lightning", {}, marks=[pytest.mark.gpu(2), pytest.mark.long]),
    ],
)
def test_no_tensor_leaves_the_device_and_none_is_uploaded_twice(tmp_path, way, fields):
    assert local_run(2, [*SCRIPT, tmp_path, way], **fields)[0]["warnings"] == []
    results = [json.loads(path.read_text()) for path in tmp_path.glob("result-*")]
    assert len({result["loss"] for result in results}) == 1 and results[0]["loss"] < 0.02
    assert way != "accelerate" or 1 <= results[0]["uploads"] < 1.5


@pytest.mark.gpu(1)
@pytest.mark.plain  # The script signals its parent.
def test_lightning_leaves_a_checkpoint_before_it_moves_the_model(tmp_path):
    with ScriptCluster(1) as cluster:
        cluster.submit(
            "job", [*SCRIPT, tmp_path, "preempted"], 1, checkpoint__folder=tmp_path, checkpoint__every_epochs=9
        )
        wait_for(lambda: cluster.processes[-1].poll() is not None, "the worker's end", seconds=120)
        (manifest,) = tmp_path.glob("*/checkpoint-*/replica-0000.json")
        assert manifest.parent.name.startswith("checkpoint-000001")


def test_the_jobs_own_list_of_gpus_is_shared_out_and_must_suffice(tmp_path):
    note = "echo $CUDA_VISIBLE_DEVICES > $GOSSIPGRAD_LOCAL_RANK; until [ -s 0 -a -s 1 ]; do sleep 0.01; done"
    fields = {"script__env__CUDA_VISIBLE_DEVICES": "2,3", "script__directory": tmp_path}
    local_run(2, ["sh", "-c", note], 8, script__processes=1, **fields)
    assert [(tmp_path / name).read_text() for name in "01"] == ["2\n", "3\n"]
    assert "has GPUs for 2" in local_run(1, ["true"], 2, script__processes=3, **fields)[1]


def test_a_script_that_leaves_its_gpu_idle_is_told(monkeypatch):
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    monkeypatch.setattr(device.glob, "glob", lambda _: ["/dev/nvidia0"])
    model = torch.nn.Linear(1, 1)
    with Worker() as worker, pytest.warns(gossipgrad.ScriptWarning, match="trains on the CPU"):
        list(worker.join(model, torch.optim.SGD(model.parameters())).steps(1))
