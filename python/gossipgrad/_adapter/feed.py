# SPDX-License-Identifier: Apache-2.0
"""What the adapters shard: a framework's DataLoader as the steps of a job in rounds."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from typing import Any

from torch.utils.data import BatchSampler, DataLoader, IterableDataset, RandomSampler, SequentialSampler

from .._base.errors import UsageError
from .._base.seeds import derive
from .._data.shard import OF_PROCESSES, Shard
from .._data.streams import ENDLESS
from .._session.session import Session
from .._state.rounds import Rounds
from .world import Scope, world

ONE_EPOCH = "a stream without a length is one epoch in a job, so what is due after each epoch comes only once: set {}"
_COPIED = ("collate_fn", "pin_memory", "persistent_workers", *OF_PROCESSES)


def shard_of(session: Session, loader: Any) -> tuple[Shard, int]:
    """Returns the job's share of what `loader` would read, and the positions of a batch."""
    if not isinstance(loader, DataLoader) or type(loader).__iter__ is not DataLoader.__iter__:
        raise UsageError(f"the training data must come from one plain DataLoader, not from a {type(loader).__name__}")
    options = {name: getattr(loader, name) for name in _COPIED}
    sampler: Any = loader.sampler
    size, fill, batches = 1, False, loader.batch_sampler
    if type(batches) is BatchSampler:
        sampler, size, fill = batches.sampler, batches.batch_size, batches.drop_last
    elif batches is None:  # each sample is a batch
        options["collate_fn"] = functools.partial(_only, loader.collate_fn)
    else:
        options["batch_sampler"] = batches
    is_whole = getattr(sampler, "data_source", None) is loader.dataset and len(sampler) == len(sampler.data_source)
    is_plain = type(sampler) in (RandomSampler, SequentialSampler) and not getattr(sampler, "replacement", False)
    if not ((is_whole and is_plain) or isinstance(loader.dataset, IterableDataset)):
        options["sampler"] = sampler
    return Shard(session, loader.dataset, size, type(sampler) is not SequentialSampler, fill, options), size


def _only(convert: Callable[[Any], Any], samples: list[Any]) -> Any:
    return convert(samples[0])


