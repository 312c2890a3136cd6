# SPDX-License-Identifier: Apache-2.0
"""Runs single tensors through the coded collectives of DDP and FSDP.

There is no feedback, because nothing says which gradient a tensor is: programs use one buffer for several.
"""

from __future__ import annotations

import contextlib
import functools
import math
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import torch
from torch import Tensor

from ..._base.streams import borrowed
from ..._coded.mean import CodedMean
from ..._coded.reference import store
from ..._coded.shards import CodedScatter, ScatteredSum
from ..._coded.tiles import Matrix
from .. import variants
from ..decision.optimizers import UNCORRECTED_BITS
from ..memory import account_of
from ..models.fsdp.collectives import ShardCollectives
from ..transport.compressor import Bucket
from ..transport.groups import new_group
from ..transport.layout import Layout
from ..transport.network import Collective, Network
from ..transport.pipeline import Call
from ..transport.ranks import Ranks
from ..transport.reducer import Reducer

_MIN_VALUES = 1 << 14  # With fewer, the codec's launches cost about what it saves.
_MIN_FLAT_VALUES = 1 << 16  # A shorter vector is too small to risk the noise.
_FLAT_BITS = 8  # Neighbours in a flat buffer share a scale, although they may differ in size.
_FLAT_COLUMNS = 64  # The widths of most layers are multiples of this, so their rows keep scales of their own.
_MIN_STACKED_SIDE = 8  # The scales of a thinner matrix cost over a bit a value.
_CACHED_SHAPES = 256
_SCRATCH_BYTES = 16  # For each value of a call: two copies in float32, and the messages.
_OPTIMIZER_GROWTH = 1.5  # Adam's first step may be yet to come, and takes so many times the weights and gradients.


def variants_for(device: torch.device, fixed_bits: int | None) -> set[variants.Variant]:
    return {variants.Variant(device, torch.float32, bits) for bits in (fixed_bits or UNCORRECTED_BITS, _FLAT_BITS)}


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
    def begin(self, bucket: Bucket[CodedMean], values: Tensor, averages: bool) -> Callable[[], Tensor]:
        wait = self.start(bucket, values, 1)

        def result() -> Tensor:
            wait()
            return values if averages else values.mul_(self.ranks.size)

        return result


class _ReduceScatter(ShardCollectives):
    def __init__(self, ranks: Ranks, machines: list[list[int]]) -> None:
        super().__init__(Network(ranks, Layout.of_replicas(machines)), list(range(ranks.size)))
        # Under gloo, the pipeline's thread sums inside the machine, while the program may begin an all-reduce.
        self._summing = self.network.grid.row if ranks.has_nccl else new_group(ranks, machines)

    def begin(self, bucket: Bucket[CodedScatter], values: Tensor, averages: bool) -> Callable[[], Tensor]:
        shard = values.new_empty(len(values) // self.ranks.size)
        state = bucket.mean
        total = ScatteredSum(state, self._next_serial(bucket), values.dtype)

        def encode() -> Tensor:
            rows = self.sum_in_machine(borrowed(values), 1 / self.ranks.size if averages else 1, self._summing)
            shard.copy_(rows[self.place.machine])
            return total.encode(rows)

        def result() -> Tensor:
            pipeline.wait(batch)
            return shard

        pipeline = self.network.pipeline(Collective.REDUCE_SCATTER)
        batch = pipeline.start(
            Call(
                encode, total.stages(), lambda rows: shard.add_(total.decode(rows)), state.widths, state.total_bytes, 1
            )
        )
        return result


@contextlib.contextmanager
def plain_mode(device: torch.device) -> Iterator[None]:
    with torch.inference_mode(False), torch.no_grad(), torch.autocast(device.type, enabled=False):
        yield


class CodedSums:
    """Has process groups of its own. Every rank must begin the same calls in the same order."""

    def __init__(self, ranks: Ranks, machines: list[list[int]], fixed_bits: int | None) -> None:
        """Raises Unavailable on all ranks if one cannot run the codec."""
        self._bits = fixed_bits or UNCORRECTED_BITS
        self._flat_bits = fixed_bits or _FLAT_BITS
        ranks.everywhere(lambda: variants.check(variants_for(ranks.device, fixed_bits)))
        account = account_of(ranks.device)
        if ranks.device.type == "cuda":
            account.expected_bytes = _OPTIMIZER_GROWTH * torch.cuda.memory_allocated(ranks.device)
        try:
            self._reduce_scatter = _ReduceScatter(ranks, machines)
            self.max_values = min(ranks.gather(account.essential_room())) / _SCRATCH_BYTES  # Of one call.
        finally:
            account.expected_bytes = 0
        self.network = self._reduce_scatter.network
        self._all_reduce = _AllReduce(self.network, is_sharded=False)
        self._lock = threading.Lock()  # A future's callback may begin a call.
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

    def begin(self, output: Tensor, gradients: Tensor, scatters: bool, averages: bool) -> Callable[[], None]:
        """Returns a function that sets the output on the current stream, and raises what torch's collectives raise."""
        collective = self._reduce_scatter if scatters else self._all_reduce
        with self._lock, plain_mode(output.device):
            # In float16, a mean could underflow, and the decoder would hide that a sum overflows.
            values = torch.empty(gradients.shape, dtype=torch.float32, device=output.device).copy_(gradients)
            result = collective.begin(self._bucket(collective, output.shape), values.view(-1), averages)

        def end() -> None:
            with plain_mode(output.device):
                found = result().view(output.shape)
            with torch.inference_mode():  # The output may have been made in that mode.
                if averages:
                    store(output, found)
                else:
                    output.copy_(found)

        return end
