# SPDX-License-Identifier: Apache-2.0
"""The adapters, with real workers. The oracle is the same script under the framework's own DDP."""

import collections
import json
import os
import subprocess
import sys

import pytest
import torch
from script_cluster import ROOT, ScriptCluster, wait_for
from test_cluster import local_run

FRAMEWORKS = ["transformers", "lightning", "accelerate"]
TORCHRUN = [sys.executable, "-m", "torch.distributed.run", "--rdzv-backend", "c10d", "--rdzv-endpoint", "127.0.0.1:0"]
TORCHRUN += ["--local-addr", "127.0.0.1", "--nproc-per-node"]


def script(out, *arguments):
    out.mkdir(exist_ok=True)
    return [sys.executable, str(ROOT / "tests/python/scripts/frameworks.py"), str(out), *map(str, arguments)]


def notes(out, kind, process="*"):
    lines = [line for path in out.glob(f"notes-{process}") for line in path.read_text().split("\n")[:-1]]
    return sorted(values for first, *values in map(json.loads, lines) if first == kind)


def assert_whole_run(out, epochs, steps, processes):
    reads = collections.Counter(index for batch in notes(out, "read") for index in batch)
    assert len(reads) == 192 and min(reads.values()) >= epochs
    for kind in ("evaluated", "saved"):
        assert [values[0] for values in notes(out, kind)] == [steps * (epoch + 1) for epoch in range(epochs)]
    assert notes(out, "evaluated")[-1][1] < notes(out, "evaluated")[0][1] / 2
    assert notes(out, "final") == notes(out, "final")[:1] * processes


@pytest.mark.parametrize("processes", [1, pytest.param(2, marks=pytest.mark.long)])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_each_sample_evaluation_and_save_comes_once(tmp_path, framework, processes):
    result, said = local_run(2, script(tmp_path, framework), script__processes=processes)
    assert result["warnings"] == [] and "gossipgrad:" not in said
    assert_whole_run(tmp_path, 3, 12 // processes, 2 * processes)
    assert sum(map(len, notes(tmp_path, "read"))) == 3 * 192


@pytest.mark.long
@pytest.mark.parametrize(
    ("framework", "settings"),
    [
        (
            "transformers",
            {"max_steps": 29, "eval_strategy": "steps", "eval_steps": 5, "save_strategy": "steps", "save_steps": 10},
        ),
        ("transformers", {"greater_is_better": True, "metric_for_best_model": "loss", "save_strategy": "best"}),
        ("lightning", {"max_steps": 29, "val_check_interval": 8}),
        ("lightning", {"mode": "max", "limit_train_batches": 0.5}),
        ("accelerate", {}),
    ],
)
def test_settings_mean_what_they_do_under_ddp(tmp_path, framework, settings):
    arguments = [framework, "--epochs", 5, "--set", json.dumps(settings)]
    command = [*TORCHRUN, "2", *script(tmp_path / "ddp", *arguments, "--plain")[1:]]
    subprocess.run(command, check=True, timeout=600, env=dict(os.environ, GLOO_SOCKET_IFNAME="lo"))
    local_run(2, script(tmp_path / "ours", *arguments), exchange__algorithm="allreduce")
    for kind in ("rate", "saved", "evaluated", "final"):
        ours, ddp = (torch.tensor(notes(tmp_path / side, kind)) for side in ("ours", "ddp"))
        torch.testing.assert_close(ours, ddp, atol=1e-4, rtol=1e-4, msg=f"{kind}: {ours} != {ddp}")


@pytest.mark.long
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_killed_writer_a_join_and_a_straggler(tmp_path, framework):
    with ScriptCluster(3) as cluster:
        cluster.submit("job", script(tmp_path, framework, "--epochs", 40, "--sleep", 0.04), 3)
        wait_for(lambda: notes(tmp_path, "saved"), "a save")
        pids = {worker: cluster.script_of(worker) for worker in cluster.process_of if worker != "c"}
        writer = next(worker for worker, pid in pids.items() if notes(tmp_path, "saved", pid))
        read = len(notes(tmp_path, "read", pids[writer]))
        wait_for(lambda: len(notes(tmp_path, "read", pids[writer])) > read, "the next epoch")
        os.kill(pids.pop(writer), 9)
        (tmp_path / f"slow-{max(pids.values())}").touch()
        cluster.outcome("job")
    assert_whole_run(tmp_path, 40, 8, 3)


@pytest.mark.long
@pytest.mark.parametrize("name", ["trainer", "lightning", "accelerate", "fsdp"])
def test_the_examples_learn(tmp_path, name):
    command = [sys.executable, ROOT / f"examples/pytorch/with_{name}.py"]
    result, said = local_run(2, command, script__processes=1 + (name == "fsdp"), script__directory=tmp_path)
    assert result["warnings"] == []
    assert (result.get("logged", {}).get("loss") or float(said.rpartition("val_loss ")[2].split()[0])) < 2.5


@pytest.mark.long
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_job_in_epochs_resumes_with_fewer_workers(tmp_path, framework):
    local_run(2, script(tmp_path / "two", framework), checkpoint__folder=tmp_path / "saved")
    local_run(1, script(tmp_path, framework), checkpoint__resume_from=min(tmp_path.glob("saved/*/checkpoint-*")))
    assert [step for step, _ in notes(tmp_path, "evaluated")] == [48, 72]
    assert sum(map(len, notes(tmp_path, "read"))) == 2 * 192
    assert notes(tmp_path, "rate")[-1][1] == pytest.approx(notes(tmp_path / "two", "rate")[-1][1], abs=0.002)
