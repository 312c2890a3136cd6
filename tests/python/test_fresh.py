# SPDX-License-Identifier: Apache-2.0
"""Scripts that gossip weights and momentum with fresh partners. The oracle is the simulation of bench/quality."""

import json
import sys

import pytest
import torch
from codec_tools import replica_of
from safetensors.torch import load_file
from script_cluster import ROOT
from test_cluster import local_run

from gossipgrad._exchange.codec import Codec
from gossipgrad._optim.adam_correction import SecondMoment
from gossipgrad._optim.momentum import Momentum

sys.path += [str(ROOT / "bench/quality"), str(ROOT / "tests/python/scripts")]
import fresh
import simulation

LOCK_STEP = {"exchange__rotate": "false", "exchange__adaptive_deadline": "false", "exchange__deadline_seconds": 60}
EXACT = {"exchange__payload": "weights-momentum", "exchange__partners": 2, "exchange__bucket_bytes": 1024}
LONG = pytest.mark.long


def train(directory, workers, *options, **fields):
    output = directory / "model.safetensors"
    command = [sys.executable, fresh.__file__, directory, *options]
    result, _ = local_run(workers, command, seconds=300, model__output=output, **LOCK_STEP, **fields)
    return load_file(output), result


def simulate(optimizer="adam", workers=3, **settings):
    make = fresh.OPTIMIZERS[optimizer]
    rate = make([torch.zeros(1, requires_grad=True)]).defaults["lr"]
    training = simulation.Training(fresh.Model(), make, lambda step: (fresh.batch(step),), [rate] * fresh.STEPS)
    simulation.train(training, simulation.Exchange(workers, rotate=False, **settings))
    return training.model.state_dict()


def distance(first, second):
    # Adam makes whole steps of the rounding errors in the bias of the keys, whose gradient is zero.
    names = [name for name in second if name != "attention.in_proj_bias"]
    return float(torch.cat([(first[name].float() - second[name]).flatten() for name in names]).norm())


@pytest.mark.parametrize(
    ("optimizer", "options", "processes"),
    [
        ("adam", ["--closure"], 0),
        ("sgd", ["--wrap=fsdp"], 2),
        pytest.param("adam", ["--wrap=ddp"], 2, marks=LONG),
        pytest.param("adam", ["--wrap=fsdp"], 2, marks=LONG),
        pytest.param("plain", [], 0, marks=LONG),
        pytest.param("adam", ["--cuda"], 0, marks=[LONG, pytest.mark.gpu(3)]),
    ],
)
def test_real_workers_end_with_the_model_of_the_simulation(tmp_path, optimizer, options, processes):
    model, result = train(tmp_path, 3, f"--optimizer={optimizer}", *options, script__processes=processes, **EXACT)
    assert result["warnings"] == []
    expected = simulate(optimizer, momentum=True, partners=2)
    assert distance(model, expected) < 0.02 * distance(simulate(optimizer, momentum=False, partners=2), expected)


# Momentum that never reached the worker would make the error 25 times as large under Adam, and 1.4 times under SGD.
@pytest.mark.parametrize(("optimizer", "factor"), [("adam", 3), pytest.param("sgd", 1.2, marks=LONG)])
def test_int8_from_the_shared_memory_errs_about_as_much_as_in_the_simulation(tmp_path, optimizer, factor):
    model, _ = train(tmp_path, 3, f"--optimizer={optimizer}", exchange__encoding="int8", **EXACT)
    exact = simulate(optimizer, momentum=True, partners=2)
    rounded = simulate(optimizer, momentum=True, partners=2, int8=True)
    assert distance(model, exact) < factor * distance(rounded, exact)


def test_a_layer_waits_only_for_its_own_weights_and_other_readers_see_whole_ones(tmp_path):
    model, _ = train(tmp_path, 3, "--looks", **EXACT)
    assert distance(model, simulate(momentum=True, partners=2)) < 1e-3
    notes = json.loads((tmp_path / "notes-0.json").read_text())
    for step in range(4, fresh.STEPS):
        updated = notes["updated"][step - 1]
        at_top, at_layer_0, mixed = (notes[key][step] for key in ("at_top", "at_layer_0", "after_forward"))
        assert at_top == updated
        assert at_layer_0[:7] == mixed[:7] != updated[:7]
        assert at_layer_0[-1] != mixed[-1]


def test_an_optimizer_whose_momentum_is_unknown_sends_its_weights_and_says_so_once(tmp_path):
    _, result = train(tmp_path, 2, "--optimizer=adagrad", exchange__payload="weights-momentum")
    (warning,) = result["warnings"]
    assert "only their weights" in str(warning) and "Adagrad" in str(warning)


@LONG
@pytest.mark.parametrize("options", [[], ["--bf16"]])
def test_twelve_workers_take_the_rule_by_default(tmp_path, options):
    model, result = train(tmp_path, 12, *options)
    assert result["warnings"] == []
    expected = simulate(workers=12, int8=False)
    assert distance(model, expected) < 0.7 * distance(simulate(workers=12, momentum=False), expected)


def test_the_momentum_of_an_uncorrected_adam_is_not_mixed():
    weights = {"weight": torch.zeros(2, requires_grad=True)}

    def obstacle(is_corrected=True, **settings):
        return Momentum(weights, [torch.optim.Adam(weights.values(), **settings)], is_corrected).obstacle

    assert not obstacle()
    assert "adam_correction" in obstacle(is_corrected=False)
    assert "capturable" in obstacle(capturable=True)


def test_a_partners_momentum_makes_a_bounded_step_when_another_weight_gets_its_first_gradient():
    table, expert = (torch.zeros(2, requires_grad=True) for _ in range(2))
    optimizer = torch.optim.Adam([table, expert], 1.0)
    SecondMoment(optimizer).workers = 16
    table.grad = torch.zeros(2)
    optimizer.step()
    optimizer.state[table]["exp_avg"].fill_(1)
    expert.grad = torch.ones(2)
    optimizer.step()
    assert table.abs().max() < 100


def test_a_message_shows_momentum_that_is_not_finite_but_not_its_size():
    model = torch.nn.Linear(64, 4)
    replica = replica_of(model)
    optimizer = torch.optim.SGD(model.parameters(), 0, momentum=0.9)
    momentum = Momentum(replica.model.weights, [optimizer], True)
    codec = Codec(replica, [[0, 260]], "int8", 1, 0, ["both"], momentum)
    model(torch.full((1, 64), 1e6)).sum().backward()
    optimizer.step()

    def norm():
        message = torch.zeros(codec.sizes[0], dtype=torch.uint8)
        codec.encode(0, 0, message)
        return message[:4].view(torch.float32)

    assert norm() == pytest.approx(float(torch.nn.utils.parameters_to_vector(model.parameters()).detach().norm()))
    optimizer.state[model.bias]["momentum_buffer"][0] = torch.inf
    assert not norm().isfinite()
