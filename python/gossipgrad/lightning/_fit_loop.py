# SPDX-License-Identifier: Apache-2.0
"""Keeps the counters of Lightning's fit loop at the job's position. The loop then decides as it does under DDP.

With shares, a step has more or fewer batches than `accumulate_grad_batches`. Its last batch always has DDP's index. The
earlier ones count up from DDP's first index, and those for which DDP has none left are called extra.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import itertools
import math
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any

from torch.utils.data import DistributedSampler

from .._adapter.feed import ONE_EPOCH, Feed
from .._adapter.member import Member, Part, refuse
from .._adapter.world import Scope, world
from .._base.errors import UsageError
from .._base.wrapping import wrap
from ._state import TrainerState

_REFUSED = ("GradientAccumulationScheduler", "StochasticWeightAveraging", "BatchSizeFinder", "LearningRateFinder")
_ENDLESS = 2**40
_UNLIMITED_ROUNDS = 100_000  # of a fit() without a known end
_MAX_BATCHES_PER_UPDATE = 256  # of a module that optimizes by itself, with max_steps


def override(owner: Any, name: str, method: Callable[..., Any]) -> None:
    """In this one object. `method` gets that of its class first."""
    setattr(owner, name, functools.partial(method, functools.partial(getattr(type(owner), name), owner)))


@functools.cache
def _hide_extra_batches(pl: Any) -> None:
    """Skips on_train_batch_end() after an extra batch, since modules count steps and average their weights there."""

    def call_hook(call: Callable[..., Any], trainer: Any, hook_name: str, *args: Any, **kwargs: Any) -> Any:
        fit = getattr(trainer.strategy, "_fit", None)
        is_hidden = hook_name == "on_train_batch_end" and fit and fit.is_extra
        return None if is_hidden else call(trainer, hook_name, *args, **kwargs)

    for name in ("_call_callback_hooks", "_call_lightning_module_hook"):
        wrap(importlib.import_module(".trainer.call", pl.__name__), name, call_hook)


class _Batches:
    """Takes the place of the DataLoader. Lightning would read ahead of one without a length."""

    def __init__(self, loader: Any, length: int, take: Callable[[], Any]) -> None:
        self._length, self._take = length or _ENDLESS, take
        for name in ("dataset", "batch_size", "sampler", "batch_sampler", "collate_fn", "num_workers", "drop_last"):
            setattr(self, name, getattr(loader, name))

    def __len__(self) -> int:
        return self._length

    def __iter__(self) -> Iterator[Any]:
        return (batch for (batch,) in iter(self._take, None))


class Fit:
    """The first callback of one fit()."""

    feed: Feed  # set when Lightning loads the data

    def __init__(self, trainer: Any, member: Member, pl: Any) -> None:
        self._trainer, self._member, self._pl, self._loop = trainer, member, pl, trainer.fit_loop.epoch_loop
        self._scripts_handler, self.loads_data = signal.getsignal(signal.SIGTERM), False
        self._flagged = self._validated = -1  # the last epoch with a last batch, and the last batch with a validation
        self._ends_step: bool | None = None  # of the present batch
        self.is_extra = False  # The present batch is.
        self._skipped: int = 0  # batches of the first step that `ckpt_path` has had
        refused = {
            "reload_dataloaders_every_n_epochs": trainer.reload_dataloaders_every_n_epochs,
            "overfit_batches": trainer.overfit_batches,
            "a time as val_check_interval": not isinstance(getattr(trainer, "val_check_interval", None), (int, float)),
            "dataloader_iter": "dataloader_iter"
            in inspect.signature(trainer.lightning_module.training_step).parameters,
        }
        for name in _REFUSED:
            refused[name] = any(isinstance(callback, getattr(pl.callbacks, name)) for callback in trainer.callbacks)
        refuse(refused)
        override(trainer.fit_loop, "setup_data", self._setup_data)
        override(self._loop, "advance", self._train_batch)
        override(self._loop, "_should_check_val_fx", self._validates)
        if hasattr(self._loop, "_broadcast_sigterm_tensor"):  # Lightning 2.4 has no such broadcast.
            override(self._loop, "_broadcast_sigterm_tensor", lambda _: None)  # the job passes signals on
        override(self._loop, "_accumulated_batches_reached", self._has_accumulated)
        override(self._loop, "_num_ready_batches_reached", self._has_last_batch)
        override(self._loop.automatic_optimization, "_make_zero_grad_fn", self._make_zero_grad)
        _hide_extra_batches(pl)

    def _setup_data(self, setup: Callable[[], None]) -> None:
        with world.within(Scope.WORKER):  # the job shares the data out, so the script must not
            self.loads_data = True
            setup()
            self.loads_data = False
        if self._trainer.fit_loop.max_batches == _ENDLESS:
            self._trainer.fit_loop.max_batches = math.inf

    def take_over(self, loader: Any) -> _Batches:
        if hasattr(self, "feed"):
            raise UsageError("a GossipGraD job cannot use several training DataLoaders: join them in one data set")
        sampler: Any = getattr(loader, "sampler", None)
        self._seed = sampler.seed if type(sampler) is DistributedSampler else None
        # Lightning wraps a sampler of the script's to share it out among the processes.
        if (wrapped := getattr(getattr(sampler, "dataset", None), "_sampler", None)) is not None:
            vars(loader.batch_sampler or loader)["sampler"] = wrapped
        self.feed = Feed(loader, self._trainer.accumulate_grad_batches, even_batches=False)
        self.feed.may_accumulate = self._trainer.lightning_module.automatic_optimization
        self.feed.is_summed = self._member.is_summed
        return _Batches(loader, self.feed.epoch_batches, self._take)

    def on_train_start(self, trainer: Any, module: Any) -> None:
        feed = self.feed
        if len(trainer.strategy.parallel_devices) > 1 and threading.current_thread() is threading.main_thread():
            signal.signal(signal.SIGTERM, self._on_sigterm)
        if trainer.num_training_batches < math.inf:
            feed.limit(trainer.num_training_batches)
        read = self._resume_batches()
        within, self._skipped = (
            (feed.epoch_steps, 0) if read >= feed.epoch_batches > 0 else divmod(read, feed.accumulate)
        )
        first = trainer.current_epoch * feed.epoch_steps + within
        self._updates, self._is_automatic = trainer.global_step, module.automatic_optimization
        feed.offset = self._updates - first if self._is_automatic else 0
        steps, state = self._length(), TrainerState(trainer, self._member, self._pl)
        if not feed.epoch_steps and trainer.enable_validation and not self._interval():
            trainer.val_check_batch = steps * feed.accumulate
            self._member.warn(ONE_EPOCH.format("val_check_interval to a number of batches"))
        with state.handed_over():
            self._member.track(Part("loop", self._counts, self._load_counts))
            feed.start(steps, self._stops(steps), first, self._seed, counts_steps=trainer.max_steps > 0)
        self._step, self._log_every = feed.step, trainer.log_every_n_steps
        if feed.step != first:
            self._jump()
            self._stop_if_done()

    def _resume_batches(self) -> int:
        """Returns the batches of the present epoch that `ckpt_path`, or an earlier fit(), has trained."""
        epochs = self._trainer.fit_loop.epoch_progress.current
        batches = self._loop.batch_progress
        is_within_epoch = epochs.started > epochs.processed
        if self._loop.restarting and not hasattr(self._loop, "update_restart_stage"):
            # Lightning 2.4 has reset the epoch's counts by now. It would also repeat the batch that ended in the save.
            is_within_epoch = True
            for counts in (batches.current, batches.total):
                counts.completed = counts.processed
        return int(batches.current.processed) if is_within_epoch else 0

    def _length(self) -> int:
        trainer, feed = self._trainer, self.feed
        if not feed.epoch_steps and trainer.max_steps < 0:
            raise UsageError("the training data has no length: set max_steps, or limit_train_batches to a whole number")
        limits = [trainer.max_epochs * feed.epoch_steps]
        if trainer.max_steps > 0 and self._is_automatic:
            limits.append(trainer.max_steps - feed.offset)
        elif limits[0] <= 0:
            intervals = [feed.epoch_steps, self._interval() // feed.accumulate, *self._save_intervals()]
            limits.append(max(trainer.max_steps, _UNLIMITED_ROUNDS * min(filter(None, intervals), default=0)))
            limits.append(trainer.max_steps * _MAX_BATCHES_PER_UPDATE)
        return int(min(limit for limit in limits if limit > 0))

    def _interval(self) -> int:
        """The batches between two validations; 0 without them."""
        return int(self._trainer.val_check_batch) % _ENDLESS if self._trainer.enable_validation else 0

    def _save_intervals(self) -> list[int]:
        """A module that optimizes by itself is taken to step each optimizer in each batch."""
        trainer = self._trainer
        every = (getattr(each, "_every_n_train_steps", 0) for each in trainer.checkpoint_callbacks)
        return [steps // math.gcd(steps, len(trainer.optimizers)) for steps in every if steps]

    def _stops(self, steps: int) -> Iterator[int]:
        """A validation within an accumulation sees the model of the step before."""
        feed, interval, epochs = self.feed, self._interval(), self._trainer.check_val_every_n_epoch
        batches = feed.epoch_batches or steps * feed.accumulate
        for every in self._save_intervals():
            yield from range(-feed.offset % every, steps, every)
        for epoch, begin in zip(itertools.count(), range(0, steps, feed.epoch_steps or steps) if interval else ()):
            if (epoch + 1) % (epochs or 1) == 0:
                places = range(0 if epochs else -epoch * batches % interval, batches, interval)
                yield from (begin + place // feed.accumulate for place in places)

    def _jump(self) -> None:
        """To where a running or resumed job is."""
        trainer, self._skipped = self._trainer, 0
        for loop in (trainer.fit_loop, self._loop, self._loop.val_loop):
            loop._restarting = False
            getattr(loop, "reset_restart_stage", lambda: None)()
        for counts in (trainer.fit_loop.epoch_progress.current, trainer.fit_loop.epoch_progress.total):
            counts.ready = counts.started = counts.processed = counts.completed = self.feed.epoch
        self._updates = self._updates or self._step * len(trainer.optimizers)  # which earlier releases have not stored
        self._show_step()
        self._loop._batches_that_stepped = self._step + self.feed.offset
        for callback in trainer.checkpoint_callbacks:
            callback._last_global_step_saved = trainer.global_step

    def _counts(self) -> list[int]:
        return [self._updates, self._flagged, self.feed.offset]

    def _load_counts(self, counts: list[int]) -> None:
        self._updates, self._flagged, self.feed.offset = counts

    def _on_sigterm(self, number: int, frame: Any) -> None:
        """Lightning's handler begins a broadcast, which hangs if another process is in a different collective."""
        if callable(self._scripts_handler):
            self._scripts_handler(number, frame)
        raise self._pl.utilities.exceptions.SIGTERMException  # which is held until the checkpoint is written

    def on_train_epoch_start(self, *_: Any) -> None:
        self.feed.resume()

    def _take(self) -> tuple[Any] | None:
        feed, trainer = self.feed, self._trainer
        if feed.epoch > trainer.current_epoch:
            return None
        if not feed.resume():
            self._stop_if_done()
            return None
        if not feed.index:  # the loggers' step has no public name
            self._logged_offset = self._loop._batches_that_stepped - feed.step
        if (every := self._log_every) and feed.following != feed.step + 1:
            before, after = ((step + self._logged_offset) // every for step in (feed.step, feed.following))
            trainer.log_every_n_steps = int(after > before)
        for _ in range(1 + min(self._skipped, feed.count - 1)):
            feed.begin_batch()
            batch, self._skipped = feed.fetch(), 0
        self._ends_step = feed.index == feed.count
        self.is_extra = feed.planned_batches <= feed.index < feed.count
        is_last = self._ends_step and feed.ends_epoch and self._flagged < feed.epoch
        self._flagged = feed.epoch if is_last else self._flagged
        if self._ends_step:
            self._show_batches(self._batches_at(max(feed.following, feed.step + 1)) - 1)
        else:
            self._show_batches(self._batches_at(feed.step) + min(feed.index, feed.planned_batches) - 1)
        fetcher = trainer.fit_loop._data_fetcher  # which tells the last batch by its count
        fetcher.fetched = fetcher.length if is_last else -1
        return (batch,)

    def _batches_at(self, step: int) -> int:
        """Those of the present epoch before a step."""
        feed, epoch = self.feed, int(self._trainer.current_epoch)
        return min((step - epoch * feed.epoch_steps) * feed.accumulate, feed.epoch_batches or _ENDLESS)

    def _show_batches(self, ready: int) -> None:
        progress, before = self._loop.batch_progress, self._trainer.current_epoch * self.feed.epoch_batches
        for counts, shift in ((progress.current, 0), (progress.total, before)):
            shift += ready - counts.ready
            vars(counts).update({name: count + shift for name, count in vars(counts).items()})

    def _has_accumulated(self, by_count: Callable[[], bool]) -> bool:
        return by_count() if self._ends_step is None else self._ends_step

    def _has_last_batch(self, by_count: Callable[[], bool]) -> bool:
        return by_count() if self._ends_step is None else bool(self._loop.batch_progress.is_last_batch)

    def _make_zero_grad(self, make: Callable[[int, Any], Any], batch_index: int, optimizer: Any) -> Any:
        return make(batch_index - batch_index % self.feed.accumulate, optimizer) if self.feed.index == 1 else None

    def _validates(self, by_count: Callable[[Any], bool], fetcher: Any) -> bool:
        """A batch index may come several times, and has at most one validation."""
        feed = self.feed
        if self._ends_step is None or (self._trainer.should_stop and not world.is_unpaired):
            return by_count(fetcher)
        place = self._loop.batch_progress.total.ready
        if self._ends_step:
            is_due = not feed.count
        else:
            is_due = world.together and place > self._validated and (feed.is_as_planned or not feed.index)
        if is_due := is_due and by_count(fetcher):
            self._validated = place
        return is_due

    def _validate_before_step(self, fetcher: Any) -> None:
        """Runs the validations that DDP has within this step's accumulation, if the workers' batches differ from DDP's.

        They see the same model, since the step's update comes after them.
        """
        feed, trainer, loop = self.feed, self._trainer, self._loop
        if loop.restarting or feed.epoch > trainer.current_epoch or not feed.resume():
            return
        for index in range(1, feed.planned_batches) if not (feed.index or feed.is_as_planned) else ():
            self._ends_step = loop.batch_progress.is_last_batch = False
            self._show_batches(self._batches_at(feed.step) + index)
            loop.on_advance_end(fetcher)
            if trainer.should_stop and trainer.fit_loop._can_stop_early:
                raise StopIteration

    def on_after_backward(self, *_: Any) -> None:
        world.note_backward()

    def on_train_batch_end(self, trainer: Any, module: Any, outputs: Any, *_: Any) -> None:
        if isinstance(outputs, dict) and "loss" in outputs:
            self._member.log("loss", outputs["loss"] * self.feed.accumulate)
        if self._ends_step:
            self._own_updates = trainer.global_step - self._updates
            self.feed.note_update()
            self._follow()

    def _train_batch(self, train: Callable[[Any], None], fetcher: Any) -> None:
        trainer, feed = self._trainer, self.feed
        self._validate_before_step(fetcher)
        train(fetcher)
        trainer.log_every_n_steps = self._log_every
        stops = (
            trainer.should_stop and trainer.fit_loop._can_stop_early
        ) or 0 < trainer.max_steps <= trainer.global_step
        if stops and feed.count:
            feed.stop()
        elif self._ends_step and feed.index:
            feed.end_step()
            self._follow()
        if feed.is_done:
            trainer.should_stop = any(world.collect("barrier", trainer.should_stop))
            self._stop_if_done()

    def _follow(self) -> None:
        trainer, feed, loop = self._trainer, self.feed, self._loop
        self._updates += self._own_updates * (feed.step - self._step)
        self._step, has_ended = feed.step, feed.epoch > trainer.current_epoch
        if not (feed.count or feed.is_done):
            self._show_batches(self._batches_at(feed.step))
            if not self._is_automatic:
                self._updates = world.collect("counts", self._updates, optional=True)[0]
        self._show_step()
        loop._batches_that_stepped = feed.step + self._logged_offset - 1
        # A change of the workers may have moved the epoch's end.
        loop.batch_progress.is_last_batch = trainer.fit_loop._data_fetcher.done = has_ended
        if has_ended and self._flagged < trainer.current_epoch:
            self._flagged = trainer.current_epoch
            loop.update_lr_schedulers("epoch", update_plateau_schedulers=False)

    def _show_step(self) -> None:
        if self._is_automatic:
            self._updates = self._step + self.feed.offset
            self._loop.automatic_optimization.optim_progress.optimizer.step.total.completed = self._updates
        else:
            self._loop.manual_optimization.optim_step_progress.total.completed = self._updates

    def _stop_if_done(self) -> None:
        """Another worker may have stopped."""
        trainer = self._trainer
        if self.feed.is_done and not 0 < trainer.max_steps <= trainer.global_step:
            trainer.should_stop, trainer.fit_loop.min_epochs, self._loop.min_steps = True, 0, None

    def on_train_epoch_end(self, trainer: Any, _: Any) -> None:
        if not (trainer.should_stop or 0 < trainer.max_steps <= trainer.global_step):
            self.feed.skip_to_epoch(trainer.fit_loop.epoch_progress.current.processed)
            self._step = self.feed.step
        elif self.feed.count:
            self.feed.stop()

    def on_train_end(self, trainer: Any, _: Any) -> None:
        self.feed.finish(is_final=False)
