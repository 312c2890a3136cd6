# SPDX-License-Identifier: Apache-2.0
"""Weights on a device: only what is exchanged is copied, and the result is that of weights in shared memory."""

import sys

import pytest
import torch
from fake_worker import Worker
from script_cluster import ROOT
from test_cluster import local_run

DILOCO = {"algorithm": "local-sgd", "period": 20, "outer_optimizer": "nesterov"}


def copies_for_the_same_bits(out, exchange, **fields):
    fields |= {f"exchange__{name}": value for name, value in {"deadline_seconds": 60, **exchange}.items()}
    for device in ("cpu", "xpu"):
        command = [sys.executable, ROOT / "tests/python/scripts/mirrored.py", out, device]
        assert local_run(2, command, exchange__adaptive_deadline="false", **fields)[0]["warnings"] == []
    (shared, _), (mirrored, copied) = (torch.load(out / f"{device}-1.pt") for device in ("cpu", "xpu"))
    # A mirror is mixed at the end of the step, and so after this mean.
    torch.testing.assert_close(mirrored.pop("mean"), shared.pop("mean"))
    torch.testing.assert_close(mirrored, shared, rtol=0, atol=0)
    return copied


@pytest.mark.parametrize(
    ("exchange", "down_and_up"),
    [
        ({"fragments": 8, "encoding": "int8"}, [2 / 8, 1 / 8]),
        pytest.param({"algorithm": "allreduce"}, [1, 1], marks=pytest.mark.long),
        pytest.param(DILOCO, [0, 0], marks=pytest.mark.long),
    ],
    ids=["fragments", "allreduce", "diloco"],
)
def test_only_what_is_exchanged_is_copied(tmp_path, exchange, down_and_up):
    assert copies_for_the_same_bits(tmp_path, exchange)[2:18].mean(0).tolist() == pytest.approx(down_and_up)


def test_a_16_bit_weight_that_the_script_sets_to_zero_stays_zero():
    model = torch.nn.Linear(8, 8, dtype=torch.bfloat16)
    with Worker(on={0: lambda worker: worker.weights.add_(1e-4)}) as worker:
        for step in worker.join(model, torch.optim.SGD(model.parameters())).steps(3):
            if step == 1:
                torch.nn.init.zeros_(model.weight)
    assert not model.weight.any()


@pytest.mark.parametrize(("value", "answer"), [(3e38, b"1"), (torch.nan, b"0"), (-torch.inf, b"0")])
def test_the_script_tells_whether_its_weights_are_finite(value, answer):
    model, answers = torch.nn.Linear(8, 8, dtype=torch.bfloat16), []
    model.bias.data[3:5] = value
    with Worker(on={0: lambda worker: answers.append(worker.get_state("finite"))}) as worker:
        list(worker.join(model, torch.optim.SGD(model.parameters())).steps(1))
    assert answers == [answer]
