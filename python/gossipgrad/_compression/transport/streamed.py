# SPDX-License-Identifier: Apache-2.0
"""Runs a pipeline over a wire of the host. Each stage has a thread, so no message waits for an earlier one's answer."""

from __future__ import annotations

import collections
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import torch
from torch import Tensor

from ..._coded.schedule import Hop
from .pipeline import Batch, Pipeline, RowOrder
from .wire import Transfer, Wire

_HOST = torch.device("cpu")
_WINDOW_BYTES = 1 << 28  # A further batch waits while so much is under way.


class _Flight(NamedTuple):
    """A batch that is under way."""

    batch: Batch
    transfers: list[Transfer]  # This and the next are by hop.
    arrivals: list[Tensor]
    # Every machine had ended these before it launched this batch, so they are settled once it has arrived.
    earlier: list[Transfer]


class StreamedPipeline(Pipeline):
    """Hop i uses the wire's lane `first_lane + i`. After an error, all later batches fail with it."""

    def __init__(self, hops: list[Hop], wire: Wire, first_lane: int, machine: int, device: torch.device) -> None:
        super().__init__(device)
        self._orders = [RowOrder(hop, _HOST) for hop in hops]
        self._wire = wire
        self._first_lane = first_lane
        self._machine = machine
        self._threads = [ThreadPoolExecutor(1, "gossipgrad-exchange") for _ in range(len(hops) + 1)]
        self._flights = collections.deque[_Flight]()  # Those that nobody has waited for.
        self._awaited: Batch | None = None
        self._error: Exception | None = None

    def _others(self, pieces: Sequence[Tensor]) -> dict[int, Tensor]:
        return {machine: piece for machine, piece in enumerate(pieces) if machine != self._machine and piece.numel()}

    def _take_ended(self) -> list[Transfer]:
        """Returns the transfers of the batches that have been waited for, by the caller or to keep the window."""
        ended = []
        while (
            any(flight.batch is self._awaited for flight in self._flights)
            or sum(flight.batch.total_bytes for flight in self._flights) > _WINDOW_BYTES
        ):
            self._flights[0].batch.done.exception()
            ended += self._flights.popleft().transfers
        return ended

    def _launch(self, batch: Batch) -> None:
        flight = _Flight(batch, [], [], self._take_ended())
        self._flights.append(flight)
        self._threads[0].submit(self._run, flight, 0)

    def _complete(self, batch: Batch) -> None:
        self._awaited = batch

    def _expect(self, flight: _Flight) -> None:
        for hop, order in enumerate(self._orders):
            rows = torch.empty(len(order.hop.order), flight.batch.width(hop), dtype=torch.uint8, device=_HOST)
            pieces = self._others(torch.split(rows, order.hop.received_counts))
            flight.arrivals.append(rows)
            flight.transfers.append(self._wire.expect(self._first_lane + hop, pieces))

    def _run(self, flight: _Flight, stage: int) -> None:
        try:
            if self._error:
                raise self._error
            with self._stream.current(), torch.no_grad():
                self._run_stage(flight, stage)
        except Exception as error:  # The program gets it when it waits.
            self._error = error
            flight.batch.done.set_exception(error)

    def _run_stage(self, flight: _Flight, stage: int) -> None:
        """Takes the rows of hop `stage - 1`, and sends those of hop `stage`."""
        if stage == 0:
            self._expect(flight)
            return self._send(flight, 0, flight.batch.begin())
        flight.transfers[stage - 1].wait()
        received = self._orders[stage - 1].result(flight.arrivals[stage - 1]).to(self._device)
        if stage < len(self._orders):
            return self._send(flight, stage, flight.batch.advance(stage - 1, received))
        while flight.earlier:
            flight.earlier.pop().settle()
        flight.arrivals.clear()
        flight.batch.end(received)

    def _send(self, flight: _Flight, hop: int, rows: Tensor) -> None:
        order = self._orders[hop]
        pieces = order.outgoing(rows.cpu())
        flight.transfers[hop].send(self._others(pieces))
        torch.split(flight.arrivals[hop], order.hop.received_counts)[self._machine].copy_(pieces[self._machine])
        self._threads[hop + 1].submit(self._run, flight, hop + 1)
