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
from .._protocol.messages import Frame
from .._session.session import Session
from .._state.rounds import Rounds
from .world import Scope, world

ONE_EPOCH = "a stream without a length is one epoch in a job, so what is due after each epoch comes only once: set {}"
_BATCH_SIZE = "gossipgrad.batch_size"  # A joining worker finds it as the last result of the set-up.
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


def _common_batch_size(own: int) -> int:
    """Returns the batch size by which all workers pad and order an epoch, although each may have its own.

    It is that of the first worker. Every process must call this before a training.
    """
    session = world.session
    first: int = world.collect("barrier", own)[0]
    if world.joins and not session.clock.rounds and isinstance(last := session.set_up_calls.last(), dict):
        first = last.get(_BATCH_SIZE, own)
    return first


class Feed:
    """One training. Steps and epochs count as under DDP with the planned workers.

    Attributes:
    step: the job's steps that are over. A step here adds 1, except after a loss or with a smaller global batch.
    offset: what the framework's count of steps has beyond that.
    count, index: the batches of the step that has begun, or 0; and how many of them have begun.
    is_even: all processes take equal batches in that step.
    fraction: this worker's part of that step's samples.
    divisor, is_summed: how the framework scales a loss, as in SampleWeights.
    round_batches: this process's batches in the present or last round; 0 before the first.
    may_accumulate: a step may have any number of batches, so the global batch is constant. Set it before start().
    may_shrink: a slow worker may take smaller batches, which adds steps unless the loop accumulates. Likewise.
    """

    def __init__(self, loader: Any, accumulate: int, even_batches: bool) -> None:
        """The processes get equally many samples, and with `even_batches` whole batches of neighbouring ones."""
        self._session, self.accumulate = world.session, accumulate
        (self._shard, batch_size), processes = shard_of(self._session, loader), world.planned_size
        shard, self._all = self._shard, processes * batch_size  # positions of one batch in each process
        self.global_batch, self._common_size = self._all * accumulate, _common_batch_size(batch_size)
        if shard.samples != ENDLESS:
            block = processes * self._common_size
            unit = processes if not even_batches else 1 if shard.fill or processes == 1 else block
            padded = shard.records + -shard.records % unit
            shard.samples = max(block, padded - padded % block) if shard.fill else padded
        if even_batches and not isinstance(loader.dataset, IterableDataset):
            shard.interleaved = processes, self._common_size
        self._dataset = loader.dataset
        self.step = self.offset = self.count = self.index = self.round_batches = self._earlier_batches = 0
        self.is_started = self.fills_steps = self._is_begun = False
        self.is_even = self.may_accumulate = self.may_shrink = True
        self.fraction, self.divisor = 1.0, accumulate
        self.is_summed: bool | None = None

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
    def planned_batches(self) -> int:
        """The batches that the present step has under DDP."""
        if self.fills_steps or not self.epoch_steps:
            return self.accumulate
        return min(self.accumulate, self.epoch_batches - self.step % self.epoch_steps * self.accumulate)

    @property
    def is_as_planned(self) -> bool:
        """Whether every process has DDP's number of batches in the present step."""
        return self.is_even and self.count == self.planned_batches

    @property
    def is_within_ddps_batch(self) -> bool:
        """Whether more batches follow in a step that is one batch under DDP."""
        return self.accumulate == 1 and 0 < self.index < self.count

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
        self._clock.rounds, self.is_started, plan = rounds, True, rounds.plan()
        if world.earlier:  # the coordinator compares only the first
            shapes = [(weight.shape, weight.requires_grad) for weight in session.script.module.parameters()]
            if len(set(world.collect("barrier", derive(plan, shapes)))) > 1:
                raise UsageError("the workers begin this training with different models, data or lengths")
        plan.update(shard.share_plan(self.global_batch * self.may_accumulate))
        if not self.may_shrink:
            plan["least_batch"] = 0
        session.set_up_calls.record([{_BATCH_SIZE: self._common_size}])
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

    def enter_step(self) -> None:
        """Does the part of begin_batch() that comes once in a step, for hooks that precede its first batch."""
        self.begin_batch()
        self.index = 0
        self._session.weights.rewind()
        world.end_batch()

    def begin_batch(self) -> None:
        self.index += 1
        weights = self._session.weights
        weights.divides, weights.is_summed, weights.divisor = False, self.is_summed, self.divisor
        self._session.begin_batch(first=not self._is_begun, last=self.index == self.count)
        self._is_begun = True
        world.begin_batch(is_last=self.index == self.count, is_even=self.is_even)

    def rewind(self) -> None:
        """The present step's batches come again."""
        self.index = 0
        self._session.weights.rewind()
        self._shard.release()
        world.end_batch()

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
        self._earlier_batches += self.count
        self.step, self.count, self.index = max(self.step, self._clock.step), 0, 0
        if answer.keys["op"] == "step":
            self._begin_step(answer)
            return
        if has_trained and not session.done:  # The round's last step may have skipped a number.
            session.state.schedulers.catch_up(self.step * self._clock.planned // self._rounds.bounds[-1])
        shard.release()
        session.note_trained()
        session.end_epoch()
        world.meet()

    def _begin_step(self, answer: Frame) -> None:
        shard, keys, last_round = self._shard, answer.keys, self._shard.epoch
        shard.deal(answer, is_prefetched=False)
        begin, self._round_end = self._rounds.span(shard.epoch)
        if shard.epoch != last_round:  # A joining or resumed worker has missed some.
            self._earlier_batches = (self.step - begin) * self.accumulate
        shard.whole_steps = self.fills_steps
        self.count = shard.begin_step()
        later = shard.steps_left * shard.step_batches if self.fills_steps else shard.batches_left
        self.round_batches = self._earlier_batches + self.count + later
        self.fraction = self._session.weights.share / keys["size"]
        self._session.state.schedulers.ends_epoch = self.ends_epoch
        world.begin_step(keys)
        self.is_even = keys.get("even", True) and world.has_equal_groups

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
