# SPDX-License-Identifier: Apache-2.0
"""Moves coded messages through process groups that have the backend and the timeout of the program's own."""

from __future__ import annotations

from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from .groups import Grid


def all_to_all(messages: Tensor, group: Any) -> Tensor:
    """Sends row i to the group's rank i, and returns the row from each rank."""
    if group is None:
        return messages
    received = torch.empty_like(messages, memory_format=torch.contiguous_format)
    dist.all_to_all_single(received, messages.contiguous(), group=group)
    return received


def all_gather(own: Tensor, group: Any) -> Tensor:
    """Returns the tensors of all ranks, stacked."""
    if group is None:
        return own[None]
    gathered = own.new_empty((group.size(), *own.shape))
    dist.all_gather(list(gathered), own.contiguous(), group=group)
    return gathered


class GroupTransport:
    """Has groups of its own, so that a thread can use it while the program runs collectives.

    Every rank must make it, and must call its methods in the same order. They raise what torch's collectives raise.
    """

    def __init__(self, grid: Grid) -> None:
        self._across = grid.column
        self._within = grid.row

    def exchange(self, messages: Tensor) -> Tensor:
        """Sends a row to this rank's counterpart on each machine, and returns the row from each."""
        return all_to_all(messages, self._across)

    def share(self, messages: Tensor) -> Tensor:
        """Returns the messages of each rank of this machine."""
        return all_gather(messages, self._within)
