# SPDX-License-Identifier: Apache-2.0
"""The messages that a script encodes and adds on its device, and files that move in pieces."""

import subprocess
import sys
import tempfile

import pytest
import torch
from codec_tools import Kernels, replica_of
from safetensors.torch import load_file
from script_cluster import ROOT

from gossipgrad._base import files, safetensors, staging
from gossipgrad._exchange.codec import Codec
from gossipgrad._exchange.flat_weights import Entry, FlatWeights, Rounding
from gossipgrad._exchange.signs import Signs


class Side:
    def __init__(self, values, encoding, rank=0, **overrides):
        model = torch.nn.ParameterList([values.clone()])
        replica = replica_of(model, **overrides)
        self.weight, self.codec = model[0].detach(), Codec(replica, [(0, values.numel())], encoding, 1, rank)

    def encode(self, draw=0):
        message = torch.zeros(self.codec.sizes[0], dtype=torch.uint8)
        self.codec.encode(0, draw, message)
        return message

    def add(self, message):
        self.codec.mix(0, message, torch.zeros_like(message), share=1)


@pytest.fixture(autouse=True)
def seed():
    torch.manual_seed(0)


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float16])
def test_a_twentieth_of_the_spacing_adds_up(dtype):
    side, small = Side(torch.ones(64, 64, dtype=dtype), "fp32"), torch.finfo(dtype).eps / 20
    difference = Side(torch.full((64, 64), small, dtype=dtype), "fp32").encode()
    for _ in range(200):
        side.add(difference)
    assert side.weight.double().mean() - 1 == pytest.approx(200 * small, rel=0.02)


@pytest.mark.parametrize(("encoding", "step"), [("fp32", 0), ("fp16", 2**-11), ("bf16", 2**-8), ("int8", 1 / 63)])
@pytest.mark.parametrize("scale", [0, 0.01, 127, 1000])
def test_values_arrive_within_a_step_and_without_bias(encoding, step, scale):
    values = torch.randn(301, 67).clamp(-1, 1) * scale
    side = Side(torch.zeros_like(values), encoding)
    side.add(Side(values, encoding).encode())
    assert (side.weight - values).abs().max() <= step * scale
    assert (side.weight - values).mean().abs() <= step * scale / 50


def test_a_gpu_and_a_cpu_write_the_same_values(monkeypatch):
    values = torch.randn(3001, 301)
    on_cpu = Side(values, "int8").encode()
    monkeypatch.setattr(staging, "_HOST_PIECE", staging._DEVICE_PIECE)
    assert Side(values, "int8", rank=1).encode()[64:].equal(on_cpu[64:])


@pytest.mark.parametrize("encoding", ["fp32", "fp16", "int8"])
@pytest.mark.parametrize("value", [torch.nan, torch.inf])
def test_the_header_shows_a_diverged_weight(encoding, value):
    values = torch.randn(64, 64)
    values[3, 5] = value
    assert not Side(values, encoding).encode().view(torch.float32)[0].isfinite()


@pytest.mark.parametrize("keep_zeros", [True, False])
def test_pruned_weights_come_to_rest(keep_zeros):
    sides = [Side(torch.randn(8, 8), "fp32", rank, keep_zeros=keep_zeros) for rank in range(2)]
    for draw in range(10):
        messages = [side.encode(draw) for side in sides]
        for rank, side in enumerate(sides):
            side.weight[0] = 0
            side.codec.mix(0, messages[1 - rank], messages[rank])
    assert sides[0].weight[0].any() != keep_zeros and sides[0].weight[1].all()


