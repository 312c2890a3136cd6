# SPDX-License-Identifier: Apache-2.0
"""Workers of several processes under DDP and FSDP."""

import os
import subprocess
import sys

import pytest
import torch
from safetensors.torch import load_file
from script_cluster import ROOT, ScriptCluster, wait_for
from test_cluster import local_run
from test_frameworks import TORCHRUN, notes

EXACT = {"exchange__deadline_seconds": 60, "exchange__adaptive_deadline": "false"}
UNROUNDED = {"exchange__encoding": "fp32"}  # Groups of other sizes would round differently.


def script(out, kinds, dtype="float32", epochs=3, width=37):
    out.mkdir(exist_ok=True)
    return [sys.executable, *map(str, (ROOT / "tests/python/scripts/group.py", out, kinds, dtype, epochs, width))]


def train(out, kinds, processes, *arguments, **fields):
    output = out / "model.safetensors"
    result, _ = local_run(
        2, script(out, kinds, *arguments), script__processes=processes, model__output=output, **EXACT, **fields
    )
    assert result["warnings"] == []
    assert notes(out, "final") == notes(out, "final")[:1] * len(list(out.glob("notes-*")))
    return load_file(output)


def unread(out, epochs):
    read = {(epoch, index) for epoch, *batch in notes(out, "read") for index in batch}
    return 240 * epochs - len(read)


@pytest.mark.parametrize(
    ("dtype", "error"), [("float32", 1e-5), pytest.param("bfloat16", 0.05, marks=pytest.mark.long)]
)
def test_an_fsdp_group_with_a_ddp_group_equals_two_plain_replicas(tmp_path, dtype, error):
    groups = train(tmp_path / "groups", "fsdp,ddp", 2, dtype, **UNROUNDED)
    plain = train(tmp_path / "plain", "plain", 0, dtype, **UNROUNDED)
    torch.testing.assert_close(groups, plain, atol=error, rtol=0)
    assert [epoch for epoch, _ in notes(tmp_path / "groups", "evaluated")] == [0, 1, 2]


def test_fsdp_processes_send_the_signs_of_their_own_shards(tmp_path):
    """Shards begin new blocks, so the signs are not those of plain replicas."""
    fields = {"exchange__algorithm": "sign-mean"}
    train(tmp_path / "groups", "fsdp,ddp", 2, "float32", 3, 601, **fields)
    train(tmp_path / "plain", "plain", 0, "float32", 3, 601, **fields)
    groups, plain = ([loss for _, loss in notes(tmp_path / name, "evaluated")] for name in ("groups", "plain"))
    assert groups == pytest.approx(plain, rel=0.02) and groups[-1] < 0.6 * groups[0]


@pytest.mark.long
def test_a_checkpoint_resumes_at_another_group_size(tmp_path, monkeypatch):
    whole = train(tmp_path / "whole", "fsdp,ddp", 2, checkpoint__folder=tmp_path / "saved", **UNROUNDED)
    monkeypatch.setenv("GOSSIPGRAD_PROCESSES", "3")
    first = min(tmp_path.glob("saved/*/checkpoint-*"))
    resumed = train(tmp_path / "three", "fsdp", 2, checkpoint__resume_from=first, **UNROUNDED)
    torch.testing.assert_close(resumed, whole, atol=1e-5, rtol=0)
    assert len(notes(tmp_path / "three", "final")) == 6 and notes(tmp_path / "three", "read")[0][0] == 1


@pytest.mark.long
def test_a_dead_process_costs_its_group_and_a_group_of_three_joins(tmp_path):
    """With one torchrun for each machine."""
    (tmp_path / "slow").touch()
    with ScriptCluster(0) as cluster:
        settings = "metadata.name=job workers.min=2 workers.max=2 script.processes=2"
        env = dict(
            cluster.environment, GOSSIPGRAD_COORDINATOR=cluster.grpc, GOSSIPGRAD_SET=settings, GLOO_SOCKET_IFNAME="lo"
        )

        def start(kind, size):
            cluster.processes.append(
                subprocess.Popen([*TORCHRUN, str(size), *script(tmp_path, kind, "bfloat16", 30)[1:]], env=env)
            )

        start("fsdp", 2)
        start("ddp", 2)
        wait_for(lambda: len(notes(tmp_path, "read")) > 50, "the second round", seconds=120)
        os.kill(max(int(path.name[6:]) for path in tmp_path.glob("notes-*")), 9)
        start("fsdp", 3)
        wait_for(lambda: len(list(tmp_path.glob("notes-*"))) == 7, "the new group", seconds=120)
        (tmp_path / "slow").unlink()
        cluster.outcome("job")
        assert sorted(process.wait(120) for process in cluster.processes[-3:]) == [0, 0, 1]
    assert unread(tmp_path, 30) == 0
    assert notes(tmp_path, "final") == notes(tmp_path, "final")[:1] * 5
    assert notes(tmp_path, "evaluated")[-1][1] < 0.02


@pytest.mark.parametrize(("visible", "expected"), [("a,b,c,d", "c,d"), ("a,b,c", "c,a"), ("a,b", "a,b")])
def test_each_worker_sees_its_own_gpus_and_a_script_without_the_adapter_is_told(
    tmp_path, monkeypatch, visible, expected
):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", visible)
    note = "echo $CUDA_VISIBLE_DEVICES > $GOSSIPGRAD_LOCAL_RANK.$LOCAL_RANK; until [ -s 1.1 ]; do sleep 0.01; done"
    _, said = local_run(2, ["sh", "-c", note], 8, script__processes=2, script__directory=tmp_path)
    assert (tmp_path / "1.1").read_text().strip() == expected
    assert "gossipgrad.transformers.prepare(trainer)" in said


def test_the_groups_port_is_reserved_until_torch_binds_it(tmp_path):
    (tmp_path / "bind.py").write_text(
        "import os, pathlib, socket\n"
        "address = '127.0.0.1', int(os.environ['MASTER_PORT'])\n"
        "try:\n"
        "    socket.socket().bind(address)\n"
        "except OSError:\n"
        "    socket.create_server(address)  # with SO_REUSEADDR, as torch's store\n"
        "    pathlib.Path('reserved').touch()\n"
    )
    local_run(1, [sys.executable, "bind.py"], 8, script__processes=1, script__directory=tmp_path)
    assert (tmp_path / "reserved").exists()
