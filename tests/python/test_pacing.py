# SPDX-License-Identifier: Apache-2.0
"""Schedules end with the job when a change of members changes its number of steps, or skips one."""

import pytest
import torch
from fake_worker import Worker
from torch.optim import lr_scheduler

pytestmark = pytest.mark.filterwarnings("error:.*planned")

CHANGES = {"join": (1, 2), "loss": (2, 1)}  # The workers before and after it.
SCHEDULERS = {
    "one-cycle": lambda o: lr_scheduler.OneCycleLR(o, 0.1, 20),
    "cosine": lambda o: lr_scheduler.CosineAnnealingLR(o, 20),
    "warm-up": lambda o: lr_scheduler.LambdaLR(o, lambda step: min(step / 8, (20 - step) / 12)),
    "sequential": lambda o: lr_scheduler.SequentialLR(
        o, [lr_scheduler.LinearLR(o, total_iters=7), lr_scheduler.CosineAnnealingLR(o, 13)], [7]
    ),
    "chained": lambda o: lr_scheduler.ChainedScheduler([lr_scheduler.ExponentialLR(o, 0.9), lr_scheduler.StepLR(o, 7)]),
}


def changing(change, at):
    """Returns a worker whose steps have twice or half the samples from step `at` of the first epoch."""
    before, after = CHANGES[change]

    def resize(worker):
        del worker.on[at]
        worker.new_view(after)
        for name in ("step", "per_epoch", "total"):
            setattr(worker, name, getattr(worker, name) * before // after)

    return Worker(size=before, on={at: resize})


def jumping(at, to):
    """Returns a worker that a new view takes from step `at` to step `to`, as after a loss."""

    def jump(worker):
        del worker.on[at]
        worker.new_view(worker.size)
        worker.step = to

    return Worker(on={at: jump})


def start(worker, lr=0.1):
    model = torch.nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), lr, momentum=0.9)
    return worker.join(model, optimizer), optimizer


def schedule(worker, make, lr=0.1, bare=False):
    """The learning rate and momentum of each step. A schedule that builds on the last rate also decays by epoch."""
    with worker:
        job, optimizer = start(worker, lr)
        scheduler, seen = make(optimizer), []
        absolute = isinstance(scheduler, (lr_scheduler.OneCycleLR, lr_scheduler.LambdaLR))
        decay = lr_scheduler.ExponentialLR(optimizer, 1 if absolute else 0.5)
        job.track(scheduler, decay, *getattr(scheduler, "_schedulers", ()))
        loader = job.steps(20) if bare else job.loader(range(10 * worker.size), epochs=2)
        for _ in [0] if bare else job.epochs():
            for _ in loader:
                seen.append((float(optimizer.param_groups[0]["lr"]), optimizer.param_groups[0]["momentum"]))
                sum(weight.sum() for weight in optimizer.param_groups[0]["params"]).backward()
                optimizer.step()
                scheduler.step()
            decay.step()
    return seen


@pytest.mark.parametrize(
    ("change", "positions"),
    [("join", [*range(4), *range(4, 18, 2), 19]), ("loss", sorted([*range(20), *range(4, 20)]))],
)
@pytest.mark.parametrize("name", SCHEDULERS)
def test_schedulers_follow_the_position(name, change, positions):
    planned = schedule(Worker(), SCHEDULERS[name])
    assert schedule(changing(change, 4), SCHEDULERS[name]) == [pytest.approx(planned[step]) for step in positions]


@pytest.mark.parametrize("name", SCHEDULERS)
def test_a_worker_takes_the_step_that_a_new_view_has_passed(name):
    assert schedule(jumping(4, 5), SCHEDULERS[name], bare=True) == schedule(Worker(), SCHEDULERS[name], bare=True)


def test_a_step_that_is_caught_up_has_its_number_and_meets_nobody():
    with jumping(3, 4) as worker, pytest.warns(match="had passed this step"):
        job, _ = start(worker)
        seen = [(n, job.step, job.every(2), n == 3 and job.gather(n)) for n in job.steps(6, epochs=1)]
    assert seen == [(n, n, n % 2 == 0, n == 3 and [3]) for n in range(6)]


