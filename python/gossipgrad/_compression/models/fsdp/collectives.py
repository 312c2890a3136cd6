# SPDX-License-Identifier: Apache-2.0
"""FSDP's collectives in two levels: exact inside a machine, and coded between machines.

The ranks that share out a tensor form a grid with a row for each machine. A rank uses the link only within its
*column*, so that each value crosses it once, however many GPUs need it.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence

import torch
import torch.distributed as dist
from torch import Tensor

from ...._base.streams import SideStream
from ...._coded.mean import Place
from ...._coded.schedule import shard_schedule
from ...._coded.shards import CodedDifference, CodedScatter, ScatteredSum
from ...._coded.tiles import Matrix
from ...transport.compressor import MAX_FEEDBACK_BITS, Bucket, Compressor
from ...transport.layout import shard_rows
from ...transport.network import Collective, Network, all_gather
from ...transport.pipeline import Pending

_CACHED_DIFFERENCES = 512  # Each choice of a layer's tensors for one width has its own tables.


class ShardCollectives(Compressor):
    """Every rank of the shard group must make the same calls in the same order. They raise what torch's raise."""

    def __init__(self, network: Network, shard_group: list[int]) -> None:
        super().__init__(network)
        ranks = network.ranks
        grid = shard_rows(shard_group, self.replicas)
        machine = self.network.machine
        self.place = Place(machine, len(grid), grid[machine].index(ranks.rank), len(grid[0]), self.network.topology)
        new_difference = functools.partial(CodedDifference, place=self.place, device=ranks.device)
        self.difference = functools.lru_cache(_CACHED_DIFFERENCES)(new_difference)
        by_column = [shard_group.index(rank) for column in zip(*grid) for rank in column]
        self._by_column = torch.tensor(by_column, device=ranks.device)
        self._by_rank = self._by_column.argsort()
        self._row = self.network.grid.row
        self._schedule = shard_schedule(self.place.topology, machine)
        # FSDP gathers on several streams, but the copy of the weights must belong to one.
        self.on_own_stream = SideStream(ranks.device).in_order
        self._has_feedback = False

    def plan_feedback(self, values: int) -> None:
        """All ranks decide alike, since those that hold the same shard must add the same noise."""
        sent_values = values * max(len(self._schedule.relayed) - 1, 1) / self.ranks.size
        fits = self.feedback.request(2 * sent_values * (self.bits <= MAX_FEEDBACK_BITS))
        self._has_feedback = all(self.ranks.gather(fits))
        if not self._has_feedback:
            self.feedback.take(0)

    def new_bucket(self, parameters: Sequence[Tensor], shards: Sequence[Matrix]) -> Bucket[CodedScatter]:
        mean = CodedScatter(shards, self.bits, self.place, self.ranks.device)
        return Bucket([id(each) for each in parameters], mean)

    def sum_in_machine(self, gradients: Tensor, factor: float, group: dist.ProcessGroup | None) -> Tensor:
        """Returns `factor` times this machine's sum of each shard of the column. It overwrites the gradients."""
        rows = gradients.view(len(self._by_column), -1).index_select(0, self._by_column)
        if group is not None:
            dist.all_to_all_single(gradients, rows.view(-1), group=group)
            rows = rows[: self.place.machines]
            torch.sum(gradients.view(-1, *rows.shape), 0, out=rows)
        return rows.mul_(factor)

    def reduce_scatter(
        self, bucket: Bucket[CodedScatter], output: Tensor, gradients: Tensor, factor: float, step_share: float
    ) -> tuple[Callable[[], Tensor], int]:
        """Sets the output to this machine's term of `factor` times the sum of this rank's shard.

        Returns a function that waits for the rest of that, and the bytes that it holds. It overwrites the gradients.
        """
        state = bucket.mean
        state.set_feedback(self._has_feedback)
        rows = self.sum_in_machine(gradients, factor, self._row)
        output.copy_(rows[self.place.machine])
        total = ScatteredSum(state, self._next_serial(bucket), rows.dtype)
        pipeline = self.network.pipeline(Collective.REDUCE_SCATTER)
        pending = Pending(pipeline, total.encode(rows), total.stages(), state.widths, state.total_bytes, step_share)
        held_bytes = state.total_bytes + output.nbytes * (total.measures + self._schedule.has_sites)
        return lambda: total.decode(pending.take()), held_bytes

    def broadcast(self, message: Tensor, step_share: float) -> Pending:
        """Begins to send bytes to the column. The result has a row from each machine."""
        hops = len(self._schedule.from_owners)
        stages = [lambda rows: rows] * (hops - 1)
        pipeline = self.network.pipeline(Collective.ALL_GATHER)
        size = len(message) * self.place.machines
        return Pending(pipeline, message[None], stages, [len(message)] * hops, size, step_share)

    def assemble(self, column: Tensor, output: Tensor) -> None:
        """Fills FSDP's output from the columns of this machine's ranks. Nothing crosses the link."""
        shards = all_gather(column, self._row).flatten(0, 1)
        torch.index_select(shards, 0, self._by_rank, out=output.view(shards.shape))

    def total(self, figures: Tensor) -> Tensor:
        """Returns the sum over the shard group on the host, with the same bits on all its ranks."""
        if self._row is not None:
            dist.all_reduce(figures, group=self._row)
        rows = self.broadcast(figures.flatten().view(torch.uint8), 1).take().cpu().view(figures.dtype).double()
        return functools.reduce(torch.add, rows.unbind()).view(figures.shape)
