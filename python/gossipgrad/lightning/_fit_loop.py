# SPDX-License-Identifier: Apache-2.0
"""Leads Lightning's fit loop through the job's steps. Its counters follow the job, not this worker."""

import importlib
import importlib.util
import math
import signal
import sys
import threading
from collections.abc import Iterator
from typing import Any

from .._adapter.feed import Feed, Opaque
from .._adapter.member import Member, refuse
from .._base.errors import UsageError

_NAMES = ("lightning", "pytorch_lightning")  # of one library, whose classes do not mix
_name = next(filter(sys.modules.get, _NAMES), None) or next(filter(importlib.util.find_spec, _NAMES), "lightning")
pl: Any = importlib.import_module("lightning.pytorch" if _name == "lightning" else _name)

_REFUSED = ("GradientAccumulationScheduler", "StochasticWeightAveraging", "BatchSizeFinder", "LearningRateFinder")
_ENDLESS = 2**40
_UNLIMITED_EPOCHS = 100_000


class _Batches:
    """Lightning reads ahead of a loader without a length, and cuts one at its length. So it is told a huge one."""

    def __init__(self, feed: Feed, loader: Any) -> None:
        self._feed, self.dataset, self.batch_size = feed, loader.dataset, loader.batch_size
        self.endless = True

    def __len__(self) -> int:
        return _ENDLESS if self.endless else self._feed.epoch_steps * self._feed.per_step or _ENDLESS

    def __iter__(self) -> Iterator[Any]:
        self.endless = False
        while batches := self._feed.resume():
            for index, batch in enumerate(batches):
                self._feed.begin_batch(index)
                yield batch


