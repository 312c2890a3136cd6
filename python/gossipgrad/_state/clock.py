# SPDX-License-Identifier: Apache-2.0
"""Where the job stands, in the steps that it was planned with, whoever comes and goes."""

from __future__ import annotations

from .._protocol.messages import Message, Plan


class Clock:
    """Attributes:
    step: job.step.
    position: of the present step, in planned steps. Schedules follow it.
    disturbed: positions may have repeated or been skipped.
    consulted: the script has read a position that follows the job.
    """

    def __init__(self) -> None:
        self.plan: Plan = {}  # the keys of `open` that say how long the job is; empty before
        self.planned = 0  # steps
        self.per_epoch = 0  # planned steps; 0 without a loader
        self.step = self.position = self.local_step = 0
        self.progress = 0.0
        self.in_last_step = self.disturbed = self.between_rounds = self.consulted = False
        self._highest = self._passed = -1  # of `step`: up to this step, and before it
        self._round_began = 0
        self.ended_epoch: int | None = None  # since the last step
        self._view: int | None = None

    @property
    def in_rounds(self) -> bool:
        return bool(self.plan.get("rounds"))

    def open(self, plan: Plan, planned: int, per_epoch: int) -> None:
        self.plan, self.planned, self.per_epoch = plan, planned, per_epoch

    def rescale(self, per_epoch: int) -> None:
        """To the steps of the workers that began the job."""
        if self.per_epoch and per_epoch and "dataset" not in self.plan:
            self.planned, self.per_epoch = per_epoch * self.plan["epochs"], per_epoch

    def begin_step(self, keys: Message) -> None:
        step, total, epoch = keys["step"], keys["total_steps"], keys["epoch"]
        self.in_last_step = step + 1 == total
        position = step
        if self.per_epoch:
            first, planned_first = epoch * keys["steps_per_epoch"], epoch * self.per_epoch
            steps = min(keys["steps_per_epoch"], total - first)
            position = planned_first + (step - first) * min(self.per_epoch, self.planned - planned_first) // steps
        self.position = self.planned - 1 if self.in_last_step else position
        changed = self._view not in (None, keys["view"])
        self.disturbed |= changed or keys.get("no_wait", False) or total != self.planned
        if self.in_rounds:
            self.position = self.step = max(self.step, self.position)
        else:
            self.step = step
        if self.in_rounds or not self.per_epoch:
            self.progress = self.step / self.planned
        self._passed = self.step - 1 if self._view is None else self._highest
        self._highest = max(self._highest, self.step)
        self._view, self.between_rounds = keys["view"], False

    def show(self, step: int) -> None:
        """Of a job without a loader."""
        self.step = self.position = step
        self.progress, self._passed, self.in_last_step = step / self.planned, step - 1, step + 1 == self.planned

    def end_round(self, number: int) -> None:
        self._round_began = number * self.per_epoch
        self.step = min(self.planned, self._round_began + self.per_epoch)
        self.progress, self.between_rounds = self.step / self.planned, True
        self.in_last_step = self.step == self.planned

    def every(self, n: int) -> bool:
        return self.step // n > (self._round_began if self.between_rounds else self._passed) // n
