# SPDX-License-Identifier: Apache-2.0
"""The training loader and the schedulers of a loop with Accelerate. They follow the job's position."""

from __future__ import annotations

import contextlib
import sys
import weakref
from collections.abc import Callable, Generator, Iterator
from typing import Any

from accelerate.scheduler import AcceleratedScheduler
from accelerate.utils import send_to_device

from .._adapter.feed import Feed
from .._adapter.member import Member
from .._adapter.world import world
from .._base.errors import UsageError, require_count
from .._data.loader import behind_in_epochs
from .._data.prefetch import is_progress_bar
from ._evaluation import Evaluations

AFTER_LOOK = (
    "{} comes too late for the job, which began when the script took a batch from the training loader. Take that "
    "batch later, or from the DataLoader that you have passed to prepare()"
)


class Loader:
    """Each loop is the job's next epoch, after which all workers hold the mean model.

    Attributes:
    first: the step at which a new job begins.
    miscounts: the script's own idea of that step is wrong, since it counts the steps of one worker.
    uses_accumulate: the script has trained inside accelerator.accumulate().
    before_start: called when the first loop begins.
    """

    def __init__(self, accelerator: Any, member: Member, loader: Any, epochs: int, evaluations: Evaluations) -> None:
        self._accelerator, self._member, self._loader, self._epochs = accelerator, member, loader, epochs
        self.feed = feed = Feed(loader, accelerator.gradient_accumulation_steps, even_batches=True)
        if not feed.epoch_steps:
            raise UsageError(
                "the training data has no length: use gossipgrad.Shards with counts, or job.loader(steps=)"
            )
        feed.fills_steps = not accelerator.gradient_state.sync_with_dataloader
        feed.may_accumulate = feed.accumulate > 1 or getattr(accelerator, "gossipgrad_accumulates", False)
        feed.is_summed = member.is_summed
        self._evaluations, self.total_batch_size = evaluations, feed.global_batch // feed.accumulate
        self.end_of_dataloader = self._is_left = self.miscounts = self.uses_accumulate = self._is_in_epochs = False
        self.first = self.own_steps = self.remainder = self._loops = 0
        self.before_start: Callable[[], object] = lambda: None
        self._may_be_look = False  # A loop outside epochs() has begun the job, and is still in its first step.
        self._counts_batches = False  # The script has trained a step of another length than DDP's without accumulate().
        self._iterators = weakref.WeakSet[Generator[Any, None, None]]()

    @property
    def has_only_looked(self) -> bool:
        """Whether the script has begun the job by taking a batch, and has not trained yet."""
        return self._may_be_look and not (self._evaluations.updates or self.feed.is_done)

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self).get("_loader"), name)

    @property
    def total_dataset_length(self) -> int:
        return len(self.dataset)

    def __len__(self) -> int:
        """Returns DDP's length before the job begins, and then this worker's batches in the present epoch."""
        feed = self.feed
        if not is_progress_bar(sys._getframe(1)):
            if not feed.is_started:  # The script may count its steps up to that, and smaller batches would add some.
                feed.may_shrink = feed.may_accumulate
            elif feed.count or not self._is_in_epochs:  # After a loop in epochs(), it is that loop's length.
                world.session.keeps_length = True
        return feed.round_batches or (feed.epoch_steps * feed.accumulate if feed.fills_steps else feed.epoch_batches)

    def set_epoch(self, _: int) -> None:
        """The job knows it."""

    def skip(self, batches: int) -> Loader:
        """For skip_first_batches(). A loaded state, or the running job, may have passed them already."""
        if self.miscounts:
            return self
        feed, steps = self.feed, batches // self.feed.accumulate
        self.first = self.first // feed.epoch_steps * feed.epoch_steps + steps
        end = feed.epoch * feed.epoch_steps + min(steps, feed.epoch_steps)
        while feed.count and not feed.index and feed.step < end and not feed.is_inherited:
            for _ in range(feed.count):
                feed.fetch()
            feed.advance()
        return self

    def epochs(self, start: int | None = None) -> Iterator[int]:
        """Takes the place of range(start, epochs): a joining or resumed worker starts where the job is."""
        if start is not None and not self.miscounts and start != self.first // self.feed.epoch_steps:
            require_count("start", start, 0)
            if self.has_only_looked and not self.feed.is_inherited:
                raise UsageError(AFTER_LOOK.format(f"epochs({start})"))
            self.first = start * self.feed.epoch_steps
        if self.has_only_looked:
            for iterator in list(self._iterators):  # One that the script still holds gives its batch back.
                iterator.close()
            self._may_be_look = False
        self._is_in_epochs = True
        while self._resume():
            self._loops = self.feed.epoch
            yield self._loops

    def _resume(self) -> bool:
        feed = self.feed
        if not feed.is_started:
            self.before_start()
            self._loops, seed = self.first // feed.epoch_steps, self._accelerator.dataloader_config.data_seed
            feed.start(self._epochs * feed.epoch_steps, [], self.first, seed, counts_steps=False)
        if self._is_left and not self.settle():
            self._is_left = world.session.may_exit = False
            self._accelerator.step = 0
            feed.skip_to_epoch(feed.epoch + 1)
        return feed.resume()

    def settle(self, is_final: bool = False) -> bool:
        """After a `break`, gives all workers one model. Returns whether that has ended the training."""
        feed = self.feed
        if self._is_left and not is_final and feed.epoch + 1 < self._epochs:
            world.session.may_exit = True
            world.unite()
        elif self._is_left:
            self._is_left = False
            feed.finish(is_final=False)
        return feed.is_done

    def _leave(self, has_trained: bool) -> None:
        feed = self.feed
        world.end_batch()
        if not has_trained:  # it has only looked at a batch
            feed.rewind()
            return
        if feed.ends_round and feed.index == feed.count:  # what the script saves now must be the mean
            feed.advance()
        self._is_left, self._loops = bool(feed.count), self._loops + 1
        has_more_steps = self._counts_batches if feed.may_accumulate else feed.is_disturbed
        if self._is_left and has_more_steps:
            self._member.warn(
                "the script has left its loop before the job's end, so samples stay unread. If it stops by a count of "
                "its own steps, give the Accelerator gradient_accumulation_steps and train inside accumulate(). "
                "Without that, the job takes more steps when a worker is slow or lost"
            )

    def __iter__(self) -> Iterator[Any]:
        iterator = self._loop()
        self._iterators.add(iterator)
        return iterator

    def _placed(self, batch: Any) -> Any:
        accelerator = self._accelerator
        moves = accelerator.device_placement
        return send_to_device(batch, accelerator.device, non_blocking=accelerator.non_blocking) if moves else batch

    def _loop(self) -> Generator[Any, None, None]:
        feed, steps = self.feed, self.own_steps
        self._may_be_look |= not feed.is_started
        is_running, updates = self._resume(), self._evaluations.updates
        if self._loops >= self._epochs:
            raise UsageError(f"the script reads its data more often than epochs={self._epochs} of prepare() says")
        if is_running and feed.epoch > self._loops:
            raise behind_in_epochs("loader", world.joins)
        with contextlib.ExitStack() as at_end:
            self._accelerator.gradient_state._add_dataloader(self)
            at_end.callback(self._accelerator.gradient_state._remove_dataloader, self)
            while feed.count:
                try:
                    yield from self._step()
                except GeneratorExit:
                    self._leave(has_trained=self.own_steps > steps + 1 or self._evaluations.updates > updates)
                    raise
                self._may_be_look = False
                feed.advance()
        self._loops += 1

    def _step(self) -> Iterator[Any]:
        feed = self.feed
        self.own_steps += 1
        while feed.index < feed.count:
            feed.begin_batch()
            self.end_of_dataloader, self.remainder = feed.ends_round and feed.index == feed.count, feed.last_samples
            self._evaluations.begin_batch()
            if feed.accumulate == 1:  # Also without accumulate(), the optimizer then waits for the step's last batch.
                self._accelerator.gradient_state._set_sync_gradients(feed.index == feed.count)
            yield self._placed(feed.fetch())
        self._evaluations.begin_batch()
        if feed.may_accumulate and not self.uses_accumulate and self._evaluations.updates:
            world.session.keeps_share = True  # The script finds a step's end by its own count.
            self._counts_batches |= feed.count != feed.planned_batches


