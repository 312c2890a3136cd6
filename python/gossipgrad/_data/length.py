# SPDX-License-Identifier: Apache-2.0
"""How long steps, rounds and the job are."""

from __future__ import annotations

from dataclasses import dataclass

from .._base.errors import UsageError, require_count, require_flag
from .._protocol.messages import Plan

_DEFAULT_ROUNDS = 10  # of a job whose length is given in steps


@dataclass(frozen=True)
class Length:
    """The arguments of job.loader() that say how long steps, loops, rounds and the job are."""

    epochs: int | None
    steps: int | None
    round_steps: int | None
    batch_size: int
    accumulate: int
    global_batch: int | None
    width: int = 1  # the processes of a worker that steps are planned for
    prefetched: int | None = 0
    cap_at_len: bool | None = None

    def __post_init__(self) -> None:
        for name in ("epochs", "steps", "round_steps", "batch_size", "accumulate", "global_batch", "prefetched"):
            if getattr(self, name) is not None or name in ("batch_size", "accumulate"):
                require_count(name, getattr(self, name), least=int(name != "prefetched"))
        require_flag("cap_at_len", self.cap_at_len, optional=True)
        if self.epochs and self.steps:
            raise UsageError("job.loader() takes epochs= or steps=, not both")
        if self.global_batch and self.accumulate > 1:
            raise UsageError("job.loader() takes global_batch= or accumulate=, not both: the first sets the second")

    @property
    def sliced(self) -> bool:
        """Rounds are slices of the sample order instead of epochs."""
        return bool(self.steps or self.round_steps)

    def fixed_batch(self, planned_workers: int) -> int:
        """Returns the samples of all workers in a step if the loop accumulates, and else 0."""
        if self.accumulate > 1:
            return planned_workers * self.width * self.batch_size * self.accumulate
        return self.global_batch or 0

    def step_samples(self, workers: int) -> int:
        return self.fixed_batch(workers) or workers * self.width * self.batch_size

    def plan(self, samples: int, workers: int) -> tuple[Plan, int, int]:
        """Returns the keys for `open` that say how long the job is, and the planned steps of it and of each loop."""
        batch = self.step_samples(workers)
        plan: Plan = {"samples": samples, "epochs": self.epochs or 1}
        if not self.sliced:
            return plan, -(-samples // batch) * plan["epochs"], -(-samples // batch)
        total = self.steps * batch if self.steps else samples * plan["epochs"]
        steps = -(-total // batch)
        round_steps = self.round_steps or -(-steps // _DEFAULT_ROUNDS)
        rounds = -(-steps // round_steps)
        last = total - (rounds - 1) * round_steps * batch
        plan.update({"samples": round_steps * batch, "last_samples": last, "epochs": rounds, "dataset": samples})
        return plan, steps, round_steps
