# SPDX-License-Identifier: Apache-2.0
"""Schedulers, progress and averages on workers whose step numbers repeat or are skipped."""

import pytest
import torch
from fake_worker import NoWaitWorker
from torch.optim import lr_scheduler

pytestmark = pytest.mark.filterwarnings("error:.*planned")

EVEN = list(range(20))
SLOW = [0, 1, 2, 3, 7, 10, 14, 19]
FAST = sorted([*EVEN, 3, 6, 6, 9, 10, 19])

SCHEDULERS = {
    "one-cycle": lambda o: lr_scheduler.OneCycleLR(o, 0.1, 20),
    "cosine": lambda o: lr_scheduler.CosineAnnealingLR(o, 20),
    "warm-up": lambda o: lr_scheduler.LambdaLR(o, lambda step: min(step / 8, (20 - step) / 12)),
    "sequential": lambda o: lr_scheduler.SequentialLR(
        o, [lr_scheduler.LinearLR(o, total_iters=7), lr_scheduler.CosineAnnealingLR(o, 13)], [7]
    ),
    "chained": lambda o: lr_scheduler.ChainedScheduler([lr_scheduler.ExponentialLR(o, 0.9), lr_scheduler.StepLR(o, 7)]),
}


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
                optimizer.step()
                scheduler.step()
            decay.step()
    return seen


@pytest.mark.parametrize("bare", [False, True])
@pytest.mark.parametrize("positions", [SLOW, FAST], ids=["slow", "fast"])
@pytest.mark.parametrize("name", SCHEDULERS)
def test_schedulers_follow_the_position(name, positions, bare):
    locked = schedule(NoWaitWorker(EVEN, locked=20), SCHEDULERS[name], bare=bare)
    seen = schedule(NoWaitWorker(positions), SCHEDULERS[name], bare=bare)
    assert seen == [pytest.approx(locked[step]) for step in positions]


@pytest.mark.parametrize("name", SCHEDULERS)
def test_in_lock_step_a_worker_takes_the_steps_that_a_new_view_has_passed(name):
    behind = schedule(NoWaitWorker(SLOW, locked=20), SCHEDULERS[name], bare=True)
    assert behind == schedule(NoWaitWorker(EVEN, locked=20), SCHEDULERS[name], bare=True)


def test_a_step_that_is_caught_up_has_its_number_and_meets_nobody():
    with NoWaitWorker([0, 1, 4, 5], locked=9) as worker, pytest.warns(match="had passed this step"):
        job, _ = start(worker)
        seen = [(n, job.step, job.every(2), n == 3 and job.gather(n)) for n in job.steps(6)]
    assert seen == [(n, n, n % 2 == 0, n == 3 and [3]) for n in range(6)]


def test_a_learning_rate_in_a_tensor_is_held_too():
    make = SCHEDULERS["cosine"]
    assert schedule(NoWaitWorker(FAST), make, torch.tensor(0.1)) == [
        pytest.approx(pair, abs=1e-6) for pair in schedule(NoWaitWorker(FAST), make)
    ]


def test_a_worker_that_was_ahead_holds_its_schedule_until_the_job_is_there():
    make = SCHEDULERS["one-cycle"]
    locked = schedule(NoWaitWorker(EVEN, locked=20), make, bare=True)
    seen = schedule(NoWaitWorker([0, 1, 2, 3, 11, 9, 10, 11, 12, 19, 18, 19]), make, bare=True)
    assert seen == [locked[step] for step in (0, 1, 2, 3, 11, 11, 11, 11, 12, 19, 19, 19)]


def test_the_schedule_stretches_when_a_worker_is_lost():
    def lose(worker):
        worker.size, worker.per_epoch, worker.total = 1, 20, 40

    make = SCHEDULERS["one-cycle"]
    locked = schedule(NoWaitWorker(EVEN, locked=20), make)
    seen = schedule(NoWaitWorker([0, 1, 2, 3, *range(8, 40)], size=2, on={4: lose}), make)
    assert seen[4:] == [locked[step // 2] for step in range(8, 40)]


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


HALF_PACE = [*range(12), *range(12, 119, 2), 119]
DOUBLE_PACE = sorted([*range(120), *range(12, 120)])


def last_rate(positions, make, advance):
    with NoWaitWorker(positions, locked=12) as worker:
        job, optimizer = start(worker, lr=1.0)
        job.track(scheduler := make(optimizer))
        for count, _ in enumerate(job.loader(range(120)), 1):
            optimizer.step()
            advance(scheduler, job, count)
    return optimizer.param_groups[0]["lr"]


def by_fours(optimizer):
    return lr_scheduler.LambdaLR(optimizer, lambda count: 1 - count / 30)


@pytest.mark.parametrize("positions", [HALF_PACE, DOUBLE_PACE], ids=["slow", "fast"])
@pytest.mark.parametrize(
    ("make", "advance", "tolerance"),
    [
        (Linear, lambda scheduler, job, count: scheduler.step(), 0),
        (FloatCount, lambda scheduler, job, count: scheduler.step(), 0),
        (Linear, lambda scheduler, job, count: scheduler.step(round(120 * job.progress) + 1), 0),
        (by_fours, lambda scheduler, job, count: count % 4 or scheduler.step(), 1.01 / 30),
        (by_fours, lambda scheduler, job, count: job.every(4) and scheduler.step(), 0),
    ],
    ids=["own-class", "float-count", "told-the-progress", "every-fourth-batch", "by-the-jobs-clock"],
)
def test_other_schedules_end_with_the_job(positions, make, advance, tolerance):
    assert last_rate(positions, make, advance) == pytest.approx(0, abs=tolerance)


@pytest.mark.parametrize("positions", [HALF_PACE, DOUBLE_PACE], ids=["slow", "fast"])
@pytest.mark.parametrize("value", [0.37, [0.37]], ids=["sum", "history"])
def test_a_meter_that_holds_the_optimizer_is_left_alone(positions, value):
    def update(meter, _, count):
        meter.count, meter.losses = meter.count + 1, value * count
        assert meter.count == count

    last_rate(positions, Linear, update)


def test_a_schedule_that_is_told_the_scripts_own_count_is_named():
    with pytest.warns(UserWarning, match="tracked Linear takes its position from the script"):
        last_rate(DOUBLE_PACE, Linear, lambda scheduler, job, count: scheduler.step(count))


def test_a_scheduler_that_is_stepped_now_and_then_is_not_stepped_on():
    with NoWaitWorker(SLOW) as worker:
        job, optimizer = start(worker)
        scheduler = lr_scheduler.ExponentialLR(optimizer, 0.5)
        job.track(scheduler)
        for step in job.steps(20):
            optimizer.step()
            if step % 10 in (3, 4):
                scheduler.step()
    assert scheduler.last_epoch == 2


@pytest.mark.parametrize("positions", [SLOW, FAST], ids=["slow", "fast"])
def test_progress_follows_the_position(positions):
    with NoWaitWorker(positions, locked=0) as worker:
        job, _ = start(worker)
        loader = job.loader(range(10), epochs=2)
        assert [job.progress for _ in job.epochs() for _ in loader] == [step / 20 for step in positions]


@pytest.mark.filterwarnings("ignore:.*own weights")
def test_an_average_says_whether_it_is_inside_a_step():
    def average():
        with job.averaged():
            pass

    with NoWaitWorker([0, 1]) as worker:
        job, _ = start(worker)
        loader = job.loader(range(1), epochs=2)
        for _ in job.epochs():
            average()
            for _ in loader:
                average()
            average()
    assert [request["in_step"] for request in worker.ops("average")] == [False, True, False, False, True]