class Feed:
    """One training. Steps and epochs count as under DDP with the planned workers.

    Attributes:
    step: the job's steps that are over. With other workers than planned, a step here adds more or less than 1.
    offset: what the framework's count of steps has beyond that.
    count, index: the batches of the step that has begun, or 0; and how many of them have begun.
    per_step: the batches of a whole step in this process.
    """

    def __init__(self, loader: Any, accumulate: int, even_batches: bool) -> None:
        """The processes get equally many samples, and with `even_batches` whole batches of neighbouring ones."""
        self._session, self.accumulate, worker = world.session, accumulate, world.session.worker
        (self._shard, batch_size), processes = shard_of(self._session, loader), world.planned_size
        shard, self._all = self._shard, processes * batch_size  # positions of one batch in each process
        self.global_batch, self.per_step = self._all * accumulate, -(-worker.width * accumulate // worker.group.size)
        if shard.samples != ENDLESS:
            unit = processes if not even_batches else 1 if shard.fill or processes == 1 else self._all
            padded = shard.records + -shard.records % unit
            shard.samples = max(self._all, padded - padded % self._all) if shard.fill else padded
        if even_batches and not isinstance(loader.dataset, IterableDataset):
            shard.interleaved = processes
        self._dataset = loader.dataset
        self.step = self.offset = self.count = self.index = 0
        self.is_started = self.fills_steps = self._is_begun = False

    @property
    def epoch_batches(self) -> int:
        """0 for a stream without a length."""
        return 0 if self._shard.samples == ENDLESS else -(-self._shard.samples // self._all)

    @property
    def epoch_steps(self) -> int:
        return -(-self.epoch_batches // self.accumulate)

    @property
    def epoch(self) -> int:
        return self.step // (self.epoch_steps or ENDLESS)

    @property
    def is_done(self) -> bool:
        return self.is_started and (self._session.done or self._session.clock is not self._clock)

    @property
    def is_disturbed(self) -> bool:
        return self._clock.disturbed

    @property
    def is_inherited(self) -> bool:
        """The job had trained before this process began."""
        return self._session.state.inherited

    @property
    def ends_round(self) -> bool:
        """The present step is this worker's last of its round, unless another worker is lost meanwhile."""
        return not self._shard.left

    @property
    def ends_epoch(self) -> bool:
        return self.ends_round and self._round_end % (self.epoch_steps or ENDLESS) == 0

    @property
    def following(self) -> int:
        """`step` after the present one."""
        return self._round_end if self.ends_round else self._clock.following

    @property
    def last_samples(self) -> int:
        """Of all processes' last batch in an epoch, those that are no repetitions; 0 if all are none."""
        return 0 if self._shard.fill or self.is_disturbed else self._shard.records % self._all

    def limit(self, batches: int) -> None:
        """Before start(): an epoch has no more."""
        self._shard.samples = min(self._shard.samples, batches * self._all)

    def start(self, steps: int, stops: Iterable[int], first: int, seed: int | None, counts_steps: bool) -> None:
        """Begins step `first`, or that of a running or resumed job. A round ends at each epoch and of the `stops`."""
        session, shard = self._session, self._shard
        ends = {*range(0, steps, self.epoch_steps or steps), *(stop for stop in stops if 0 < stop < steps), steps}
        sizes = self.global_batch, shard.samples % ENDLESS, shard.records % ENDLESS
        self._rounds = rounds = Rounds(sorted(ends), *sizes, counts_steps, list(world.earlier))
        self._clock, shard.offset_of = session.clock, lambda number: rounds.offset(rounds.span(number)[0])
        self._clock.rounds, self.is_started, plan = rounds, True, rounds.plan(session.worker.replicas)
        if world.earlier:  # the coordinator compares only the first
            shapes = [(weight.shape, weight.requires_grad) for weight in session.script.module.parameters()]
            if len(set(world.collect("barrier", derive(plan, shapes)))) > 1:
                raise UsageError("the workers begin this training with different models, data or lengths")
        session.script.asked_length = self._clock.consulted = True
        session.script.order_seed = None if session.worker.hello.get("use_seed") else seed
        with world.within(Scope.WORKER):  # as in fetch()
            stream = shard.look()
        session.open(plan, steps, self.epoch_steps or 1, min(first, steps), dataset=self._dataset, stream=stream)
        if not self.resume():
            self.step = self._clock.step = steps

    def resume(self) -> bool:
        """Begins a step unless one has begun. False at the end of the training."""
        while not self.count and not self.is_done:
            self.advance()
        return bool(self.count)

    def fetch(self) -> Any:
        with world.within(Scope.WORKER):  # a stream must not share itself out as well
            return self._shard.fetch(None)

    def begin_batch(self) -> None:
        self.index += 1
        self._session.begin_batch(first=not self._is_begun, last=self.index == self.count)
        self._is_begun = True
        world.begin_batch()

    def rewind(self) -> None:
        """The present step's batches come again."""
        self.index = 0
        self._shard.release()

    def note_update(self) -> None:
        """Call after a step's update. A round ends at once, so that the framework's hooks see the mean."""
        self.step = self._clock.following
        world.note_update()
        if self.ends_round:
            self.advance()

    def end_step(self) -> None:
        """Call after those hooks, so that a checkpoint of the job has what they have done."""
        if self.index:
            self.advance()

    def advance(self) -> None:
        """Ends the present step, or the time between two rounds."""
        session, shard = self._session, self._shard
        answer, has_trained, self._is_begun = session.next(), self.index > 0, False
        self.step, self.count, self.index = max(self.step, self._clock.step), 0, 0
        if answer.keys["op"] == "step":
            shard.deal(answer, is_prefetched=False)
            self._round_end = self._rounds.span(shard.epoch)[1]
            # Within an epoch, a framework counts batches to find a step's end.
            shard.whole_steps = self.fills_steps or self._round_end % (self.epoch_steps or ENDLESS) > 0
            self.count = shard.begin_step()
            session.state.schedulers.ends_epoch = self.ends_epoch
            world.begin_step(answer.keys)
            return
        if has_trained and not session.done:
            session.state.schedulers.catch_up(self.step * self._clock.planned // self._rounds.bounds[-1])
        shard.release()
        session.note_trained()
        session.end_epoch()
        world.meet()

    def skip_to_epoch(self, epoch: int) -> None:
        """For a script that has ended an epoch early."""
        before = self.following if self.index else self.step
        while self.epoch < epoch and self.epoch_steps and not self.is_done:
            self.advance()
        self.offset -= self.step - before
        self._session.state.schedulers.taken += self.step - before

    def stop(self) -> None:
        """Ends the training of all workers, with one model."""
        if not self.is_done:
            self._session.stop()
            self.count = self.index = 0
            self._shard.release()
            world.meet()

    def finish(self, is_final: bool) -> None:
        """All workers take the model of rank 0. Unless it `is_final`, the script may still change it."""
        if self.is_started and self._session.clock is self._clock:
            self.stop()
            self._session.finish(called=is_final)
