# SPDX-License-Identifier: Apache-2.0
"""AccumAdamW against its formula, computed number by number from the whole history of gradients."""

import copy
import math

import pytest
import torch

from gossipgrad.optim import AccumAdamW


def oracle(weight, gradients, lr, betas, eps, weight_decay, window):
    b1, b2 = (beta**window for beta in betas)
    for t, gradient in enumerate(gradients):
        means = [sum(gradients[i : i + window]) / window for i in range(0, t - window + 1, window)]
        terms = [gradient, *reversed(means)]
        m = sum(b1**age * g for age, g in enumerate(terms)) / sum(b1**age for age in range(len(terms)))
        v = sum(b2**age * g * g for age, g in enumerate(terms)) / sum(b2**age for age in range(len(terms)))
        weight = weight * (1 - lr * weight_decay) - lr * m / (math.sqrt(v) + eps)
    return weight


def noise(*shape, seed=0):
    return torch.randn(shape, dtype=torch.float64, generator=torch.Generator().manual_seed(seed))


def feed(optimizer, parameter, gradients):
    for gradient in gradients:
        parameter.grad = gradient.clone()
        optimizer.step()


@pytest.mark.parametrize("window", [1, 2, 3, 4, 20])
def test_groups_and_missing_gradients_follow_the_formula(window):
    start, gradients = noise(3, 5), noise(14, 3, 5, seed=1)
    parameters = [row.clone().requires_grad_() for row in start]
    usual = {"lr": 0.1, "betas": (0.9, 0.95), "eps": 1e-2, "weight_decay": 0.1, "window": window}
    other = {"lr": 0.03, "betas": (0.0, 0.8), "eps": 1e-8, "weight_decay": 0.0, "window": 5}
    optimizer = AccumAdamW([{"params": parameters[:2]}, {"params": parameters[2:], **other}], **usual)
    used = [range(14), [1, 2, 5, 6, 7, 11, 13], range(14)]
    for t in range(14):
        for i, parameter in enumerate(parameters):
            parameter.grad = gradients[t, i].clone() if t in used[i] else None
        optimizer.step()
    for i, settings in enumerate([usual, usual, other]):
        expected = [oracle(start[i, j].item(), gradients[list(used[i]), i, j].tolist(), **settings) for j in range(5)]
        assert parameters[i].tolist() == pytest.approx(expected, abs=1e-12)
        assert torch.equal(parameters[i].grad, gradients[-1, i])


def test_a_window_of_one_is_adamw_also_under_a_scheduler():
    results = []
    for make in (torch.optim.AdamW, lambda parameters: AccumAdamW(parameters, window=1)):
        parameter = noise(7).requires_grad_()
        optimizer = make([parameter])
        scheduler = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.1, total_steps=20)  # it varies beta1 too
        for gradient in noise(19, 7, seed=1):
            feed(optimizer, parameter, [gradient])
            scheduler.step()
        results.append(parameter)
    torch.testing.assert_close(*results, rtol=0, atol=1e-12)


def test_state_dict_resumes_in_the_middle_of_a_window():
    gradients = noise(11, 7, seed=1)
    parameter = noise(7).requires_grad_()
    optimizer = AccumAdamW([parameter], lr=0.1, window=3)
    feed(optimizer, parameter, gradients[:5])
    twin = parameter.detach().clone().requires_grad_()
    resumed = AccumAdamW([twin])
    resumed.load_state_dict(copy.deepcopy(optimizer.state_dict()))
    feed(optimizer, parameter, gradients[5:])
    feed(resumed, twin, gradients[5:])
    assert torch.equal(parameter, twin)


def test_a_closure_gets_gradients_and_its_loss_is_returned():
    parameter = torch.tensor([3.0], requires_grad=True)

    def closure():
        loss = parameter.square().sum()
        loss.backward()
        return loss

    with torch.no_grad():
        assert AccumAdamW([parameter], lr=0.5, weight_decay=0).step(closure) == 9
    assert parameter.item() == pytest.approx(2.5)


@pytest.mark.parametrize(
    ("name", "value"),
    [("lr", -1), ("lr", math.nan), ("eps", -1), ("weight_decay", -1), ("betas", (0.9, 1)), ("betas", (0.9,))]
    + [("window", value) for value in (0, 2.5)],
)
def test_bad_settings_are_named(name, value):
    with pytest.raises(ValueError, match=name):
        AccumAdamW([torch.zeros(1)], **{name: value})
    with pytest.raises(ValueError, match=name):
        AccumAdamW([{"params": [torch.zeros(1)], name: value}])


def test_a_sparse_gradient_is_refused_before_anything_changes():
    dense, sparse = torch.ones(2), torch.ones(2)
    dense.grad, sparse.grad = torch.ones(2), torch.ones(2).to_sparse()
    with pytest.raises(ValueError, match="dense gradients"):
        AccumAdamW([{"params": [dense]}, {"params": [sparse]}]).step()
    assert dense.tolist() == [1, 1]
