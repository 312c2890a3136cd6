# SPDX-License-Identifier: Apache-2.0
"""Encodes fragments of the weights, and adds the messages of others, on the weights' device.

Nothing here waits for the device. docs/formats/script-protocol.md#slots has the format.
"""

import random
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import accumulate, groupby

import torch

from .._base import staging
from .._base.dtensor import first_value, gathered, local
from .._base.seeds import derive
from .._replica.mirror import needs_twin
from .._replica.replica import Replica

_HEADER = 64  # bytes
_BLOCK = 64  # values of int8 that share an exponent
_NOISE = 1 << 17  # random numbers, which repeat along a tensor: drawing them would cost more than all the rest
_MAX_VECTOR = 1 << 16
_EXACT_SHARE = 0.02
_INSPECT_EVERY = 8  # mixes of a fragment
_TYPES = {"bf16": torch.bfloat16, "fp16": torch.float16, "int8": torch.int8}
_QUIET_NAN, _EXPONENT = 0x7FC00000, 0x7F800000  # bits of a float32


def describe(replica: Replica) -> str:
    """Equal for scripts whose messages are alike. Empty if the worker is to mix the weights."""
    weights = replica.model.weights.values()
    first = next(iter(weights))
    fits = all(w.device == first.device and w.stride() == staging.dense_strides(w) for w in weights)
    if not (fits and staging.device_type(first) in ("cpu", "cuda") and any(map(needs_twin, weights))):
        return ""
    return " ".join(str(weight.dtype) for weight in weights)


def _wire_types(weights: Mapping[str, torch.Tensor], encoding: str) -> dict[str, torch.dtype]:
    """Scales, biases and small tables keep their type: they cost little, and often lie far from zero."""
    names = sorted(weights, key=lambda name: weights[name].numel())
    sums = list(accumulate(weights[name].numel() for name in names))
    narrow, types = _TYPES.get(encoding, torch.float32), {}
    for name, up_to in zip(names, sums):
        weight = weights[name]
        exact = up_to <= _EXACT_SHARE * sums[-1] or max(weight.shape, default=1) == weight.numel() <= _MAX_VECTOR
        types[name] = weight.dtype if exact or narrow.itemsize >= weight.element_size() else narrow
    return types


