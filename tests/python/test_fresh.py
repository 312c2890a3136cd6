# SPDX-License-Identifier: Apache-2.0
"""Scripts that gossip weights and moments with fresh partners. The oracle is the simulation of bench/quality."""

import sys

import pytest
import torch
from codec_tools import replica_of
from safetensors.torch import load_file
from script_cluster import ROOT
from test_cluster import local_run

from gossipgrad._exchange.codec import Codec
from gossipgrad._optim.adam_correction import SecondMoment
from gossipgrad._optim.missed_updates import MissedUpdates
from gossipgrad._optim.momentum import Momentum

sys.path += [str(ROOT / "bench/quality"), str(ROOT / "tests/python/scripts")]
import fresh
import simulation

LOCK_STEP = {"exchange__rotate": "false", "exchange__adaptive_deadline": "false", "exchange__deadline_seconds": 60}
TWO_PARTNERS = {"exchange__partners": 2, "exchange__bucket_bytes": 1024}
EXACT = {**TWO_PARTNERS, "exchange__encoding": "fp32"}
LONG = pytest.mark.long


def train(directory, workers, *options, **fields):
    output = directory / "model.safetensors"
    command = [sys.executable, fresh.__file__, *options]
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
        ("plain", ["--by-hand"], 0),
        pytest.param("adam", ["--wrap=ddp"], 2, marks=LONG),
        pytest.param("adam", ["--wrap=fsdp"], 2, marks=LONG),
        ("adam", ["--compile"], 0),
        pytest.param("adam", ["--cuda"], 0, marks=[LONG, pytest.mark.gpu(3)]),
    ],
)
def test_real_workers_end_with_the_model_of_the_simulation(tmp_path, optimizer, options, processes):
    model, result = train(tmp_path, 3, f"--optimizer={optimizer}", *options, script__processes=processes, **EXACT)
    assert result["warnings"] == []
    expected = simulate(optimizer, partners=2, exact=True)
    assert distance(model, expected) < 0.02 * distance(simulate(optimizer, weights_only=True, partners=2), expected)


# The simulation cuts other blocks, so it rounds differently, but as much.
@pytest.mark.parametrize(
    ("options", "processes"),
    [
        ([], 0),
        pytest.param(["--wrap=fsdp"], 2, marks=LONG),
        pytest.param(["--cuda"], 0, marks=[LONG, pytest.mark.gpu(3)]),
    ],
)
def test_rounded_messages_err_about_as_much_as_in_the_simulation(tmp_path, options, processes):
    model, result = train(tmp_path, 3, *options, script__processes=processes, **TWO_PARTNERS)
    assert result["warnings"] == []
    exact = simulate(partners=2, exact=True)
    assert distance(model, exact) < 2 * distance(simulate(partners=2), exact)


@pytest.mark.parametrize("encoding", ["int8", pytest.param("bf16", marks=LONG)])
def test_a_scripts_codec_and_the_workers_write_the_same_messages(tmp_path, encoding):
    fields = {**TWO_PARTNERS, "exchange__encoding": encoding}
    alike, _ = train(tmp_path, 3, "--optimizer=adam", **fields)
    (tmp_path / "model.safetensors").unlink()
    unlike, _ = train(tmp_path, 3, f"--own-codec={tmp_path / 'taken'}", **fields)
    exact = simulate(partners=2, exact=True)
    # They add in another order, which may move a value to the next code.
    assert distance(unlike, alike) < 0.25 * distance(simulate(partners=2), exact)


def test_a_worker_that_skips_its_update_and_meets_the_others_holds_up_nobody(tmp_path):
    """The others would wait for its update until their deadline, and it for them in the meeting."""
    train(tmp_path, 3, "--skip", exchange__collective_seconds=20, script__step_timeout_seconds=30, **TWO_PARTNERS)


def test_an_optimizers_weights_wait_for_its_own_step():
    result, _ = local_run(2, [sys.executable, ROOT / "tests/python/scripts/two_optimizers.py"], **LOCK_STEP)
    assert result["warnings"] == []


def test_a_late_partners_mix_lands_in_the_update_too(tmp_path):
    model, _ = train(tmp_path, 3, exchange__overlap="step")
    assert distance(model, simulate(overlap=True)) < 1e-3


def test_an_optimizer_whose_moments_are_unknown_has_fresh_partners_and_no_warning(tmp_path):
    _, result = train(tmp_path, 2, "--optimizer=other")
    assert result["warnings"] == []


@LONG
@pytest.mark.parametrize("options", [[], ["--bf16"]])
def test_twelve_workers_take_the_rule_by_default(tmp_path, options):
    model, result = train(tmp_path, 12, *options)
    assert result["warnings"] == []
    expected = simulate(workers=12, exact=True)
    assert distance(model, expected) < 0.7 * distance(simulate(workers=12, weights_only=True), expected)


def test_a_first_moment_travels_alone_only_if_adam_is_corrected():
    weights = {"weight": torch.zeros(2, requires_grad=True)}

    def momentum(is_corrected=True, **settings):
        return Momentum(weights, [torch.optim.Adam(weights.values(), **settings)], is_corrected)

    assert momentum().late_names == {"weight"}
    for other in (momentum(is_corrected=False), momentum(capturable=True)):
        assert not other.late_names
        assert other.kinds == ("first", "second")


def test_a_later_optimizer_gets_both_of_its_moments_mixed_or_none():
    weights = {"weight": torch.ones(2, requires_grad=True)}
    momentum = Momentum(weights, [first := torch.optim.SGD(weights.values(), momentum=0.9)], True)
    weights["weight"].sum().backward()
    first.step()
    assert momentum.tensors("first", weights)
    momentum.adopt(later := torch.optim.Adam(weights.values()))
    later.step()
    assert not momentum.tensors("first", weights)


def test_a_weight_gets_one_update_for_each_step_in_which_any_worker_had_a_gradient():
    users = {"rare": {3: [0], 9: [1]}, "in turns": {step: [0, 1] for step in range(0, 12, 2)}, "unused": {}}
    weights = [{name: torch.zeros(1, requires_grad=True) for name in users} for _ in range(2)]
    optimizers = [torch.optim.Adam(own.values()) for own in weights]
    ledgers = [MissedUpdates(own.values()) for own in weights]
    for step in range(12):
        notes = [ledger.notes() for ledger in ledgers]
        for rank, (ledger, optimizer) in enumerate(zip(ledgers, optimizers, strict=True)):
            ledger.begin_step()
            ledger.hear(notes[1 - rank])
            for name, weight in weights[rank].items():
                weight.grad = torch.ones(1) if rank in users[name].get(step, ()) else None
            ledger.before_update(optimizer)
            optimizer.step()
            ledger.after_update()
            assert weights[rank]["unused"].grad is None
    for own, optimizer in zip(weights, optimizers, strict=True):
        assert [int(optimizer.state[weight].get("step", 0)) for weight in own.values()] == [2, 6, 0]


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
