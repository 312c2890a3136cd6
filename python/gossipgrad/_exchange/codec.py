# SPDX-License-Identifier: Apache-2.0
"""Encodes fragments of the weights and their momentum, and adds the messages of others, on their device.

Nothing here waits for the device, unless FSDP offloads the weights. worker/script/protocol/README.md#slots has the
format. These are the messages of gossip without fresh partners.
"""

from __future__ import annotations

import random
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import NamedTuple

import torch
from torch import Tensor

from .._base import staging
from .._base.seeds import derive
from .._optim.momentum import Momentum
from .._replica.mirror import Followers, needs_twin
from .._replica.replica import Replica
from .chunks import BLOCK, REPLICATED, SPLIT, Chunk, Rows, Shards, Span, blocks_of, cut, get_rows, in_a_row, put_rows
from .flat_weights import NOISE, Rounding

_FORMAT = "sections"  # differs between releases that lay a message out differently
_HEADER = 64  # bytes
_MAX_VECTOR = 1 << 16
_EXACT_SHARE = 0.02
_INSPECT_EVERY = 8  # mixes of a fragment
_TYPES = {"bf16": torch.bfloat16, "fp16": torch.float16, "int8": torch.int8}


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
    if not fits_bus(weights.values()):
        return "", "the parameters are not dense, or not all on the CPU or on one CUDA device"
    if len(set(replica.model.group.gather(momentum.describe()))) > 1:  # as under ZeRO
        momentum.forgo()
    return " ".join([_FORMAT, momentum.describe(), *(str(weight.dtype) for weight in weights.values())]), ""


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


class _Section(NamedTuple):
    """All blocks of one type in a message, either of the weights or of their momentum."""

    dtype: torch.dtype
    at: int  # bytes
    blocks: int
    is_momentum: bool

    @property
    def exponents_at(self) -> int:
        return self.at + self.blocks * BLOCK * self.dtype.itemsize

    @property
    def end(self) -> int:
        return self.exponents_at + (blocks_of(self.blocks) * BLOCK if self.dtype == torch.int8 else 0)

    def values(self, message: Tensor) -> Tensor:
        return message[self.at : self.exponents_at].view(self.dtype).view(-1, BLOCK)

    def exponents(self, message: Tensor) -> Tensor:
        return message[self.exponents_at : self.exponents_at + self.blocks]


class _Chunk:
    """A chunk of one section, which holds either weights or their momentum."""

    def __init__(self, chunk: Chunk, section: _Section, momentum: Momentum | None) -> None:
        self.section, self._chunk = section, chunk
        self.holders, self.size, self.position, self.rows = chunk.holders, chunk.size, chunk.position, chunk.rows
        self._momentum = momentum if section.is_momentum else None

    def read(self, out: Tensor, masters: Mapping[str, Tensor]) -> Tensor:
        if self._momentum:
            return self._chunk.read_state(out, self._momentum.tensors("first", self._chunk.names))
        return self._chunk.read_weights(out, masters)

    def add(self, change: Tensor, followers: Followers, shift: int, factor: float = 1) -> None:
        weights = self._chunk.weights
        if not self._momentum:
            weights.add(change, followers, shift + self.position, factor)
        elif self._momentum.is_corrected:
            state = self._momentum.tensors("first", self._chunk.names)
            weights.add_to_state(change, state, shift + self.position, factor)

    def decode(self, message: Tensor, rows: Rows, out: Tensor) -> Tensor:
        blocks = out.view(-1, BLOCK).copy_(get_rows(self.section.values(message), rows))
        if self.section.dtype == torch.int8:
            blocks.mul_(_scales(get_rows(self.section.exponents(message), rows)))
        return out if self._chunk.foreign is None else out.masked_fill_(self._chunk.foreign, 0)


def _scales(exponents: Tensor) -> Tensor:
    return exponents.int().bitwise_left_shift_(23).view(torch.float32).unsqueeze(1)


def _keep_zeros(change: Tensor, present: Tensor, sent: Tensor) -> None:
    """Drops the change of values that became zero after they were sent. Overwrites the other two."""
    if not present.is_cpu or present.abs_().amin() == 0:  # on the CPU, a look at the values waits for nothing
        change.mul_(torch.maximum(present.ne_(0), sent.eq_(0), out=sent))  # boolean masks are slow there


