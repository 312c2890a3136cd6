# SPDX-License-Identifier: Apache-2.0
"""Each machine's copy of the weights, from which FSDP's all-gathers are served. A rank holds its column's shards.

A *refresh* finds the tensors that have changed on any rank, and queues a message for each of their layers. The messages
travel while earlier layers compute. All machines apply the same messages, so their copies have the same bits.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Sequence

import torch
from torch import Tensor

from ...._base.streams import upload
from ...setting import DDP_BITS
from ...transport.ledger import Ledger, Part
from ...transport.pipeline import Pending
from .changes import take_changes
from .collectives import ShardCollectives
from .copied_layer import CopiedLayer, Section, sections_of

MIN_BITS = 2  # With one, the copy would lag by most of an update.
WINDOW_BYTES = 1 << 28  # No further message begins while so much is being received.
_PRUNED_SHARE = 0.01  # A tensor with more zeros travels exactly, since noise would fill them.


@dataclasses.dataclass
class _Message:
    """What one layer sends in one refresh."""

    layer: CopiedLayer
    sections: list[Section]
    size: int  # In bytes, of all machines together.
    pending: Pending | None = None


class WeightCopy:
    """Keeps the copies of one model current. Every rank of the shard group must make the same calls."""

    def __init__(self, collectives: ShardCollectives, ledger: Ledger) -> None:
        self._ledger = ledger
        self._collectives = collectives
        self._queue = collections.deque[_Message]()
        self._refresh_bytes = 0
        self.has_found_stale = False  # On any rank, as of the last refresh.
        self._checks: list[tuple[Tensor, Tensor]] = []  # Hashes at a layer's use, and at its refresh.

    def check(self, layer: CopiedLayer) -> None:
        """Notes whether this rank's shards have changed since their refresh. It waits for nothing."""
        self._checks += [(watch.hashes(), watch.taken) for watch in layer.watches]

    def _measure(self, layers: Sequence[CopiedLayer]) -> Tensor:
        """Returns a row that is 0 unless a check has failed, and this rank's terms for each tensor's choose_bits()."""
        tensors = [tensor for layer in layers for tensor in layer.tensors]
        device = self._collectives.ranks.device
        figures = torch.zeros(1 + len(tensors), 5, dtype=torch.float32, device=device)
        counts = take_changes([watch for layer in layers for watch in layer.watches])
        dense = [int((1 - _PRUNED_SHARE) * tensor.shard.record.sharded_size.numel()) for tensor in tensors]
        norms = {tensor: pair for layer in layers for tensor, pair in layer.norms().items()}
        zeros = (figures[0, 0],) * 2
        figures[1:, :2] = counts[:, :2]
        figures[1:, 2] = upload(torch.tensor(dense, device="cpu"), device) - counts[:, 2]
        figures[1:, 3:] = torch.stack([norm for each in tensors for norm in norms.get(each, zeros)]).view(-1, 2) ** 2
        if self._checks:
            used, refreshed = (torch.cat(each) for each in zip(*self._checks))
            figures[0].add_((used != refreshed).any())
            self._checks = []
        return figures

    def refresh(self, layers: Sequence[CopiedLayer]) -> None:
        """Takes the layers in the order of their use. It waits for the device, and for one round trip."""
        self.finish()
        figures = iter(self._collectives.total(self._measure(layers)).tolist())
        self.has_found_stale |= any(next(figures))
        fewest = max(self._collectives.bits, MIN_BITS)
        for layer in layers:
            part = Part.FIRST_COPY if layer.tensors[0].is_new else Part.EXACT_WEIGHTS
            if widths := {each: bits for each in layer.tensors if (bits := each.choose_bits(fewest, next(figures)))}:
                sections = sections_of(widths)
                size = self._collectives.place.machines * sum(map(layer.byte_count, sections))
                self._queue.append(_Message(layer, sections, size))
                exact_bytes = sum(layer.byte_count(each) for each in sections if each.bits == DDP_BITS)
                self._ledger.note_exact(part, exact_bytes * self._collectives.ranks.size)
        self._refresh_bytes = sum(message.size for message in self._queue)

    def column(self, layer: CopiedLayer) -> Tensor:
        """Returns each machine's shard of the layer, in the form of FSDP's input."""
        rows = None
        while any(message.layer is layer for message in self._queue):
            rows = self._receive_next()
        self._send_ahead()
        return layer.rows() if rows is None else rows

    def finish(self) -> None:
        """Applies the messages of the layers that no pass has used."""
        while self._queue:
            self._receive_next()

    def _send_ahead(self) -> None:
        room = WINDOW_BYTES
        for message in self._queue:
            if message.pending is None:
                share = 1 if message is self._queue[-1] else message.size / self._refresh_bytes
                message.pending = self._collectives.broadcast(message.layer.encode(message.sections), share)
            room -= message.size
            if room <= 0:
                return

    def _receive_next(self) -> Tensor:
        self._send_ahead()
        message = self._queue.popleft()
        assert message.pending
        return message.layer.apply(message.sections, message.pending.take())
