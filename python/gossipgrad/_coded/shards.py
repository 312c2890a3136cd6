# SPDX-License-Identifier: Apache-2.0
"""One rank's arithmetic for a buffer that has a row for each machine: the shard which that machine owns."""

from __future__ import annotations

from collections.abc import Sequence

import torch
from torch import Tensor

from .kernels import kernels_for
from .mean import Place
from .tiles import Matrix, Table, Tile, longest_message, split

# The share of a difference's squares that its code misses: the distortion of each grid for a normal distribution.
MISSED_SHARES = {1: 0.363, 2: 0.119, 4: 0.0115, 8: 0.0001}


def _tiles_by_row(matrices: Sequence[Matrix], bits: int, rows: int) -> list[list[Tile]]:
    (tiles,) = split(matrices, 1, bits)
    row_values = sum(matrix.rows * matrix.columns for matrix in matrices)
    return [[tile._replace(offset=tile.offset + row * row_values) for tile in tiles] for row in range(rows)]


class CodedScatter:
    """Sums each row at its owner, in one hop. The owner's own term stays exact. `matrices` describe one row."""

    def __init__(self, matrices: Sequence[Matrix], bits: int, place: Place, device: torch.device) -> None:
        parts = _tiles_by_row(matrices, bits, place.machines)
        self.message_bytes = longest_message(parts, bits)
        self._sizes = [matrix.rows * matrix.columns for matrix in matrices]
        self._place = place
        self._kernels = kernels_for(device)
        self._own = Table([parts[place.machine]], bits, self.message_bytes, device)
        parts[place.machine] = []  # Its message is all zeros, and decodes to zeros.
        self._others = Table(parts, bits, self.message_bytes, device)
        self._feedback: Tensor | None = None
        self._noise = self._others.new_noise()
        self._norms: Tensor | None = None  # Of each matrix, in the sum that was measured.

    def set_feedback(self, is_on: bool) -> None:
        if is_on != (self._feedback is not None):
            self._feedback = self._others.new_feedback() if is_on else None

    def _seed(self, serial: int, sender: int) -> int:
        return (serial * self._place.machines + sender) % 2**32

    def encode(self, serial: int, rows: Tensor) -> Tensor:
        """Returns a message for each machine. The serial is equal on all ranks, and new for each sum."""
        noise = self._noise if self._norms is None else None
        seed = self._seed(serial, self._place.machine)
        return self._kernels.encode(self._others, seed, rows.view(-1), self._feedback, noise)

    def decode(self, serial: int, received: Tensor, rows: Tensor, total: Tensor) -> None:
        """Sets `total` to the sum of this machine's row, from each machine's message. It overwrites that row."""
        own = rows[self._place.machine]
        total.copy_(own)
        self._kernels.decode(self._own, self._seed(serial, 0), received[None], 1, rows.view(-1))
        total.add_(own)
        if self._norms is None:
            dtype = torch.promote_types(total.dtype, torch.float32)
            self._norms = torch.stack(torch._foreach_norm(torch.split(total, self._sizes), 2, dtype))

    def take_squares(self) -> list[list[float]]:
        """Returns what CodedMean.take_squares() does."""
        assert self._norms is not None
        squares = [[norm**2, 0.0] for norm in self._norms.tolist()]
        for tile, norm in zip(self._others.tiles, self._noise.tolist()):
            squares[tile.matrix][1] += norm**2
        self._norms = None
        return squares


class CodedDifference:
    """Moves all machines' copies of some tensors towards their shards, and keeps them equal. It has no state."""

    def __init__(self, shards: Sequence[Matrix], bits: int, place: Place, device: torch.device) -> None:
        parts = _tiles_by_row(shards, bits, place.machines)
        self.message_bytes = longest_message(parts, bits)
        self._machine = place.machine
        self._kernels = kernels_for(device)
        self._own = Table([parts[place.machine]], bits, self.message_bytes, device)
        self._all = Table(parts, bits, self.message_bytes, device)

    def encode(self, seed: int, shard: Tensor, copied: Tensor) -> Tensor:
        """Returns the message for all machines. `copied` is this machine's row of the copy."""
        rows = shard.new_empty((self._machine + 1, len(shard)), dtype=torch.float32)
        torch.sub(shard, copied, out=rows[self._machine])
        return self._kernels.encode(self._own, seed, rows.view(-1), None, None)[0]

    def apply(self, seed: int, received: Tensor, copy: Tensor) -> None:
        """Adds each machine's message to its row of the copy."""
        rows = torch.empty_like(copy, dtype=torch.float32)
        # The next difference includes what this one misses, so the least error is better than no bias.
        weight = 1 - MISSED_SHARES[self._all.bits]
        self._kernels.decode(self._all, seed, received[:, None].contiguous(), weight, rows.view(-1))
        copy.add_(rows)
