# SPDX-License-Identifier: Apache-2.0
"""One tracked schedule: how the script advances it inside the training steps, and how to repeat or undo that."""

import copy
from collections import deque
from typing import Any

import torch

from .skips import Skips


def nested(scheduler: object) -> list[Any]:
    return [item for part in getattr(scheduler, "_schedulers", ()) for item in (part, *nested(part))]


class Paced:
    """A torch scheduler, which is moved through its own methods.

    Attributes:
    advanced: in the last step.
    period: the steps between two advances, if that was regular while all workers took the same steps; else 0.
    """

    def __init__(self, schedule: Any, optimizer: torch.optim.Optimizer) -> None:
        self.schedule, self.optimizer = schedule, optimizer
        self.advanced, self.period = False, 0
        self._before: dict[str, int] = {}
        self._advance: dict[str, int] = {}  # of each counter, in the last step
        self._saved: dict[str, Any] = {}
        self._skips = Skips()
        self._scripts_advance: dict[str, int] = {}  # The last that the script has made itself.
        self._steps = self._advancing_steps = 0  # since its first advance
        self._idle = self._gap = 0  # steps since its last advance, and between the last two
        self._moved = self._lag = 0  # positions that the job has gained on it: since its last advance, and before

    def _counters(self) -> dict[str, int]:
        # ChainedScheduler has no count of its own.
        parts = (self.schedule, *nested(self.schedule))
        return {"steps": next((int(part.last_epoch) for part in parts if hasattr(part, "last_epoch")), 0)}

    def save(self) -> None:
        self._saved = copy.deepcopy(self.schedule.state_dict())

    def undo(self) -> None:
        """Returns to save()."""
        self.schedule.load_state_dict(self._saved)

    def repeat(self) -> None:
        """Advances once more, as in the last step."""
        for _ in range(self._advance["steps"]):
            self.schedule.step()

    @property
    def counts(self) -> bool:
        return self._advancing_steps > 0

    @property
    def has_advanced(self) -> bool:
        """Whether the script has advanced it in the present step so far."""
        return any(gain > 0 for gain in self._gained().values())

    def begin_step(self) -> None:
        self._before = self._counters()

    def _gained(self) -> dict[str, int]:
        return {key: count - self._before.get(key, count) for key, count in self._counters().items()}

    def make_up_for_skips(self, updated: bool, disturbed: bool) -> None:
        """Adds the advances that skipped steps have missed. Call it before end_step(), which then sees one advance."""
        gained = self._gained()
        advanced = any(gain > 0 for gain in gained.values())
        # A script that passes the position to the schedule has made up for them by a larger advance.
        is_usual = not advanced or gained == self._scripts_advance
        self._scripts_advance = gained if advanced else self._scripts_advance
        if (missed := self._skips.missed(advanced, updated, disturbed)) and is_usual and self.counts:
            self._advance = self._scripts_advance
            for _ in range(missed):
                self.begin_step()
                self.repeat()

    def end_step(self, disturbed: bool, ends_epoch: bool) -> None:
        self._advance = self._gained()
        self.advanced = any(gain > 0 for gain in self._advance.values())
        self.advanced &= self.counts or not ends_epoch  # the only step of an epoch is its last too
        self._advancing_steps += self.advanced
        self._steps += self.counts
        self._idle += 1
        if self.advanced:
            if not disturbed:
                self.period = self._idle if self._idle == self._gap else self.period
            self._gap, self._idle = self._idle, 0

    def correction(self, moved: int, can_undo: bool) -> int:
        """The advances to add, or -1, now that the job is `moved` positions beyond this worker's next."""
        if self.period <= 1:
            in_most_steps = self._advancing_steps > max(1, self._steps / 2)
            return moved if self.advanced and (in_most_steps or (moved < 0 and self._gap == 1)) else 0
        self._moved += moved
        if not self.advanced:
            return 0
        # With another gap, the script goes by the job's position and needs no help.
        self._lag, self._moved = self._lag + self._moved * (self._gap == self.period), 0
        correction = max(-can_undo, round(self._lag / self.period))
        self._lag -= correction * self.period
        return correction


class OwnSchedule(Paced):
    """Any other class. Only its numbers are moved: its methods might step the optimizer too.

    One that sums up or collects values is a meter, and is left alone.
    """

    def __init__(self, schedule: Any, optimizer: torch.optim.Optimizer, declared: bool) -> None:
        """`declared`: the script has said that it is a schedule."""
        super().__init__(schedule, optimizer)
        self._declared, self._is_meter = declared, False
        self._sizes: dict[str, float] = {}  # before the step
        self._gains: dict[str, float] = {}  # the first of each counter

    @property
    def counts(self) -> bool:
        return super().counts and not self._is_meter

    def _measure(self) -> dict[str, float]:
        fields = vars(self.schedule).items()
        numbers = {key: value for key, value in fields if type(value) in (int, float)}
        return numbers | {key: len(value) for key, value in fields if isinstance(value, (list, deque))}

    def begin_step(self) -> None:
        super().begin_step()
        self._sizes = self._measure()

    def end_step(self, disturbed: bool, ends_epoch: bool) -> None:
        counters = self._counters()
        settings = [value for group in self.optimizer.param_groups for value in group.values() if type(value) is float]
        for key, value in self._measure().items():
            gain = value - self._sizes.get(key, value)
            if gain > 0 and self._sizes[key] and value not in settings and not self._declared:
                self._is_meter |= key not in counters or self._gains.setdefault(key, gain) != gain
        super().end_step(disturbed, ends_epoch)

    def _counters(self) -> dict[str, int]:
        fields = {} if self._is_meter else vars(self.schedule)
        return {key: int(value) for key, value in fields.items() if type(value) in (int, float) and value % 1 == 0}

    def save(self) -> None:
        fields = {} if self._is_meter else vars(self.schedule)
        self._saved = {key: copy.copy(value) for key, value in fields.items() if _is_numeric(value)}

    def undo(self) -> None:
        vars(self.schedule).update(self._saved)

    def repeat(self) -> None:
        for key, gain in self._advance.items():
            vars(self.schedule)[key] += max(0, gain)

    def replace_rates(self, old: list[Any], new: list[Any]) -> None:
        """A warm-up may keep another schedule's rates, and put them back in its next step."""
        for key, value in vars(self.schedule).items():
            if _is_numeric(value) and value == old and value != self._saved.get(key, value):
                vars(self.schedule)[key] = list(new)


def _is_numeric(value: object) -> bool:
    return all(isinstance(item, (int, float)) for item in (value if isinstance(value, list) else [value]))
