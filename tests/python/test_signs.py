# SPDX-License-Identifier: Apache-2.0
"""sign-mean on real workers, beside all-reduce: scripts/signs.py."""

import json
import os
import sys
from unittest import mock

import pytest
import torch
from script_cluster import ROOT, Machines, Network, sets, why_not
from test_cluster import local_run

from gossipgrad._exchange.sign_state import hashes

LOCK_STEP = {"exchange__deadline_seconds": 60, "exchange__adaptive_deadline": "false"}
long = pytest.mark.long
gpu = pytest.mark.gpu


def command(out, *arguments):
    out.mkdir()
    return [sys.executable, ROOT / "tests/python/scripts/signs.py", out, *arguments]


def results_in(out, workers):
    """Rank 0's, once all are known to have had the same bits at the end of each round."""
    results = [torch.load(out / f"{rank}.pt", "cpu") for rank in range(workers)]
    for result in results:
        own = len(result["rounds"])
        torch.testing.assert_close(result["rounds"], results[0]["rounds"][-own:], atol=0, rtol=0)
    return results[0]


def train(out, *arguments, workers=2, algorithm="sign-mean", **fields):
    fields = {**fields, **(LOCK_STEP if algorithm == "sign-mean" else {})}
    status, _ = local_run(workers, command(out, *arguments), exchange__algorithm=algorithm, **fields)
    assert status["warnings"] == []
    return results_in(out, workers)


def beside_all_reduce(tmp_path, *arguments, workers=2, **fields):
    ours = train(tmp_path / "ours", *arguments, workers=workers, **fields)
    plain = [argument for argument in arguments if argument not in ("--cuda", "--fused")]
    with mock.patch.dict(os.environ, CUDA_VISIBLE_DEVICES="-1"):
        theirs = train(tmp_path / "theirs", *plain, workers=workers, algorithm="allreduce")
    print(*([f"{each['loss']:.5f}" for each in result["rounds"]] for result in (ours, theirs)))
    assert ours["rounds"][-1]["loss"] < 1.1 * theirs["rounds"][-1]["loss"]
    return ours


@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(("--mask-from", 0, "--frozen", "--cuda", "--steps", 60), marks=gpu(2)),
        pytest.param(("--mask-from", 0, "--frozen"), marks=long),
        pytest.param(("--mask-from", 0, "--frozen", "--fused", "--steps", 60), marks=[long, gpu(2)]),
        pytest.param(("--mask-from", 30, "--dtype", "bfloat16", "--fused"), marks=[long, gpu(2)]),
        pytest.param(("--mask-from", 39), marks=long),
        pytest.param(("--mask-from", 30, "--dtype", "bfloat16"), marks=long),
    ],
)
def test_a_masked_network_ends_as_under_all_reduce(tmp_path, arguments):
    result = beside_all_reduce(tmp_path, *arguments)
    is_free = result["masks"][0]
    rounds_at_zero = sum(each["0.weight"] == 0 for each in result["rounds"])
    # A free weight of 16 bits may pass through zero, but must not stay there.
    assert rounds_at_zero[is_free].max() <= (1 if "bfloat16" in arguments else 0)
    for weights in (each["0.weight"] for each in result["rounds"]):
        assert not weights[~is_free].any()
        if "--frozen" in arguments:
            assert weights[:, ::2].equal(result["first"]["0.weight"][:, ::2] * (weights[:, ::2] != 0))


@pytest.mark.parametrize("dtype", ["float32", pytest.param("bfloat16", marks=long)])
def test_a_clamp_after_the_update_holds_in_the_next_step(tmp_path, dtype):
    beside_all_reduce(tmp_path, "--bound", 0.05, "--dtype", dtype)


@long
@pytest.mark.parametrize("device", [(), *(pytest.param([flag], marks=gpu(2)) for flag in ("--cuda", "--fused"))])
def test_weights_that_are_clamped_above_zero_stay_positive(tmp_path, device):
    result = beside_all_reduce(tmp_path, "--positive", *device)
    assert all(each["0.weight"].min() > 0 for each in result["rounds"])


