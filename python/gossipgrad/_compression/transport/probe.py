# SPDX-License-Identifier: Apache-2.0
"""Measures the links between the machines, through a gloo group that has one rank of each."""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import torch
from torch import Tensor

from .ranks import Ranks
from .wire import LANES, GlooWire

_LANE = LANES - 1
_PINGS = 3
_FIRST_BYTES = 1 << 14  # To each machine.
_MAX_BYTES = 1 << 27  # To all together.
_MAX_GROWTH = 16
# The slowest transfer must outlast both, or it would show the delay or a busy CPU instead of the rate.
_ENOUGH_SECONDS = 0.5
_ENOUGH_ROUND_TRIPS = 10


def _buffer(size: int = 1) -> Tensor:
    return torch.zeros(size, dtype=torch.uint8, device="cpu")


class Probe:
    """Every rank must make the same calls, and gets the same figures. Only those of `column` send."""

    def __init__(self, ranks: Ranks, column: list[int], wire: GlooWire) -> None:
        self._ranks = ranks
        self._column = column
        self._wire = wire

    def _with_all(self, measure: Callable[[int], float]) -> list[list[float]]:
        """Runs a measurement with all other machines at once. Returns the larger figure of each pair."""
        machines = range(len(self._column))
        own: list[float] = []
        if self._ranks.rank in self._column:
            with ThreadPoolExecutor(len(machines)) as threads:
                own += threads.map(lambda to: 0 if self._column[to] == self._ranks.rank else measure(to), machines)
        found = self._ranks.gather([round(each, 5) for each in own])
        rows = [found[rank] for rank in self._column]
        return [[max(rows[first][second], rows[second][first]) for second in machines] for first in machines]

    def round_trip_seconds(self) -> float:
        """Returns that of the longest link."""
        wire = self._wire
        tags = [wire.next_tag(_LANE) for _ in range(_PINGS)]

        def ping(peer: int) -> float:
            arrivals = [wire.receive(tag, {peer: _buffer()}) for tag in tags]
            is_echo = self._column[peer] < self._ranks.rank
            seconds = []
            for tag, arrival in zip(tags, arrivals):
                if is_echo:
                    wire.wait(arrival)
                begin = time.monotonic()
                wire.wait(wire.send(tag, {peer: _buffer()}) + arrival)
                seconds.append(time.monotonic() - begin)
            return 0 if is_echo else min(seconds)

        return max(map(max, self._with_all(ping)))

    def _transfer_seconds(self, size: int) -> list[list[float]]:
        wire = self._wire
        ready, data = (wire.next_tag(_LANE) for _ in range(2))
        sent = _buffer(size)

        def transfer(peer: int) -> float:
            arrival = wire.receive(data, {peer: _buffer(size)})
            wire.wait(wire.receive(ready, {peer: _buffer()}) + wire.send(ready, {peer: _buffer()}))
            begin = time.monotonic()
            wire.wait(wire.send(data, {peer: sent}) + arrival)
            return time.monotonic() - begin

        return self._with_all(transfer)

    def transfer_seconds(self, round_trip_seconds: float) -> list[list[float]] | None:
        """Returns how long each pair takes for the same bytes, or None if all links are too fast to tell."""
        enough = max(_ENOUGH_SECONDS, _ENOUGH_ROUND_TRIPS * round_trip_seconds)
        largest = _MAX_BYTES // len(self._column)
        size = _FIRST_BYTES
        while (slowest := max(map(max, seconds := self._transfer_seconds(size)))) < enough:
            if size >= largest:
                return seconds if slowest >= _ENOUGH_SECONDS / 2 else None
            growth = 1.5 * enough / max(slowest - round_trip_seconds, enough / _MAX_GROWTH)
            size = min(int(size * max(growth, 2)), largest)
        return seconds
