# SPDX-License-Identifier: Apache-2.0
"""job.loader() where a DataLoader would stand: other people's loops, samplers and streams."""

import collections
import itertools
import random
import threading
import time

import pytest
import torch
from fake_worker import Worker, together
from torch.utils.data import BatchSampler, DistributedSampler, IterableDataset, RandomSampler, WeightedRandomSampler

from gossipgrad import Error, Shards


def join(worker):
    model = torch.nn.Linear(1, 1)
    torch.nn.init.ones_(model.weight), torch.nn.init.ones_(model.bias)
    optimizer = torch.optim.SGD(model.parameters(), 0.01)

    def train(batch, update=True):
        before = model.weight.item()
        optimizer.zero_grad()
        model(batch.float()[:, None] / 10).square().mean().backward()
        if update:
            optimizer.step()
        return before

    return worker.join(model, optimizer), train


def ahead(batches, depth):
    held = []
    for batch in batches:
        held.append(batch)
        if len(held) > depth:
            yield held.pop(0)
    yield from held


def exactly_len(loader):
    batches = iter(loader)
    for _ in range(len(loader)):
        yield next(batches)


@pytest.mark.parametrize("sync", ["none", "gradients"])
@pytest.mark.parametrize("wrap", [exactly_len, *(lambda loader, d=d: ahead(loader, d) for d in (1, 3, 7))])
def test_a_wrapped_loader_trains_as_the_bare_one(wrap, sync):
    def run(wrap, worker):
        job, train = join(worker)
        loader = job.loader(range(24), 2, epochs=3, shuffle=False)
        seen = [(job.step, batch.tolist(), train(batch)) for _ in range(3) for batch in wrap(loader)]
        job.finish()
        return seen

    assert together(lambda worker: run(wrap, worker), sync) == together(lambda worker: run(iter, worker), sync)


@pytest.mark.parametrize("wrap", [iter, lambda loader: ahead(loader, 1)])
@pytest.mark.parametrize("lost_at", [2, 7])
def test_no_loop_is_longer_than_its_length_and_the_rest_comes_later(lost_at, wrap):
    with Worker(size=2, on={lost_at: lambda worker: worker.new_view(1)}) as worker:
        job, train = join(worker)
        loader, read = job.loader(range(10), epochs=2, shuffle=False), []
        for _ in job.epochs():
            length, batches = len(loader), [(train(batch), batch.item())[1] for batch in wrap(loader)]
            assert len(batches) <= length
            read += batches
    expected = [0, 2, *range(4, 10), *(range(10) if lost_at == 2 else range(0, 10, 2))]
    assert collections.Counter(read) >= collections.Counter(expected)


@pytest.mark.parametrize("sync", ["none", "gradients"])
@pytest.mark.parametrize("depth", [0, 1, 3])
@pytest.mark.parametrize("lost_at", range(1, 6))
def test_the_next_loop_catches_up_after_a_loss(lost_at, depth, sync):
    with Worker(size=2, sync=sync, on={lost_at: lambda worker: worker.new_view(1)}) as worker:
        job, train = join(worker)
        loader, epochs, seen = job.loader(range(1, 13), epochs=3, shuffle=False), [], []
        for epoch in job.epochs():
            length, batches = len(loader), [(batch.item(), train(batch)) for batch in ahead(loader, depth)]
            assert len(batches) == length
            epochs.append(epoch)
            seen += batches
    assert epochs == [0, 1, 2]
    expected = [*range(1, 2 * lost_at, 2), *range(2 * lost_at + 1, 13), *range(1, 13), *range(1, 13)]
    applied = [sample for (sample, before), (_, after) in itertools.pairwise([*seen, (0, 0)]) if before != after]
    assert applied == expected if sync == "gradients" else collections.Counter(applied) >= collections.Counter(expected)


def test_the_rest_of_the_last_epoch_keeps_its_learning_rate():
    with Worker(size=2, on={2: lambda worker: worker.new_view(1)}) as worker:
        model = torch.nn.Linear(1, 1)
        optimizer = torch.optim.SGD(model.parameters(), 0.5)
        job = worker.join(model, optimizer)
        loader, rates = job.loader(range(10)), []
        for _ in job.epochs():
            len(loader)
            rates.append([optimizer.param_groups[0]["lr"] for _ in loader])
            optimizer.param_groups[0]["lr"] = 0
    assert rates == [[0.5] * 5, [0.5] * 3]


