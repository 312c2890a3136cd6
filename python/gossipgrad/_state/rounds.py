# SPDX-License-Identifier: Apache-2.0
"""The rounds of a framework's training, which differ in length. None spans two epochs of the data."""

from __future__ import annotations

import bisect
from dataclasses import dataclass
from typing import Any

from .._base.errors import StateError
from .._protocol.messages import Plan


@dataclass(frozen=True)
class Rounds:
    """Steps are those of the planned workers. An offset counts positions through all epochs."""

    bounds: list[int]  # 0, and the step after each round
    step_samples: int
    epoch_samples: int  # with what evens out the processes; 0 for a stream without an end
    records: int  # the length of the data set
    counts_steps: bool  # the script gives its length in steps, not in epochs
    earlier: list[int]  # the steps of each round of the script's earlier trainings, which the job counts too

    @property
    def epoch_steps(self) -> int:
        return -(-self.epoch_samples // self.step_samples)

    def span(self, number: int) -> tuple[int, int]:
        """The first step of a round of the job, and the one after its last."""
        own = number - len(self.earlier)
        return self.bounds[own], self.bounds[own + 1]

    def offset(self, step: int) -> int:
        epoch, within = divmod(step, self.epoch_steps) if self.epoch_samples else (0, step)
        return epoch * self.epoch_samples + within * self.step_samples

    def locate(self, offset: int) -> tuple[int, int]:
        """The round of the job, and its positions before `offset`."""
        offsets = list(map(self.offset, self.bounds))
        own = bisect.bisect_right(offsets, offset) - 1
        return len(self.earlier) + own, min(offset, offsets[-1]) - offsets[own]

    def plan(self) -> Plan:
        lengths = [steps * self.step_samples for steps in self.earlier]
        lengths += [self.offset(end) - self.offset(begin) for begin, end in zip(self.bounds, self.bounds[1:])]
        return {
            "rounds": True,
            "epochs": len(lengths),
            "lengths": lengths,
            "samples": max(lengths),
            "dataset": self.epoch_samples,
            "records": self.records,
            "step_samples": self.step_samples,
            "first_round": len(self.earlier),
        }

    def are_those_of(self, stored: Plan) -> bool:
        """Whether a checkpoint's record of the samples read holds as it is. How a step was divided does not matter."""
        return all(stored.get(key) == value for key, value in self.plan().items())

    def require_fit(self, loop: dict[str, Any]) -> None:
        """`loop` is that of a checkpoint. Raises StateError."""
        stored = loop["plan"]
        has_slices = "dataset" in stored and "lengths" not in stored
        step = stored["samples"] // loop["planned_per_epoch"] if has_slices else stored.get("step_samples")
        if step not in (None, self.step_samples) and (self.counts_steps or has_slices):
            raise StateError(
                f"its steps have {step} samples, and this script's {self.step_samples}: keep workers x "
                "script.processes x batch size x accumulation, and set a worker's processes by GOSSIPGRAD_PROCESSES"
            )
        padded = stored.get("dataset", stored.get("samples", -self.step_samples))
        is_near = abs(padded - self.epoch_samples) < self.step_samples
        if not (stored["records"] == self.records if "records" in stored else is_near):
            raise StateError(
                "it was trained on a data set of another length, so its record of the samples read is void: "
                "use the same data, or start without this checkpoint"
            )
        if stored.get("first_round", 0) != len(self.earlier):
            raise StateError("the trainings before it had another length: delete its directory to train it again")

    def relocate(self, stored: Plan, number: int, read: int) -> tuple[int, int]:
        """As locate(), for a place in a checkpoint's rounds. Raises StateError if that is beyond the end."""
        if "lengths" in stored:
            offset = sum(stored["lengths"][stored["first_round"] : number])
        else:
            short = stored["samples"] - stored.get("last_samples", stored["samples"])
            offset = number * stored["samples"] - short * (number == stored["epochs"])
        length = stored.get("dataset", stored["samples"])
        epoch, within = divmod(offset + read, length) if length else (0, offset + read)
        offset = epoch * self.epoch_samples + min(within, self.epoch_samples or within)
        if offset > self.offset(self.bounds[-1]):
            raise StateError("the checkpoint has been trained beyond this script's end: raise its epochs or steps")
        return self.locate(offset)
