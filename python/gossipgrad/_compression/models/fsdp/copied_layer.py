# SPDX-License-Identifier: Apache-2.0
"""The copy of one layer's weights, and the messages that update it. Each operator here serves all of its tensors."""

from __future__ import annotations

import collections
import math
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import NamedTuple

import torch
from torch import Tensor

from ...._base.streams import upload
from ...._coded.shards import MISSED_SHARES, CodedDifference
from ...._coded.tiles import WIDTHS
from ...setting import DDP_BITS
from .changes import ChangeWatch
from .collectives import ShardCollectives
from .shard import Shard

MAX_ERROR = 0.005  # Of a tensor's norm.


class CopiedTensor:
    """What the ranks know about the copy of one of FSDP's parameters."""

    def __init__(self, shard: Shard, index: int) -> None:
        self.shard = shard
        self.index = index  # In its layer.
        self.matrix = shard.matrix
        self.value_count = shard.value_count
        self.dtype = shard.gathered_dtype
        self.shard_dtype = shard.stored_dtype
        self.is_new = True  # No refresh has included it yet.
        self.is_exact = False  # Its last message had the values themselves.

    def choose_bits(self, fewest: int, figures: Sequence[float]) -> int | None:
        """Returns the width of its next message: DDP_BITS for the values themselves, or None if it needs none."""
        changes, edits, excess_zeros, lag_squares, squares = figures
        needs_exact = self.is_new or edits > 0
        self.is_new = False
        self.shard.awaits_update &= not changes
        if not changes and (self.is_exact or not needs_exact):
            return None
        if not needs_exact and excess_zeros <= 0 and 0 < squares < math.inf:
            for bits in sorted(WIDTHS):
                if bits >= fewest and 0 < MISSED_SHARES[bits] * lag_squares / squares <= MAX_ERROR**2:
                    self.is_exact = False
                    return bits
        self.is_exact = True
        return DDP_BITS


class Section(NamedTuple):
    """The tensors of a message that have one width and one type."""

    bits: int
    tensors: list[CopiedTensor]


def _grouped(tensors: Iterable[CopiedTensor], key: Callable[[CopiedTensor], Hashable]) -> list[list[CopiedTensor]]:
    """Returns the tensors that have the same key and the same types."""
    groups = collections.defaultdict(list)
    for tensor in tensors:
        groups[key(tensor), tensor.dtype, tensor.shard_dtype, tensor.shard.is_packed].append(tensor)
    return list(groups.values())


def sections_of(widths: dict[CopiedTensor, int]) -> list[Section]:
    return [Section(widths[tensors[0]], tensors) for tensors in _grouped(widths, widths.get)]


class CopiedLayer:
    """Holds a row for each machine, which is that machine's input to FSDP's all-gather, on the device or the host."""

    def __init__(self, shards: Sequence[Shard], collectives: ShardCollectives, home: torch.device) -> None:
        tensors = [CopiedTensor(shard, index) for index, shard in enumerate(shards)]
        groups = _grouped(tensors, lambda tensor: tensor.shard.record.sharded_param.requires_grad)
        self.watches = [ChangeWatch([tensor.shard for tensor in group]) for group in groups]
        self.tensors = [tensor for group in groups for tensor in group]  # In the order of the watches.
        self._collectives = collectives
        self._device = collectives.ranks.device
        self._messages = 0  # So far. It seeds the next.
        dtype = tensors[0].dtype if len({tensor.dtype for tensor in tensors}) == 1 else torch.uint8
        self._widths = [tensor.value_count * tensor.dtype.itemsize // dtype.itemsize for tensor in tensors]
        shape = collectives.place.machines, sum(self._widths)
        self._rows = torch.zeros(shape, dtype=dtype, device=home, pin_memory=home.type != self._device.type)

    @property
    def is_outdated(self) -> bool:
        """Says whether the program has changed the types of the layer."""
        return any(
            (each.dtype, each.shard_dtype) != (each.shard.gathered_dtype, each.shard.stored_dtype)
            for each in self.tensors
        )

    def move_to_host(self) -> None:
        self._rows = self._rows.cpu().pin_memory()

    def rows(self) -> Tensor:
        return upload(self._rows, self._device)

    def _pieces(self, rows: Tensor) -> list[Tensor]:
        return list(torch.split(rows, self._widths, -1))

    def _shards(self, tensors: list[CopiedTensor]) -> Tensor:
        return upload(torch.cat([tensor.shard.values() for tensor in tensors]), self._device)

    def _own_copies(self, tensors: list[CopiedTensor]) -> Tensor:
        return _joined(self._pieces(upload(self._rows[self._collectives.place.machine], self._device)), tensors)

    def norms(self) -> dict[CopiedTensor, tuple[Tensor, Tensor]]:
        """Returns the norms of the copy's error in this rank's shard, and of that shard, for each codable tensor."""
        found: dict[CopiedTensor, tuple[Tensor, Tensor]] = {}
        codable = [tensor for tensor in self.tensors if tensor.matrix.is_coded and tensor.shard.is_trained]
        for tensors in _grouped(codable, lambda _: None):
            shards = self._shards(tensors)
            sizes = [tensor.value_count for tensor in tensors]
            pieces = [*torch.split(shards - self._own_copies(tensors), sizes), *torch.split(shards, sizes)]
            norms = torch._foreach_norm(pieces, 2, torch.promote_types(pieces[0].dtype, torch.float32))
            found.update(zip(tensors, zip(norms, norms[len(tensors) :])))
        return found

    def _difference(self, section: Section) -> CodedDifference:
        return self._collectives.difference(tuple(tensor.matrix for tensor in section.tensors), section.bits)

    def byte_count(self, section: Section) -> int:
        if section.bits == DDP_BITS:
            return sum(tensor.value_count * tensor.dtype.itemsize for tensor in section.tensors)
        return self._difference(section).message_bytes

    def encode(self, sections: list[Section]) -> Tensor:
        """Returns this machine's message. apply() must follow before the next call."""
        self._messages += 1
        parts = []
        for section in sections:
            shards = self._shards(section.tensors)
            if section.bits == DDP_BITS:
                parts.append(shards.to(section.tensors[0].dtype).view(torch.uint8))
            else:
                copies = self._own_copies(section.tensors)
                parts.append(self._difference(section).encode(self._messages, shards, copies))
        return parts[0] if len(parts) == 1 else torch.cat(parts)

    def apply(self, sections: list[Section], received: Tensor) -> Tensor:
        """Takes each machine's message, and returns the new rows()."""
        pieces = self._pieces(self.rows())
        for section, part in zip(sections, torch.split(received, [self.byte_count(each) for each in sections], 1)):
            values = part.contiguous()
            if section.bits != DDP_BITS:
                copies = _joined(pieces, section.tensors)
                self._difference(section).apply(self._messages, values, copies)
                values = copies
            widths = [self._widths[tensor.index] for tensor in section.tensors]
            for tensor, piece in zip(section.tensors, torch.split(values.view(self._rows.dtype), widths, 1)):
                pieces[tensor.index] = piece
        rows = torch.cat(pieces, 1)
        self._rows.copy_(rows, non_blocking=True)
        return rows


def _joined(pieces: list[Tensor], tensors: list[CopiedTensor]) -> Tensor:
    return torch.cat([pieces[tensor.index] for tensor in tensors], -1).view(tensors[0].dtype)
