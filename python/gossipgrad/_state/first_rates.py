# SPDX-License-Identifier: Apache-2.0
"""Notices a schedule that the script computes from a counter of its own, when that counter starts again.

The job cannot see the counter. It sees that a process which has inherited a trained state repeats the learning rates of
the job's first steps.
"""

from __future__ import annotations

from typing import Any

from .._base.errors import UsageError

_STEPS = 2
_MESSAGE = (
    "the learning rate has started again after a join or a resume, so the script computes it from a counter of its "
    "own. Compute it from job.step or job.progress, or pass the counter's object to job.track(); the job's "
    "checkpoints stay valid"
)


class FirstRates:
    """Compares the rate of the first optimizer's first group, as it stands at the end of a step."""

    def __init__(self) -> None:
        self._first: list[float] = []
        self._last: float | None = None
        self._is_cyclic = False
        self._since_load: list[float] | None = None  # While a comparison is due.

    def state(self) -> dict[str, Any]:
        return {"first": self._first, "last": self._last, "is_cyclic": self._is_cyclic}

    def load(self, state: dict[str, Any] | None, begins_epoch: bool) -> None:
        """`state` is None if the checkpoint lacks it, or is of a job with another length."""
        state = state or {"first": [], "last": None, "is_cyclic": True}
        self._first, self._last, self._is_cyclic = state["first"], state["last"], state["is_cyclic"]
        # A rate that is constant within an epoch may return to its first value at an epoch's start.
        may_return = self._is_cyclic or (begins_epoch and len(set(self._first)) == 1)
        has_moved = len(self._first) == _STEPS and self._last not in self._first
        self._since_load = [] if has_moved and not may_return else None

    def end_step(self, rate: float, joins: bool, is_disturbed: bool) -> None:
        """Raises if the schedule has started again.

        Args:
            rate: That of the step.
            joins: The error of a joining worker does not fail the job.
            is_disturbed: Step numbers may have gone back, and with them a rate that is constant for a while.
        """
        if len(self._first) < _STEPS:
            self._first.append(rate)
        elif self._since_load is None:
            self._is_cyclic |= rate == self._first[0] != self._last
        else:
            self._since_load.append(rate)
            if self._since_load == self._first and not (is_disturbed and len(set(self._first)) == 1):
                raise RuntimeError(f"gossipgrad: {_MESSAGE}") if joins else UsageError(_MESSAGE)
            if len(self._since_load) == _STEPS:
                self._since_load = None
            return  # A checkpoint of this step keeps the inherited rate.
        self._last = rate