def _may_be_pruned(values: torch.Tensor) -> bool:
    """Masks are slow on the CPU, but there a look at the values waits for nothing."""
    sample = values[:: len(values) // 4096 | 1]
    return not values.is_cpu or bool(sample.count_nonzero() < 0.998 * len(sample))


def _padded(size: int) -> int:
    return -(-size // 64) * 64


@dataclass(frozen=True)
class _Piece:
    """Values of one weight, in the order of its memory, and their place in a message."""

    name: str
    begin: int
    count: int
    dtype: torch.dtype
    values_at: int  # bytes, as is the next
    exponents_at: int

    def of(self, tensor: torch.Tensor) -> torch.Tensor:
        return staging.flat(tensor)[self.begin : self.begin + self.count]

    def held(self, weight: torch.Tensor) -> tuple[slice, slice]:
        """What this process holds of the piece: its place in the piece, and in the process's part of the weight."""
        start = first_value(weight) - self.begin
        first = max(0, start)
        last = max(first, min(self.count, start + local(weight).numel()))
        return slice(first, last), slice(first - start, last - start)

    def values(self, message: torch.Tensor) -> torch.Tensor:
        return message[self.values_at : self.values_at + self.count * self.dtype.itemsize].view(self.dtype)

    def exponents(self, message: torch.Tensor) -> torch.Tensor:
        return message[self.exponents_at : self.exponents_at + self.count // _BLOCK]

    def scales(self, message: torch.Tensor) -> torch.Tensor:
        return self.exponents(message).int().bitwise_left_shift_(23).view(torch.float32).unsqueeze(1)

    def decode(self, message: torch.Tensor, out: torch.Tensor) -> torch.Tensor:
        out.copy_(self.values(message))
        if self.dtype == torch.int8:
            out.view(-1, _BLOCK).mul_(self.scales(message))
        return out


def _lay_out(replica: Replica, types: Mapping[str, torch.dtype], begin: int, end: int) -> tuple[list[_Piece], int]:
    """Returns the pieces of a fragment, and its bytes, which do not depend on the size of the pieces."""
    pieces, at = [], _HEADER
    for name, first, last in replica.spans(begin, end):
        weight = replica.model.weights[name]
        size, whole = staging.piece_size(weight), last - (last - first) % _BLOCK
        for start, count, dtype in ((first, whole - first, types[name]), (whole, last - whole, weight.dtype)):
            values = at + (_padded(count // _BLOCK) if dtype == torch.int8 else 0)
            for i in range(0, count, size):
                place = (values + i * dtype.itemsize, at + i // _BLOCK)
                pieces.append(_Piece(name, start + i, min(size, count - i), dtype, *place))
            at = values + _padded(count * dtype.itemsize)
    return pieces, at


class Codec:
    """Messages are uint8 tensors on the weights' device.

    Attributes:
    sizes: of each fragment's message, in bytes.
    """

    def __init__(self, replica: Replica, fragments: list[list[int]], encoding: str, seed: int, rank: int) -> None:
        self._replica, self._weights, self._seed = replica, replica.model.weights, seed
        types = _wire_types(self._weights, encoding)
        layouts = [_lay_out(replica, types, *fragment) for fragment in fragments]
        self._pieces, self.sizes = [pieces for pieces, _ in layouts], [size for _, size in layouts]
        device = next(iter(self._weights.values())).device
        longest = max(piece.count for pieces in self._pieces for piece in pieces)
        self._scratch = torch.empty(2, longest, dtype=torch.float32, device=device).unbind()
        generator = torch.Generator().manual_seed(derive(seed))
        bits = torch.randperm(_NOISE, generator=generator, dtype=torch.int32, device="cpu") % (1 << 16)
        self._bits = bits.to(device).repeat(1 - (-longest // _NOISE))
        self._dither = self._bits.float().div_(1 << 16)  # so few bits that 127 plus any stays below 128
        self._random = random.Random(derive(seed, rank))
        self._mixes = [0] * len(fragments)
        self._distances: list[torch.Tensor] = []  # of the pieces of the last inspected mix

    def encode(self, fragment: int, draw: int, message: torch.Tensor) -> None:
        shift = derive(self._seed, draw)
        norms = [self._write(piece, values, shift, message) for piece, values in self._whole(fragment)]
        self._write_header(message, norms, self._distances)
        self._distances = []

    def mix(self, fragment: int, theirs: torch.Tensor, own: torch.Tensor) -> None:
        inspects = self._inspects(fragment)
        for piece, targets, a, b in self._walk(fragment):
            piece.decode(theirs, a).sub_(piece.decode(own, b))
            if inspects:
                self._distances.append(torch.linalg.vector_norm(a))
                # A weight that the script prunes after each step would pass its last difference to and fro for ever.
                if self._replica.model.overrides.keep_zeros and _may_be_pruned(targets[0]):
                    a.masked_fill_((targets[0] == 0) & (b != 0), 0)
            self._add(piece, targets, a, 0.5)

    def pull(self, fragment: int, theirs: torch.Tensor, share: float, difference: torch.Tensor) -> None:
        norms = []
        for (piece, targets, a, _), (_, values) in zip(self._walk(fragment), self._whole(fragment)):
            piece.decode(theirs, a).sub_(values).mul_(share)
            norms.append(self._write(piece, a, self._random.randrange(_NOISE), difference))
            self._add(piece, targets, piece.decode(difference, a), 1)
        self._write_header(difference, norms, [])
        if self._inspects(fragment):
            self._distances = [norm / share for norm in norms]

    def subtract(self, fragment: int, difference: torch.Tensor) -> None:
        for piece, targets, a, _ in self._walk(fragment):
            self._add(piece, targets, piece.decode(difference, a), -1)

    def replace(self, fragment: int, theirs: torch.Tensor) -> None:
        for piece, targets, a, _ in self._walk(fragment):
            self._add(piece, targets, piece.decode(theirs, a).sub_(targets[0]), 1)

    def _inspects(self, fragment: int) -> bool:
        self._mixes[fragment] += 1
        return self._mixes[fragment] % _INSPECT_EVERY == 2  # in the first, the replicas of a new run are equal

    def _whole(self, fragment: int) -> Iterator[tuple[_Piece, torch.Tensor]]:
        """Each process of a group encodes all of a fragment, so that no message depends on the group's size."""
        for name, pieces in groupby(self._pieces[fragment], key=lambda piece: piece.name):
            weight = gathered(self._weights[name])
            yield from ((piece, piece.of(weight)) for piece in pieces)

    def _walk(self, fragment: int) -> Iterator[tuple[_Piece, list[torch.Tensor], torch.Tensor, torch.Tensor]]:
        """Each piece with the values that are to move, of its weight or master first, and two scratch vectors."""
        masters, iterates = self._replica.followers()
        for piece in self._pieces[fragment]:
            weight, (inside, held) = local(self._weights[piece.name]), piece.held(self._weights[piece.name])
            moving = [masters.get(piece.name, weight), *iterates.get(piece.name, ())]
            places = [staging.flat(staging.lay_out_like(weight, tensor))[held] for tensor in moving]
            targets = list(places)
            for index, place in enumerate(places):
                if len(place) < piece.count or place.device != weight.device:  # a shard, or offloaded state
                    targets[index] = weight.new_zeros(piece.count, dtype=place.dtype)
                    targets[index][inside] = place
            yield piece, targets, self._scratch[0][: piece.count], self._scratch[1][: piece.count]
            for place, target in zip(places, targets):
                if place is not target:
                    place.copy_(target[inside])
            if piece.name in masters:
                staging.flat(weight)[held] = places[0]

    def _write(self, piece: _Piece, values: torch.Tensor, shift: int, message: torch.Tensor) -> torch.Tensor:
        """Returns their norm."""
        a, b = (scratch[: piece.count] for scratch in self._scratch)
        # The norm of bfloat16 is summed in float32, and has its range.
        is_wide = values.dtype == torch.float32 or values.dtype == piece.dtype == torch.bfloat16
        wide = values if is_wide else a.copy_(values)
        if piece.dtype == torch.int8:
            largest = torch.abs(wide, out=b).view(-1, _BLOCK).amax(1).div_(126.99)
            piece.exponents(message).copy_(largest.view(torch.int32).bitwise_right_shift_(23).add_(1))
            dither = self._dither.narrow(0, (shift + piece.begin) % _NOISE, piece.count).view(-1, _BLOCK)
            torch.addcdiv(dither, wide.view(-1, _BLOCK), piece.scales(message), out=b.view(-1, _BLOCK))
            values = b.floor_()
        elif piece.dtype == torch.float16 != values.dtype:
            limit = torch.finfo(torch.float16).max
            values = torch.clamp(wide, -limit, limit, out=b)
        piece.values(message).copy_(values)
        norm: torch.Tensor = torch.linalg.vector_norm(wide)
        return norm.float()

    @staticmethod
    def _write_header(message: torch.Tensor, norms: list[torch.Tensor], distances: list[torch.Tensor]) -> None:
        header = message[:_HEADER].view(torch.float32).fill_(-1)
        if norms:
            header[0].copy_(torch.linalg.vector_norm(torch.stack(norms)))
        if distances:
            header[1].copy_(torch.stack(distances).square().sum())

    def _add(self, piece: _Piece, targets: list[torch.Tensor], change: torch.Tensor, factor: float) -> None:
        """A 16-bit target is rounded up or down at random, so that a change below its spacing counts on average."""
        for target in targets:
            if target.element_size() > 2:
                target.add_(change, alpha=factor)
                continue
            total = self._scratch[1][: piece.count].copy_(target).add_(change, alpha=factor)
            bits, noise = total.view(torch.int32), self._bits.narrow(0, self._random.randrange(_NOISE), piece.count)
            if target.dtype == torch.float16:  # its spacing stops shrinking at the subnormal numbers
                spacing = (bits & _EXPONENT).view(torch.float32).mul_(2**-10).clamp_(min=2**-24)
                total.div_(spacing).add_(noise >> 3, alpha=2**-13).floor_().mul_(spacing)
            else:
                if not target.is_cpu:
                    bits.clamp_(max=_QUIET_NAN)  # a GPU's NaN has all bits set, and would wrap around to zero
                bits.add_(noise).bitwise_and_(-1 << 16)
            target.copy_(total)
