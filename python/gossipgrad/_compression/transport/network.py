# SPDX-License-Identifier: Apache-2.0
"""This rank's connections for compression, what is known of their links, and the pipelines that use them."""

from __future__ import annotations

import contextlib
import enum
import functools
import time
from collections.abc import Callable

import torch
import torch.distributed as dist
from torch import Tensor

from ..._coded.schedule import Hop, mean_schedule, shard_schedule
from ..setting import Unavailable, fixed_bits, mode, site_label
from .addresses import host_id
from .groups import Grid, new_group
from .layout import Layout
from .pipeline import MAX_BATCHES, Pipeline, Traffic
from .probe import Probe
from .ranks import Ranks
from .relay import Endpoint, Relay
from .rounds import RoundPipeline
from .sites import find_topology
from .streamed import StreamedPipeline
from .wire import GlooWire

_DELAY_SHARE = 0.2  # Of a step, which the delays of NCCL's rounds may take together.
_MIN_BATCHES = 2
_TRIALS = 3


class Collective(enum.IntEnum):
    """The value is the first of its lanes."""

    ALL_REDUCE = 0
    REDUCE_SCATTER = 4
    ALL_GATHER = 6


def all_gather(own: Tensor, group: dist.ProcessGroup | None) -> Tensor:
    """Returns the tensors of all ranks, stacked."""
    if group is None:
        return own[None]
    gathered = own.new_empty((group.size(), *own.shape))
    dist.all_gather(list(gathered), own.contiguous(), group=group)
    return gathered


class Network:
    """Connects the ranks as a Grid. Machines are numbered as in this rank's column."""

    def __init__(self, ranks: Ranks, layout: Layout) -> None:
        """Every rank must call this. All raise Unavailable, or none."""
        self.ranks = ranks
        self.layout = layout
        self._column = next(column for column in layout.columns if ranks.rank in column)
        self.machine = self._column.index(ranks.rank)
        self.machine_count = len(self._column)
        if not ranks.has_nccl:
            ranks.host_group()
        self.grid = Grid(ranks, layout.rows, layout.columns)
        self.relay: Relay | None = None
        self.round_trip_seconds = 0.0
        self.traffic = Traffic()
        self._pipelines: dict[Collective, Pipeline] = {}
        self._host_row = new_group(ranks, layout.rows, "gloo")
        self._round_seconds = self._time_round() if ranks.has_nccl else 0.0
        self._rounds_in_step = MAX_BATCHES
        self._survey()

    @functools.cached_property
    def _wire(self) -> GlooWire:
        """Every rank must take it for the first time at once. All raise Unavailable, or none."""
        return GlooWire(self.ranks.host_group(), self._column, self.traffic)

    def _time_round(self) -> float:
        sent = torch.zeros(self.machine_count, dtype=torch.float32, device=self.ranks.device)
        seconds = []
        for _ in range(_TRIALS):
            begin = time.monotonic()
            dist.all_to_all_single(received := torch.empty_like(sent), sent, group=self.grid.column)
            received[0].item()
            seconds.append(time.monotonic() - begin)
        return float(max(self.ranks.gather(min(seconds))))

    def _survey(self) -> None:
        column = self.layout.columns[0]
        must_repeat = mode() == "compress" and bool(fixed_bits())  # Its result must not depend on a clock.
        hosts, labels, repeats = zip(*self.ranks.gather((host_id(), site_label(), must_repeat)))
        seconds = None
        with contextlib.suppress(Unavailable):
            if len(set(hosts)) > 1:
                probe = Probe(self.ranks, column, self._wire)
                self.round_trip_seconds = probe.round_trip_seconds()
                if len(column) > 2 and not any(repeats):
                    seconds = probe.transfer_seconds(self.round_trip_seconds)
        self.topology = find_topology([labels[rank] for rank in column], seconds)

    @property
    def delay_seconds(self) -> float:
        """The time of a message and its answer, which fewer bits do not shorten."""
        return max(self.round_trip_seconds, 2 * self._round_seconds)

    @property
    def blocks_host(self) -> bool:
        return self.relay is not None or not self.ranks.has_nccl

    def take_traffic(self) -> tuple[int, int]:
        """Returns the messages and bytes that this machine has sent through torch since the last call."""
        machine_ranks = len(self.layout.replicas[0])
        taken = self.traffic.messages * machine_ranks, self.traffic.size * machine_ranks
        self.traffic.messages = 0
        self.traffic.size = 0
        return taken

    def set_computing_seconds(self, seconds: float) -> None:
        """Fits NCCL's rounds into a step. Every rank must give the same figure between the same two steps."""
        if self._round_seconds:
            affordable = int(_DELAY_SHARE * seconds / self._round_seconds)
            self._rounds_in_step = min(max(affordable, _MIN_BATCHES), MAX_BATCHES)

    def _hops(self, collective: Collective) -> list[Hop]:
        if collective is Collective.ALL_REDUCE:
            schedule = mean_schedule(self.topology, self.machine)
            return schedule.to_owners + schedule.from_owners
        schedule = shard_schedule(self.topology, self.machine)
        return schedule.to_owners if collective is Collective.REDUCE_SCATTER else schedule.from_owners

    def _new_pipeline(self, collective: Collective) -> Pipeline:
        hops = self._hops(collective)
        if self.blocks_host:
            return StreamedPipeline(hops, self.relay or self._wire, collective, self.machine, self.ranks.device)
        assert self.grid.column is not None
        return RoundPipeline(hops, self.grid.column, self.ranks.device, self.traffic)

    def pipeline(self, collective: Collective) -> Pipeline:
        if collective not in self._pipelines:
            self._pipelines[collective] = self._new_pipeline(collective)
        if not self.blocks_host:
            self._pipelines[collective].batches_in_step = self._rounds_in_step
        return self._pipelines[collective]

    def share(self, rows: Tensor) -> Tensor:
        """Returns the rows of each rank of this machine. It is for the end of an all-reduce, inside its pipeline."""
        if self.blocks_host and self._host_row is not None:
            return all_gather(rows.cpu(), self._host_row).to(rows.device)
        return all_gather(rows, self.grid.row)

    def open_relay(self, endpoint: Endpoint, on_fall_back: Callable[[str], None] | None) -> None:
        """Every rank must call this between the same two steps. All raise Unavailable, or none."""
        spare = self._wire

        def connect() -> None:
            self.relay = Relay(endpoint, spare, on_fall_back)

        self._pipelines.clear()
        self.ranks.everywhere(connect)

    def close_relay(self) -> None:
        if self.relay:
            self.relay.close()
            self.relay = None
            self._pipelines.clear()
