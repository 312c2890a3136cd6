# SPDX-License-Identifier: Apache-2.0
"""One rank's arithmetic in the coded mean of one buffer. The caller moves the messages between the three steps.

The buffer is divided into a *share* for each rank of a machine, and each share into a *part* for each machine, which
owns it. Two machines need no owner: both decode both messages.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import torch
from torch import Tensor

from .kernels import kernels_for
from .tiles import Matrix, Table, longest_message, split


class Place(NamedTuple):
    """Says which machine a rank is on, and which share of that machine's buffer it codes."""

    machine: int
    machines: int
    share: int = 0
    shares: int = 1


class _Sender:
    """Encodes the same tiles in each step, and keeps their error."""

    def __init__(self, table: Table) -> None:
        self.table = table
        self.feedback: Tensor | None = None
        self.noise = table.new_noise()

    def encode(self, seed: int, values: Tensor, measures: bool) -> Tensor:
        noise = self.noise if measures else None
        return kernels_for(values.device).encode(self.table, seed, values, self.feedback, noise)


class CodedMean:
    """The state for buffers of one layout. Each mean has a `serial`, which is equal on all ranks and seeds it."""

    def __init__(self, matrices: Sequence[Matrix], bits: int, place: Place, device: torch.device) -> None:
        self.matrices = matrices
        self.has_owners = place.machines > 2
        self._norms: Tensor | None = None  # Of each matrix, in the mean that was measured.
        self._place = place
        self._kernels = kernels_for(device)
        owners = place.machines if self.has_owners else 1
        parts = split(matrices, place.shares * owners, bits)
        share = parts[place.share * owners : (place.share + 1) * owners]
        owned = [share[place.machine]] if self.has_owners else []
        self.message_bytes = message_bytes = longest_message(parts, bits)
        self._whole = Table(parts, bits, message_bytes, device)
        self._share = _Sender(Table(share, bits, message_bytes, device))
        self._owned = _Sender(Table(owned, bits, message_bytes, device))

    def set_feedback(self, is_on: bool) -> None:
        """Allocates or frees the feedback. Each rank may choose for itself, between two means."""
        for sender in (self._share, self._owned):
            if is_on != (sender.feedback is not None):
                sender.feedback = sender.table.new_feedback() if is_on else None

    def _seed(self, serial: int, sender: int) -> int:
        """The owners count as one more sender after the machines."""
        return (serial * (self._place.machines + 1) + sender) % 2**32

    def encode(self, serial: int, values: Tensor) -> Tensor:
        """Returns a message for each machine."""
        messages = self._share.encode(self._seed(serial, self._place.machine), values, self._norms is None)
        return messages.expand(self._place.machines, -1)

    def answer(self, serial: int, received: Tensor, values: Tensor) -> Tensor:
        """Averages each machine's message to this owner in `values`, and returns the answer for each machine."""
        machines = self._place.machines
        self._kernels.decode(self._owned.table, self._seed(serial, 0), received[None], 1 / machines, values)
        return self._owned.encode(self._seed(serial, machines), values, self._norms is None).expand(machines, -1)

    def decode(self, serial: int, received: Tensor, values: Tensor) -> None:
        """Sets `values` to the mean, from the last hop's messages in the shape (shares, machines, bytes)."""
        if self.has_owners:
            answers = received.flatten(0, 1)[:, None]
            self._kernels.decode(self._whole, self._seed(serial, self._place.machines), answers, 1, values)
        else:
            self._kernels.decode(self._whole, self._seed(serial, 0), received, 1 / self._place.machines, values)
        if self._norms is None:
            pieces = torch.split(values, [matrix.rows * matrix.columns for matrix in self.matrices])
            self._norms = torch.stack(torch._foreach_norm(pieces, 2, torch.promote_types(values.dtype, torch.float32)))

    def take_squares(self) -> list[list[float]]:
        """Returns this rank's terms of two sums for each matrix: the squares of the mean, and of the noise in it.

        They describe the first mean since the last call, so there must have been one. It waits for the device.
        """
        assert self._norms is not None
        squares = [[norm**2 / (self._place.machines * self._place.shares), 0.0] for norm in self._norms.tolist()]
        for sender, weight in ((self._share, 1 / self._place.machines), (self._owned, 1)):
            for tile, norm in zip(sender.table.tiles, sender.noise.tolist()):
                squares[tile.matrix][1] += (weight * norm) ** 2
        self._norms = None
        return squares
