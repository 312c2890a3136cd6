# SPDX-License-Identifier: Apache-2.0
"""One rank's arithmetic for a buffer that has a row for each machine: the shard which that machine owns."""

from __future__ import annotations

from collections.abc import Sequence

import torch
from torch import Tensor

from .._base.streams import borrowed
from .kernels import kernels_for
from .mean import SITE_BITS, Place, Sender, SiteSum, Stage, norms_of
from .schedule import shard_schedule
from .tiles import Matrix, Table, Tile, longest_message, split

# The share of a difference's squares that its code misses: the distortion of each grid for a normal distribution.
MISSED_SHARES = {1: 0.363, 2: 0.119, 4: 0.0115, 8: 0.0001}


def _tiles_by_row(matrices: Sequence[Matrix], bits: int, rows: int) -> list[list[Tile]]:
    (tiles,) = split(matrices, 1, bits)
    row_values = sum(matrix.rows * matrix.columns for matrix in matrices)
    return [[tile._replace(offset=tile.offset + row * row_values) for tile in tiles] for row in range(rows)]


class CodedScatter:
    """The state for summing each row at its owner. `matrices` describe one row. The attributes are as CodedMean's."""

    def __init__(self, matrices: Sequence[Matrix], bits: int, place: Place, device: torch.device) -> None:
        self.matrices = matrices
        self.place = place
        self.schedule = schedule = shard_schedule(place.topology, place.machine)
        parts = _tiles_by_row(matrices, bits, place.machines)
        sent = [[] if row == place.machine else part for row, part in enumerate(parts)]  # No tiles decode to zeros.
        size = longest_message(parts, bits)
        self.own = Table([parts[place.machine]], bits, size, device)
        self.relayed = Sender(Table([sent[row] for row in schedule.relayed], bits, size, device))
        self.site = SiteSum(parts, sent, schedule, place.machine, device) if len(schedule.neighbours) > 1 else None
        self.norms: Tensor | None = None  # Of each matrix, in the sum that was measured.
        self.widths = [size]
        self.total_bytes = size * place.machines
        if schedule.has_sites:
            self.widths.insert(0, self.site.message_bytes if self.site else size)
            self.total_bytes = longest_message(parts, SITE_BITS) * place.machines

    def set_feedback(self, is_on: bool) -> None:
        self.relayed.set_feedback(is_on)

    def take_squares(self) -> list[list[float]]:
        """Returns what CodedMean.take_squares() does."""
        assert self.norms is not None
        squares = [[norm**2, 0.0] for norm in self.norms.tolist()]
        self.relayed.add_noise(squares, 1)
        self.norms = None
        return squares


class ScatteredSum:
    """One sum of a CodedScatter: encode(), the hops with stages() between them, and decode().

    The serial is equal on all ranks, and new for each sum. The owner's own term does not travel, and stays exact.
    """

    def __init__(self, state: CodedScatter, serial: int, dtype: torch.dtype) -> None:
        self.measures = state.norms is None
        self._state = state
        self._serial = serial
        self._dtype = dtype
        self._own_term: Tensor | None = None  # It is kept if the sum is measured.
        self._site_term: Tensor | None = None  # From the other machines of this site.

    def _seed(self, site: int) -> int:
        return (self._serial * self._state.schedule.site_count + site) % 2**32

    def _scratch(self, device: torch.device) -> Tensor:
        row_values = sum(matrix.rows * matrix.columns for matrix in self._state.matrices)
        return torch.empty(self._state.place.machines, row_values, dtype=self._dtype, device=device)

    def _encode_for_owners(self, rows: Tensor) -> Tensor:
        return self._state.relayed.encode(self._seed(self._state.schedule.site), rows.view(-1), self.measures)

    def encode(self, rows: Tensor) -> Tensor:
        """Takes a row of values for each machine, and returns the rows of the first hop."""
        if self.measures:
            self._own_term = rows[self._state.place.machine].clone()
        site = self._state.site
        return site.encode(self._serial, rows.view(-1)) if site else self._encode_for_owners(rows)

    def _relay(self, received: Tensor) -> Tensor:
        if not self._state.site:
            return received
        rows = self._scratch(received.device)
        self._state.site.decode(self._serial, received, 1, rows.view(-1))
        self._site_term = rows[self._state.place.machine].clone()
        return self._encode_for_owners(rows)

    def stages(self) -> list[Stage]:
        return [self._relay] if self._state.schedule.has_sites else []

    def decode(self, received: Tensor) -> Tensor:
        """Returns the sum of the other machines' terms for this one."""
        rows = self._scratch(received.device)
        kernels_for(rows.device).decode(self._state.own, self._seed(0), received[None], 1, rows.view(-1))
        others = rows[self._state.place.machine]
        if self._site_term is not None:
            others += borrowed(self._site_term)
        if self._own_term is not None:
            self._state.norms = norms_of(others + borrowed(self._own_term), self._state.matrices)
        return others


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
