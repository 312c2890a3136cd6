# SPDX-License-Identifier: Apache-2.0
"""Moves bytes between this rank and its counterpart on each machine, without a wait for earlier messages."""

from __future__ import annotations

import collections
from typing import Protocol

from torch import Tensor
from torch.distributed import Work

from .host_group import CHANNEL_TAGS, HostGroup
from .pipeline import Traffic

LANES = 16

Pieces = dict[int, Tensor]  # Contiguous bytes on the host, by machine.


class Transfer(Protocol):
    """One exchange. Its methods are called once, in this order."""

    def send(self, pieces: Pieces) -> None:
        """Begins to send them. They must not change afterwards."""

    def wait(self) -> None:
        """Returns when the expected pieces have arrived. Raises RuntimeError if a machine is lost or silent."""

    def settle(self) -> None:
        """Notes that every machine has received its pieces."""


class Wire(Protocol):
    def expect(self, lane: int, pieces: Pieces) -> Transfer:
        """Begins a transfer into these pieces. The n-th of a lane is the same one on all machines."""


class GlooWire:
    """Connects a column of ranks. Gloo sends a message only once its receiver has asked for it."""

    def __init__(self, group: HostGroup, column: list[int], traffic: Traffic) -> None:
        """Every rank of the group must make one."""
        self.traffic = traffic
        self.wait = group.wait
        self._group = group
        self._column = column
        self._first_tag = group.new_channel()
        self._counts = collections.Counter[int]()

    def next_tag(self, lane: int) -> int:
        self._counts[lane] += 1
        return self._first_tag + (self._counts[lane] * LANES + lane) % CHANNEL_TAGS

    def send(self, tag: int, pieces: Pieces) -> list[Work]:
        self.traffic.count([piece.numel() for piece in pieces.values()])
        return [self._group.send(piece, self._column[machine], tag) for machine, piece in pieces.items()]

    def receive(self, tag: int, pieces: Pieces) -> list[Work]:
        return [self._group.receive(piece, self._column[machine], tag) for machine, piece in pieces.items()]

    def expect(self, lane: int, pieces: Pieces) -> Transfer:
        return _GlooTransfer(self, self.next_tag(lane), pieces)


class _GlooTransfer:
    def __init__(self, wire: GlooWire, tag: int, pieces: Pieces) -> None:
        self._wire = wire
        self._tag = tag
        self._works = wire.receive(tag, pieces)

    def send(self, pieces: Pieces) -> None:
        self._works += self._wire.send(self._tag, pieces)

    def wait(self) -> None:
        self._wire.wait(self._works)

    def settle(self) -> None:
        """It keeps nothing."""