def test_the_length_grows_with_a_loop_that_has_no_next():
    with Worker(size=2, on={2: lambda worker: worker.new_view(1)}) as worker:
        loader = join(worker)[0].loader(range(10))
        assert [len(loader) for _ in loader] == [5] * 2 + [8] * 6


def test_a_checkpoint_keeps_what_is_prefetched():
    with Worker(1, 2, on={2: lambda worker: setattr(worker, "deal", True)}) as worker:
        job, train = join(worker)
        batches = ahead(job.loader(range(9), shuffle=False), 1)
        assert [(train(batch), batch.item())[1] for batch in batches] == [1, 3, 5, 7, 0]


@pytest.mark.parametrize("depth", [1, 2])
def test_accumulation_behind_a_prefetcher_is_right_or_named(depth, recwarn):
    with Worker() as worker:
        job, train = join(worker)
        loader = job.loader(range(8), accumulate=2)
        marks = [train(batch, loader.is_last_of_step) and loader.is_last_of_step for batch in ahead(loader, depth)]
        job.finish()
    assert (marks == [False, True] * 4) == (depth == 1) != any("Prefetch one" in str(w.message) for w in recwarn)


def test_a_thread_that_prefetches_is_refused():
    with Worker() as worker, pytest.raises(Error, match="another thread reads"):
        job, train = join(worker)
        batches = iter(job.loader(range(4)))
        thread = threading.Thread(target=next, args=[batches])
        thread.start(), thread.join()
        train(torch.ones(1))


@pytest.mark.parametrize("wrap", [list, lambda loader: ahead(loader, 12)])
def test_reading_too_far_ahead_is_named(wrap):
    with Worker(size=2) as worker, pytest.warns(match="trains after its loop"):
        job, train = join(worker)
        loader = job.loader(range(40))
        for _ in job.epochs():
            for batch in wrap(loader):
                train(batch)


def test_the_options_of_a_dataloader_can_be_read_and_set():
    with Worker() as worker:
        loader = join(worker)[0].loader(range(4), 2, shuffle=False, drop_last=True, collate_fn=max)
        assert (loader.collate_fn, loader.drop_last, loader.num_workers, loader.pin_memory) == (max, True, 0, False)
        loader.collate_fn = sum
        assert list(loader) == [1, 5]


def read_by(rank, size, dataset, on=None, **options):
    """The batches of each epoch."""
    torch.manual_seed(0)
    torch.rand(rank), random.seed(rank)
    with Worker(rank, size, on=on) as worker:
        job, _ = join(worker)
        loader = job.loader(dataset, epochs=2, **options)
        return [[batch.tolist() for batch in loader] for _ in job.epochs()]


@pytest.mark.parametrize(
    "options",
    [
        lambda: {"sampler": WeightedRandomSampler(range(12), 20)},
        lambda: {"sampler": RandomSampler(range(12), generator=torch.Generator().manual_seed(random.getrandbits(9)))},
        lambda: {"batch_sampler": BatchSampler(RandomSampler(range(11)), 3, False)},
    ],
)
def test_the_workers_share_one_order_of_a_sampler(options):
    whole = read_by(0, 1, range(12), **options())
    assert whole[0] != whole[1]
    for rank in range(2):
        assert read_by(rank, 2, range(12), **options()) == [epoch[rank::2] for epoch in whole]


def test_a_distributed_sampler_keeps_to_its_own_indices():
    batches = read_by(0, 1, range(12), sampler=DistributedSampler(range(5), 2, 0))[0]
    assert sorted(batches) == [[index] for index in range(5)]


def test_a_sampler_that_never_repeats_its_order_is_refused():
    class Unseeded(list):
        def __iter__(self):
            return iter(random.Random().sample(range(12), 12))

    with pytest.raises(Error, match="Unseeded does not repeat its order"):
        read_by(0, 2, range(12), sampler=Unseeded(range(12)))


def test_a_sampler_that_shrinks_is_named():
    class Shrinking(list):
        def set_epoch(self, epoch):
            self[:] = range(12 - 4 * epoch)

    with pytest.warns(match="fewer than its first length"):
        read_by(0, 1, range(12), sampler=Shrinking(range(12)))


def shards(opened, counts=6):
    def open_shard(name, seed):
        opened.append(name)
        return random.Random(seed).sample(range(6 * name, 6 * name + 6), 6)

    return Shards(range(4), open_shard, counts)


