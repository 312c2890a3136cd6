# SPDX-License-Identifier: Apache-2.0
"""Decides from DDP's first steps whether compression would save time."""

from __future__ import annotations

import statistics

_MIN_SAVING = 0.1
_STEPS = 8  # that are measured, unless fewer leave no doubt
_CLEAR_WAIT_SECONDS, _CLEAR_GAIN = 2.0, 2.0
_BITS = 2.5  # of sign-mean, for each parameter
_STEP_SECONDS = 0.004  # that it adds to any step
# And for each parameter. Measured on a CPU, estimated for a GPU.
WORKER_SECONDS, CPU_SECONDS, GPU_SECONDS = 10e-9, 60e-9, 0.35e-9


class Forecast:
    def __init__(self) -> None:
        self._steps: list[tuple[float, float]] = []
        self.ddp_seconds = self.wait_seconds = 0.0
        self.gain = self.price = 1.0

    def add(self, seconds: float, wait_seconds: float) -> None:
        """A step of DDP. The wait is the least of all ranks, since the others have also waited for the slowest."""
        self._steps.append((seconds - wait_seconds, wait_seconds))

    def pays(self, replicas: int, bits: int, extra_seconds: float) -> bool | None:
        """None: it needs more steps. DDP's gradients have `bits`, and the exchange computes for `extra_seconds`."""
        computing, waits = zip(*self._steps)
        own, self.wait_seconds = statistics.median_low(computing), min(waits)
        self.ddp_seconds = own + self.wait_seconds
        seconds = max(own, self.wait_seconds * _BITS / (2 * bits)) + _STEP_SECONDS + extra_seconds
        self.gain = self.ddp_seconds / seconds
        # The steps to DDP's loss in a short run, as in coordinator/state/tuning/price.cc.
        self.price = (1 + 0.022 * (replicas - 1)) ** (2 / 3)
        if sum(waits) > _CLEAR_WAIT_SECONDS and self.gain / self.price > _CLEAR_GAIN:
            return True
        return self.price / self.gain <= 1 - _MIN_SAVING if len(waits) >= _STEPS else None

    def finding(self) -> str:
        return f"DDP waits for the link for {self.wait_seconds / self.ddp_seconds:.0%} of each step"

    def promise(self) -> str:
        speed = f"steps {self.gain:.1f} times as fast" if self.gain > 1 else "no gain in speed"
        return f"Expect {speed}, and about {self.price - 1:.0%} more steps for DDP's loss in a short run"
