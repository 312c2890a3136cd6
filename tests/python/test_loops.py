# SPDX-License-Identifier: Apache-2.0
"""Samples, epochs, random numbers, schedulers and logged numbers."""

import random

import pytest
import torch
from fake_worker import Worker
from torch.optim import lr_scheduler
from torch.utils.data import ChainDataset, DataLoader, DistributedSampler

import gossipgrad
from gossipgrad import UsageError


def join(worker=gossipgrad):
    model = torch.nn.Linear(1, 1)
    return worker.join(model, torch.optim.SGD(model.parameters(), 0.1))


def read(worker, samples, **options):
    with worker:
        job = join(worker)
        loader = job.loader(samples, **options)
        return {epoch: [batch.tolist() for batch in loader] for epoch in job.epochs()}


@pytest.mark.parametrize("shuffle", [True, False])
@pytest.mark.parametrize("rank", range(3))
def test_workers_see_the_batches_of_ddp(rank, shuffle):
    torch.manual_seed(7)
    sampler = DistributedSampler(range(23), 3, rank, shuffle, seed=7)
    for epoch, batches in read(Worker(rank, 3), range(23), batch_size=3, epochs=2, shuffle=shuffle).items():
        sampler.set_epoch(epoch)
        assert batches == [batch.tolist() for batch in DataLoader(range(23), 3, sampler=sampler)]


def test_drop_last_gives_full_batches():
    assert read(Worker(), range(7), batch_size=3, shuffle=False, drop_last=True) == {0: [[0, 1, 2], [3, 4, 5]]}
    assert read(Worker(1, 2), range(10), batch_size=3, shuffle=False, drop_last=True) == {0: [[1, 3, 5], [7, 0, 1]]}


@pytest.mark.parametrize("options", [{}, {"num_workers": 1}, {"num_workers": 1, "persistent_workers": True}])
def test_prefetched_samples_are_not_lost_with_a_worker(options):
    worker = Worker(size=2, on={1: lambda w: w.new_view(1)})
    assert read(worker, range(9), batch_size=2, shuffle=False, **options) == {0: [[0, 2], [4, 5], [6, 7], [8]]}


def test_a_checkpoint_keeps_the_iterator():
    def draw_after(worker):
        torch.manual_seed(0)
        read(worker, range(9), batch_size=2)
        return torch.rand(1)  # a new iterator draws a seed

    assert draw_after(Worker(on={2: lambda w: w.new_view(1)})) == draw_after(Worker())


def test_epochs_start_where_the_others_are_and_never_go_back():
    def go_back(worker):
        worker.epoch, worker.unread, worker.deal = 1, [3], True

    worker = Worker(start=(1, 2), on={5: go_back})
    epochs = read(worker, range(4), batch_size=2, epochs=3, shuffle=False)
    assert epochs == {1: [[0, 1], [2, 3]], 2: [[0, 1], [3], [0, 1], [2, 3]]}


def test_an_epoch_may_end_without_notice():
    def go_on(worker):
        worker.epoch, worker.unread, worker.deal = 1, [0, 1], True

    assert read(Worker(on={1: go_on}), range(2), epochs=2, shuffle=False) == {0: [[0]], 1: [[0], [1]]}


def test_accumulation_has_a_short_last_group():
    loader = join().loader(range(9), batch_size=2, accumulate=3)
    assert len(loader) == 6
    seen = [(len(batch), loader.batches_in_step, loader.is_last_of_step) for batch in loader]
    assert seen == [(2, 3, False), (2, 3, False), (2, 3, True), (2, 2, False), (1, 2, True)]


def test_progress_keeps_its_pace_in_samples():
    with Worker(size=2, on={1: lambda w: w.new_view(1)}) as worker:
        job = join(worker)
        loader = job.loader(range(4), epochs=2)
        assert len(loader) == 2
        assert [job.progress * 8 for _ in job.epochs() for _ in loader] == [0, 2, 3, 4, 5, 6, 7]
        assert (len(loader), job.size, job.progress) == (4, 1, 1)


@pytest.mark.parametrize("n", [1, 11, 25])
def test_steps_counts(n):
    with Worker() as worker:
        assert list(join(worker).steps(n)) == list(join().steps(n)) == list(range(n))


def test_break_and_finish():
    with Worker() as worker:
        job = join(worker)
        loader = job.loader(range(9), epochs=3)
        for _ in job.epochs():
            for _ in loader:
                break
            job.finish()
        job.finish()
    assert [request["op"] for request in worker.requests] == ["open", "next", "finish"]


