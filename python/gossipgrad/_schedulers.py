# SPDX-License-Identifier: Apache-2.0
"""Keeps learning-rate schedulers valid when workers come and go, or take different numbers of steps."""

from __future__ import annotations

import copy
import gc
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any

import torch
from torch.optim.lr_scheduler import CosineAnnealingLR, LambdaLR, LRScheduler, OneCycleLR, ReduceLROnPlateau

from ._errors import warn

_SCHEDULED = ("lr", "momentum", "betas")  # what schedulers write into an optimizer's groups


def _nested(scheduler: object) -> list[Any]:
    return [item for part in getattr(scheduler, "_schedulers", ()) for item in (part, *_nested(part))]


def schedulers_in(item: object, depth: int = 3) -> list[Any]:
    """The item if it is a scheduler, or else those that it wraps."""
    if isinstance(item, (LRScheduler, ReduceLROnPlateau)):
        return [item]
    if depth == 0 or isinstance(item, (torch.nn.Module, torch.optim.Optimizer, type)):
        return []
    parts = item if isinstance(item, (list, tuple)) else (item if isinstance(item, dict) else _fields(item)).values()
    return list({id(found): found for part in parts for found in schedulers_in(part, depth - 1)}.values())


def _fields(item: object) -> dict[str, Any]:
    return {} if isinstance(item, ModuleType) else dict(getattr(item, "__dict__", {}))


def _stretched(function: Callable[[int], float], ratio: float) -> Callable[[int], float]:
    return lambda step: function(int(step * ratio))


class _Watched:
    """A tracked scheduler, and how the script steps it inside the training steps."""

    def __init__(self, scheduler: Any) -> None:
        self.scheduler = scheduler
        self.advance = 0  # in the last step
        self._before = 0
        self._steps = self._advancing_steps = 0  # since its first advance

    def _count(self) -> int:
        # ChainedScheduler has no count of its own.
        parts = (self.scheduler, *_nested(self.scheduler))
        return next((int(part.last_epoch) for part in parts if hasattr(part, "last_epoch")), 0)

    def begin_step(self) -> None:
        self._before = self._count()

    def end_step(self) -> None:
        self.advance = max(0, self._count() - self._before)
        self._advancing_steps += self.advance > 0
        self._steps += self._advancing_steps > 0

    def per_step(self) -> int:
        """Its advance if that comes in most steps, else 0."""
        return self.advance if self._advancing_steps > max(1, self._steps / 2) else 0


class Schedulers:
    def __init__(self, optimizers: Sequence[torch.optim.Optimizer], objects: Sequence[object], planned: int) -> None:
        self._optimizers = optimizers
        self.planned = planned  # steps, for the size that the schedulers were made for
        self.taken = 0  # steps that they have seen, also on the workers that their state came from
        self.sized_by_loader = False  # the script has asked for len(loader) before the loop
        tracked = [*objects, *(found for item in objects for found in schedulers_in(item) if found is not item)]
        tracked = list({id(item): item for item in tracked}.values())
        self._untracked = [o for o in optimizers if not any(getattr(t, "optimizer", None) is o for t in tracked)]
        self._all: list[Any] | None = None
        self._steps_seen = 0
        self._held = False
        nested = {id(part) for item in tracked for part in _nested(item)}
        self._watched = [
            _Watched(item)
            for item in tracked
            if isinstance(item, LRScheduler) and not isinstance(item, ReduceLROnPlateau) and id(item) not in nested
        ]
        self._saved: tuple[list[Any], list[dict[str, Any]]] | None = None  # states and groups before the last step

    def resume(self, planned: int, taken: int, ratio: float) -> None:
        """Call when their state is loaded. This process has planned `ratio` times as many steps as that state."""
        self.planned, self.taken, self._saved = planned, taken, None
        parts = [part for watched in self._watched for part in (watched.scheduler, *_nested(watched.scheduler))]
        for scheduler in parts if ratio != 1 else ():
            if not isinstance(scheduler, LambdaLR) or scheduler.last_epoch < taken // 2:
                continue
            # Its functions are no part of its state, and may count in this process's steps. The last rate tells.
            step, function, base = scheduler.last_epoch, scheduler.lr_lambdas[0], float(scheduler.base_lrs[0])
            rate = float(scheduler.get_last_lr()[0])
            as_is, stretched = (abs(base * f(step) - rate) for f in (function, _stretched(function, ratio)))
            if stretched < as_is or (stretched == as_is and self.sized_by_loader):
                scheduler.lr_lambdas = [_stretched(each, ratio) for each in scheduler.lr_lambdas]

    def begin_step(self, position: int, may_repeat: bool, own_steps: int) -> None:
        """Moves the per-step schedulers to `position`. Untracked ones have seen `own_steps`."""
        self.taken += self._move(position - self.taken) + 1
        if max(self.taken - 1, own_steps) >= self.planned:
            self._hold()
        for watched in self._watched:
            watched.begin_step()
        if may_repeat:
            groups = [{key: group[key] for key in _SCHEDULED if key in group} for group in self._groups()]
            self._saved = copy.deepcopy(([watched.scheduler.state_dict() for watched in self._watched], groups))

    def end_step(self) -> None:
        self._steps_seen += 1
        for watched in self._watched:
            watched.end_step()

    def keep_last_step(self) -> None:
        """Call when something else may change the learning rate, which undoing the step would lose."""
        self._saved = None

    def _move(self, steps: int) -> int:
        """Moves the per-step schedulers on, or back by at most their last step. Returns how far."""
        if steps >= 0:
            if self._steps_seen < 2:  # it is not known yet which ones the script steps
                return 0
            for _ in range(steps):
                for watched in self._watched:
                    for _ in range(watched.per_step()):
                        watched.scheduler.step()
            return steps
        if self._saved is None:
            return 0
        states, groups = self._saved
        if any(watched.advance for watched in self._watched):
            for index, watched in enumerate(self._watched):
                watched.scheduler.load_state_dict(states[index])
            for index, group in enumerate(self._groups()):
                for key, value in groups[index].items():
                    # A compiled or captured optimizer holds on to its tensor.
                    group[key] = group[key].copy_(value) if isinstance(group[key], torch.Tensor) else value
        return -1

    def _groups(self) -> list[dict[str, Any]]:
        return [group for watched in self._watched for group in watched.scheduler.optimizer.param_groups]

    def warn_if_untracked(self) -> None:
        if any("initial_lr" in group for optimizer in self._untracked for group in optimizer.param_groups):
            self._untracked = []
            warn(
                "the optimizer has a scheduler that is not tracked, so a worker that joins or resumes would start "
                "the schedule again, and a slow worker would fall behind in it. Call job.track(scheduler) before "
                "the loop"
            )

    def _hold(self) -> None:
        """Call before each step beyond the planned number. OneCycleLR would raise, and a cosine would climb again."""
        if self._all is None:
            # An optimizer does not know its schedulers, and this finds the nested and untracked ones too.
            found: list[Any] = [item for item in gc.get_objects() if issubclass(type(item), LRScheduler)]
            self._all = [item for item in found if getattr(item, "optimizer", None) in self._optimizers]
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
                if not self._held:
                    self._held = True
                    warn(
                        f"the job takes more steps than planned, and {type(scheduler).__name__} stays at its last "
                        "learning rate. A tracked schedule stretches when workers are lost"
                    )
