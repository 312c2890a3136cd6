# SPDX-License-Identifier: Apache-2.0
"""Runs a pipeline over NCCL, whose calls run one after the other, so that each pays for the link's delay.

One call, a *round*, therefore carries the next hop of every batch that is under way. The caller's thread queues all
work: the host waits for nothing, and all ranks launch their collectives in one order.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import torch
import torch.distributed as dist
from torch import Tensor

from ..._coded.schedule import Hop
from .pipeline import Batch, Pipeline, RowOrder, Traffic


class _Load(NamedTuple):
    """What a round carries of one batch."""

    batch: Batch
    hop: int
    pieces: Sequence[Tensor]  # For each machine, or from each.


class RoundPipeline(Pipeline):
    def __init__(self, hops: list[Hop], group: dist.ProcessGroup, device: torch.device, traffic: Traffic) -> None:
        super().__init__(device)
        self._orders = [RowOrder(hop, device) for hop in hops]
        self._group = group
        self._traffic = traffic
        self._work: Any = None
        self._arriving: list[_Load] = []

    def _launch(self, batch: Batch) -> None:
        with self._stream.current(), torch.no_grad():
            self._next_round([self._load(batch, 0, batch.begin())])

    def _complete(self, batch: Batch) -> None:
        with self._stream.current(), torch.no_grad():
            while any(load.batch is batch for load in self._arriving):
                self._next_round([])
        if not batch.done.done():
            raise RuntimeError("gossipgrad: an earlier error has interrupted the exchange")

    def _load(self, batch: Batch, hop: int, rows: Tensor) -> _Load:
        return _Load(batch, hop, self._orders[hop].outgoing(rows))

    def _rows(self, load: _Load) -> Tensor:
        order = self._orders[load.hop]
        return order.result(torch.cat(list(load.pieces)).view(len(order.hop.order), load.batch.width(load.hop)))

    def _next_round(self, loads: list[_Load]) -> None:
        """Only the stages come between two rounds. Encoding and decoding overlap with the link."""
        arrived = self._arriving
        self._arriving = []
        if arrived:
            self._work.wait()
            self._work = None
        last_hop = len(self._orders) - 1
        for load in arrived:
            if load.hop < last_hop:
                loads.append(self._load(load.batch, load.hop + 1, load.batch.advance(load.hop, self._rows(load))))
        if loads:
            self._send(loads)
        for load in arrived:
            if load.hop == last_hop:
                load.batch.end(self._rows(load))

    def _send(self, loads: list[_Load]) -> None:
        by_machine = list(zip(*(load.pieces for load in loads)))
        sent = torch.cat([piece.view(-1) for pieces in by_machine for piece in pieces])
        sent_sizes = [sum(piece.numel() for piece in pieces) for pieces in by_machine]
        sizes = [
            [self._orders[load.hop].hop.received_counts[machine] * load.batch.width(load.hop) for load in loads]
            for machine in range(len(by_machine))
        ]
        received_sizes = [sum(each) for each in sizes]
        received = sent.new_empty(sum(received_sizes))
        self._work = dist.all_to_all_single(received, sent, received_sizes, sent_sizes, self._group, async_op=True)
        pieces = torch.split(received, [size for each in sizes for size in each])
        self._arriving = [load._replace(pieces=pieces[index :: len(loads)]) for index, load in enumerate(loads)]
        del sent_sizes[self._group.rank()]
        self._traffic.count(sent_sizes)
