# SPDX-License-Identifier: Apache-2.0
"""The messages that a script encodes and adds on its device, and files that move in pieces."""

import mmap

import pytest
import torch
from safetensors.torch import load_file

from gossipgrad._base import files, safetensors, staging
from gossipgrad._exchange.codec import Codec
from gossipgrad._protocol.group import Group
from gossipgrad._replica.model import Model, Overrides
from gossipgrad._replica.replica import Replica


class Side:
    def __init__(self, values, encoding, rank=0, **overrides):
        model = torch.nn.ParameterList([values.clone()])
        replica = Replica(Model(model, [torch.optim.SGD(model.parameters())], Group(), Overrides(**overrides)))
        replica.share(mmap.mmap(-1, 4 * values.numel()), [0], [])
        self.weight, self.codec = model[0].detach(), Codec(replica, [(0, values.numel())], encoding, 1, rank)

    def encode(self, draw=0):
        message = torch.zeros(self.codec.sizes[0], dtype=torch.uint8)
        self.codec.encode(0, draw, message)
        return message


@pytest.fixture(autouse=True)
def seed():
    torch.manual_seed(0)


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float16])
def test_a_twentieth_of_the_spacing_adds_up(dtype):
    side, small = Side(torch.ones(64, 64, dtype=dtype), "fp32"), torch.finfo(dtype).eps / 20
    difference = Side(torch.full((64, 64), -small, dtype=dtype), "fp32").encode()
    for _ in range(200):
        side.codec.subtract(0, difference)
    assert side.weight.double().mean() - 1 == pytest.approx(200 * small, rel=0.02)


@pytest.mark.parametrize(("encoding", "step"), [("fp32", 0), ("fp16", 2**-11), ("bf16", 2**-8), ("int8", 1 / 63)])
@pytest.mark.parametrize("scale", [0, 0.01, 127, 1000])
def test_values_arrive_within_a_step_and_without_bias(encoding, step, scale):
    values = torch.randn(301, 67).clamp(-1, 1) * scale
    side = Side(torch.zeros_like(values), encoding)
    side.codec.replace(0, Side(values, encoding).encode())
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


def test_an_answer_keeps_the_sum_of_both_sides():
    asking, answering = (Side(torch.randn(99, 67), "int8", rank) for rank in range(2))
    total, request = asking.weight + answering.weight, asking.encode()
    answer = torch.zeros_like(request)
    answering.codec.pull(0, request, 0.5, answer)
    asking.codec.subtract(0, answer)
    torch.testing.assert_close(asking.weight + answering.weight, total)
    assert (asking.weight - answering.weight).abs().max() < 0.15


@pytest.mark.parametrize("keep_zeros", [True, False])
def test_pruned_weights_come_to_rest(keep_zeros):
    sides = [Side(torch.randn(8, 8), "fp32", rank, keep_zeros=keep_zeros) for rank in range(2)]
    for draw in range(10):
        messages = [side.encode(draw) for side in sides]
        for rank, side in enumerate(sides):
            side.weight[0] = 0
            side.codec.mix(0, messages[1 - rank], messages[rank])
    assert sides[0].weight[0].any() != keep_zeros and sides[0].weight[1].all()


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
