# SPDX-License-Identifier: Apache-2.0
"""Each machine's copy of the weights, from which FSDP's all-gathers are served. A rank holds its column's shards.

A *refresh* finds the tensors that have changed on any rank, and queues a message for each of their layers. The messages
travel while earlier layers compute. All machines apply the same messages, so their copies have the same bits.
"""

from __future__ import annotations

import collections
import dataclasses
import math
from collections.abc import Sequence
from typing import Any

import torch
from torch import Tensor

from ..._coded.shards import MISSED_SHARES
from ..._coded.tiles import WIDTHS, Matrix, matrix_of
from ..tuner import DDP_BITS
from .changes import ChangeWatch
from .collectives import ShardCollectives

MAX_ERROR = 0.005  # Of a tensor's norm.
_MIN_BITS = 2  # With one, the copy would lag by most of an update.
_PRUNED_SHARE = 0.01  # A tensor with more zeros travels exactly, since noise would fill them.
_WINDOW_BYTES = 1 << 28  # No further message begins while so much is being received.


def shard_matrix(record: Any) -> Matrix:
    return matrix_of(torch.empty(record.padded_sharded_param_size, device="meta"))


def gathered_dtype(record: Any) -> torch.dtype:
    dtype: torch.dtype = record.param_dtype or record._sharded_param_data.dtype
    return dtype


class CopiedTensor:
    """The copy of one of FSDP's parameters. `rows` has a shard from each machine, on the device or on the host."""

    def __init__(self, record: Any, machines: int, home: torch.device) -> None:
        self.record = record
        self.matrix = shard_matrix(record)
        self.watch = ChangeWatch(record)
        shape = machines, len(record._sharded_param_data)
        self.rows = torch.zeros(
            shape, dtype=gathered_dtype(record), device=home, pin_memory=home.type != record.device.type
        )
        self.messages = 0  # So far. It seeds the next.
        self.is_trained = False  # It has required a gradient in an update.
        self.is_new = True  # No refresh has included it yet.
        self.is_exact = False  # Its last message had the values themselves.

    def on_device(self, values: Tensor) -> Tensor:
        return values.to(self.record.device, non_blocking=True)

    @property
    def shard(self) -> Tensor:
        return self.on_device(self.record._sharded_param_data)

    def measure(self, machine: int) -> Tensor:
        """Returns this rank's terms of the five figures that choose_bits() takes."""
        flags = torch.stack(self.watch.take()).float()
        if not (self.matrix.is_coded and self.is_trained):
            return torch.cat([flags, flags.new_zeros(3)])
        shard = self.shard
        excess_zeros = (1 - _PRUNED_SHARE) * self.record.sharded_size.numel() - shard.count_nonzero().float()
        return torch.cat([flags, self.norms(shard, machine).square(), excess_zeros[None]])

    def norms(self, shard: Tensor, machine: int) -> Tensor:
        """Returns the norms of the copy's error in this rank's shard, and of that shard."""
        lag = shard - self.on_device(self.rows[machine])
        return torch.stack(torch._foreach_norm([lag, shard], 2, torch.promote_types(lag.dtype, torch.float32))).float()

    def choose_bits(self, fewest: int, figures: Sequence[float]) -> int | None:
        """Returns the width of its next message: DDP_BITS for the values themselves, or None if it needs none."""
        changes, edits, lag_squares, squares, excess_zeros = figures
        needs_exact = self.is_new or edits > 0
        self.is_new = False
        if not changes and (self.is_exact or not needs_exact):
            return None
        if not needs_exact and excess_zeros <= 0 and 0 < squares < math.inf:
            for bits in sorted(WIDTHS):
                if bits >= fewest and 0 < MISSED_SHARES[bits] * lag_squares / squares <= MAX_ERROR**2:
                    self.is_exact = False
                    return bits
        self.is_exact = True
        return DDP_BITS


@dataclasses.dataclass
class _Message:
    """What one layer sends in one refresh."""

    layer: Sequence[CopiedTensor]
    widths: list[tuple[CopiedTensor, int]]
    received: Sequence[Tensor] = ()  # For each of those tensors, once the message is under way.
    work: Any = None


class WeightCopy:
    """Keeps the copies of one model current. Every rank of the shard group must make the same calls."""

    def __init__(self, collectives: ShardCollectives) -> None:
        self._collectives = collectives
        self._queue = collections.deque[_Message]()
        self.has_found_stale = False  # On any rank, as of the last refresh.
        self._stale_count = torch.zeros((), dtype=torch.float32, device=collectives.ranks.device)

    def check(self, layer: Sequence[CopiedTensor]) -> None:
        """Notes whether this rank's shards have changed since their refresh. It waits for nothing."""
        self._stale_count += torch.stack([tensor.watch.has_changed() for tensor in layer]).any()

    def refresh(self, layers: Sequence[Sequence[CopiedTensor]]) -> None:
        """Takes the layers in the order of their use. It waits for the device, and for one round trip."""
        self.finish()
        own = [tensor.measure(self._collectives.place.machine) for layer in layers for tensor in layer]
        figures = iter(self._collectives.total(torch.stack([self._stale_count.expand_as(own[0]), *own])).tolist())
        self.has_found_stale = any(next(figures))
        fewest = max(self._collectives.bits, _MIN_BITS)
        for layer in layers:
            if widths := [(tensor, bits) for tensor in layer if (bits := tensor.choose_bits(fewest, next(figures)))]:
                self._queue.append(_Message(layer, widths))

    def column(self, layer: Sequence[CopiedTensor], dtype: torch.dtype) -> Tensor:
        """Returns each machine's shard of the layer, in the form of FSDP's input."""
        while any(message.layer is layer for message in self._queue):
            self._receive_next()
        self._send_ahead()
        return torch.cat([tensor.on_device(tensor.rows).view(dtype) for tensor in layer], 1)

    def finish(self) -> None:
        """Applies the messages of the layers that no pass has used."""
        while self._queue:
            self._receive_next()

    def _send_ahead(self) -> None:
        room = _WINDOW_BYTES
        for message in self._queue:
            if message.work is None:
                pieces = [self._encode(tensor, bits) for tensor, bits in message.widths]
                received, message.work = self._collectives.broadcast(torch.cat(pieces))
                message.received = torch.split(received, [len(piece) for piece in pieces], 1)
            room -= sum(piece.numel() for piece in message.received)
            if room <= 0:
                return

    def _encode(self, tensor: CopiedTensor, bits: int) -> Tensor:
        tensor.messages += 1
        if bits == DDP_BITS:
            return tensor.shard.to(tensor.rows.dtype).view(torch.uint8)
        copied = tensor.on_device(tensor.rows[self._collectives.place.machine])
        return self._collectives.difference(tensor.matrix, bits).encode(tensor.messages, tensor.shard, copied)

    def _receive_next(self) -> None:
        self._send_ahead()
        message = self._queue.popleft()
        message.work.wait()
        for (tensor, bits), received in zip(message.widths, message.received):
            if bits == DDP_BITS:
                tensor.rows.view(torch.uint8).copy_(received.contiguous(), non_blocking=True)
                continue
            rows = tensor.on_device(tensor.rows)
            self._collectives.difference(tensor.matrix, bits).apply(tensor.messages, received, rows)
            if rows is not tensor.rows:
                tensor.rows.copy_(rows, non_blocking=True)
