# SPDX-License-Identifier: Apache-2.0
"""Adam's second moment on a replica, and the benchmark's simulation against real workers."""

import copy
import sys

import pytest
import torch
from safetensors.torch import load_file
from script_cluster import ROOT
from test_cluster import local_run

from gossipgrad._optim.adam_correction import SecondMoment

sys.path += [str(ROOT / "bench/quality"), str(ROOT / "tests/python/scripts")]
import simulated
import simulation


def adam(workers, kind=torch.optim.AdamW, **settings):
    weight = torch.nn.Parameter(torch.zeros(2000))
    optimizer = kind([weight], **{"lr": 1.0, "betas": (0.9, 0.95), "weight_decay": 0, **settings})
    SecondMoment(optimizer).workers = workers
    return weight, optimizer


def moves(weight, optimizer, gradients):
    """The mean move of each step."""
    means = [weight.mean().item()]
    for gradient in gradients:
        weight.grad = gradient.expand_as(weight).clone()
        optimizer.step()
        means.append(weight.mean().item())
    return -torch.tensor(means).diff()


@pytest.mark.parametrize("kind", [torch.optim.AdamW, torch.optim.RAdam])
@pytest.mark.parametrize("signal", [0.05, 0.3, 3])
def test_a_noisy_replica_moves_about_as_far_as_under_ddp(signal, kind):
    gradients = signal + torch.randn(300, 4, 2000, generator=torch.Generator().manual_seed(0))
    ddp = moves(*adam(1, kind), gradients.mean(1))[200:].mean().item()
    assert moves(*adam(4, kind), gradients[:, 0])[200:].mean() == pytest.approx(ddp, rel=0.15)
    assert signal > 1 or moves(*adam(1, kind), gradients[:, 0])[200:].mean() < 0.6 * ddp


@pytest.mark.parametrize("betas", [(0.9, 0.999), (0.5, 0.8), (0.9, 0.6)])
def test_radam_keeps_the_length_of_the_steps_that_it_does_not_adapt(betas):
    weight = torch.nn.Parameter(torch.zeros(4))
    optimizer = torch.optim.RAdam([weight], 1.0, betas)
    correction = SecondMoment(optimizer)
    correction.workers, correction.is_mixed = 64, True
    expected = moves(*adam(1, torch.optim.RAdam, betas=betas), torch.ones(40))
    assert moves(weight, optimizer, torch.ones(40)).tolist() == pytest.approx(expected.tolist(), rel=0.02)


@pytest.mark.parametrize("settings", [{}, {"betas": (0.9, 0.999)}, {"amsgrad": True}, {"fused": True}])
def test_a_constant_gradient_never_overshoots_much(settings):
    steps = moves(*adam(32, **settings), torch.ones(300))
    assert steps[0] == pytest.approx(1) and steps.max() < 1.4 and steps[-1] > 0.7


def test_a_mixed_first_moment_soon_stands_for_the_gradient():
    """Else the noise of the first steps stays in the second moment, and slows a thousand later ones."""
    gradients = torch.randn(40, 2000, generator=torch.Generator().manual_seed(0))
    weight = torch.nn.Parameter(torch.zeros(2000))
    optimizer = torch.optim.Adam([weight])
    correction = SecondMoment(optimizer)
    correction.workers, correction.is_mixed = 16, True
    for gradient in gradients:
        weight.grad = gradient
        optimizer.step()
        optimizer.state[weight]["exp_avg"].zero_()  # The mean of many workers' noise.
    ddp = (1 - 0.999**40) / 16
    assert optimizer.state[weight]["exp_avg_sq"].mean() == pytest.approx(ddp, rel=0.05)


@pytest.mark.parametrize("is_resumed", [False, True])
def test_a_gradient_without_noise_has_the_second_moment_of_ddp(is_resumed):
    weight = torch.nn.Parameter(torch.zeros(4))
    optimizer = torch.optim.Adam([weight])
    moves(weight, optimizer, torch.ones(3 if is_resumed else 0))
    correction = SecondMoment(optimizer)
    correction.workers, correction.is_mixed = 64, True
    moves(weight, optimizer, torch.ones(17 if is_resumed else 20))
    assert optimizer.state[weight]["exp_avg_sq"].tolist() == pytest.approx([1 - 0.999**20] * 4, rel=1e-3)


def test_a_fused_step_that_a_scaler_skips_leaves_the_moments_alone():
    weight, optimizer = adam(6, fused=True)
    unscaled = adam(6, fused=True)
    scaler = torch.amp.GradScaler("cpu")
    for gradient in [*[1.0] * 20, torch.inf, 1.0]:
        optimizer.zero_grad()
        scaler.scale(weight.sum() * gradient).backward()
        scaler.step(optimizer)
        scaler.update()
    moves(*unscaled, torch.ones(21))
    torch.testing.assert_close(optimizer.state[weight], unscaled[1].state[unscaled[0]])


def test_weight_decay_and_the_scripts_settings_stay():
    weight, optimizer = adam(16, lr=0.1, weight_decay=0.1)
    weight.data.fill_(1)
    moves(weight, optimizer, torch.zeros(40))
    assert weight[0].item() == pytest.approx(0.99**40)
    assert [optimizer.param_groups[0][key] for key in ("lr", "eps", "weight_decay")] == [0.1, 1e-8, 0.1]


