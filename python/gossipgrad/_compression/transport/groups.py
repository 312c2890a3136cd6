# SPDX-License-Identifier: Apache-2.0
"""Makes process groups for compression, with the backend and the timeout of the program's own."""

from __future__ import annotations

import contextlib
import os
import uuid
from typing import Any

import torch
import torch.distributed as dist

from .. import torch_private
from ..memory import account_of
from ..setting import Unavailable
from .ranks import Ranks

_COMMUNICATOR_BYTES = 1 << 29  # An estimate, until it has been made.


def order_launches() -> None:
    """Lets NCCL's communicators overlap without a deadlock. Call it before the program's first collective."""
    os.environ.setdefault("NCCL_LAUNCH_ORDER_IMPLICIT", "1")


def communicator_bytes(ranks: Ranks, machines: list[list[int]]) -> int:
    """Returns the GPU memory that a Grid is expected to take."""
    return _COMMUNICATOR_BYTES * (1 + (len(machines[0]) > 1)) if ranks.has_nccl else 0


def new_group(ranks: Ranks, members: list[list[int]], backend: str | None = None) -> Any:
    """Returns the group of the list that names this rank; None if it is alone. Every rank must call this.

    The members are numbered as in `ranks`, which may be only some of the program's.
    """
    if len(members[0]) == 1:
        return None
    device = ranks.device if ranks.has_nccl and not backend else None
    own = next(each for each in members if ranks.rank in each)
    name = ranks.gather(f"gossipgrad-{uuid.uuid4().hex}")[own[0]]
    in_world = [dist.get_global_rank(ranks.group, rank) for rank in own]
    backend = backend or dist.get_backend_config(ranks.group)
    return torch_private.new_named_group(name, in_world, backend, ranks.timeout, device)


class Grid:
    """This rank's two groups: its *row* inside the machine, and under NCCL its *column* across the machines."""

    def __init__(self, ranks: Ranks, rows: list[list[int]], columns: list[list[int]]) -> None:
        """Every rank must call this. All raise Unavailable if a GPU has no room for the communicators."""
        self._device = ranks.device
        if ranks.has_nccl:
            torch.cuda.empty_cache()
            ranks.everywhere(lambda: self._check_room(communicator_bytes(ranks, rows)))
        with account_of(ranks.device).measuring_communicators() if ranks.has_nccl else contextlib.nullcontext():
            self.row = new_group(ranks, rows)
            self.column = new_group(ranks, columns) if ranks.has_nccl else None
            if ranks.has_nccl:
                self._connect(ranks)

    def _check_room(self, size: int) -> None:
        if min(account_of(self._device).essential_room(), torch.cuda.mem_get_info(self._device)[0]) < size:
            raise Unavailable(f"{self._device} has no room for further communicators at the program's peak")

    def _connect(self, ranks: Ranks) -> None:
        """NCCL connects two ranks, and allocates their buffers, only at their first message."""
        groups = [group for group in (self.row, self.column) if group is not None]
        for group in groups:
            probe = torch.zeros(group.size(), dtype=torch.float32, device=self._device)
            dist.all_reduce(probe, group=group)
            dist.all_to_all_single(torch.empty_like(probe), probe, group=group)
        try:
            ranks.everywhere(lambda: self._check_room(0))
        except Unavailable:
            for group in groups:
                dist.destroy_process_group(group)
            raise
