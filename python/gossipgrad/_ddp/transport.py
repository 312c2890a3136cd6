# SPDX-License-Identifier: Apache-2.0
"""Moves coded messages through process groups that have the backend and the timeout of the program's own."""

from __future__ import annotations

import uuid
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from .ranks import Ranks


def new_group(ranks: Ranks, members: list[list[int]], backend: str | None = None) -> Any:
    """Returns the group of the list that names this rank; None if it is alone. Every rank must call this.

    The members are numbered as in `ranks`, which may be only some of the program's.
    """
    if len(members[0]) == 1:
        return None
    backend = backend or dist.get_backend_config(ranks.group)
    if dist.get_process_group_ranks(ranks.group) != list(range(dist.get_world_size())):
        return _new_local_group(ranks, next(each for each in members if ranks.rank in each), backend)
    # Torch names a group by a count, which differs between ranks after new_group(use_local_synchronization=True).
    world = dist.distributed_c10d._world
    world.group_count = max(ranks.gather(world.group_count))
    create: Any = dist.new_subgroups_by_enumeration
    return create(members, timeout=ranks.timeout, backend=backend)[0]


def _new_local_group(ranks: Ranks, members: list[int], backend: str) -> Any:
    """Makes a group without the program's other ranks.

    Torch's use_local_synchronization would advance the count by which it names groups on these ranks alone, so that
    the program's next new_group() would hang.
    """
    c10d: Any = dist.distributed_c10d
    name = ranks.gather(f"gossipgrad-{uuid.uuid4().hex}")[members[0]]
    in_world = [dist.get_global_rank(ranks.group, rank) for rank in members]
    store = c10d._get_default_store()
    default = c10d._get_default_group()
    bound_device = default.bound_device_id
    default.bound_device_id = None  # Torch would otherwise split NCCL's communicator, which takes all ranks.
    try:
        group, _ = c10d._new_process_group_helper(
            len(members), members.index(ranks.rank), in_world, dist.Backend(backend), store, name, timeout=ranks.timeout
        )
    finally:
        default.bound_device_id = bound_device
    c10d._world.pg_group_ranks[group] = {rank: index for index, rank in enumerate(in_world)}
    return group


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

    def __init__(self, ranks: Ranks, replicas: list[list[int]]) -> None:
        self._across = new_group(ranks, [list(column) for column in zip(*replicas)])
        self._within = new_group(ranks, replicas)

    def exchange(self, messages: Tensor) -> Tensor:
        """Sends a row to this rank's counterpart on each machine, and returns the row from each."""
        return all_to_all(messages, self._across)

    def share(self, messages: Tensor) -> Tensor:
        """Returns the messages of each rank of this machine."""
        return all_gather(messages, self._within)
