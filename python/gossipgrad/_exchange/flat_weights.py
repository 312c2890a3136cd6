# SPDX-License-Identifier: Apache-2.0
"""Reads and changes parts of many weights as one flat vector, in a few kernels and with no wait for the device.

On CUDA, a torch._foreach_* call is fused only if each list has one type, all tensors are on one device, and the pairs
are dense with equal strides. So each call here gets 1-D views of one type and device. Optimizer state that is offloaded
to another device is copied tensor by tensor.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import torch
from torch import Tensor

from .._base import staging
from .._base.dtensor import first_value, local, shard
from .._replica.mirror import Followers

NOISE = 1 << 17  # random numbers, which repeat along a vector: drawing them would cost more than all the rest
_QUIET_NAN, _EXPONENT = 0x7FC00000, 0x7F800000  # bits of a float32


class Entry(NamedTuple):
    """`length` values of a weight from its `first` on, in the memory order of the whole, at `offset` in the vector."""

    name: str
    first: int
    length: int
    offset: int


class Rounding:
    """Rounds up or down at random, so that a change below a 16-bit type's spacing counts on average.

    Attributes:
        scratch: `size` float32 values, which FlatWeights.add() overwrites. Free for other uses between its calls.
        noise: 16 random bits in each of at least NOISE + `size` integers, with a period of NOISE.
    """

    def __init__(self, size: int, device: torch.device, seed: int | None) -> None:
        """Without a seed it has no noise, and values are rounded to the nearest."""
        self.scratch, self._is_random = torch.zeros(size, dtype=torch.float32, device=device), seed is not None
        if seed is None:
            return
        generator = torch.Generator().manual_seed(seed)
        bits = torch.randperm(NOISE, generator=generator, dtype=torch.int32, device="cpu") % (1 << 16)
        self.noise = bits.to(device).repeat(1 - (-size // NOISE))

    def round_(self, values: Tensor, dtype: torch.dtype, shift: int) -> None:
        """Leaves float32 values that `dtype` holds exactly, or that a copy will round."""
        if not self._is_random:
            return
        bits, noise = values.view(torch.int32), self.noise.narrow(0, shift % NOISE, values.numel())
        if dtype == torch.float16:  # its spacing stops shrinking at the subnormal numbers
            spacing = (bits & _EXPONENT).view(torch.float32).mul_(2**-10).clamp_(min=2**-24)
            values.div_(spacing).add_(noise >> 3, alpha=2**-13).floor_().mul_(spacing)
            return
        if not values.is_cpu:
            bits.clamp_(max=_QUIET_NAN)  # a GPU's NaN has all bits set, and would wrap around to zero
        bits.add_(noise).bitwise_and_(-1 << 16)


class FlatWeights:
    """Keeps no view of a tensor between calls: the script may replace its memory, which a view would keep allocated.

    Attributes:
        held: the entries, cut to this process's shards. The rest of the vector is gaps.
    """

    def __init__(self, weights: Mapping[str, Tensor], entries: Iterable[Entry], rounding: Rounding) -> None:
        """The weights are dense and on one device. Entries overlap neither there nor in the vector."""
        self._weights, self._rounding = weights, rounding
        self.held: list[Entry] = []
        self._parts: list[Entry] = []  # the same, counted from the start of each shard
        for name, first, length, offset in entries:
            start = first_value(weights[name])
            begin, end = max(first, start), min(first + length, start + local(weights[name]).numel())
            if begin < end:
                self.held.append(Entry(name, begin, end - begin, offset + begin - first))
                self._parts.append(self.held[-1]._replace(first=begin - start))
        self._end = max((part.offset + part.length for part in self._parts), default=0)

    @torch.no_grad()
    def read(self, out: Tensor, masters: Mapping[str, Tensor]) -> None:
        """Copies each weight to `out`, or its master if it has one. Leaves the gaps alone."""
        for parts, views in _batches((part, self._view(part, masters.get(part.name))) for part in self._parts):
            torch._foreach_copy_(_places(out, parts), views)

    @torch.no_grad()
    def read_state(self, out: Tensor, state: Mapping[str, Tensor]) -> None:
        """Copies each weight's tensor in `state` to `out`. Leaves the gaps alone, and the weights that have none."""
        for parts, views in _batches(self._state_views(state)):
            torch._foreach_copy_(_places(out, parts), views)

    @torch.no_grad()
    def add_to_state(self, change: Tensor, state: Mapping[str, Tensor], shift: int, factor: float) -> None:
        """Does what add() does, to each weight's tensor in `state` instead."""
        self._add_to_views(change, self._state_views(state), shift, factor)

    @torch.no_grad()
    def add(self, change: Tensor, followers: Followers, shift: int, factor: float = 1) -> None:
        """Adds `factor` times the float32 `change` to the weights, masters and iterates. Ignores its gaps.

        `followers` is Replica.followers() of this step. `shift` selects the rounding's noise: draw it for each call,
        and alike in all processes that hold the same values.
        """
        masters, iterates = followers
        layers = [[(part, self._view(part, masters.get(part.name))) for part in self._parts]]
        for part in self._parts if iterates else ():
            for index, iterate in enumerate(iterates.get(part.name, ()), 1):
                if index == len(layers):  # a weight's iterates need the same place in the scratch, one after another
                    layers.append([])
                layers[index].append((part, self._view(part, iterate)))
        for layer in layers:
            self._add_to_views(change, layer, shift, factor)
        for parts, sources in _batches(pair for pair in layers[0] if pair[0].name in masters):
            for finer, weights in _batches(zip(sources, map(self._view, parts))):
                torch._foreach_copy_(weights, finer)

    def _add_to_views(self, change: Tensor, views: list[tuple[Entry, Tensor]], shift: int, factor: float) -> None:
        for parts, targets in _batches(views):
            if targets[0].element_size() > 2:
                changes = _places(change[: self._end].to(targets[0].device), parts)
                torch._foreach_add_(targets, changes, alpha=factor)
                continue
            total = self._rounding.scratch[: self._end]
            places = _places(total, parts)
            torch._foreach_copy_(places, targets)
            self._rounding.round_(total.add_(change[: self._end], alpha=factor), targets[0].dtype, shift)
            torch._foreach_copy_(targets, places)

    def _state_views(self, state: Mapping[str, Tensor]) -> list[tuple[Entry, Tensor]]:
        return [(part, self._view(part, shard(state[part.name]))) for part in self._parts if part.name in state]

    def _view(self, part: Entry, follower: Tensor | None = None) -> Tensor:
        weight = shard(self._weights[part.name])
        tensor: Tensor = weight if follower is None else staging.lay_out_like(weight, follower)
        # A write through `data` does not invalidate a backward pass that has saved the weight.
        return tensor.data.as_strided((part.length,), (1,), tensor.storage_offset() + part.first)


def _batches(pairs: Iterable[tuple[Any, Tensor]]) -> Iterable[tuple[list[Any], list[Tensor]]]:
    """Splits the pairs by the type and device of their second member."""
    batches: dict[object, tuple[list[Any], list[Tensor]]] = {}
    for key, tensor in pairs:
        keys, tensors = batches.setdefault((tensor.dtype, tensor.device), ([], []))
        keys.append(key)
        tensors.append(tensor)
    return batches.values()


def _places(vector: Tensor, parts: list[Entry]) -> list[Tensor]:
    start = vector.storage_offset()
    return [vector.as_strided((part.length,), (1,), start + part.offset) for part in parts]
