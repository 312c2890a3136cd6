# SPDX-License-Identifier: Apache-2.0
"""Cuts the blocks of a message into chunks: as many blocks as the scratch holds, of any number of tensors.

Blocks are counted from each tensor's start. Under FSDP a process works on the blocks of its own shards.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple, Union

import torch
import torch.distributed as dist
from torch import Tensor

from .._base.dtensor import first_value, is_sharded, local, shard_size
from .flat_weights import Entry, FlatWeights, Rounding

BLOCK = 64  # values that share a scale
# The holders of a block's values: every process has all; this process alone has them; the shards of several meet in it.
REPLICATED, OWN, SPLIT = range(3)
_MAX_STAGED_BYTES = 1 << 24  # A model is offloaded because its GPU has little room.

Rows = Union[slice, Tensor]  # the numbers of a chunk's blocks


def blocks_of(values: int) -> int:
    return -(-values // BLOCK)


class Span(NamedTuple):
    """The values of a weight in a fragment. Block b of the weight is block `base` + b of its section."""

    name: str
    first: int
    last: int
    base: int

    @property
    def end(self) -> int:
        """The blocks of its section up to its last."""
        return self.base + blocks_of(self.last)

    def runs(self, weight: Any) -> Iterator[tuple[int, range]]:
        """The weight's blocks that this process works on, by their holders. All processes work on a split block."""
        if not is_sharded(weight):
            yield REPLICATED, range(self.first // BLOCK, blocks_of(self.last))
            return
        split = {cut // BLOCK for cut in range(0, self.last, shard_size(weight)) if cut > self.first and cut % BLOCK}
        yield from ((SPLIT, range(block, block + 1)) for block in sorted(split))
        start = first_value(weight)
        first, last = max(self.first, start), min(self.last, start + local(weight).numel())
        if first < last:
            begin, end = first // BLOCK, blocks_of(last)
            yield OWN, range(begin + (begin in split), end - (end - 1 in split))


def in_a_row(parts: Iterable[tuple[str, int, int]]) -> list[Span]:
    """Numbers the blocks of these parts of weights, each of which has a name and the range of its values."""
    spans: list[Span] = []
    for name, first, last in parts:
        spans.append(Span(name, first, last, (spans[-1].end if spans else 0) - first // BLOCK))
    return spans


_Run = tuple[Span, range]


def _pack(runs: list[_Run], capacity: int) -> Iterator[list[_Run]]:
    """Cuts the runs into lists of up to `capacity` blocks."""
    packed, room = [], capacity
    for span, blocks in runs:
        rest = blocks
        while rest:
            packed.append((span, rest[:room]))
            rest, room = rest[room:], max(0, room - len(rest))
            if not room:
                yield packed
                packed, room = [], capacity
    if packed:
        yield packed


class Chunk:
    """Blocks of one section, which lie side by side in the scratch.

    Attributes:
        size: in values.
        position: of its first value in the section.
        names: of the weights that this process holds a part of.
        foreign: marks the values of split blocks that this process does not hold.
    """

    def __init__(self, weights: Mapping[str, Tensor], holders: int, runs: list[_Run], rounding: Rounding) -> None:
        self.holders, self._device = holders, rounding.scratch.device
        entries, jumps, count, previous = [], {}, 0, 0
        for span, blocks in runs:
            start = blocks.start * BLOCK
            first, last = max(span.first, start), min(span.last, blocks.stop * BLOCK)
            entries.append(Entry(span.name, first, last - first, count * BLOCK + first - start))
            if (jump := span.base + blocks.start - previous) != 1 or not count:
                jumps[count] = jump
            count, previous = count + len(blocks), span.base + blocks[-1]
        self.size, self.position = count * BLOCK, jumps[0] * BLOCK
        self._jumps = torch.tensor([*zip(*jumps.items())], device=self._device) if len(jumps) > 1 else None
        self.weights = FlatWeights(weights, entries, rounding)
        self.names = [entry.name for entry in self.weights.held]
        self._has_gaps = sum(entry.length for entry in self.weights.held) < self.size
        self.foreign = None
        if holders == SPLIT:
            foreign = torch.ones(self.size, dtype=torch.bool, device="cpu")
            for entry in self.weights.held:
                foreign[entry.offset : entry.offset + entry.length] = False
            self.foreign = foreign.to(self._device)

    def rows(self) -> Rows:
        """The blocks' numbers in their section. Stored for all chunks, they would grow with the model."""
        if self._jumps is None:
            return slice(self.position // BLOCK, (self.position + self.size) // BLOCK)
        steps = torch.ones(self.size // BLOCK, dtype=torch.int64, device=self._device)
        return steps.index_copy_(0, self._jumps[0], self._jumps[1]).cumsum_(0)

    def read_weights(self, out: Tensor, masters: Mapping[str, Tensor]) -> Tensor:
        self.weights.read(out.zero_() if self._has_gaps else out, masters)
        return out

    def read_state(self, out: Tensor, state: Mapping[str, Tensor]) -> Tensor:
        """A weight that has no tensor in `state` gets zeros."""
        self.weights.read_state(out.zero_(), state)
        return out


def cut(weights: Mapping[str, Tensor], spans: Iterable[Span], rounding: Rounding) -> list[Chunk]:
    runs: dict[int, list[_Run]] = {REPLICATED: [], OWN: [], SPLIT: []}
    for span in spans:
        for holders, blocks in span.runs(weights[span.name]):
            runs[holders].append((span, blocks))
    capacity = len(rounding.scratch) // BLOCK
    return [Chunk(weights, holders, part, rounding) for holders, each in runs.items() for part in _pack(each, capacity)]


def get_rows(table: Tensor, rows: Rows) -> Tensor:
    return table[rows] if isinstance(rows, slice) else table.index_select(0, rows)


def put_rows(table: Tensor, rows: Rows, values: Tensor) -> None:
    if isinstance(rows, slice):
        table[rows].copy_(values)
    else:
        table.index_copy_(0, rows, values.to(table.dtype))


class Shards:
    """The processes that share a model under FSDP. All of them make the same calls, which do nothing without FSDP.

    Attributes:
        group: None without FSDP.
    """

    def __init__(self, weights: Iterable[Tensor]) -> None:
        sharded: Any = next(filter(is_sharded, weights), None)
        self.group = None if sharded is None else sharded.device_mesh.get_group()
        self._device_type = "" if sharded is None else sharded.device_mesh.device_type

    def sum_(self, vector: Tensor) -> None:
        self._reduce(dist.all_reduce, vector)

    def max_(self, vector: Tensor) -> None:
        self._reduce(dist.all_reduce, vector, dist.ReduceOp.MAX)

    def merge_(self, message: Tensor) -> None:
        """Gives process 0 the whole message. Each process has zeros for the bytes of others, or the same bytes.

        Were each to download its own shards to the slot, that would take one copy for each tensor.
        """
        if self.group is not None:
            self._reduce(dist.reduce, message, min(dist.get_process_group_ranks(self.group)), dist.ReduceOp.MAX)

    def _reduce(self, collective: Callable[..., object], vector: Tensor, *arguments: object) -> None:
        """NCCL cannot reach offloaded shards, so their vectors visit the GPU."""
        if self.group is None:
            return
        if vector.device.type == self._device_type:
            collective(vector, *arguments, group=self.group)
            return
        for piece in torch.split(vector, _MAX_STAGED_BYTES // vector.itemsize):
            staged = piece.to(self._device_type)
            collective(staged, *arguments, group=self.group)
            piece.copy_(staged)