def test_a_hook_of_the_script_may_set_the_learning_rate():
    weight = torch.nn.Parameter(torch.zeros(1))
    optimizer = torch.optim.Adam([weight], 1.0)
    group = optimizer.param_groups[0]
    optimizer.register_step_post_hook(lambda *_: group.update(lr=group["lr"] / 2))
    SecondMoment(optimizer).workers = 16
    moves(weight, optimizer, torch.ones(4))
    assert group["lr"] == 1 / 16


def test_a_closure_runs_once_with_the_scripts_learning_rate():
    (weight, optimizer), seen = adam(16), []

    def closure():
        seen.append(optimizer.param_groups[0]["lr"])
        optimizer.zero_grad()
        weight.sum().backward()
        return 7

    assert [optimizer.step(closure), optimizer.step(closure=closure), optimizer.step(closure)] == [7] * 3
    assert seen == [1] * 3


@pytest.mark.parametrize(("saved_by", "workers"), [(1, 16), (16, 1), (16, 4)])
def test_a_saved_state_continues_at_another_size(saved_by, workers):
    weight, optimizer = adam(saved_by)
    moves(weight, optimizer, torch.ones(200))
    weight, resumed = adam(workers)
    resumed.load_state_dict(copy.deepcopy(optimizer.state_dict()))
    assert moves(weight, resumed, torch.ones(40)) == pytest.approx(1, abs=0.01)


def test_the_state_is_in_ddps_unit_and_that_of_earlier_releases_is_converted():
    weight, optimizer = adam(16)
    moves(weight, optimizer, torch.ones(200))
    saved = optimizer.state_dict()
    assert saved["param_groups"][0].keys() == torch.optim.AdamW([weight]).state_dict()["param_groups"][0].keys()
    assert saved["state"][0]["exp_avg_sq"] == pytest.approx(1, abs=0.01)
    saved["state"][0]["exp_avg_sq"] *= 16
    saved["param_groups"][0]["gossipgrad_moment_scale"] = 16
    for workers in (1, 4):
        weight, resumed = adam(workers)
        resumed.load_state_dict(saved)
        assert "gossipgrad_moment_scale" not in resumed.param_groups[0]
        assert moves(weight, resumed, torch.ones(3)) == pytest.approx(1, abs=0.01)


def test_other_optimizers_are_left_alone():
    def corrected(kind):
        gradients = torch.tensor([1.0, -1.0] * 5)
        return not moves(*adam(16, kind), gradients).equal(moves(*adam(1, kind), gradients))

    assert corrected(torch.optim.Adam) and not corrected(torch.optim.Adamax)
    assert not corrected(type("Plain", (torch.optim.AdamW,), {}))


@pytest.mark.parametrize(
    ("algorithm", "workers", "partners"),
    [
        ("gossip-grad", 3, 2),
        pytest.param("gossip-grad", 3, 0, marks=pytest.mark.long),
        pytest.param("gossip-grad", 12, 0, marks=pytest.mark.long),
        pytest.param("allreduce", 3, 0, marks=pytest.mark.long),
    ],
)
def test_the_simulation_ends_with_the_model_of_real_workers(tmp_path, algorithm, workers, partners):
    lock_step = {"exchange__rotate": "false", "exchange__adaptive_deadline": "false", "exchange__deadline_seconds": 60}
    fields = {**lock_step, "exchange__partners": partners, "exchange__encoding": "fp32"}
    fields = fields if algorithm == "gossip-grad" else {}
    output = tmp_path / "model.safetensors"
    command = [sys.executable, simulated.__file__]
    local_run(workers, command, exchange__algorithm=algorithm, model__output=output, **fields)
    training = simulation.Training(simulated.Model(), simulated.adam, simulated.batch, simulated.RATES, max_norm=1)
    settings = {"all_reduce": algorithm == "allreduce", "rotate": False, "partners": partners, "exact": True}
    exchange = simulation.Exchange(workers, **settings)
    simulation.train(training, exchange)
    torch.testing.assert_close(load_file(output), training.model.state_dict(), atol=1e-4, rtol=0)


@pytest.mark.parametrize(
    ("workers", "fragments", "device"),
    [
        (3, 1, []),
        pytest.param(3, 2, ["--cuda"], marks=[pytest.mark.long, pytest.mark.gpu(3)]),
        pytest.param(12, 1, [], marks=pytest.mark.long),
    ],
)
def test_the_simulation_of_sign_mean_follows_real_workers(tmp_path, workers, fragments, device):
    def simulate(**settings):
        training = simulation.Training(simulated.Model(True), simulated.adam, simulated.batch, simulated.RATES, 1)
        simulation.train(training, simulation.Exchange(workers, **settings))
        return training.model.state_dict()["layers.3.weight"]

    output = tmp_path / "model.safetensors"
    fields = {
        "exchange__adaptive_deadline": "false",
        "exchange__deadline_seconds": 60,
        "exchange__fragments": fragments,
    }
    command = [sys.executable, simulated.__file__, "--wide", *device]
    local_run(workers, command, exchange__algorithm="sign-mean", model__output=output, **fields)
    real = load_file(output)["layers.3.weight"]
    error, other = (real - simulate(signs=True, fragments=fragments)).norm(), (real - simulate(all_reduce=True)).norm()
    print(error, other)
    assert error < 0.2 * other  # a rounding that flips one sign changes all later ones