@pytest.mark.parametrize(
    ("misuse", "cause"),
    [
        (lambda job, loader: [next(iter(loader)) for _ in job.epochs()], "left early"),
        (lambda job, loader: [list(loader) for _ in job.epochs() for _ in loader], "nested"),
        (lambda job, loader: [[*loader, *loader] for _ in job.epochs()], "only once"),
        (lambda job, _: list(job.epochs()), "no loop over the loader"),
        (lambda _, loader: [*loader, *loader, *loader], "once for each of its epochs=2"),
        (lambda job, _: job.loader(range(3)), "plain DataLoader"),
        (lambda job, _: list(job.steps(3)), "one job.loader"),
        (lambda job, _: [job.epochs().__next__() for _ in job.epochs()], "begun already"),
        (lambda job, _: [job.track(torch.nn.ReLU()) for _ in job.epochs()], "before the training loop"),
        (lambda job, _: job.track(3), "no state_dict"),
        (lambda job, _: job.finish(), "before any loop"),
        (lambda *_: join().epochs(), "call job.loader"),
        (lambda *_: join().loader(ChainDataset([]), sampler=[0]), "no indices"),
        (lambda *_: join().loader(range(3), sampler=iter([0])), "only once"),
        (lambda *_: join().loader(range(3), in_order=False), "in_order"),
        (lambda *_: join().loader(DataLoader(range(3))), "pass it the dataset"),
        (lambda *_: join().loader(range(3), 4, drop_last=True), "has 3 samples"),
        (lambda *_: join().loader(range(3), None), "batch_size must be"),
        (lambda *_: gossipgrad.join(torch.nn.ReLU(), None), "takes a torch.optim.Optimizer"),
        (lambda job, _: job.log(**{"a b": 1}), "1 to 63 characters"),
        (lambda job, _: job.log(**{f"n{i}": 1 for i in range(33)}), "at most 32"),
        (lambda job, _: job.log(loss=torch.ones(2)), "one number"),
        (lambda job, _: job.log(loss="1"), "not a number"),
    ],
)
def test_misuse_names_its_cause(misuse, cause):
    job = join()
    with pytest.raises(UsageError, match=cause):
        misuse(job, job.loader(range(4), epochs=2))


def test_logged_numbers():
    with Worker() as worker:
        job = join(worker)
        for _ in job.steps(1):
            job.log(loss=torch.ones(1, requires_grad=True), odd=float("nan"))
            job.log(loss=2)
        job.log(accuracy=0.5)
    times = {"data_seconds": 0, "loading_seconds": 0}
    assert worker.requests[-3:] == [
        {"op": "next", "logged": {"loss": 1.5, "odd": "nan"}, "learning_rate": 0.1, **times, "due": []},
        {"op": "finish", "due": []},
        {"op": "log", "logged": {"accuracy": 0.5}},
    ]


def test_no_two_workers_share_random_numbers():
    def draws(**options):
        with Worker(**options) as worker:
            job = join(worker)
            torch.manual_seed(0)
            random.seed(0)
            next(job.steps(10))
            return job.seed, torch.rand(1).item(), random.random()

    workers = [{}, {"size": 2}, {"size": 2, "rank": 1}, {"size": 2, "rank": 1, "view": 3}, {"start": (5, 5), "view": 1}]
    seeds, from_torch, from_random = zip(*(draws(**options) for options in workers), strict=True)
    assert len(set(seeds[1:])) == 4 and len(set(from_torch)) == len(set(from_random)) == 5
    assert from_random[0] == random.Random(0).random()
    assert draws(size=2) == draws(size=2)


def rates(worker, make):
    model = torch.nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    with worker:
        job = worker.join(model, optimizer)
        loader = job.loader(range(20))
        scheduler, seen = make(optimizer, len(loader)), []
        job.track(scheduler)
        for _ in loader:
            seen.append(optimizer.param_groups[0]["lr"])
            optimizer.step()
            scheduler.step()
    return seen


@pytest.mark.parametrize(
    "make",
    [
        lambda o, n: lr_scheduler.OneCycleLR(o, 0.1, n, anneal_strategy="linear"),
        lambda o, n: lr_scheduler.CosineAnnealingLR(o, n),
        lambda o, n: lr_scheduler.SequentialLR(
            o, [lr_scheduler.LinearLR(o, total_iters=2), lr_scheduler.CosineAnnealingLR(o, n - 2)], [2]
        ),
    ],
)
def test_schedules_stay_at_their_end_after_a_loss(make):
    with pytest.warns(match="more steps than planned"):
        seen = rates(Worker(size=2, on={2: lambda w: w.new_view(1)}), make)
    assert seen[:10] == rates(Worker(size=2), make)
    assert seen[10:] == pytest.approx([0] * 8, abs=1e-6) and min(seen) >= 0


def test_a_cosine_that_is_meant_to_climb_does():
    assert rates(Worker(), lambda o, _: lr_scheduler.CosineAnnealingLR(o, 5))[10] == pytest.approx(0.1)


def test_a_few_steps_beyond_a_schedule_earn_no_warning(recwarn):
    seen = rates(Worker(size=2, on={8: lambda w: w.new_view(1)}), lambda o, n: lr_scheduler.CosineAnnealingLR(o, n))
    assert 10 < len(seen) <= 15
    assert not recwarn.list
