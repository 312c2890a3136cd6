# SPDX-License-Identifier: Apache-2.0
"""Schedulers, scalers and moving averages that the script has not passed to job.track()."""

import copy
import functools
import importlib
import itertools

import pytest
import torch
from fake_worker import Worker
from torch import nn
from torch.optim import lr_scheduler, swa_utils

from gossipgrad import ScriptWarning, StateError

pytestmark = pytest.mark.filterwarnings("error::gossipgrad.ScriptWarning")

X = torch.linspace(-1, 1, 32).view(8, 4).sin()
STEPS = 12
SAVED_STEP = 7


class CountingScheduler:
    """Derives from no class of torch, and has no state_dict(). Like timm's, it marks the optimizer's groups."""

    def __init__(self, optimizer):
        self.optimizer = optimizer
        self.count = 0
        optimizer.param_groups[0].setdefault("initial_lr", 0.1)

    def step(self):
        self.count += 1
        self.optimizer.param_groups[0]["lr"] = 0.1 / self.count


def scheduled(make, *arguments):
    def build(_, optimizer):
        scheduler = make(optimizer)
        return lambda: scheduler.step(*arguments), lambda: optimizer.param_groups[0]["lr"]

    return build


def scaled(*_):
    scaler = torch.amp.GradScaler("cpu", growth_interval=2)

    def step():
        weight = nn.Parameter(torch.ones(()))
        scaler.scale(weight).backward()
        scaler.step(torch.optim.SGD([weight]))
        scaler.update()

    return step, scaler.get_scale


def averaged(model, _):
    average = swa_utils.AveragedModel(model)
    return functools.partial(average.update_parameters, model), average.state_dict


def copied(model, _):
    ema = copy.deepcopy(model).requires_grad_(False)

    def step():
        for mean, weight in zip(ema.parameters(), model.parameters(), strict=True):
            mean.lerp_(weight.detach(), 0.1)

    return step, ema.state_dict


def sequential(optimizer):
    parts = [lr_scheduler.LinearLR(optimizer, total_iters=4), lr_scheduler.CosineAnnealingLR(optimizer, 20)]
    return lr_scheduler.SequentialLR(optimizer, parts, [4])


def of_transformers(optimizer):
    return importlib.import_module("transformers.optimization").get_scheduler("cosine", optimizer, 3, 20)


# Each takes the model and the optimizer, and returns what to call after an update and what gives the result.
KINDS = {
    "lambda": scheduled(lambda optimizer: lr_scheduler.LambdaLR(optimizer, lambda step: 1 - step / 20)),
    "sequential": scheduled(sequential),
    "one-cycle": scheduled(lambda optimizer: lr_scheduler.OneCycleLR(optimizer, 0.1, 20)),
    "plateau": scheduled(lambda optimizer: lr_scheduler.ReduceLROnPlateau(optimizer, patience=8), 1.0),
    "transformers": scheduled(of_transformers),
    "own-class": scheduled(CountingScheduler),
    "scaler": scaled,
    "averaged-model": averaged,
    "deep-copy": copied,
}


def train(worker, build):
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 1))
    optimizer = torch.optim.SGD(model.parameters(), 0.1, momentum=0.5)
    after_update, result = build(model, optimizer)
    with worker:
        for _ in worker.join(model, optimizer).steps(STEPS, epochs=1):
            optimizer.zero_grad()
            (model(X) - 1).square().mean().backward()
            optimizer.step()
            after_update()
    return model.state_dict(), result()


def checkpoint(build):
    """Returns the result of an undisturbed run, and the files of its checkpoint."""
    files = {}
    worker = Worker(on={SAVED_STEP: lambda w: files.update({what: w.get_state(what) for what in ("model", "extra")})})
    return train(worker, build), files


def resumed(files, build):
    def load(worker):
        assert [worker.set_state(what, file) for what, file in files.items()] == [None, None]

    return train(Worker(start=(0, SAVED_STEP), on={SAVED_STEP: load}), build)


@pytest.mark.parametrize("kind", KINDS)
def test_an_untracked_object_continues_bit_for_bit(kind):
    expected, files = checkpoint(KINDS[kind])
    torch.testing.assert_close(resumed(files, KINDS[kind]), expected, rtol=0, atol=0)


def test_a_frozen_teacher_is_neither_stored_nor_missed():
    def taught(*_):
        teacher = nn.Linear(4, 100_000)
        return lambda: teacher(X), teacher.state_dict

    expected, files = checkpoint(taught)
    assert len(files["extra"]) < 10_000
    for saved in (files, checkpoint(lambda *_: (list, list))[1]):
        torch.testing.assert_close(resumed(saved, taught)[1], expected[1], rtol=0, atol=0)


def test_a_checkpoint_without_the_scheduler_opens_and_says_what_it_lacks():
    _, files = checkpoint(lambda *_: (list, list))
    with pytest.warns(ScriptWarning, match=r"lacks the script's LambdaLR.*job\.track"):
        resumed(files, KINDS["lambda"])


def test_an_unused_scaler_is_not_missed():
    _, files = checkpoint(lambda *_: (list, list))
    _, scale = resumed(files, lambda *_: (list, torch.amp.GradScaler("cpu").get_scale))
    assert scale == 2**16


def test_a_scheduler_that_cannot_continue_is_refused_at_the_start():
    class IteratingScheduler(CountingScheduler):
        def __init__(self, optimizer):
            super().__init__(optimizer)
            self.rates = itertools.cycle([0.1, 0.2])

    worker = Worker()
    with pytest.raises(StateError, match=r"IteratingScheduler .* `rates`.*job\.track"):
        train(worker, scheduled(IteratingScheduler))
    assert not worker.requests