class Scheduler(AcceleratedScheduler):  # type: ignore[misc]  # it has no types
    """As under Accelerate, a step moves it once for each process, but of the planned workers and at the job's pace."""

    loader: Loader
    _passed: float | None = None  # the job's steps at the last call, times those processes
    _own_steps, _owed = 0, 0.0

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self).get("scheduler"), name)

    def step(self, *args: Any, **kwargs: Any) -> None:
        feed, processes, scheduler = self.loader.feed, world.planned_size, self.scheduler
        if not (self.step_with_optimizer and self.gradient_state.sync_gradients):
            if self.step_with_optimizer or not feed.is_within_ddps_batch:
                super().step(*args, **kwargs)
            return
        due, own_steps = float(processes), self.loader.own_steps - self._own_steps
        if feed.count and own_steps:
            before = (feed.step + feed.offset + 1 - own_steps) * processes if self._passed is None else self._passed
            self._passed, self._own_steps = (
                max(before, (feed.following + feed.offset) * processes),
                self.loader.own_steps,
            )
            is_per_epoch = own_steps > 1 and self._passed - before >= feed.epoch_steps * processes
            due = due if is_per_epoch or not feed.is_disturbed else (self._passed - before) / own_steps
        elif feed.count and not feed.is_as_planned:  # A script that counts batches has updated twice in this step.
            due = 0
        self._owed += due * (not any(optimizer.step_was_skipped for optimizer in self.optimizers))
        while self._owed >= 1 and scheduler.last_epoch < getattr(scheduler, "total_steps", scheduler.last_epoch + 1):
            self._owed -= 1
            scheduler.step(*args, **kwargs)

    def pace(self) -> list[Any]:
        return [self._passed, self.loader.own_steps - self._own_steps, self._owed, self.loader.feed.offset]

    def load_pace(self, pace: list[Any]) -> None:
        self._passed, own_steps, self._owed, self.loader.feed.offset = pace
        self._own_steps = self.loader.own_steps - own_steps