@pytest.mark.parametrize("processes", [0, 1])
def test_each_shard_has_one_reader_until_a_worker_is_lost(processes):
    opened = []
    first, second = (read_by(rank, 2, shards(opened), num_workers=processes) for rank in range(2))
    assert processes or sorted(opened) == [0, 0, 1, 1, 2, 2, 3, 3]
    survivor = read_by(0, 2, shards([]), {4: lambda worker: worker.new_view(1)})
    for batches in (first[0] + second[0], first[1] + second[1], survivor[0] + second[0][:4]):
        assert sorted(batches) == [[index] for index in range(24)]


@pytest.mark.parametrize(("count", "word"), [(5, "more"), (7, "fewer")])
def test_a_wrong_count_is_named(count, word):
    with pytest.raises(Error, match=f"has {word} samples than its count"):
        read_by(0, 1, shards([], count))


@pytest.mark.parametrize(
    "open_shard",
    [
        lambda *_: torch.randperm(40),
        lambda _, seed: random.Random(seed).sample(range(40), 40),
        lambda *_: torch.arange(40) + random.Random().random() / 2,  # augmented
    ],
)
def test_the_readers_of_a_shard_share_one_order(open_shard):
    first, second = (read_by(rank, 2, Shards(["only"], open_shard, 40))[0] for rank in range(2))
    assert sorted(int(sample) for (sample,) in first + second) == list(range(40))


def test_a_shared_shard_that_changes_its_order_is_refused():
    stream = Shards(["only"], lambda *_: random.Random().sample(range(40), 40), 40)
    assert sorted(read_by(0, 1, stream)[0]) == [[index] for index in range(40)]
    with pytest.raises(Error, match="another order"):
        read_by(1, 2, stream)


class Endless(IterableDataset):
    def __init__(self, samples):
        self.samples = samples

    def __iter__(self):
        return iter(self.samples())


class Numbers(Endless):
    def __len__(self):
        return 12


@pytest.mark.filterwarnings("error::gossipgrad.ScriptWarning")
@pytest.mark.parametrize("processes", [0, 1])
def test_a_stream_that_shuffles_itself_has_one_order_on_all_workers(processes):
    stream = Numbers(lambda: random.sample(range(12), 12))
    first, second = (
        read_by(rank, 2, stream, num_workers=processes, worker_init_fn=lambda _, rank=rank: random.seed(rank))
        for rank in range(2)
    )
    assert first[0] != first[1]
    for epoch in range(2):
        assert sorted(first[epoch] + second[epoch]) == [[index] for index in range(12)]


def test_a_stream_that_never_repeats_its_order_is_refused():
    with pytest.raises(Error, match="gives other samples each time"):
        read_by(0, 2, Numbers(lambda: random.Random().sample(range(12), 12)))


def test_a_joining_worker_that_counts_the_epochs_itself_fails_alone():
    for joins in (False, True):
        with Worker(start=(1, 4), joins=joins) as worker, pytest.raises(RuntimeError, match=r"job\.epochs") as caught:
            list(join(worker)[0].loader(range(4), epochs=2))
        assert isinstance(caught.value, Error) != joins


class SlowSamples:
    def __len__(self):
        return 24

    def __getitem__(self, index):
        time.sleep(0.01)
        return index


class SlowStream(IterableDataset):
    def __len__(self):
        return 24

    def __iter__(self):
        return map(SlowSamples().__getitem__, range(24))


@pytest.mark.parametrize(("data", "processes"), [(SlowSamples(), 2), (SlowStream(), 1), (SlowSamples(), 0)])
def test_a_step_reports_what_its_batch_has_cost_the_loaders_processes(data, processes):
    with Worker() as worker:
        job, train = join(worker)
        loader, read = job.loader(data, batch_size=4, shuffle=False, num_workers=processes, collate_fn=list), []
        for _ in job.epochs():
            for batch in loader:
                assert loader.collate_fn is list
                read += batch
                train(torch.tensor(batch))
                time.sleep(0.1)  # The next batch is ready when the script asks for it.
    assert read == [*range(24)]
    seconds = [request["loading_seconds"] for request in worker.requests if request["op"] == "next"]
    assert min(seconds[-3:]) >= 0.039 / processes if processes else not any(seconds)
