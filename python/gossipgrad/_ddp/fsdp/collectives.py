# SPDX-License-Identifier: Apache-2.0
"""FSDP's collectives in two levels: exact inside a machine, and coded between machines.

The ranks that share out a tensor form a grid with a row for each machine. A rank uses the link only within its
*column*, so that each value crosses it once, however many GPUs need it.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator, Sequence
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from ..._coded.mean import Place
from ..._coded.shards import CodedDifference, CodedScatter
from ..._coded.tiles import Matrix
from ..compressor import MAX_FEEDBACK_BITS, Bucket, Compressor
from ..groups import Grid
from ..ranks import Ranks
from ..setting import Unavailable
from ..transport import all_gather, all_to_all

_CACHED_DIFFERENCES = 512  # Each choice of a layer's tensors for one width has its own tables.


def _grid(group: Sequence[int], machines: list[list[int]]) -> list[list[int]]:
    rows = [[rank for rank in machine if rank in group] for machine in machines]
    rows = [row for row in rows if row]
    if len(rows) == 1:
        raise Unavailable("FSDP shards inside each machine, and other traffic uses the link")
    if len(set(map(len, rows))) > 1:
        raise Unavailable("the machines hold unequally many of FSDP's shards")
    return rows


class ShardCollectives(Compressor):
    """Every rank of the shard group must make the same calls in the same order. They raise what torch's raise."""

    def __init__(self, ranks: Ranks, machines: list[list[int]], shard_group: list[int]) -> None:
        """Every rank of the program must call this. Under tensor parallelism they name several shard groups."""
        grids = [_grid(group, machines) for group in sorted(set(map(tuple, ranks.gather(shard_group))))]
        if len(set(map(len, grids))) > 1:
            raise Unavailable("FSDP's groups span unequally many machines")
        super().__init__(ranks, machines)
        grid = _grid(shard_group, machines)
        machine = next(index for index, row in enumerate(grid) if ranks.rank in row)
        self.place = Place(machine, len(grid), grid[machine].index(ranks.rank), len(grid[machine]))
        new_difference = functools.partial(CodedDifference, place=self.place, device=ranks.device)
        self.difference = functools.lru_cache(_CACHED_DIFFERENCES)(new_difference)
        by_column = [shard_group.index(rank) for column in zip(*grid) for rank in column]
        self._by_column = torch.tensor(by_column, device=ranks.device)
        self._by_rank = self._by_column.argsort()
        rows = [row for each in grids for row in each]
        columns = [list(column) for each in grids for column in zip(*each)]
        self.grid = Grid(ranks, rows, columns)
        self._row = self.grid.row
        self._column = self.grid.column
        self._has_feedback = False

    def plan_feedback(self, values: int) -> None:
        """All ranks decide alike, since those that hold the same shard must add the same noise."""
        sent_values = values * (self.place.machines - 1) / self.ranks.size
        fits = self.feedback.request(2 * sent_values * (self.bits <= MAX_FEEDBACK_BITS))
        self._has_feedback = all(self.ranks.gather(fits))
        if not self._has_feedback:
            self.feedback.take(0)

    def new_bucket(self, parameters: Sequence[Tensor], shards: Sequence[Matrix]) -> Bucket[CodedScatter]:
        mean = CodedScatter(shards, self.bits, self.place, self.ranks.device)
        return Bucket([id(each) for each in parameters], mean)

    def reduce_scatter(self, bucket: Bucket[CodedScatter], output: Tensor, gradients: Tensor, factor: float) -> None:
        """Sets the output to `factor` times the sum of this rank's shard. It overwrites the gradients."""
        self._serial += 1
        self._measured[bucket] = None
        bucket.mean.set_feedback(self._has_feedback)
        rows = gradients.view(-1, len(output)).index_select(0, self._by_column)
        if self._row is not None:
            dist.all_to_all_single(gradients, rows.view(-1), group=self._row)
            rows = rows[: self.place.machines]
            torch.sum(gradients.view(-1, *rows.shape), 0, out=rows)
        messages = bucket.mean.encode(self._serial, rows.mul_(factor))
        bucket.mean.decode(self._serial, all_to_all(messages, self._column), rows, output)
        self._count(bucket.mean.message_bytes)

    def broadcast(self, message: Tensor) -> tuple[Tensor, Any]:
        """Begins to send bytes to the column. Returns a row from each machine, and the work to wait for."""
        received = message.new_empty((self.place.machines, len(message)))
        self._count(len(message))
        return received, dist.all_gather(list(received), message, group=self._column, async_op=True)

    def assemble(self, column: Tensor, output: Tensor) -> None:
        """Fills FSDP's output from the columns of this machine's ranks. Nothing crosses the link."""
        shards = all_gather(column, self._row).flatten(0, 1)
        torch.index_select(shards, 0, self._by_rank, out=output.view(shards.shape))

    def total(self, figures: Tensor) -> Tensor:
        """Returns the sum over the shard group on the host, with the same bits on all its ranks."""
        if self._row is not None:
            dist.all_reduce(figures, group=self._row)
        rows = Ranks(self._column, self.ranks.device).rows(figures.flatten()).double()
        return functools.reduce(torch.add, rows.unbind()).view(figures.shape)

    @contextlib.contextmanager
    def on_own_stream(self) -> Iterator[None]:
        """FSDP gathers on several streams, but the copy and its messages must belong to one."""
        if self._stream is None:
            yield
            return
        caller = torch.cuda.current_stream(self.ranks.device)
        self._stream.wait_stream(caller)
        with torch.cuda.stream(self._stream):
            yield
        caller.wait_stream(self._stream)

    def _count(self, message_bytes: int) -> None:
        messages = (self.place.machines - 1) * len(self.replicas[0])
        self._sent_messages += messages
        self._sent_bytes += messages * message_bytes
