# SPDX-License-Identifier: Apache-2.0
"""Where the job stands, in the steps that it was planned with, whoever comes and goes."""

from __future__ import annotations

from .._protocol.messages import Message, Plan
from .rounds import Rounds


class Clock:
    """Attributes:
    step: job.step.
    position: of the present step, in planned steps. Schedules follow it.
    disturbed: positions may have repeated or been skipped.
    consulted: the script has read a position that follows the job.
    rounds: a framework's. `step` then counts in this script's steps, and `position` in those that began the job.
    following: with `rounds`, the `step` after the present one, unless that ends its round.
    """

    def __init__(self) -> None:
        self.plan: Plan = {}  # the keys of `open` that say how long the job is; empty before
        self.planned = 0  # steps
        self.per_epoch = 0  # planned steps; 0 without a loader
        self.step = self.position = self.local_step = 0
        self.progress = 0.0
        self.rounds: Rounds | None = None
        self.following = 0
        self.in_last_step = self.disturbed = self.between_rounds = self.consulted = False
        self._highest = self._passed = -1  # of `step`: up to this step, and before it
        self._round_began = 0
        self.ended_epoch: int | None = None  # since the last step
        self._view: int | None = None

    @property
    def in_rounds(self) -> bool:
        return bool(self.plan.get("rounds"))

    @property
    def epoch_steps(self) -> int:
        """The planned steps of an epoch, also without a loader."""
        return self.per_epoch or max(1, self.planned // self.plan.get("epochs", 1))

    def open(self, plan: Plan, planned: int, per_epoch: int) -> None:
        self.plan, self.planned, self.per_epoch = plan, planned, per_epoch

    def rescale(self, per_epoch: int) -> None:
        """To the steps of the workers that began the job."""
        if self.rounds and per_epoch:
            self.planned, self.per_epoch = self.planned * per_epoch // self.per_epoch, per_epoch
        elif self.per_epoch and per_epoch and "dataset" not in self.plan:
            self.planned, self.per_epoch = per_epoch * self.plan["epochs"], per_epoch

    def begin_step(self, keys: Message) -> None:
        self.in_last_step = keys["step"] + 1 == keys["total_steps"]
        self.disturbed |= self._view not in (None, keys["view"])
        if self.rounds:
            self._follow_rounds(self.rounds, keys)
        else:
            self._follow_epochs(keys)
        if self._view is None:  # Where a worker joins, every() must be true in the same steps as on the others.
            of_members = -1 if self.in_rounds else keys.get("highest_step", -1)
            self._highest = self.step - 1 if of_members < 0 else of_members
        self._passed = self._highest
        self._highest = max(self._highest, self.step)
        self._view, self.between_rounds = keys["view"], False

    def _follow_rounds(self, rounds: Rounds, keys: Message) -> None:
        (begin, end), (at, steps) = rounds.span(keys["epoch"]), keys["within"]
        least, total = max(self.step, self.following), rounds.bounds[-1]
        places = (begin + each * (end - begin) // steps for each in (at, at + 1))
        self.step, self.following = (max(least, min(end - 1, place)) for place in places)
        self.position = self.planned - 1 if self.in_last_step else self.step * self.planned // total
        self.progress = self.step / total
        self.disturbed |= steps != end - begin or total != self.planned

    def _follow_epochs(self, keys: Message) -> None:
        step, total, epoch = keys["step"], keys["total_steps"], keys["epoch"]
        position = step
        if self.per_epoch:
            first, planned_first = epoch * keys["steps_per_epoch"], epoch * self.per_epoch
            steps = min(keys["steps_per_epoch"], total - first)
            position = planned_first + (step - first) * min(self.per_epoch, self.planned - planned_first) // steps
        self.position = self.planned - 1 if self.in_last_step else position
        self.disturbed |= total != self.planned
        if self.in_rounds:
            self.position = self.step = max(self.step, self.position)
        else:
            self.step = step
        if self.in_rounds or not self.per_epoch:
            self.progress = self.step / self.planned

    def show(self, step: int) -> None:
        """Of a job without a loader."""
        self.step = self.position = step
        self.progress, self._passed, self.in_last_step = step / self.planned, step - 1, step + 1 == self.planned

    def end_round(self, number: int) -> None:
        total = self.rounds.bounds[-1] if self.rounds else self.planned
        even = number * self.per_epoch, min(total, (number + 1) * self.per_epoch)
        self._round_began, self.step = self.rounds.span(number) if self.rounds else even
        self.progress, self.between_rounds, self.in_last_step = self.step / total, True, self.step == total

    def every(self, n: int) -> bool:
        return self.step // n > (self._round_began if self.between_rounds else self._passed) // n