def _lay_out(
    replica: Replica, types: Mapping[bool, Mapping[str, torch.dtype]], begin: int, end: int
) -> dict[_Section, list[Span]]:
    """`types` has those of the weights under False, and of the momentum under True, as far as the message holds them.

    The result depends on neither the device nor the group.
    """
    parts: dict[tuple[torch.dtype, bool], list[tuple[str, int, int]]] = {}
    for is_momentum, by_name in types.items():
        for part in replica.spans(begin, end):
            if part[0] in by_name:
                parts.setdefault((by_name[part[0]], is_momentum), []).append(part)
    sections, at = {}, _HEADER
    for (dtype, is_momentum), members in parts.items():
        spans = in_a_row(members)
        section = _Section(dtype, at, spans[-1].end, is_momentum)
        sections[section], at = spans, section.end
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
        """`contents` has "weights" or "both" for each fragment. Without it, all hold weights."""
        self._replica, self._seed, weights = replica, seed, replica.model.weights
        first = next(iter(weights.values()))
        self._shards = Shards(weights.values())
        of_weights = {False: _wire_types(weights, encoding)}
        of_momentum = {True: _momentum_types(weights, momentum.late_names if momentum else (), encoding)}
        types = {"weights": of_weights, "both": {**of_weights, **of_momentum}}
        contents = contents or ["weights"] * len(fragments)
        layouts = [_lay_out(replica, types[content], *fragment) for fragment, content in zip(fragments, contents)]
        self.sizes = [max((section.end for section in layout), default=_HEADER) for layout in layouts]
        size = min(staging.piece_size(first), BLOCK * max(section.blocks for each in layouts for section in each))
        self._rounding = Rounding(size, first.device, derive(seed))
        self._scratch = torch.empty(2, size, dtype=torch.float32, device=first.device).unbind()
        self._dither = self._rounding.noise.float().div_(1 << 16)  # so few bits that 127 plus any stays below 128
        self._chunks = [
            [
                _Chunk(chunk, at, momentum)
                for at, spans in layout.items()
                for chunk in cut(weights, spans, self._rounding)
            ]
            for layout in layouts
        ]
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

    def _draw(self) -> int:
        return self._random.randrange(NOISE)

    def _inspects(self, fragment: int) -> bool:
        self._mixes[fragment] += 1
        return self._mixes[fragment] % _INSPECT_EVERY == 2  # in the first, the replicas of a new run are equal

    def _walk(self, fragment: int) -> Iterator[tuple[_Chunk, Rows, Tensor, Tensor]]:
        """Each chunk with its rows and two scratch vectors. Adding to the weights overwrites the second."""
        for chunk in self._chunks[fragment]:
            yield chunk, chunk.rows(), self._scratch[0][: chunk.size], self._rounding.scratch[: chunk.size]

    def _norm(self, chunk: _Chunk, values: Tensor) -> list[Tensor]:
        """Nothing where another process counts the same values. Momentum counts only if it is not finite."""
        is_counted = self._shards.group is None or chunk.holders != REPLICATED or self._shards.group.rank() == 0
        if not is_counted:
            return []
        norm = torch.linalg.vector_norm(values).float()
        return [norm.mul_(0) if chunk.section.is_momentum else norm]

    def _square(self, norms: list[Tensor]) -> Tensor:
        return torch.stack(norms).square_().sum() if norms else self._dither.new_zeros(())

    def _write(self, chunk: _Chunk, rows: Rows, a: Tensor, b: Tensor, shift: int, message: Tensor) -> None:
        """Encodes `a`, and overwrites `b`."""
        section, values, spare = chunk.section, a.view(-1, BLOCK), b.view(-1, BLOCK)
        if section.dtype == torch.int8:
            exponents = torch.abs(values, out=spare).view(torch.int32).amax(1)  # faster than among floats, and the same
            exponents.view(torch.float32).div_(126.99)
            exponents.bitwise_right_shift_(23).add_(1)
            if chunk.holders == SPLIT:
                self._shards.max_(exponents)
            put_rows(section.exponents(message), rows, exponents)
            # A value's dither follows from its place in the message, wherever it is in the scratch.
            if isinstance(rows, slice):
                dither = self._dither.narrow(0, (shift + chunk.position) % NOISE, chunk.size).view(-1, BLOCK)
            else:
                period = self._dither.narrow(0, shift % NOISE, NOISE).view(-1, BLOCK)
                dither = torch.index_select(period, 0, rows % len(period), out=spare)
            values = torch.addcdiv(dither, values, _scales(exponents), out=spare).floor_()
        elif section.dtype == torch.float16:
            limit = torch.finfo(torch.float16).max
            values = torch.clamp(values, -limit, limit, out=spare)
        put_rows(section.values(message), rows, values)

    def _clear(self, fragment: int, message: Tensor) -> None:
        if self._shards.group is not None:
            message[: self.sizes[fragment]].zero_()

    def _complete(self, fragment: int, message: Tensor, square: Tensor, distance: Tensor | None) -> None:
        """Writes the header. Process 0 has the message only after all others have written their parts."""
        sums = torch.stack([square] if distance is None else [square, distance])
        self._shards.sum_(sums)
        self._shards.merge_(message[_HEADER : self.sizes[fragment]])
        sums[0].sqrt_()
        message[:_HEADER].view(torch.float32).fill_(-1)[: len(sums)].copy_(sums)