@long
@pytest.mark.parametrize("rate", [0.01, 0.6])
def test_a_linear_regression_ends_as_under_all_reduce(tmp_path, rate):
    beside_all_reduce(tmp_path, "--task", "regression", "--rate", rate, "--steps", 210, workers=4)


@long
def test_a_regression_that_a_delayed_mean_would_blow_up_converges(tmp_path):
    """The guard sends less, so the end is not all-reduce's. The noise of the targets alone is 0.0025."""
    result = train(tmp_path / "out", "--task", "regression", "--rate", 1.5, "--steps", 210, workers=4)
    losses = [each["loss"] for each in result["rounds"]]
    assert losses == sorted(losses, reverse=True) and losses[-1] < 0.005


@long
@pytest.mark.parametrize("dtype", ["float32", "bfloat16"])
def test_weights_that_all_load_between_rounds_take_effect(tmp_path, dtype):
    result = beside_all_reduce(tmp_path, "--reload", "--dtype", dtype, "--steps", 240, workers=3, exchange__fragments=2)
    assert result["rounds"][1]["loss"] > 0.7 * result["rounds"][0]["loss"]


@long
@pytest.mark.parametrize("arguments", [(), ("--dtype", "bfloat16")])
def test_a_resumed_run_has_the_same_bits(tmp_path, arguments):
    saving = {"checkpoint__folder": tmp_path / "saved", "checkpoint__every_steps": 50}
    whole = train(tmp_path / "whole", *arguments, **saving)
    again = {"checkpoint__folder": tmp_path / "again", "checkpoint__every_steps": 50}
    resumed = train(
        tmp_path / "resumed", *arguments, checkpoint__resume_from=min(tmp_path.glob("saved/*/checkpoint-*")), **again
    )
    torch.testing.assert_close(resumed["rounds"][-1], whole["rounds"][-1], atol=0, rtol=0)


@long
@pytest.mark.parametrize("arguments", [(), pytest.param(("--dtype", "bfloat16", "--cuda"), marks=gpu(4))])
def test_an_early_change_from_gossip_needs_no_mean_of_the_model(tmp_path, arguments):
    if reason := why_not():
        pytest.skip(reason)
    names = ["w0", "w1", "w2", "w3"]
    arguments = [*arguments, "--frozen", "--steps", 40, "--rounds", 1, "--pause", 0.3]

    def submit(cluster, name, **fields):
        options = ["--name", name, "--workers", len(names), "--wait", "-o", "json"]
        options += sets(workers__transport="grpc", **LOCK_STEP, **fields)
        done = cluster.ggctl("submit", *options, "--", *command(tmp_path / name, *arguments), seconds=600)
        result = json.loads(done.stdout)["status"]["result"]
        return result["sent_bytes_per_step"] * result["steps"], results_in(tmp_path / name, len(names))

    with Network("c", *names) as network:
        for name in names:
            network.limit(name, 0.5, burst="4k")
        flags = [["--allow-scripts", "--insecure-network", "--listen", f"{network.address[name]}:0"] for name in names]
        with Machines(network, flags) as cluster:
            tuned_bytes, tuned = submit(cluster, "tuned")
            forced_bytes, forced = submit(cluster, "forced", exchange__algorithm="sign-mean", exchange__tune="none")

    # Gossip has sent 0.8 to 1.5 models before the change, as the timing has it. An exact mean would add 1.5.
    model_bytes = 4 * sum(tensor.numel() for tensor in tuned["first"].values())
    print((tuned_bytes - forced_bytes) / model_bytes, tuned["rounds"][0]["loss"], forced["rounds"][0]["loss"])
    assert tuned_bytes - forced_bytes < 2 * model_bytes
    assert tuned["rounds"][0]["loss"] < 1.1 * forced["rounds"][0]["loss"]
    assert tuned["rounds"][0]["0.weight"][:, ::2].equal(tuned["first"]["0.weight"][:, ::2])


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
def test_anchors_that_differ_by_one_answer_have_different_hashes(dtype):
    generator = torch.Generator().manual_seed(0)
    anchor = 1.25 + torch.rand(256, generator=generator) / 2
    answers = torch.randn(2000, 256, generator=generator).sign() / 64
    assert len(hashes((anchor + answers).to(dtype).float()).unique()) == len(answers)