def kernels_of_a_step(tensors, dtype, encoding, followed):
    """Of a step that inspects its mix, which takes the most."""
    model = torch.nn.ParameterList(torch.randn(shape).to(dtype) for shape in [(33, 31), (50,)] * (tensors // 2))
    replica = replica_of(model)
    for weight in model if followed else ():
        replica.model.optimizers[0].state[weight].update(master=weight.detach().float(), z=weight.detach() * 1.1)
    replica.copies.end_step()
    assert [len(each) for each in replica.followers()] == [tensors * followed] * 2
    codec = Codec(replica, [(0, sum(weight.numel() for weight in model))], encoding, 1, 0)
    message = torch.zeros(codec.sizes[0], dtype=torch.uint8)
    codec.mix(0, message, message)
    with Kernels() as kernels:
        codec.encode(0, 0, message)
        codec.mix(0, message, message)
    return kernels.count


@pytest.mark.parametrize("encoding", ["fp32", "int8"])
@pytest.mark.parametrize(
    ("dtype", "followed"), [(torch.float32, False), (torch.bfloat16, False), (torch.bfloat16, True)]
)
def test_kernels_do_not_grow_with_the_number_of_tensors(monkeypatch, dtype, followed, encoding):
    monkeypatch.setattr(torch.Tensor, "is_cpu", False)
    few, many = (kernels_of_a_step(tensors, dtype, encoding, followed) for tensors in (30, 300))
    assert few == many <= (90 if followed else 72)


def kernels_of_signs(tensors, dtype):
    """Of a step with exact blocks and others, each of which is answered and sent."""
    model = torch.nn.ParameterList(torch.randn(500).to(dtype) for _ in range(tensors))
    blocks, exact = 2 * tensors, 4
    with tempfile.TemporaryFile() as slots:
        slots.truncate(2 * (72 * blocks + 512 * exact))
        attach = {"blocks": blocks, "exact_blocks": exact, "segments": [[500 * k, 500, 2 * k] for k in range(tensors)]}
        signs = Signs(replica_of(model), attach, slots.fileno())
    everything = {"answered": [0, blocks], "sent": [0, blocks], "renews": True, "unites": False}
    with Kernels() as kernels:
        signs.serve({"action": "step", "decay": 0.9, "pull": 0.1, **everything})
    return kernels.count


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
def test_kernels_of_signs_do_not_grow_with_the_number_of_tensors(monkeypatch, dtype):
    monkeypatch.setattr(torch.Tensor, "is_cpu", False)
    few, many = (kernels_of_signs(tensors, dtype) for tensors in (30, 300))
    assert few == many <= 245


def test_fsdp_processes_write_the_message_of_a_single_process_without_gathering(tmp_path):
    command = [sys.executable, ROOT / "tests/python/scripts/sharded_codec.py", tmp_path / "store"]
    subprocess.run(command, check=True, timeout=300)


def test_flat_weights_move_followers_that_appear_later_and_leave_gaps_alone():
    weights = {"a": torch.ones(4, 6).bfloat16(), "b": torch.ones(6, 4).t(), "c": torch.ones(9).half()}
    entries = [Entry("a", 2, 20, 1), Entry("b", 0, 24, 30), Entry("c", 8, 1, 60)]
    flat, out = FlatWeights(weights, entries, Rounding(64, torch.device("cpu"), 0)), torch.full((64,), torch.nan)
    flat.read(out, {})
    assert out.isfinite().nonzero().flatten().tolist() == [*range(1, 21), *range(30, 54), 60]
    change = out * torch.arange(64)
    flat.add(change, ({}, {}), 0, 2)
    weights["c"].data = weights["c"].clone()
    masters, iterates = {"a": weights["a"].float() + 2**-12}, {"b": [torch.zeros(4, 6), torch.zeros(4, 6).bfloat16()]}
    flat.add(change, (masters, iterates), 0, -1)
    assert weights["a"].flatten().tolist() == [1, 1, *range(2, 22), 1, 1] and weights["c"].tolist() == [1] * 8 + [61]
    assert all(iterate.equal((1 - weights["b"]).to(iterate.dtype)) for iterate in iterates["b"])
    flat.read(out, masters)
    assert (out - change).nan_to_num().tolist() == [0, *[1 + 2**-12] * 20, *[0] * 9, *[1] * 24, *[0] * 6, 1, 0, 0, 0]


def test_a_file_in_pieces_is_the_same_file(tmp_path, monkeypatch):
    monkeypatch.setattr(files, "PIECE_BYTES", 40)
    tensors = {"a": torch.randn(3, 50, 7).permute(2, 0, 1), "b": torch.randn(99).bfloat16(), "c": torch.tensor(True)}
    tensors["empty"] = torch.zeros(0, 3)
    with open(tmp_path / "file", "w+b") as file:
        files.write(file.fileno(), files.content(tensors))
        reader = files.Reader(file.fileno())
        torch.testing.assert_close({n: reader.read_into(n, torch.empty_like(t)) for n, t in tensors.items()}, tensors)
    assert (tmp_path / "file").read_bytes() == safetensors.dump(tensors)
    torch.testing.assert_close(load_file(tmp_path / "file"), tensors)