def test_with_gaps_a_worker_skips_that_step():
    with jumping(3, 4) as worker:
        assert list(start(worker)[0].steps(6, epochs=1, gaps=True)) == [0, 1, 2, 4, 5]


def test_a_learning_rate_in_a_tensor_is_held_too():
    make = SCHEDULERS["cosine"]
    assert schedule(changing("loss", 4), make, torch.tensor(0.1)) == [
        pytest.approx(pair, abs=1e-6) for pair in schedule(changing("loss", 4), make)
    ]


def test_a_repeated_step_advances_the_schedule_only_once():
    make = SCHEDULERS["one-cycle"]
    planned = schedule(Worker(), make, bare=True)
    assert schedule(jumping(5, 4), make, bare=True) == planned[:6] + planned[5:]


@pytest.mark.parametrize("comes_again", [True, False])
@pytest.mark.parametrize("name", SCHEDULERS)
def test_an_abandoned_step_comes_again_with_its_learning_rate(name, comes_again):
    def abandon(worker):
        worker.update_answer = "abandoned"

    def continue_in_new_view(worker):
        del worker.on[4], worker.on[5]
        worker.new_view(1)
        worker.update_answer = "ok"
        worker.step -= comes_again

    planned = schedule(Worker(), SCHEDULERS[name], bare=True)
    seen = schedule(Worker(sync="gradients", on={4: abandon, 5: continue_in_new_view}), SCHEDULERS[name], bare=True)
    assert seen == [pytest.approx(each) for each in planned[:5] + planned[5 - comes_again :]]


class Linear:
    """A schedule of no torch class. Like timm's, it may be told its position."""

    def __init__(self, optimizer):
        self.optimizer, self.count = optimizer, 0

    def step(self, count=None):
        self.count += count is None
        self.optimizer.param_groups[0]["lr"] = 1 - (count or self.count) / 120

    def state_dict(self):
        return {"count": self.count}

    def load_state_dict(self, state):
        self.count = state["count"]


class FloatCount(Linear):
    def __init__(self, optimizer):
        self.optimizer, self.param_groups, self.count = optimizer, optimizer.param_groups, 0.0


def last_rate(change, make, advance):
    with changing(change, 12) as worker:
        job, optimizer = start(worker, lr=1.0)
        job.track(scheduler := make(optimizer))
        for count, _ in enumerate(job.loader(range(120 * worker.size)), 1):
            optimizer.step()
            advance(scheduler, job, count)
    return optimizer.param_groups[0]["lr"]


def by_fours(optimizer):
    return lr_scheduler.LambdaLR(optimizer, lambda count: 1 - count / 30)


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize(
    ("make", "advance", "tolerance"),
    [
        (Linear, lambda scheduler, job, count: scheduler.step(), 0),
        (FloatCount, lambda scheduler, job, count: scheduler.step(), 0),
        (Linear, lambda scheduler, job, count: scheduler.step(round(120 * job.progress) + 1), 1.01 / 120),
        (by_fours, lambda scheduler, job, count: count % 4 or scheduler.step(), 1.01 / 30),
    ],
    ids=["own-class", "float-count", "told-the-progress", "every-fourth-batch"],
)
def test_other_schedules_end_with_the_job(change, make, advance, tolerance):
    assert last_rate(change, make, advance) == pytest.approx(0, abs=tolerance)


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("value", [0.37, [0.37]], ids=["sum", "history"])
def test_a_meter_that_holds_the_optimizer_is_left_alone(change, value):
    def update(meter, _, count):
        meter.count, meter.losses = meter.count + 1, value * count
        assert meter.count == count

    last_rate(change, Linear, update)


def test_a_schedule_that_is_told_the_scripts_own_count_is_named():
    with pytest.warns(UserWarning, match="tracked Linear takes its position from the script"):
        last_rate("loss", Linear, lambda scheduler, job, count: scheduler.step(count))


def test_a_scheduler_that_is_stepped_now_and_then_is_not_stepped_on():
    with changing("join", 4) as worker:
        job, optimizer = start(worker)
        scheduler = lr_scheduler.ExponentialLR(optimizer, 0.5)
        job.track(scheduler)
        for count, _ in enumerate(job.loader(range(20))):
            optimizer.step()
            if count in (3, 9):
                scheduler.step()
    assert scheduler.last_epoch == 2
