# SPDX-License-Identifier: Apache-2.0
"""Encodes fragments of the weights and their momentum, and adds the messages of others, on their device.

Nothing here waits for the device, unless FSDP offloads the weights. docs/formats/script-protocol.md#slots has the
format. The unit of work is a chunk: as many blocks of one type as the scratch holds, of any number of tensors. Under
FSDP a process works on the blocks of its own shards.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Any, NamedTuple

import torch
import torch.distributed as dist
from torch import Tensor

from .._base import staging
from .._base.dtensor import first_value, is_sharded, local, shard_size
from .._base.seeds import derive
from .._optim.momentum import Momentum
from .._replica.mirror import Followers, needs_twin
from .._replica.replica import Replica
from .flat_weights import NOISE, Entry, FlatWeights, Rounding

_FORMAT = "sections"  # differs between releases that lay a message out differently
_HEADER = 64  # bytes
_BLOCK = 64  # values; in int8 they share an exponent
_MAX_VECTOR = 1 << 16
_EXACT_SHARE = 0.02
_MAX_STAGED_BYTES = 1 << 24  # A model is offloaded because its GPU has little room.
_INSPECT_EVERY = 8  # mixes of a fragment
_TYPES = {"bf16": torch.bfloat16, "fp16": torch.float16, "int8": torch.int8}
# The holders of a block's values: every process has all; this process alone has them; the shards of several meet in it.
_REPLICATED, _OWN, _SPLIT = range(3)


def fits_bus(weights: Collection[Tensor]) -> bool:
    """Returns whether the weights are dense, and all on one device that a `Bus` serves."""
    first = next(iter(weights))
    fits = all(w.device == first.device and w.stride() == staging.dense_strides(w) for w in weights)
    return fits and staging.device_type(first) in ("cpu", "cuda")


def describe(replica: Replica) -> str:
    """Equal for scripts whose messages are alike. Empty if the worker is to mix the weights."""
    weights = replica.model.weights.values()
    if not (fits_bus(weights) and any(map(needs_twin, weights))):
        return ""
    return " ".join([_FORMAT, *(str(weight.dtype) for weight in weights)])


def describe_momentum(replica: Replica, momentum: Momentum) -> tuple[str, str]:
    """Returns a text that is equal for scripts whose messages with momentum are alike, or why there are none.

    One of the two is empty. All processes of a group must call it.
    """
    weights = replica.model.weights
    text = " ".join([_FORMAT, *(f"{weight.dtype}:{name in momentum.names:d}" for name, weight in weights.items())])
    if len(set(replica.model.group.gather(text))) > 1:
        return "", "the processes of a worker keep the momentum of different parameters"
    if not fits_bus(weights.values()):
        return "", "the parameters are not dense, or not all on the CPU or on one CUDA device"
    return ("", momentum.obstacle) if momentum.obstacle else (text, "")


def _momentum_types(weights: Mapping[str, Tensor], names: Collection[str], encoding: str) -> dict[str, torch.dtype]:
    """Momentum lies around zero, so no tensor is spared the encoding."""
    narrow = _TYPES.get(encoding, torch.float32)
    types = {name: weights[name].dtype for name in names}
    return {name: narrow if narrow.itemsize < dtype.itemsize else dtype for name, dtype in types.items()}


def _wire_types(weights: Mapping[str, Tensor], encoding: str) -> dict[str, torch.dtype]:
    """Scales, biases and small tables keep their type: they cost little, and often lie far from zero."""
    names = sorted(weights, key=lambda name: weights[name].numel())
    sums = list(accumulate(weights[name].numel() for name in names))
    narrow, types = _TYPES.get(encoding, torch.float32), {}
    for name, up_to in zip(names, sums):
        weight = weights[name]
        exact = up_to <= _EXACT_SHARE * sums[-1] or max(weight.shape, default=1) == weight.numel() <= _MAX_VECTOR
        types[name] = weight.dtype if exact or narrow.itemsize >= weight.element_size() else narrow
    return types


def _blocks(values: int) -> int:
    return -(-values // _BLOCK)


class _Section(NamedTuple):
    """All blocks of one type in a message, either of the weights or of their momentum."""

    dtype: torch.dtype
    at: int  # bytes
    blocks: int
    is_momentum: bool

    @property
    def exponents_at(self) -> int:
        return self.at + self.blocks * _BLOCK * self.dtype.itemsize

    @property
    def end(self) -> int:
        return self.exponents_at + (_blocks(self.blocks) * _BLOCK if self.dtype == torch.int8 else 0)

    def values(self, message: Tensor) -> Tensor:
        return message[self.at : self.exponents_at].view(self.dtype).view(-1, _BLOCK)

    def exponents(self, message: Tensor) -> Tensor:
        return message[self.exponents_at : self.exponents_at + self.blocks]


class _Span(NamedTuple):
    """The values of a weight in a fragment. Block b of the weight is block `base` + b of its section."""

    name: str
    first: int
    last: int
    base: int

    def runs(self, weight: Any) -> Iterator[tuple[int, range]]:
        """The weight's blocks that this process works on, by their holders. All processes work on a split block."""
        if not is_sharded(weight):
            yield _REPLICATED, range(self.first // _BLOCK, _blocks(self.last))
            return
        split = {cut // _BLOCK for cut in range(0, self.last, shard_size(weight)) if cut > self.first and cut % _BLOCK}
        yield from ((_SPLIT, range(block, block + 1)) for block in sorted(split))
        start = first_value(weight)
        first, last = max(self.first, start), min(self.last, start + local(weight).numel())
        if first < last:
            begin, end = first // _BLOCK, _blocks(last)
            yield _OWN, range(begin + (begin in split), end - (end - 1 in split))


_Run = tuple[_Span, range]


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


class _Chunk:
    """Blocks of one section, which lie side by side in the scratch."""

    def __init__(
        self,
        replica: Replica,
        momentum: Momentum | None,
        section: _Section,
        holders: int,
        runs: list[_Run],
        rounding: Rounding,
    ) -> None:
        self.section, self.holders, self._device = section, holders, rounding.scratch.device
        entries, jumps, count, previous = [], {}, 0, 0
        for span, blocks in runs:
            start = blocks.start * _BLOCK
            first, last = max(span.first, start), min(span.last, blocks.stop * _BLOCK)
            entries.append(Entry(span.name, first, last - first, count * _BLOCK + first - start))
            if (jump := span.base + blocks.start - previous) != 1 or not count:
                jumps[count] = jump
            count, previous = count + len(blocks), span.base + blocks[-1]
        self.size, self.position = count * _BLOCK, jumps[0] * _BLOCK  # in values; the latter in the section
        self._jumps = torch.tensor([*zip(*jumps.items())], device=self._device) if len(jumps) > 1 else None
        self._momentum = momentum if section.is_momentum else None
        self.weights = FlatWeights(replica.model.weights, entries, rounding)
        self._names = [entry.name for entry in self.weights.held]
        self._has_gaps = sum(entry.length for entry in self.weights.held) < self.size
        self._foreign = None  # the values of split blocks that this process does not hold
        if holders == _SPLIT:
            foreign = torch.ones(self.size, dtype=torch.bool, device="cpu")
            for entry in self.weights.held:
                foreign[entry.offset : entry.offset + entry.length] = False
            self._foreign = foreign.to(self._device)

    def rows(self) -> slice | Tensor:
        """The blocks' numbers in their section. Stored for all chunks, they would grow with the model."""
        if self._jumps is None:
            return slice(self.position // _BLOCK, (self.position + self.size) // _BLOCK)
        steps = torch.ones(self.size // _BLOCK, dtype=torch.int64, device=self._device)
        return steps.index_copy_(0, self._jumps[0], self._jumps[1]).cumsum_(0)

    def read(self, out: Tensor, masters: Mapping[str, Tensor]) -> Tensor:
        if self._momentum:  # A weight may have none yet.
            self.weights.read_state(out.zero_(), self._momentum.tensors(self._names))
        else:
            self.weights.read(out.zero_() if self._has_gaps else out, masters)
        return out

    def add(self, change: Tensor, followers: Followers, shift: int, factor: float = 1) -> None:
        if not self._momentum:
            self.weights.add(change, followers, shift + self.position, factor)
        elif self._momentum.may_change:
            self.weights.add_to_state(change, self._momentum.tensors(self._names), shift + self.position, factor)

    def decode(self, message: Tensor, rows: slice | Tensor, out: Tensor) -> Tensor:
        blocks = out.view(-1, _BLOCK).copy_(_get(self.section.values(message), rows))
        if self.section.dtype == torch.int8:
            blocks.mul_(_scales(_get(self.section.exponents(message), rows)))
        return out if self._foreign is None else out.masked_fill_(self._foreign, 0)


def _get(table: Tensor, rows: slice | Tensor) -> Tensor:
    return table[rows] if isinstance(rows, slice) else table.index_select(0, rows)


def _put(table: Tensor, rows: slice | Tensor, values: Tensor) -> None:
    if isinstance(rows, slice):
        table[rows].copy_(values)
    else:
        table.index_copy_(0, rows, values.to(table.dtype))


def _scales(exponents: Tensor) -> Tensor:
    return exponents.int().bitwise_left_shift_(23).view(torch.float32).unsqueeze(1)


def _keep_zeros(change: Tensor, present: Tensor, sent: Tensor) -> None:
    """Drops the change of values that became zero after they were sent. Overwrites the other two."""
    if not present.is_cpu or present.abs_().amin() == 0:  # on the CPU, a look at the values waits for nothing
        change.mul_(torch.maximum(present.ne_(0), sent.eq_(0), out=sent))  # boolean masks are slow there


def _lay_out(
    replica: Replica, types: Mapping[bool, Mapping[str, torch.dtype]], begin: int, end: int
) -> dict[_Section, list[_Span]]:
    """`types` has those of the weights under False, and of the momentum under True, as far as the message holds them.

    The result depends on neither the device nor the group.
    """
    spans: dict[tuple[torch.dtype, bool], list[_Span]] = {}
    for is_momentum, by_name in types.items():
        for name, first, last in replica.spans(begin, end):
            if name in by_name:
                before = spans.setdefault((by_name[name], is_momentum), [])
                taken = before[-1].base + _blocks(before[-1].last) if before else 0
                before.append(_Span(name, first, last, taken - first // _BLOCK))
    sections, at = {}, _HEADER
    for (dtype, is_momentum), members in spans.items():
        section = _Section(dtype, at, members[-1].base + _blocks(members[-1].last), is_momentum)
        sections[section], at = members, section.end
    return sections


class Codec:
    """Messages are uint8 tensors on the weights' device.

    All processes of a group make the same calls. Under FSDP, only process 0 gets the whole of a written message.

    Attributes:
    sizes: of each fragment's message, in bytes.
    """

    def __init__(
        self,
        replica: Replica,
        fragments: list[list[int]],
        encoding: str,
        seed: int,
        rank: int,
        contents: Sequence[str] = (),
        momentum: Momentum | None = None,
    ) -> None:
        """`contents` has "weights", "momentum" or "both" for each fragment. Without it, all hold weights."""
        self._replica, self._seed, weights = replica, seed, replica.model.weights
        first = next(iter(weights.values()))
        sharded: Any = next(filter(is_sharded, weights.values()), None)
        self._group = None if sharded is None else sharded.device_mesh.get_group()
        self._group_device_type = first.device.type if sharded is None else sharded.device_mesh.device_type
        self._momentum = momentum
        of_weights = {False: _wire_types(weights, encoding)}
        of_momentum = {True: _momentum_types(weights, momentum.names if momentum else (), encoding)}
        types = {"weights": of_weights, "momentum": of_momentum, "both": {**of_weights, **of_momentum}}
        contents = contents or ["weights"] * len(fragments)
        layouts = [_lay_out(replica, types[content], *fragment) for fragment, content in zip(fragments, contents)]
        self.sizes = [max((section.end for section in layout), default=_HEADER) for layout in layouts]
        size = min(staging.piece_size(first), _BLOCK * max(section.blocks for each in layouts for section in each))
        self._rounding = Rounding(size, first.device, derive(seed))
        self._scratch = torch.empty(2, size, dtype=torch.float32, device=first.device).unbind()
        self._dither = self._rounding.noise.float().div_(1 << 16)  # so few bits that 127 plus any stays below 128
        self._chunks = [list(self._cut(layout, size // _BLOCK)) for layout in layouts]
        self._random = random.Random(derive(seed, rank))
        self._mixes = [0] * len(fragments)
        self._distances: dict[int, Tensor] = {}  # this process's share of the square, in a fragment's inspected mix

    def encode(self, fragment: int, draw: int, message: Tensor) -> None:
        shift, norms = derive(self._seed, draw), []
        self._clear(fragment, message)
        for chunk, rows, a, b in self._walk(fragment):
            if isinstance(rows, slice) and chunk.section.dtype in (torch.float32, torch.bfloat16):  # one pass less
                norms += self._norm(chunk, chunk.read(chunk.section.values(message)[rows].view(-1), {}))
            else:
                norms += self._norm(chunk, chunk.read(a, {}))
                self._write(chunk, rows, a, b, shift, message)
        self._complete(fragment, message, self._square(norms), self._distances.get(fragment))

    def mix(self, fragment: int, theirs: Tensor, own: Tensor, share: float = 0.5) -> None:
        inspects, followers, shift, norms = self._inspects(fragment), self._replica.followers(), self._draw(), []
        for chunk, rows, a, b in self._walk(fragment):
            chunk.decode(theirs, rows, a).sub_(chunk.decode(own, rows, b))
            if inspects and not chunk.section.is_momentum:
                norms += self._norm(chunk, a)
                # A weight that the script prunes after each step would pass its last difference to and fro for ever.
                if self._replica.model.overrides.keep_zeros:
                    _keep_zeros(a, chunk.read(self._scratch[1][: chunk.size], followers[0]), b)
            chunk.add(a, followers, shift, share)
        if inspects:
            self._distances[fragment] = self._square(norms)

    def pull(self, fragment: int, theirs: Tensor, share: float, difference: Tensor) -> None:
        followers, dither, shift, norms = self._replica.followers(), self._draw(), self._draw(), []
        self._clear(fragment, difference)
        for chunk, rows, a, b in self._walk(fragment):
            norms += self._norm(chunk, chunk.decode(theirs, rows, a).sub_(chunk.read(b, {})).mul_(share))
            self._write(chunk, rows, a, b, dither, difference)
            chunk.add(chunk.decode(difference, rows, a), followers, shift)
        square = self._square(norms)
        self._complete(fragment, difference, square, None)
        if self._inspects(fragment):
            self._distances[fragment] = square / share**2

    def subtract(self, fragment: int, difference: Tensor) -> None:
        followers, shift = self._replica.followers(), self._draw()
        for chunk, rows, a, _ in self._walk(fragment):
            chunk.add(chunk.decode(difference, rows, a), followers, shift, -1)

    def replace(self, fragment: int, theirs: Tensor) -> None:
        followers, shift = self._replica.followers(), self._draw()
        for chunk, rows, a, b in self._walk(fragment):
            chunk.decode(theirs, rows, a).sub_(chunk.read(b, followers[0]))
            chunk.add(a, followers, shift)

    def _cut(self, layout: dict[_Section, list[_Span]], capacity: int) -> Iterator[_Chunk]:
        for section, spans in layout.items():
            runs: dict[int, list[_Run]] = {_REPLICATED: [], _OWN: [], _SPLIT: []}
            for span in spans:
                for holders, blocks in span.runs(self._replica.model.weights[span.name]):
                    runs[holders].append((span, blocks))
            for holders, each in runs.items():
                for packed in _pack(each, capacity):
                    yield _Chunk(self._replica, self._momentum, section, holders, packed, self._rounding)

    def _draw(self) -> int:
        return self._random.randrange(NOISE)

    def _inspects(self, fragment: int) -> bool:
        self._mixes[fragment] += 1
        return self._mixes[fragment] % _INSPECT_EVERY == 2  # in the first, the replicas of a new run are equal

    def _walk(self, fragment: int) -> Iterator[tuple[_Chunk, slice | Tensor, Tensor, Tensor]]:
        """Each chunk with its rows and two scratch vectors. Adding to the weights overwrites the second."""
        for chunk in self._chunks[fragment]:
            yield chunk, chunk.rows(), self._scratch[0][: chunk.size], self._rounding.scratch[: chunk.size]

    def _norm(self, chunk: _Chunk, values: Tensor) -> list[Tensor]:
        """Nothing where another process counts the same values. Momentum counts only if it is not finite."""
        is_counted = self._group is None or chunk.holders != _REPLICATED or self._group.rank() == 0
        if not is_counted:
            return []
        norm = torch.linalg.vector_norm(values).float()
        return [norm.mul_(0) if chunk.section.is_momentum else norm]

    def _square(self, norms: list[Tensor]) -> Tensor:
        return torch.stack(norms).square_().sum() if norms else self._dither.new_zeros(())

    def _write(self, chunk: _Chunk, rows: slice | Tensor, a: Tensor, b: Tensor, shift: int, message: Tensor) -> None:
        """Encodes `a`, and overwrites `b`."""
        section, values, spare = chunk.section, a.view(-1, _BLOCK), b.view(-1, _BLOCK)
        if section.dtype == torch.int8:
            exponents = torch.abs(values, out=spare).view(torch.int32).amax(1)  # faster than among floats, and the same
            exponents.view(torch.float32).div_(126.99)
            exponents.bitwise_right_shift_(23).add_(1)
            if chunk.holders == _SPLIT:
                self._reduce(dist.all_reduce, exponents, dist.ReduceOp.MAX)
            _put(section.exponents(message), rows, exponents)
            # A value's dither follows from its place in the message, wherever it is in the scratch.
            if isinstance(rows, slice):
                dither = self._dither.narrow(0, (shift + chunk.position) % NOISE, chunk.size).view(-1, _BLOCK)
            else:
                period = self._dither.narrow(0, shift % NOISE, NOISE).view(-1, _BLOCK)
                dither = torch.index_select(period, 0, rows % len(period), out=spare)
            values = torch.addcdiv(dither, values, _scales(exponents), out=spare).floor_()
        elif section.dtype == torch.float16:
            limit = torch.finfo(torch.float16).max
            values = torch.clamp(values, -limit, limit, out=spare)
        _put(section.values(message), rows, values)

    def _reduce(self, collective: Callable[..., object], vector: Tensor, *arguments: object) -> None:
        """Reduces in place over the group. NCCL cannot reach offloaded shards, so their vectors visit the GPU."""
        if vector.device.type == self._group_device_type:
            collective(vector, *arguments, group=self._group)
            return
        for piece in torch.split(vector, _MAX_STAGED_BYTES // vector.itemsize):
            staged = piece.to(self._group_device_type)
            collective(staged, *arguments, group=self._group)
            piece.copy_(staged)

    def _clear(self, fragment: int, message: Tensor) -> None:
        if self._group is not None:
            message[: self.sizes[fragment]].zero_()

    def _complete(self, fragment: int, message: Tensor, square: Tensor, distance: Tensor | None) -> None:
        """Writes the header. Process 0 has the message only after all others have written their parts."""
        sums = torch.stack([square] if distance is None else [square, distance])
        if self._group is not None:
            self._reduce(dist.all_reduce, sums)
            # Each process has zeros for the bytes of others, or the same bytes. Were each to download its own shards
            # to the slot, that would take one copy for each tensor.
            leader = min(dist.get_process_group_ranks(self._group))
            self._reduce(dist.reduce, message[_HEADER : self.sizes[fragment]], leader, dist.ReduceOp.MAX)
        sums[0].sqrt_()
        message[:_HEADER].view(torch.float32).fill_(-1)[: len(sums)].copy_(sums)
