# SPDX-License-Identifier: Apache-2.0
"""Runs single tensors through the coded collectives of DDP and FSDP.

There is no feedback, because nothing says which gradient a tensor is: programs use one buffer for several.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Sequence
from typing import Any

import torch
from torch import Tensor

from ..._coded.reference import store
from ..._coded.tiles import Matrix
from .. import variants
from ..compressor import Bucket
from ..fsdp.collectives import ShardCollectives
from ..memory import account_of
from ..optimizers import UNCORRECTED_BITS
from ..ranks import Ranks
from ..reducer import Reducer

_MIN_VALUES = 1 << 14  # With fewer, the codec's launches cost about what it saves.
_MIN_FLAT_VALUES = 1 << 16  # A shorter vector is too small to risk the noise.
_FLAT_BITS = 8  # Neighbours in a flat buffer share a scale, although they may differ in size.
_FLAT_COLUMNS = 64  # The widths of most layers are multiples of this, so their rows keep scales of their own.
_MIN_STACKED_SIDE = 8  # The scales of a thinner matrix cost over a bit a value.
_CACHED_SHAPES = 256
_SCRATCH_BYTES = 16  # For each value of a call: two copies in float32, and the messages.
_OPTIMIZER_GROWTH = 1.5  # Adam's first step may be yet to come, and takes so many times the weights and gradients.


def variants_for(device: torch.device, fixed_bits: int | None) -> set[variants.Variant]:
    return {variants.Variant(device, torch.float32, fixed_bits or bits) for bits in (UNCORRECTED_BITS, _FLAT_BITS)}


def _is_flat(shape: Sequence[int]) -> bool:
    return sum(size > 1 for size in shape) < 2


def _matrices(shape: Sequence[int]) -> list[Matrix]:
    """Cuts a contiguous tensor into matrices. Any cut is unbiased, and only decides which values share a scale."""
    count = math.prod(shape)
    if _is_flat(shape):
        rows, rest = divmod(count, _FLAT_COLUMNS)
        return [Matrix(rows, _FLAT_COLUMNS), *([Matrix(1, rest)] if rest else [])]
    sizes = [size for size in shape if size > 1]
    last = Matrix(sizes[-2], sizes[-1])
    if last.is_coded and min(sizes[-2:]) >= _MIN_STACKED_SIDE:
        return [last] * math.prod(sizes[:-2])
    return [Matrix(sizes[0], count // sizes[0])]


class _AllReduce(Reducer):
    def run(self, bucket: Bucket[Any], values: Tensor, averages: bool) -> Tensor:
        self.start(bucket, values)
        self.finish()
        self._measured.clear()  # No review follows.
        return values if averages else values.mul_(self.ranks.size)


class _ReduceScatter(ShardCollectives):
    def run(self, bucket: Bucket[Any], values: Tensor, averages: bool) -> Tensor:
        shard = values.new_empty(len(values) // self.ranks.size)
        self.reduce_scatter(bucket, shard, values, 1 / self.ranks.size if averages else 1)
        self._measured.clear()  # No review follows.
        return shard


class CodedSums:
    """Has process groups of its own. Every rank must make the same calls in the same order, one at a time."""

    def __init__(self, ranks: Ranks, machines: list[list[int]], fixed_bits: int | None) -> None:
        """Raises Unavailable on all ranks if one cannot run the codec."""
        self._bits = fixed_bits or UNCORRECTED_BITS
        self._flat_bits = fixed_bits or _FLAT_BITS
        ranks.everywhere(lambda: variants.check(variants_for(ranks.device, fixed_bits)))
        account = account_of(ranks.device)
        if ranks.device.type == "cuda":
            account.expected_bytes = _OPTIMIZER_GROWTH * torch.cuda.memory_allocated(ranks.device)
        try:
            self._reduce_scatter = _ReduceScatter(ranks, machines, list(range(ranks.size)))
            self.max_values = min(ranks.gather(account.essential_room())) / _SCRATCH_BYTES  # Of one call.
        finally:
            account.expected_bytes = 0
        self._all_reduce = _AllReduce(ranks, machines, is_sharded=False, grid=self._reduce_scatter.grid)
        self._bucket = functools.lru_cache(_CACHED_SHAPES)(self._new_bucket)

    def describe(self) -> str:
        width = "1 bit a value" if self._bits == 1 else f"{self._bits} bits a value"
        flat = "" if self._flat_bits == self._bits else f", flat ones to {self._flat_bits}"
        return f"{width}{flat}, unless they are small"

    @staticmethod
    def codes(shape: Sequence[int], shards: int) -> bool:
        """Returns whether so many shards of that shape are large enough for the codec."""
        least = _MIN_FLAT_VALUES if _is_flat(shape) else _MIN_VALUES
        return math.prod(shape) * shards >= least and _matrices(shape)[0].is_coded

    def _new_bucket(self, collective: _AllReduce | _ReduceScatter, shape: torch.Size) -> Bucket[Any]:
        collective.bits = self._flat_bits if _is_flat(shape) else self._bits
        return collective.new_bucket([], _matrices(shape))

    def run(self, output: Tensor, gradients: Tensor, scatters: bool, averages: bool) -> None:
        """Sets the output on the current stream. Raises what torch's collectives raise."""
        collective = self._reduce_scatter if scatters else self._all_reduce
        with torch.inference_mode(False), torch.no_grad(), torch.autocast(output.device.type, enabled=False):
            # In float16, a mean could underflow, and the decoder would hide that a sum overflows.
            values = torch.empty(gradients.shape, dtype=torch.float32, device=output.device).copy_(gradients)
            result = collective.run(self._bucket(collective, output.shape), values.view(-1), averages)
        with torch.inference_mode():  # The output may have been made in that mode.
            if averages:
                store(output, result.view(output.shape))
            else:
                output.copy_(result.view(output.shape))
