# SPDX-License-Identifier: Apache-2.0
"""The adapters, with real workers. The oracle is the same script under the framework's own DDP."""

import collections
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
from script_cluster import ROOT, ScriptCluster, wait_for
from test_cluster import local_run

import gossipgrad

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
    assert framework != "transformers" or notes(tmp_path, "tokens") == [[192], [384], [576]]


def assert_like(ours, ddp, kinds, error):
    for kind in kinds:
        found, expected = (torch.tensor(notes(side, kind)) for side in (ours, ddp))
        torch.testing.assert_close(found, expected, atol=1e-4, rtol=error, msg=f"{kind}: {found} != {expected}")


def run_plain(out, framework, launcher, **variables):
    command = script(out, framework, "--plain")
    if framework != "lightning":  # which starts its ranks by itself
        command = [sys.executable, "-m", launcher, *TORCHRUN[3:], "2", *command[1:]]
    subprocess.run(command, check=True, timeout=600, env=dict(os.environ, GLOO_SOCKET_IFNAME="lo", **variables))
    wait_for(lambda: len(notes(out, "final")) == 2, "the end of both ranks")


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_the_ddp_side_runs_unchanged_under_compression(tmp_path, framework, capfd):
    run_plain(tmp_path / "ddp", framework, "torch.distributed.run")
    # Left to itself, a busy machine would take fewer bits, with a larger error.
    run_plain(tmp_path, framework, "gossipgrad.run", GOSSIPGRAD_DDP="compress", GOSSIPGRAD_BITS="8")
    assert_like(tmp_path, tmp_path / "ddp", ["lessons"], error=0.2)
    said = capfd.readouterr().err
    assert "compressing" in said and "returning" not in said
    assert_whole_run(tmp_path, 3, 12, 2)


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
    local_run(2, script(tmp_path / "ours", *arguments), exchange__algorithm="allreduce", script__processes=1)
    assert_like(tmp_path / "ours", tmp_path / "ddp", ["lessons", "rate", "saved", "evaluated", "final"], error=1e-4)


@pytest.mark.long
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_an_adapter_passes_the_overrides_on(tmp_path, framework):
    overrides = json.dumps({"weight_copies": ["slow"], "pace": False})
    result, _ = local_run(1, script(tmp_path, framework, "--epochs", 1, "--overrides", overrides))
    assert ["weight_copies names 'slow'" in warning for warning in result["warnings"]] == [True]


@pytest.mark.long
def test_a_trainer_with_loading_processes_resumes_within_an_epoch(tmp_path):
    settings = {"save_strategy": "steps", "save_steps": 20, "load_best_model_at_end": False}
    settings |= {"metric_for_best_model": "loss", "dataloader_num_workers": 1, "dataloader_persistent_workers": True}
    local_run(1, script(tmp_path / "whole", "transformers", "--epochs", 1, "--set", json.dumps(settings)))
    settings["resume_from_checkpoint"] = str(tmp_path / "whole/run/checkpoint-20")
    local_run(1, script(tmp_path, "transformers", "--epochs", 1, "--set", json.dumps(settings)))
    assert notes(tmp_path, "read") == notes(tmp_path / "whole", "read")[40:]
    assert_like(tmp_path, tmp_path / "whole", ["final"], error=0)


@pytest.mark.long
def test_a_trainers_data_seed_decides_the_order(tmp_path):
    settings = json.dumps({"train_sampling_strategy": "random", "data_seed": 3})
    local_run(1, script(tmp_path, "transformers", "--epochs", 1, "--set", settings))
    order = torch.randperm(192, generator=torch.Generator().manual_seed(3))
    assert notes(tmp_path, "read") == sorted(order.view(-1, 4).tolist())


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


@pytest.mark.long
@pytest.mark.parametrize("framework", ["transformers", "lightning"])
def test_a_job_in_steps_resumes_with_fewer_workers_of_more_processes(tmp_path, monkeypatch, framework):
    arguments = [framework, "--set", json.dumps({"max_steps": 29})]
    local_run(2, script(tmp_path / "two", *arguments), checkpoint__folder=tmp_path / "saved")
    monkeypatch.setenv("GOSSIPGRAD_PROCESSES", "3")
    first = min(tmp_path.glob("saved/*/checkpoint-*"))
    local_run(1, script(tmp_path, *arguments), script__processes=2, checkpoint__resume_from=first)
    assert notes(tmp_path, "evaluated")[0][0] == 24 and len(notes(tmp_path, "final")) == 3
    assert notes(tmp_path, "rate")[-1] == pytest.approx(notes(tmp_path / "two", "rate")[-1])


