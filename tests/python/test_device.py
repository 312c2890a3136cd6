# SPDX-License-Identifier: Apache-2.0
"""Real workers with weights that stay on their device: scripts/on_device.py."""

import json
import sys

import pytest
import torch
from gpus import Findings
from script_cluster import ROOT, Machines, Network, sets, why_not
from test_cluster import local_run

CUDA = ("--cuda", 0, 1, 2)


def run(out, arguments, workers=2, code=0, **fields):
    command = [sys.executable, ROOT / "tests/python/scripts/on_device.py", out, *arguments]
    return local_run(workers, command, code, exchange__deadline_seconds=60, exchange__tune="none", **fields)


def train(out, arguments, workers=2, error=1e-5, steps=24, **fields):
    """Returns rank 1's results, once they are known to be DDP's."""
    status, _ = run(out, [*arguments, "--steps", steps], workers, **fields)
    assert status["logged"]["count"] == steps
    results = [torch.load(out / f"{rank}.pt", "cpu") for rank in range(workers)]
    moved, mean = (
        1 - 0.98 ** (steps - ("--overflow" in arguments)),
        sum(result["target"] for result in results) / workers,
    )
    for result in results:
        assert result["final"].equal(results[0]["final"])
        assert (result["final"] - results[0]["first"].lerp(mean, moved)).std() < error
        assert (result["own"] - result["final"]).norm() < 0.4 * moved * (result["target"] - mean).norm()
    return results[1]


@pytest.mark.gpu(3, mock_only=True)
def test_only_encoded_fragments_cross_the_bus_and_the_script_does_not_wait(tmp_path):
    fields = {"checkpoint__folder": tmp_path, "checkpoint__every_steps": 20}
    result = train(tmp_path, CUDA, 3, exchange__encoding="int8", exchange__fragments=2, **fields)
    down, up, stalls = result["counts"][6:16].float().mean(0).tolist()
    assert down == pytest.approx(len(result["own"]) * 65 / 64 / 2, rel=0.02)
    assert up == pytest.approx(down, rel=0.11)  # a message may arrive on either side of a step's start
    assert stalls == 0


@pytest.mark.gpu(2, mock_only=True)
def test_allreduce_moves_only_gradients_and_begins_in_the_backward_pass(tmp_path):
    result = train(tmp_path, [*CUDA, "--overflow"], exchange__algorithm="allreduce")
    size = 4 * len(result["own"])
    assert result["counts"][6:16, :2].float().mean(0).tolist() == pytest.approx([size, size], rel=0.01)
    assert result["down_before_last_gradient"] > size / 4


@pytest.mark.long
@pytest.mark.gpu(2, mock_only=True)
def test_master_weights_do_not_make_every_step_wait(tmp_path):
    assert train(tmp_path, [*CUDA, "--masters"], steps=32)["counts"][20:30, 2].median() == 0


def test_large_16_bit_replicas_are_averaged_in_pieces(tmp_path):
    train(tmp_path, ["--dtype", "bfloat16", "--rows", 7000], 3, error=0.015, steps=12)


@pytest.mark.long
@pytest.mark.parametrize("algorithm", ["gossip-grad", "allreduce"])
@pytest.mark.parametrize(("dtype", "error"), [("float32", 1e-5), ("bfloat16", 0.02)])
@pytest.mark.gpu(1)
def test_a_gpu_trains_beside_a_cpu(tmp_path, dtype, error, algorithm):
    train(tmp_path, ["--cuda", 0, "--dtype", dtype], error=error, exchange__algorithm=algorithm)


@pytest.mark.parametrize(
    "function",
    [
        "upload",
        *(pytest.param(name, marks=pytest.mark.long) for name in ("download", "_report_downloads", "_take", "finish")),
    ],
)
@pytest.mark.gpu(2, mock_only=True)
def test_the_mock_finds_a_missing_wait(tmp_path, use_gpus, function):
    algorithm = "allreduce" if function == "finish" else "gossip-grad"
    with pytest.raises(Findings, match="race: "), use_gpus(2):
        run(tmp_path, [*CUDA, "--without", function], exchange__algorithm=algorithm)


@pytest.mark.long
def test_large_float32_replicas_on_the_cpu_share_their_buffers_among_the_fragments(tmp_path):
    train(tmp_path, ["--rows", 7000], 3, exchange__encoding="int8", exchange__fragments=2)


@pytest.mark.long
def test_a_slow_link_skips_no_exchange(tmp_path):
    """One direction is slow, so its sender waits for its one buffer."""
    if reason := why_not():
        pytest.skip(reason)
    command = [sys.executable, ROOT / "tests/python/scripts/on_device.py", tmp_path, "--dtype", "bfloat16"]
    fields = sets(exchange__tune="none", exchange__adaptive_deadline="false", workers__transport="grpc")
    options = ["--workers", 2, "--wait", "-o", "json", *fields]
    with Network("c", "w0", "w1") as network:
        network.limit("w0", 100)
        flags = [["--allow-scripts", "--insecure-network", "--listen", f"{network.address[w]}:0"] for w in ("w0", "w1")]
        with Machines(network, flags) as cluster:
            done = cluster.ggctl("submit", *options, "--", *command, "--rows", 14000, "--steps", 8)
    assert json.loads(done.stdout)["status"]["result"]["skipped_exchanges"] == 0


@pytest.mark.long
def test_a_run_shows_a_failed_checkpoint(tmp_path, monkeypatch):
    monkeypatch.setenv("GOSSIPGRAD_FAIL_POINTS", "file.sync=return(unknown)")
    _, said = run(tmp_path, ["--sleep", 0.02], 1, checkpoint__folder=tmp_path, checkpoint__every_steps=5)
    assert "warning: CheckpointFailed" in said
