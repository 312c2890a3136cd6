# SPDX-License-Identifier: Apache-2.0
"""Keeps learning-rate schedulers valid when workers come and go, or a slow one makes the steps smaller."""

from __future__ import annotations

import copy
import functools
from collections import Counter
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any, Optional

import torch
from torch.optim import Optimizer
from torch.optim.lr_scheduler import CosineAnnealingLR, LambdaLR, LRScheduler, OneCycleLR, ReduceLROnPlateau

from .._base import made
from .._base.errors import warn
from .later import innermost
from .pacing import OwnSchedule, Paced, nested

_SCHEDULED = ("lr", "momentum", "betas")  # what schedulers write into an optimizer's groups
Paces = dict[int, Optional[bool]]  # the `pace` of job.track(), by the id of the object
_HELD = (OneCycleLR, CosineAnnealingLR)
_MAX_DRIFT = 0.02  # of the job's length
_MIN_LED_STEPS = 5
_REPEATED_STEPS = 5  # that a resume may add to a job of any length


def schedulers_in(item: object, depth: int = 3) -> list[Any]:
    """The item if it is a scheduler, or else those that it wraps."""
    if isinstance(item, (LRScheduler, ReduceLROnPlateau)):
        return [item]
    if depth == 0 or isinstance(item, (torch.nn.Module, Optimizer, type)):
        return []
    parts = item if isinstance(item, (list, tuple)) else (item if isinstance(item, dict) else _fields(item)).values()
    return list({id(found): found for part in parts for found in schedulers_in(part, depth - 1)}.values())


def drives(scheduler: object, optimizer: Optimizer) -> bool:
    """Also through a framework's wrapper of the optimizer."""
    return getattr(getattr(scheduler, "optimizer", None), "param_groups", None) is optimizer.param_groups


def _fields(item: object) -> dict[str, Any]:
    return {} if isinstance(item, ModuleType) else dict(getattr(item, "__dict__", {}))


def _stretched(function: Callable[[int], float], ratio: float) -> Callable[[int], float]:
    return lambda step: function(int(step * ratio))


def own_schedule(item: object, optimizers: Sequence[Optimizer], pace: bool | None = None) -> OwnSchedule | None:
    """Unless `pace` says so, an object is a schedule if it holds an optimizer, and no model as a trainer would."""
    fields = [part for f in _fields(item).values() for part in (f if isinstance(f, (list, tuple)) else [f])]
    held = [each for each in optimizers if any(field is each for field in fields)]
    # An optimizer counts updates, not the job's progress.
    is_other = isinstance(item, Optimizer) or any(isinstance(part, torch.nn.Module) for part in (item, *fields))
    is_schedule = bool(held) and not is_other if pace is None else pace
    return OwnSchedule(item, (held or optimizers)[0], bool(pace)) if is_schedule and not schedulers_in(item) else None


def learning_rates(optimizer: Optimizer) -> list[float]:
    return [float(group.get("lr") or 0.0) for group in optimizer.param_groups]