class Fit(pl.Callback):  # type: ignore[misc]  # it has no types
    """The first callback."""

    def __init__(self, trainer: Any, member: Member) -> None:
        self._trainer, self._member, self._loop = trainer, member, trainer.fit_loop.epoch_loop
        self.plans, self._log_every = False, trainer.log_every_n_steps or _ENDLESS
        self._step = self._batch = 0
        self._scripts_handler = signal.getsignal(signal.SIGTERM)
        refused = {
            "ckpt_path (set checkpoint.folder in the job, and resume with checkpoint.resume_from)": trainer.ckpt_path,
            "reload_dataloaders_every_n_epochs": trainer.reload_dataloaders_every_n_epochs,
            "overfit_batches": trainer.overfit_batches,
            "a time as val_check_interval": not isinstance(getattr(trainer, "val_check_interval", None), (int, float)),
            "estimated_stepping_batches before configure_optimizers()": trainer.train_dataloader is not None,
        }
        for name in _REFUSED:
            refused[name] = any(isinstance(callback, getattr(pl.callbacks, name)) for callback in trainer.callbacks)
        refuse(refused)

    def plan(self) -> None:
        trainer = self._trainer
        limit, trainer.limit_train_batches, self.plans = trainer.limit_train_batches, 1.0, True
        trainer.fit_loop.setup_data()
        trainer.limit_train_batches, self.plans, feed = limit, False, self._feed
        if isinstance(limit, int) or limit < 1:
            feed.limit(max(1, limit if isinstance(limit, int) else int(limit * feed.epoch_batches)))
        if not feed.epoch_steps and trainer.max_steps < 0:
            raise UsageError("the training data has no length: set max_steps, or limit_train_batches to a whole number")
        self._accumulate, trainer.accumulate_grad_batches = trainer.accumulate_grad_batches, feed.per_step
        trainer.fit_loop.max_batches, self._batches.endless = feed.epoch_steps * feed.per_step or float("inf"), False
        trainer.callbacks.insert(0, self)

    def take_over(self, loader: Any) -> _Batches:
        if hasattr(self, "_feed"):
            raise UsageError("a GossipGraD job cannot use several training DataLoaders: join them in one data set")
        # Lightning wraps a sampler of the script's to share it out among the processes.
        wrapped = getattr(getattr(getattr(loader, "sampler", None), "dataset", None), "_sampler", None)
        if wrapped is not None:
            loader.batch_sampler.sampler = wrapped
        self._feed = self._member.feed(loader, self._trainer.accumulate_grad_batches)
        self._batches = _Batches(self._feed, loader)
        return self._batches

    def on_train_start(self, trainer: Any, module: Any) -> None:
        member, feed = self._member, self._feed
        if member.status.processes > 1 and threading.current_thread() is threading.main_thread():
            signal.signal(signal.SIGTERM, self._on_sigterm)
        schedulers = [each.scheduler for each in trainer.lr_scheduler_configs]
        records, scaler = Opaque(self._records, self._load_records), getattr(trainer.precision_plugin, "scaler", None)
        member.adopt(module, trainer.optimizers, [records, *schedulers, scaler], schedulers)
        self._updates = 1 if module.automatic_optimization else len(trainer.optimizers)  # global_step counts each
        epochs = trainer.max_epochs if trainer.max_epochs > 0 else _UNLIMITED_EPOCHS
        steps = min(each for each in (epochs * feed.epoch_steps, -(-trainer.max_steps // self._updates)) if each > 0)
        self._per_epoch, interval = feed.epoch_steps or steps, trainer.val_check_interval
        batches = interval if isinstance(interval, int) else int(interval * feed.epoch_batches)
        self._validate_every = -(-batches // self._accumulate) or self._per_epoch
        saves = [getattr(each, "_every_n_train_steps", 0) // self._updates for each in trainer.checkpoint_callbacks]
        feed.start(steps, [self._per_epoch, self._validate_every * trainer.enable_validation, *saves])
        # A fast worker has an epoch's last position several times.
        self._update_schedulers = self._loop.update_lr_schedulers
        self._loop.update_lr_schedulers = self._update_but_for_epoch
        self._show_step()
        for counts in (trainer.fit_loop.epoch_progress.current, trainer.fit_loop.epoch_progress.total):
            counts.ready = counts.started = counts.processed = counts.completed = self._step // self._per_epoch

    def _on_sigterm(self, number: int, frame: Any) -> None:
        """Lightning's handler begins a broadcast, which hangs if another process is in a different collective."""
        if callable(self._scripts_handler):
            self._scripts_handler(number, frame)
        raise pl.utilities.exceptions.SIGTERMException  # which is held until the checkpoint is written

    def _update_but_for_epoch(self, interval: str, update_plateau_schedulers: bool) -> None:
        if interval == "step" or update_plateau_schedulers:
            self._update_schedulers(interval, update_plateau_schedulers)

    def on_train_epoch_start(self, *_: Any) -> None:
        self._batches.endless = True

    def on_train_batch_start(self, *_: Any) -> None:
        self._trainer.val_check_batch = math.nan  # no count of batches is a multiple of it, not even 0

    def on_train_batch_end(self, trainer: Any, module: Any, outputs: Any, *_: Any) -> None:
        if isinstance(outputs, dict) and "loss" in outputs:
            self._member.log("loss", outputs["loss"] * self._feed.per_step)
        self._batch = (self._batch + 1) % self._feed.per_step
        if self._batch:
            return
        before, progress = self._step, self._loop.batch_progress
        self._feed.advance()
        self._show_step()
        start = before // self._per_epoch * self._per_epoch
        progress.current.ready = min(self._step - start, self._per_epoch) * self._feed.per_step
        if self._step >= start + self._per_epoch:
            progress.is_last_batch = True
            self._update_schedulers("epoch", False)
        origin = 0 if trainer.check_val_every_n_epoch is None else start
        if (self._step - origin) // self._validate_every > (before - origin) // self._validate_every:
            trainer.val_check_batch = 1
        trainer.log_every_n_steps = 1 if self._step // self._log_every > before // self._log_every else _ENDLESS
        self._loop._batches_that_stepped = max(0, self._step - 1)  # the loggers' step has no public name

    def on_train_epoch_end(self, trainer: Any, _: Any) -> None:
        if self._member.status.done:  # another worker has stopped
            trainer.fit_loop.max_epochs = 0

    def on_train_end(self, trainer: Any, _: Any) -> None:
        trainer.log_every_n_steps = self._log_every
        self._member.finish(called=True)
        trainer.strategy.follow_writer()

    def on_validation_end(self, trainer: Any, _: Any) -> None:
        if self._member.status.at_round_end:
            metrics = trainer.callback_metrics
            for name, value in trainer.strategy.broadcast(dict(metrics)).items():
                metrics[name] = value.to(metrics.get(name, value).device)

    def _show_step(self) -> None:
        self._step = self._feed.step
        self._loop.automatic_optimization.optim_progress.optimizer.step.total.completed = self._step
        self._loop.manual_optimization.optim_step_progress.total.completed = self._step * self._updates
        self._trainer.strategy.follow_writer()

    def _records(self) -> list[Any]:
        return [callback.state_dict() for callback in self._trainer.callbacks]

    def _load_records(self, states: list[Any]) -> None:
        for callback, state in zip(self._trainer.callbacks, states):
            if isinstance(callback, pl.callbacks.ModelCheckpoint):  # a joining worker's logger has the next version
                callback.dirpath = state["dirpath"]
            if state:
                callback.load_state_dict(state)
