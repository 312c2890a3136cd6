# SPDX-License-Identifier: Apache-2.0
"""One rank's arithmetic in the coded mean of one buffer. The caller moves the rows, as `schedule.py` says.

The buffer is divided into a *share* for each rank of a machine, and each share into the schedule's parts.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

import torch
from torch import Tensor

from .kernels import kernels_for
from .schedule import Schedule, Topology, mean_schedule
from .tiles import Matrix, Table, Tile, longest_message, split

SITE_BITS = 8  # Values travel so inside a site. Their noise needs neither feedback nor a correction.
Stage = Callable[[Tensor], Tensor]  # It takes the rows that one hop has brought, and returns those of the next.


class Place(NamedTuple):
    """Says which machine a rank is on, and which share of that machine's buffer it codes."""

    machine: int
    machines: int
    share: int = 0
    shares: int = 1
    sites: Topology | None = None  # By default, each machine is a site.

    @property
    def topology(self) -> Topology:
        return self.sites or Topology.flat(self.machines)


class Sender:
    """Encodes the same tiles in each step, and keeps their error."""

    def __init__(self, table: Table) -> None:
        self.table = table
        self.feedback: Tensor | None = None
        self.noise = table.new_noise()

    def set_feedback(self, is_on: bool) -> None:
        if is_on != (self.feedback is not None):
            self.feedback = self.table.new_feedback() if is_on else None

    def encode(self, seed: int, values: Tensor, measures: bool) -> Tensor:
        noise = self.noise if measures else None
        return kernels_for(values.device).encode(self.table, seed, values, self.feedback, noise)

    def add_noise(self, squares: list[list[float]], weight: float) -> None:
        """Adds the squares of the measured noise to each matrix's second figure. It waits for the device."""
        for tile, norm in zip(self.table.tiles, self.noise.tolist()):
            squares[tile.matrix][1] += (weight * norm) ** 2


class SiteSum:
    """Sums each part at its gateway, in a site of several machines. This machine adds its values in `sent`."""

    def __init__(
        self, parts: list[list[Tile]], sent: list[list[Tile]], schedule: Schedule, machine: int, device: torch.device
    ) -> None:
        self.message_bytes = longest_message(parts, SITE_BITS)
        self._senders = len(schedule.neighbours)
        self._sender = schedule.neighbours.index(machine)
        self._kernels = kernels_for(device)
        self._sent = Table(sent, SITE_BITS, self.message_bytes, device)
        self._summed = Table([parts[part] for part in schedule.relayed], SITE_BITS, self.message_bytes, device)

    def _seed(self, serial: int, sender: int) -> int:
        return (2**31 + serial * self._senders + sender) % 2**32

    def encode(self, serial: int, values: Tensor) -> Tensor:
        return self._kernels.encode(self._sent, self._seed(serial, self._sender), values, None, None)

    def decode(self, serial: int, received: Tensor, weight: float, values: Tensor) -> Tensor:
        """Sets this gateway's parts of the values to `weight` times the site's sum, and returns the values."""
        messages = received.view(self._summed.part_count, self._senders, self.message_bytes)
        self._kernels.decode(self._summed, self._seed(serial, 0), messages, weight, values)
        return values