@pytest.mark.long
@pytest.mark.parametrize("framework", ["transformers", "lightning"])
@pytest.mark.plain  # Here the import of torch loads the package.
def test_a_trainer_without_its_adapter_is_told_at_its_first_update(tmp_path, framework):
    python, path, *arguments = script(tmp_path, framework, "--plain", "--epochs", 1)
    source = Path(path).read_text().replace("import gossipgrad", "").replace('"ddp", "devices": 2', '"auto"')
    installed = f"import site; site.addsitedir({str(ROOT / 'python')!r})\n"
    installed += f"site.addsitedir({str(Path(path).parent)!r})\n"
    (tmp_path / "train.py").write_text(installed + source)
    _, said = local_run(1, [python, tmp_path / "train.py", *arguments], 8)
    assert f"gossipgrad.{framework}." in said.partition("trains alone")[2].partition("\n")[0]


@pytest.mark.long
@pytest.mark.parametrize("framework", FRAMEWORKS)
@pytest.mark.plain  # The teardown of torch is the subject.
def test_an_exception_in_a_group_is_the_last_word(tmp_path, framework):
    (tmp_path / "raise-1").touch()
    _, said = local_run(1, script(tmp_path, framework), 8, script__processes=2)
    assert "AssertionError: as asked" in said and "terminate called" not in said


@pytest.mark.long
@pytest.mark.parametrize("everybody", [False, True])
def test_lightning_in_a_group_leaves_a_checkpoint_at_sigterm(tmp_path, everybody):
    """Kubernetes signals the worker, and Slurm every process."""
    fields = {"script__processes": 2, "checkpoint__folder": tmp_path / "saved", "checkpoint__every_epochs": 999}
    with ScriptCluster(1) as cluster:
        cluster.submit("job", script(tmp_path, "lightning", "--epochs", 999, "--sleep", 0.05), 1, **fields)
        wait_for(lambda: len(notes(tmp_path, "read")) > 10, "some steps", seconds=120)
        worker, scripts = cluster.processes[-1], [int(path.name[6:]) for path in tmp_path.glob("notes-*")]
        (tmp_path / f"slow-{max(scripts)}").touch()  # so the signal finds the other one inside a collective
        count = len(notes(tmp_path, "read", max(scripts))) // 2 * 2 + 4
        wait_for(lambda: len(notes(tmp_path, "read", max(scripts))) >= count, "the last batch of a step")
        time.sleep(0.2)  # half of that batch
        for pid in [worker.pid, *scripts * everybody]:
            os.kill(pid, signal.SIGTERM)
        wait_for(lambda: list(tmp_path.glob("saved/*/checkpoint-*/replica-0000.json")), "the checkpoint", seconds=6)
        wait_for(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in scripts), "the scripts' end", seconds=20)


@pytest.mark.parametrize(
    ("worker", "gpus", "current", "refused"), [(1, 2, 0, True), (0, 2, 0, False), (1, 1, 0, False), (1, 2, 1, False)]
)
def test_accelerate_does_not_crowd_the_first_of_several_gpus(monkeypatch, worker, gpus, current, refused):
    model = torch.nn.Linear(1, 1)
    objects = model, torch.optim.SGD(model.parameters()), torch.utils.data.DataLoader([0])
    monkeypatch.setenv("GOSSIPGRAD_LOCAL_RANK", str(worker))
    monkeypatch.setattr(torch.cuda, "device_count", lambda: gpus)
    monkeypatch.setattr(torch.cuda, "current_device", lambda: current)
    accelerator = SimpleNamespace(device=torch.device("cuda"), split_batches=True)  # which the next check refuses
    with pytest.raises(gossipgrad.Error, match="--processes" if refused else "split_batches"):
        gossipgrad.accelerate.prepare(accelerator, *objects, epochs=1)
