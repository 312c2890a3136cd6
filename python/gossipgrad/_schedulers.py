# SPDX-License-Identifier: Apache-2.0
"""Keeps learning-rate schedulers valid when workers come and go."""

from __future__ import annotations

import gc
from collections.abc import Sequence
from typing import Any

import torch
from torch.optim.lr_scheduler import CosineAnnealingLR, LRScheduler, OneCycleLR

from ._errors import warn


class Schedulers:
    def __init__(self, optimizers: Sequence[torch.optim.Optimizer], tracked: Sequence[object]) -> None:
        self._optimizers = optimizers
        self._untracked = [o for o in optimizers if not any(getattr(t, "optimizer", None) is o for t in tracked)]
        self._all: list[Any] | None = None

    def warn_if_untracked(self) -> None:
        if any("initial_lr" in group for optimizer in self._untracked for group in optimizer.param_groups):
            self._untracked = []
            warn(
                "the optimizer has a scheduler that is not tracked, so a worker that joins or resumes would start "
                "the schedule again. Call job.track(scheduler) before the loop"
            )

    def hold(self) -> None:
        """Call before each step beyond the planned number. OneCycleLR would raise, and a cosine would climb again."""
        if self._all is None:
            # An optimizer does not know its schedulers, and this finds the nested and untracked ones too.
            found: list[Any] = [item for item in gc.get_objects() if issubclass(type(item), LRScheduler)]
            self._all = [item for item in found if getattr(item, "optimizer", None) in self._optimizers]
            if any(isinstance(item, (OneCycleLR, CosineAnnealingLR)) for item in self._all):
                warn(
                    "the job takes more steps than planned, as after the loss of a worker. OneCycleLR and "
                    "CosineAnnealingLR stay at their last learning rate; a schedule based on job.progress would stretch"
                )
        for scheduler in self._all:
            if isinstance(scheduler, OneCycleLR):
                last = scheduler.total_steps - 1
            elif isinstance(scheduler, CosineAnnealingLR):
                last = scheduler.T_max
            else:
                continue
            if scheduler.last_epoch == last + 1:
                scheduler.last_epoch = last - 1
                scheduler.step()
