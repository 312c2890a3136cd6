# SPDX-License-Identifier: Apache-2.0
"""scripts/differential.py under DDP, which is the oracle, and as a job."""

import os
import subprocess
import sys

import pytest
import torch
from script_cluster import ROOT, ScriptCluster, wait_for
from test_cluster import local_run

WORKERS = 3


def script(out, *arguments):
    return [sys.executable, ROOT / "tests/python/scripts/differential.py", "--out", out, *map(str, arguments)]


def launch(module, out, *arguments, **variables):
    flags = f"-m {module} --nproc-per-node {WORKERS} --rdzv-backend c10d --rdzv-endpoint 127.0.0.1:0"
    command = [sys.executable, *flags.split(), "--local-addr", "127.0.0.1", *script(out, "--ddp", *arguments)[1:]]
    subprocess.run(command, check=True, timeout=600, env=dict(os.environ, GLOO_SOCKET_IFNAME="lo", **variables))
    return out


@pytest.fixture(scope="module")
def ddp_directory(tmp_path_factory):
    return launch("torch.distributed.run", tmp_path_factory.mktemp("ddp"))


@pytest.fixture
def ddp(ddp_directory):
    return torch.load(ddp_directory / "final-0.pt")


@pytest.fixture(params=["allreduce", "gossip-grad"])
def algorithm(request):
    return request.param


def one_model(out):
    first, *others = (torch.load(out / f"final-{rank}.pt") for rank in range(WORKERS))
    for other in others:
        torch.testing.assert_close(other, first, rtol=0, atol=0)
    return first


def run(out, *arguments, **fields):
    out.mkdir(exist_ok=True)
    result, said = local_run(WORKERS, script(out, *arguments), exchange__adaptive_deadline="false", **fields)
    assert result["warnings"] == []
    assert "gossipgrad:" not in said
    return one_model(out)


def assert_like(ours, ddp, exactly, lesson_error=0.05):
    torch.testing.assert_close(ours["head.lessons"], ddp["head.lessons"], rtol=lesson_error, atol=0)
    if exactly:
        torch.testing.assert_close(ours, ddp, rtol=0, atol=1e-4)
    assert min(ddp["accuracies"]) > 0.95
    torch.testing.assert_close(ours["accuracies"], ddp["accuracies"], rtol=0, atol=0.02)
    for name in ("rates", "temperature"):
        torch.testing.assert_close(ours[name], ddp[name], rtol=1e-5, atol=0)
    assert ours["codebook.updates"] >= ddp["codebook.updates"]


def assert_like_early(ours, ddp):
    """Each replica has learned the others' lessons from the exchange alone, a few steps late."""
    ours, ddp = (torch.stack([*map(torch.load, out.glob("early-*"))]) for out in (ours, ddp))
    torch.testing.assert_close(ours, ddp, rtol=0.3, atol=0)


@pytest.mark.long
def test_sign_mean_learns_every_workers_lessons(tmp_path, ddp_directory, ddp):
    assert_like(run(tmp_path, exchange__algorithm="sign-mean"), ddp, exactly=False)
    assert_like_early(tmp_path, ddp_directory)


def test_the_ddp_side_under_ggrun_and_its_checkpoint_under_ddp(tmp_path, ddp, capfd):
    launch("gossipgrad.run", tmp_path, GOSSIPGRAD_DDP="compress", GOSSIPGRAD_BITS="8")
    said = capfd.readouterr().err
    assert "compressing" in said and "returning" not in said
    first, *others = (torch.load(tmp_path / f"final-{rank}.pt") for rank in range(WORKERS))
    assert_like(first, ddp, exactly=False)
    # Also under DDP, each rank has its own buffers after its last step.
    assert all(other[name].equal(first[name]) for other in others for name in first if name.endswith("weight"))
    launch("torch.distributed.run", tmp_path, "--load", tmp_path / "epoch-4.pt")
    assert_like(torch.load(tmp_path / "final-0.pt"), ddp, exactly=False)


def test_undisturbed_and_through_a_resume(tmp_path, ddp_directory, ddp, algorithm):
    whole = run(tmp_path, exchange__algorithm=algorithm, checkpoint__folder=tmp_path / "saved", checkpoint__keep=9)
    assert_like(whole, ddp, exactly=algorithm == "allreduce")
    assert_like_early(tmp_path, ddp_directory)
    early = min(tmp_path.glob("saved/*/checkpoint-*"))
    resumed = run(tmp_path / "resumed", exchange__algorithm=algorithm, checkpoint__resume_from=early)
    assert not (tmp_path / "resumed/epoch-1.pt").exists()
    assert_like(resumed, ddp, exactly=algorithm == "allreduce")


def test_from_the_scripts_own_checkpoint_that_ddp_wrote(tmp_path, ddp_directory, ddp, algorithm):
    resumed = run(tmp_path, "--load", ddp_directory / "epoch-4.pt", exchange__algorithm=algorithm)
    assert sorted(path.name for path in tmp_path.glob("epoch-*")) == ["epoch-5.pt", "epoch-6.pt"]
    assert_like(resumed, ddp, exactly=algorithm == "allreduce")


def test_through_the_loss_of_rank_0_and_a_join(tmp_path, ddp, algorithm):
    with ScriptCluster(WORKERS) as cluster:
        command = script(tmp_path, "--kill-at", 40)
        cluster.submit("job", command, WORKERS, exchange__algorithm=algorithm, exchange__adaptive_deadline="false")
        wait_for(lambda: cluster.status("job")["view"] > 1, "the loss of rank 0", every=0.2)
        cluster.start_worker(*cluster.flags)
        events = cluster.outcome("job")["events"]
    assert [event for event in events if event["reason"] == "ScriptWarning"] == []
    assert len(list(tmp_path.glob("epoch-*"))) == 6
    assert_like(one_model(tmp_path), ddp, exactly=False, lesson_error=0.25)  # One lesson waits for the join.
