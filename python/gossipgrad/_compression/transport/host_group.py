# SPDX-License-Identifier: Apache-2.0
"""Connects the ranks of a process group through a gloo group of their own, which the program never uses.

The program may use its groups from other threads, as async_save() does. A group of NCCL would take GPU memory.
"""

from __future__ import annotations

import datetime
import itertools
import json
import os
import uuid
import weakref
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from .. import torch_private
from .addresses import likely_address, own_sighting

CHANNEL_TAGS = 1 << 24
_CHANNELS = 64
_GATHER_TAG = _CHANNELS * CHANNEL_TAGS
_MAX_DIRECT = 8  # Ranks. Gloo adds about 500 bytes to each message.
_CONNECT_TIMEOUT = datetime.timedelta(seconds=30)


class HostGroup:
    """Sends tensors of the host between ranks. Its waits raise RuntimeError if a rank is lost or silent."""

    def __init__(self, gloo: dist.ProcessGroup, timeout: datetime.timedelta) -> None:
        self._gloo = gloo
        self._timeout = timeout
        self._channels = itertools.cycle(range(_CHANNELS))

    def new_channel(self) -> int:
        """Returns the first of CHANNEL_TAGS unused tags. Every rank must call this."""
        return next(self._channels) * CHANNEL_TAGS

    def send(self, tensor: Tensor, rank: int, tag: int) -> dist.Work:
        return self._gloo.send([tensor], rank, tag)

    def receive(self, tensor: Tensor, rank: int, tag: int) -> dist.Work:
        return self._gloo.recv([tensor], rank, tag)

    def wait(self, works: list[dist.Work]) -> None:
        """Empties the list."""
        while works:
            works.pop().wait(self._timeout)

    def gather(self, own: Tensor) -> Tensor:
        """Returns each rank's vector: in one hop, or for many ranks by Bruck's algorithm. Every rank must call this."""
        rank = self._gloo.rank()
        size = self._gloo.size()
        table = torch.empty(size, len(own), dtype=own.dtype, device="cpu")
        table[0] = own
        works = []
        known = 1
        while known < size:
            count = min(known, size - known) if size > _MAX_DIRECT else 1
            works.append(self.receive(table[known : known + count], (rank + known) % size, _GATHER_TAG))
            works.append(self.send(table[:count], (rank - known) % size, _GATHER_TAG))
            known += count
            if size > _MAX_DIRECT or known == size:
                self.wait(works)
        return table.roll(rank, 0)


def _meet(group: dist.ProcessGroup, key: str, value: object, timeout: datetime.timedelta) -> list[Any]:
    """Returns the value of each rank, through the store."""
    store = torch_private.default_store()
    keys = [f"{key}/{rank}" for rank in dist.get_process_group_ranks(group)]
    store.set(keys[group.rank()], json.dumps(value))
    store.wait(keys, timeout)
    return [json.loads(each) for each in store.multi_get(keys)]


def _connect(group: dist.ProcessGroup, timeout: datetime.timedelta) -> HostGroup | str:
    key = f"gossipgrad/meeting/{group.group_name}"
    # The host names of a program without gloo may not resolve.
    knows_interface = "gloo" in dist.get_backend_config(group) or "GLOO_SOCKET_IFNAME" in os.environ
    names, sightings = zip(*_meet(group, key, (f"gossipgrad-{uuid.uuid4().hex}", own_sighting()), timeout))
    address = None if knows_interface else likely_address(sightings, group.rank())
    failure = ""
    try:
        gloo = torch_private.new_gloo(names[0], group.rank(), group.size(), address, _CONNECT_TIMEOUT)
    except (AttributeError, RuntimeError) as error:
        failure = f"gloo cannot connect the machines; set GLOO_SOCKET_IFNAME: {error}"
    failures: list[str] = _meet(group, f"{names[0]}-outcome", failure, timeout)
    torch_private.default_store().delete_key(f"{key}/{dist.get_rank()}")  # The store may outlive a restart.
    return max(failures) or HostGroup(gloo, timeout)


_connected: weakref.WeakKeyDictionary[dist.ProcessGroup, HostGroup | str] = weakref.WeakKeyDictionary()


def host_group_of(group: dist.ProcessGroup, timeout: datetime.timedelta) -> HostGroup | str:
    """Returns it, or on all ranks the reason why there is none. Every rank of the group must make the first call."""
    if group not in _connected:
        _connected[group] = _connect(group, timeout)
    return _connected[group]
