# SPDX-License-Identifier: Apache-2.0
"""Times steps as the device sees them, without making the host wait in each."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from typing import NamedTuple

import torch

_MAX_WAITS = 100_000  # In a step. A program may run forward passes without end.


class Step(NamedTuple):
    """The time from the end of one backward pass that averages gradients to the end of the next."""

    kind: int  # Steps of one kind train the same models.
    seconds: float
    wait_seconds: float  # The part by which the exchange has outlasted the computing.
    infers: bool = False  # It has had a forward pass without gradients that needs the link.


class Moment:
    """The time at which a device has done the work that its current stream has so far."""

    def __init__(self, device: torch.device) -> None:
        self.host_seconds = time.monotonic()
        self._event: torch.cuda.Event | None = None
        if device.type == "cuda":
            self._event = torch.cuda.Event(enable_timing=True)  # type: ignore[no-untyped-call]
            self._event.record(torch.cuda.current_stream(device))

    def seconds_since(self, earlier: Moment) -> float:
        if self._event is None or earlier._event is None:
            return self.host_seconds - earlier.host_seconds
        earlier._event.synchronize()
        self._event.synchronize()
        return float(earlier._event.elapsed_time(self._event)) / 1000


_Span = tuple[Moment, Moment]


class StepTimer:
    """Collects the steps between two reviews."""

    def __init__(self) -> None:
        self.restart(torch.device("cpu"))

    def restart(self, device: torch.device) -> None:
        self._device = device
        self._begin = self.now()
        self._waits: list[_Span] = []
        self._steps: list[tuple[int, _Span, list[_Span], bool]] = []
        self.is_running = True
        self.has_inferred = False  # In the present step.

    def now(self) -> Moment:
        return Moment(self._device)

    def add_wait(self, since: Moment) -> None:
        """The wait replaces those that lie within it."""
        while self._waits and self._waits[-1][0].host_seconds >= since.host_seconds:
            self._waits.pop()
        del self._waits[_MAX_WAITS:]
        self._waits.append((since, self.now()))

    @contextlib.contextmanager
    def waiting(self) -> Iterator[None]:
        begin = self.now() if self.is_running else None
        yield
        if begin:
            self.add_wait(begin)

    def waited_seconds(self, since: float) -> float:
        """Returns the waits of the present step from that time of the host on. It waits for the device."""
        return _seconds([span for span in self._waits if span[0].host_seconds >= since])

    def end_step(self, kind: int) -> None:
        end = self.now()
        self._steps.append((kind, (self._begin, end), self._waits, self.has_inferred))
        self.has_inferred = False
        self._begin = end
        self._waits = []

    def steps(self) -> list[Step]:
        """Waits for the device."""
        return [Step(kind, _seconds([whole]), _seconds(waits), infers) for kind, whole, waits, infers in self._steps]


def _seconds(spans: list[_Span]) -> float:
    return round(sum(end.seconds_since(begin) for begin, end in spans), 6)
