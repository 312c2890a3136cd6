# SPDX-License-Identifier: Apache-2.0
"""Turns on compression for an unchanged program, and reports its steps to its workers."""

from __future__ import annotations

import atexit
import os
import sys
import types

import torch.distributed as dist
from torch.optim import Optimizer
from torch.optim.optimizer import register_optimizer_step_pre_hook

from .._base.imports import after_import
from .._compression import setting
from .._compression.entry.hooks import Hooks
from .._compression.torch_private import eager
from .._compression.transport.workers import Workers
from .._protocol.messages import Request
from .._session import connection
from . import launchers
from .loads import Loads
from .progress import Progress


def _is_preparing() -> bool:
    """Returns whether a job's process has yet to join its peers. It leaves the link to one that may need the relay."""
    if dist.is_initialized() or os.environ.get("WORLD_SIZE") == "1":
        return False
    return setting.mode() != "off" and not setting.is_on(setting.INDEPENDENT_VARIABLE)


class _Program:
    def __init__(self) -> None:
        self._workers = Workers()
        self.compression = Hooks(self._workers, connection.has_joined, self._after_served_step)
        self._is_step_reported = False  # With a closure, a Training begins inside a step.
        self._loads = Loads()
        self._progress = Progress(self._workers, self._loads)
        self._world_check: launchers.WorldCheck | None = None

    def watch_job(self) -> None:
        self._loads.install()
        self._world_check = launchers.install(self._workers)
        register_optimizer_step_pre_hook(eager(self._before_job_step))

    def watch_trainers(self, module: types.ModuleType) -> None:
        from .trainer.hook import TrainerHook

        TrainerHook(self._workers, self._progress, self._take_traffic).install(module.Trainer)

    def _take_traffic(self) -> Request:
        return self.compression.training.take_traffic()

    def _before_job_step(self, optimizer: Optimizer, *_: object) -> None:
        """A job's worker needs the steps of any program, also those that no Training counts."""
        self._is_step_reported = False
        if self._world_check:
            self._world_check.before_step()
        if self._progress.has_trainer or _is_preparing():
            return
        self._progress.before_step(optimizer)
        is_counted = self.compression.sees_all_steps or self.compression.training.counts_next_step
        if not is_counted and self._progress.counts(optimizer):
            self._is_step_reported = True
            self._progress.report_step(optimizer, self._take_traffic())

    def _after_served_step(self, optimizer: Optimizer) -> None:
        if not (self._is_step_reported or self._progress.has_trainer):
            self._progress.report_step(optimizer, self._take_traffic())

    def close(self) -> None:
        if self._world_check:
            self._world_check.close()
        self._workers.close(is_clean=not hasattr(sys, "last_value"))


program = _Program()


def install() -> None:
    is_off = setting.mode() == "off"
    setting.route()
    serves_trainers = setting.is_on(setting.RESUME_VARIABLE) or setting.is_job()
    if (is_off and not serves_trainers) or not dist.is_available():
        return
    atexit.register(program.close)
    os.register_at_fork(after_in_child=lambda: atexit.unregister(program.close))
    if setting.is_job():
        program.watch_job()
    if serves_trainers:
        after_import("transformers.trainer", program.watch_trainers)
    if not is_off:
        program.compression.install()
