# SPDX-License-Identifier: Apache-2.0
"""Schedulers, scalers and moving averages that the script has not passed to job.track()."""

import contextlib
import copy
import functools
import importlib
import itertools

import pytest
import torch
from fake_worker import Worker
from torch import nn
from torch.optim import lr_scheduler, swa_utils

from gossipgrad import ScriptWarning, StateError, UsageError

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


def in_tensors(update):
    """Keeps a copy of the weights in a list. `update` gets that list and the weights."""

    def build(model, _):
        weights = list(model.parameters())
        copies = [weight.detach().clone() for weight in weights]
        return torch.no_grad()(lambda: update(copies, weights)), lambda: copies

    return build


def each(update):
    """Replaces each copy by what `update` returns for it and its weight."""

    def replace(copies, weights):
        copies[:] = map(update, copies, weights)

    return replace


AVERAGES = {
    "mul-add": each(lambda mean, weight: mean.mul_(0.9).add_(weight.data, alpha=0.1)),
    "lerp": each(lambda mean, weight: mean.lerp_(weight, 0.1)),
    "sub": each(lambda mean, weight: mean.sub_(0.1 * (mean - weight))),
    "replaced": each(lambda mean, weight: (0.1 * weight.data + 0.9 * mean).clone()),
    "copied": each(lambda mean, weight: mean.copy_(mean * 0.9 + weight.cpu() * 0.1)),
    "sum": each(lambda total, weight: total.add_(weight)),
    "foreach": lambda means, weights: torch._foreach_lerp_(means, weights, 0.1),
}
OTHER_COPIES = {
    "last-weights": each(lambda last, weight: last.copy_(weight)),
    "update": each(lambda last, weight: last.sub_(weight)),
    "scaled-update": each(lambda last, weight: (weight - last) / 0.1),
    "negated-update": each(lambda last, weight: last.add_(weight, alpha=-1)),
    "midpoint": each(lambda _, weight: torch.lerp(torch.zeros_like(weight), weight, 0.5)),
    "masked": each(lambda mask, weight: weight * mask),
    "pulled-back": lambda starts, weights: torch._foreach_lerp_(weights, starts, 0.1),
    "distance": lambda starts, weights: [(0.5 * a + 0.5 * b).norm() for a, b in zip(starts, weights, strict=True)],
}


@pytest.mark.parametrize("kind", AVERAGES)
def test_an_average_in_plain_tensors_is_refused_in_the_second_step(kind):
    worker = Worker()
    with pytest.raises(UsageError, match=r"moving average of the weights.*job\.track"):
        train(worker, in_tensors(AVERAGES[kind]))
    assert [request["op"] for request in worker.requests].count("next") == 2


class Copies:
    """Its state is a copy of the tensors."""

    def __init__(self, tensors):
        self.tensors = tensors

    def state_dict(self):
        return [tensor.detach().double() for tensor in self.tensors]

    def load_state_dict(self, state):
        self.tensors[:] = state


@pytest.mark.parametrize("tracks_average", [False, True])
def test_a_late_and_rare_average_must_itself_be_tracked(tracks_average):
    model = nn.Linear(4, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    update, averages = in_tensors(AVERAGES["replaced"])(model, optimizer)
    best = [weight.detach().clone() for weight in model.parameters()]
    refusal = contextlib.nullcontext() if tracks_average else pytest.raises(UsageError, match="moving average")
    with refusal, Worker() as worker:
        job = worker.join(model, optimizer)
        job.track(Copies(averages() if tracks_average else best))
        for step in job.steps(30):
            model(X).square().mean().backward()
            optimizer.step()
            if step % 10 == 9:
                update()
    assert worker.step == (30 if tracks_average else 19)


def test_a_found_average_that_has_not_moved_yet_is_not_refused():
    def warming_up(model, optimizer):
        optimizer.param_groups[0]["lr"] = 0
        return copied(model, optimizer)

    weights, averages = train(Worker(), warming_up)
    torch.testing.assert_close(averages, weights)


@pytest.mark.parametrize("kind", OTHER_COPIES)
def test_other_arithmetic_on_the_weights_is_left_alone(kind):
    worker = Worker()
    train(worker, in_tensors(OTHER_COPIES[kind]))
    assert worker.step == STEPS
    assert not torch.overrides.has_torch_function((X,))


def counted(rate_at, first=0):
    """Sets the learning rate from a count of the script's own, which begins at `first`."""

    def build(_, optimizer):
        counts = itertools.count(first)
        return lambda: optimizer.param_groups[0].update(lr=rate_at(next(counts))), list

    return build


@pytest.mark.parametrize("rate_at", [lambda step: 0.1 / (step + 1), lambda step: 0.1 ** (1 + step // 4)])
def test_a_counter_that_starts_again_is_an_error(rate_at):
    expected, files = checkpoint(counted(rate_at))
    with pytest.raises(UsageError, match=r"learning rate has started again.*job\.progress"):
        resumed(files, counted(rate_at))
    torch.testing.assert_close(resumed(files, counted(rate_at, SAVED_STEP)), expected, rtol=0, atol=0)


def test_a_variable_that_is_multiplied_now_and_then_is_an_error_at_its_next_change():
    def decayed(_, optimizer):
        counts = itertools.count(1)

        def after_update():
            if (count := next(counts)) % 3 == 0:
                optimizer.param_groups[0]["lr"] = 0.1 * 0.8 ** (count // 3)

        return after_update, list

    with pytest.raises(UsageError, match="learning rate has started again"):
        resumed(checkpoint(decayed)[1], decayed)


@pytest.mark.parametrize(
    "rates",
    [[0.1, 0.09, 0.08, 0.1, 0.09, 0.08, 0.07] * 2, [0.005, 0.01, *[0.1] * 7, *[0.01] * 3]],
    ids=["cycles", "warm-up-and-decay"],
)
def test_a_schedule_may_return_to_an_early_rate_by_itself(rates):
    expected, files = checkpoint(counted(rates.__getitem__))
    torch.testing.assert_close(resumed(files, counted(rates.__getitem__, SAVED_STEP)), expected, rtol=0, atol=0)