class Schedulers:
    def __init__(self, optimizers: Sequence[Optimizer], objects: Sequence[object], paces: Paces, planned: int) -> None:
        self._optimizers = optimizers
        self.planned = planned  # steps, for the size that the schedulers were made for
        self.taken = 0  # steps that they have seen, also on the workers that their state came from
        self.ends_epoch = False  # the present step does, and a framework tells its script so
        inner = (found for item in objects for found in schedulers_in(item))
        tracked = list({id(item): item for item in (*objects, *inner)}.values())
        self._steps_seen, self._held, self._disturbed = 0, 0, False
        unpaced = [found for item in objects if paces.get(id(item)) is False for found in schedulers_in(item)]
        self._unpaced = {id(part) for item in unpaced for part in (item, *nested(item))}
        skipped = self._unpaced | {id(part) for item in tracked for part in nested(item)}
        self._own = [found for item in objects if (found := own_schedule(item, optimizers, paces.get(id(item))))]
        outer = [item for item in tracked if id(item) not in skipped and not isinstance(item, ReduceLROnPlateau)]
        self._watched = [Paced(item, item.optimizer) for item in outer if isinstance(item, LRScheduler)] + self._own
        self._saved: list[dict[str, Any]] | None = None  # the groups before the last step
        self._at_epoch_end: list[list[float]] = []  # the learning rates
        self._drift = 0  # positions that the job has gained on this worker's own count
        self._led: Counter[str] = Counter()  # steps in which a schedule without a count has changed the rate
        self._updated = False  # An optimizer has stepped in the present step.
        self._sees_updates = False
        self._taken_back: set[Paced] = set()  # by begin_part(), in the present step
        self._is_abandoned = False  # The present step's update is dropped, and the step comes again.

    @property
    def has_any(self) -> bool:
        return bool(self._watched)

    @property
    def periods(self) -> list[int]:
        return [watched.period for watched in self._watched]

    def resume(self, planned: int, taken: int, ratio: float, periods: Sequence[int], sized_by_loader: bool) -> None:
        """Call when their state is loaded. This process has planned `ratio` times as many steps as that state.

        `sized_by_loader`: the script has asked for len(loader) before the loop.
        """
        self.planned, self.taken, self._saved = planned, taken, None
        for watched, period in zip(self._watched, periods):
            watched.period = period
        parts = [part for watched in self._watched for part in (watched.schedule, *nested(watched.schedule))]
        for scheduler in parts if ratio != 1 else ():
            if not isinstance(scheduler, LambdaLR) or scheduler.last_epoch < taken // 2:
                continue
            # Its functions are no part of its state, and may count in this process's steps. The last rate tells.
            step, function, base = scheduler.last_epoch, scheduler.lr_lambdas[0], float(scheduler.base_lrs[0])
            rate = float(scheduler.get_last_lr()[0])
            as_is, stretched = (abs(base * f(step) - rate) for f in (function, _stretched(function, ratio)))
            if stretched < as_is or (stretched == as_is and sized_by_loader):
                scheduler.lr_lambdas = [_stretched(each, ratio) for each in scheduler.lr_lambdas]

    def begin_step(self, position: int, may_repeat: bool, own_steps: int) -> None:
        """Moves the per-step schedulers to `position`. Untracked ones have seen `own_steps`."""
        moved = position - self.taken
        if moved < 0:  # only the last step can be undone
            moved = -1 if self._saved is not None else 0
        elif self._steps_seen < 2:  # it is not known yet which ones the script steps
            moved = 0
        self._move(moved)
        self.taken, self._drift, self._disturbed = self.taken + moved + 1, self._drift + moved, may_repeat
        if max(self.taken - 1, own_steps) >= self.planned:
            self._hold()
        self._updated = False
        for watched in self._watched:
            watched.begin_step()
        if may_repeat:
            self._save()

    def _save(self) -> None:
        for watched in self._watched:
            watched.save()
        self._saved = copy.deepcopy([{k: group[k] for k in _SCHEDULED if k in group} for group in self._groups()])

    def begin_part(self, is_first: bool, is_last: bool) -> None:
        """Call before each batch of a step that is one batch under DDP. Only the last advances a scheduler."""
        if is_first and not self._disturbed:
            self._save()
        for early in [each for each in self._watched if each not in self._own and each.has_advanced]:
            early.undo()
            self._taken_back.add(early)
            self._restore_groups(early.optimizer)
        if is_last and not self._disturbed:
            self._saved = None

    def abandon_step(self) -> None:
        """Makes end_step() take this step back. Later would be too late: a new view hands one state to all workers."""
        self._is_abandoned = True
        if self._saved is None and not any(watched.has_advanced for watched in self._watched):
            self._save()

    def watch_updates(self) -> None:
        """Lets make_up_for_skips() tell skipped steps from others. Without this call it does nothing."""
        for optimizer in self._optimizers if self._watched else ():
            for inner in innermost(optimizer):
                if hasattr(inner, "_optimizer_step_pre_hooks"):  # A wrapper may not have run Optimizer.__init__().
                    inner.register_step_pre_hook(self._note_update)
                    self._sees_updates = True

    def _note_update(self, *_: object) -> None:
        self._updated = True

    def make_up_for_skips(self) -> None:
        """Advances the schedules for steps that the script has skipped. Call it before end_step()."""
        for watched in self._watched if self._sees_updates else ():
            watched.make_up_for_skips(self._updated, self._disturbed)

    def end_step(self) -> None:
        self._steps_seen += 1
        while self._taken_back:
            if not (early := self._taken_back.pop()).has_advanced:  # The script advances it only once in a step.
                early.schedule.step()
        for watched in self._watched:
            watched.end_step(self._disturbed, self.ends_epoch)
        for own in self._own if self._saved else ():
            counted = any(other.counts for other in self._watched if other.optimizer is own.optimizer)
            if not counted and any(now.get("lr") != then.get("lr") for now, then in self._changes(own.optimizer)):
                self._led[type(own.schedule).__name__] += 1
        if self._is_abandoned and self._saved is not None:
            self._move(-1)
            self.taken, self._drift, self._saved = self.taken - 1, self._drift - 1, None
        self._is_abandoned = False

    def catch_up(self, position: int) -> None:
        """Before a framework saves them: after a loss, the last step may have stood for several."""
        if position > self.taken and self._steps_seen >= 2:
            self._move(position - self.taken)
            self.taken = position

    def astray(self) -> str | None:
        """A schedule that takes its position from the script, whose own count is no longer the job's."""
        if not self._led or abs(self._drift) <= max(2, _MAX_DRIFT * self.planned):
            return None
        return next((name for name, steps in self._led.items() if steps >= _MIN_LED_STEPS), None)

    def end_epoch(self) -> None:
        """The script may change the learning rate now, which undoing the last step would lose."""
        self._saved, self._at_epoch_end = None, [learning_rates(optimizer) for optimizer in self._optimizers]

    def reopen_epoch(self) -> None:
        """Returns to the learning rates of end_epoch()."""
        for optimizer, rates in zip(self._optimizers, self._at_epoch_end):
            for group, rate in zip(optimizer.param_groups, rates):
                if rate:
                    group["lr"] = group["lr"].fill_(rate) if isinstance(group["lr"], torch.Tensor) else rate

    def _move(self, positions: int) -> None:
        due = {each: each.correction(positions, self._saved is not None) for each in self._watched}
        for optimizer in {each.optimizer for each, count in due.items() if count}:
            counts = {each: count for each, count in due.items() if each.optimizer is optimizer and each.advanced}
            if min(counts.values()) < 0:  # they share the optimizer's groups, so all go back
                for each in counts:
                    each.undo()
                    counts[each] += 1
                self._restore_groups(optimizer)
            before = learning_rates(optimizer)
            for turn in range(max(counts.values())):
                for each, count in counts.items():
                    if turn < count:
                        each.repeat()
            for own in self._own:
                if own in counts:
                    own.replace_rates(before, learning_rates(optimizer))

    def _restore_groups(self, optimizer: Optimizer) -> None:
        for group, saved in self._changes(optimizer):
            for key, value in saved.items():
                # A compiled or captured optimizer holds on to its tensor.
                group[key] = group[key].copy_(value) if isinstance(group[key], torch.Tensor) else value

    def _groups(self) -> list[dict[str, Any]]:
        return [group for watched in self._watched for group in watched.optimizer.param_groups]

    def _changes(self, optimizer: Optimizer) -> list[tuple[dict[str, Any], dict[str, Any]]]:
        """Its groups, each with its values before the last step."""
        own = set(map(id, optimizer.param_groups))
        return [(group, saved) for group, saved in zip(self._groups(), self._saved or ()) if id(group) in own]

    @functools.cached_property
    def _to_hold(self) -> list[Any]:
        """Also the nested ones, and those that the script has made inside its loop."""
        paced = [part for watched in self._watched for part in (watched.schedule, *nested(watched.schedule))]
        known = {id(item): item for item in (*paced, *made.alive(LRScheduler)) if id(item) not in self._unpaced}
        return [item for item in known.values() if isinstance(item, _HELD) and item.optimizer in self._optimizers]

    def _hold(self) -> None:
        """Call before each step beyond the planned number. OneCycleLR would raise, and a cosine would climb again."""
        for scheduler in self._to_hold:
            last = scheduler.total_steps - 1 if isinstance(scheduler, OneCycleLR) else scheduler.T_max
            if scheduler.last_epoch == last + 1:
                scheduler.last_epoch = last - 1
                scheduler.step()
                self._held += 1
                if self._held == max(_REPEATED_STEPS, int(_MAX_DRIFT * last)) + 1:
                    warn(
                        f"the job takes more steps than planned, and {type(scheduler).__name__} stays at its last "
                        "learning rate. A tracked schedule stretches when workers are lost"
                    )