class CodedMean:
    """The state for buffers of one layout. Each mean has a `serial`, which is equal on all ranks and seeds it.

    A mean is encode(), the hops with stages() between them, and decode(). `widths` has the bytes of a row in each hop.
    """

    def __init__(self, matrices: Sequence[Matrix], bits: int, place: Place, device: torch.device) -> None:
        self.matrices = matrices
        self._norms: Tensor | None = None  # Of each matrix, in the mean that was measured.
        self._place = place
        self._kernels = kernels_for(device)
        self._schedule = schedule = mean_schedule(place.topology, place.machine)
        self._site_weight = schedule.site_count / place.machines  # It makes each machine count alike.
        parts = split(matrices, place.shares * schedule.part_count, bits)
        share = parts[place.share * schedule.part_count :][: schedule.part_count]
        self.message_bytes = size = longest_message(parts, bits)
        self._whole = Table(parts, bits, size, device)
        self._relayed = Sender(Table([share[part] for part in schedule.relayed], bits, size, device))
        self._owned = Sender(Table([share[part] for part in schedule.owned if schedule.has_owners], bits, size, device))
        self._site = SiteSum(share, share, schedule, place.machine, device) if len(schedule.neighbours) > 1 else None
        self._final_senders = 1 if schedule.has_owners else schedule.site_count
        self.widths = [size, size] if schedule.has_owners else [size]
        self.total_bytes = size * schedule.part_count  # Of its largest message. It is equal on all ranks.
        if schedule.has_sites:
            self.widths = [self._site.message_bytes if self._site else size, *self.widths, size * self._final_senders]
            self.total_bytes = longest_message(parts, SITE_BITS) * schedule.part_count

    def set_feedback(self, is_on: bool) -> None:
        """Allocates or frees the feedback. Each rank may choose for itself, between two means."""
        self._relayed.set_feedback(is_on)
        self._owned.set_feedback(is_on)

    def _seed(self, serial: int, sender: int) -> int:
        """The owners count as one more sender after the sites."""
        return (serial * (self._schedule.site_count + 1) + sender) % 2**32

    def _encode_for_owners(self, serial: int, values: Tensor) -> Tensor:
        return self._relayed.encode(self._seed(serial, self._schedule.site), values, self._norms is None)

    def encode(self, serial: int, values: Tensor) -> Tensor:
        """Returns the rows of the first hop. It may overwrite the values."""
        if self._site:
            return self._site.encode(serial, values)
        return self._encode_for_owners(serial, values.mul_(self._site_weight) if self._schedule.has_sites else values)

    def answer(self, serial: int, received: Tensor, values: Tensor) -> Tensor:
        """Averages each site's rows for this owner in `values`, and returns the coded means."""
        sites = self._schedule.site_count
        messages = received.view(self._owned.table.part_count, sites, self.message_bytes)
        self._kernels.decode(self._owned.table, self._seed(serial, 0), messages, 1 / sites, values)
        return self._owned.encode(self._seed(serial, sites), values, self._norms is None)

    def stages(self, serial: int, scratch: Callable[[], Tensor]) -> list[Stage]:
        """Returns what comes between the hops. `scratch` returns a buffer like the values, whose contents are lost."""

        def relay(received: Tensor) -> Tensor:
            if not self._site:
                return received
            return self._encode_for_owners(serial, self._site.decode(serial, received, self._site_weight, scratch()))

        def spread(received: Tensor) -> Tensor:
            return received.view(len(self._schedule.relayed), self.widths[-1])

        far: list[Stage] = [lambda rows: self.answer(serial, rows, scratch())] if self._schedule.has_owners else []
        return [relay, *far, spread] if self._schedule.has_sites else far

    def decode(self, serial: int, received: Tensor, values: Tensor) -> None:
        """Sets `values` to the mean, from the last hop's rows of all shares."""
        messages = received.view(self._whole.part_count, self._final_senders, self.message_bytes)
        seed = self._seed(serial, self._schedule.site_count if self._schedule.has_owners else 0)
        self._kernels.decode(self._whole, seed, messages, 1 / self._final_senders, values)
        if self._norms is None:
            self._norms = norms_of(values, self.matrices)

    def take_squares(self) -> list[list[float]]:
        """Returns this rank's terms of two sums for each matrix: the squares of the mean, and of the noise in it.

        They describe the first mean since the last call, so there must have been one. It waits for the device.
        """
        assert self._norms is not None
        squares = [[norm**2 / (self._place.machines * self._place.shares), 0.0] for norm in self._norms.tolist()]
        self._relayed.add_noise(squares, 1 / self._schedule.site_count)
        self._owned.add_noise(squares, 1)
        self._norms = None
        return squares


def norms_of(values: Tensor, matrices: Sequence[Matrix]) -> Tensor:
    pieces = torch.split(values, [matrix.rows * matrix.columns for matrix in matrices])
    return torch.stack(torch._foreach_norm(pieces, 2, torch.promote_types(values.dtype, torch.float32)))
