# SPDX-License-Identifier: Apache-2.0
"""Notices a schedule that the script computes from a variable of its own, when that variable starts again.

The job cannot see the variable. It sees that a process which has inherited a trained state repeats the job's first
learning rates.
"""

from __future__ import annotations

from typing import Any

from .._base.errors import UsageError

_MESSAGE = (
    "the learning rate has started again after a join or a resume, so the script computes it from a variable of its "
    "own. Compute it from job.progress or the epoch, or pass the variable's object to job.track(); the job's "
    "checkpoints stay valid"
)


class FirstRates:
    """Compares the rate of the first optimizer's first group, as it stands at the end of a step."""

    def __init__(self) -> None:
        self._first: list[float] = []  # The first two different rates.
        self._last: float | None = None
        self._has_plateau = False  # The first rate has lasted for several steps.
        self._is_cyclic = False
        self._since_load: list[float] | None = None  # While a comparison is due.
        self._begins_epoch = False

    def state(self) -> dict[str, Any]:
        return {"first": self._first, "last": self._last, "plateau": self._has_plateau, "cyclic": self._is_cyclic}

    def load(self, state: dict[str, Any] | None, begins_epoch: bool) -> None:
        """`state` is None if the checkpoint lacks it, or is of a job with another length."""
        state = state or {"first": [], "last": None, "plateau": False, "cyclic": True}
        self._first, self._last = state["first"], state["last"]
        self._has_plateau, self._is_cyclic = state["plateau"], state["cyclic"]
        self._begins_epoch = begins_epoch
        self._since_load = [] if self._first and self._last != self._first[0] and not self._is_cyclic else None

    def end_step(self, rate: float, joins: bool) -> None:
        """Raises if the schedule has started again. The error of a worker that `joins` does not fail the job."""
        if self._since_load is not None:
            self._since_load.append(rate)
            if self._has_started_again(self._since_load):
                raise RuntimeError(f"gossipgrad: {_MESSAGE}") if joins else UsageError(_MESSAGE)
            if rate == self._last or self._since_load == self._first[:1]:
                return  # The next step may tell.
            self._since_load = None
        self._has_plateau |= self._first == [rate]
        if self._last is not None and rate != self._last:
            self._is_cyclic |= rate == self._first[0] or (self._decays() and rate > self._last)
        if len(self._first) < 2 and rate not in self._first:
            self._first.append(rate)
        self._last = rate

    def _decays(self) -> bool:
        return self._first[-1] < self._first[0]

    def _has_started_again(self, rates: list[float]) -> bool:
        # The script may set the rate only after it has multiplied its variable.
        is_second = self._decays() and rates[-1] == self._first[1] != self._last
        if is_second or rates == self._first:
            return True
        # A rate that is constant within an epoch may return to its first value at an epoch's start.
        return rates == self._first[:1] and self._has_plateau and not self._begins_epoch
