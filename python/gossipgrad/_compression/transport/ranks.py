# SPDX-License-Identifier: Apache-2.0
"""What the ranks of a process group tell each other. It travels apart from that group, whose timeout applies.

All ranks must make each call of Ranks, at the same place in their order of collectives.
"""

from __future__ import annotations

import datetime
import functools
import json
import time
from collections.abc import Callable, Mapping
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from ..._base.errors import Error
from .. import torch_private
from ..setting import Unavailable
from .host_group import HostGroup, host_group_of

_BUCKET_VALUES = 1 << 22
_HEAD_BYTES = 256  # A gathered text up to this length takes only one collective.
_LENGTH_BYTES = 8
_ANNOUNCE_SECONDS = 3
_POLL_SECONDS = 0.05


def is_known(group: dist.ProcessGroup) -> bool:
    is_counted = torch_private.collectives_so_far(group) is not None
    return is_counted and any(name in dist.get_backend_config(group) for name in ("gloo", "nccl"))


def announce() -> None:
    """Call before a collective of the program. After that, absent() is equal on all ranks that take part."""
    torch_private.default_store().add(f"gossipgrad/ddp/{dist.get_rank()}", 1)


def absent() -> list[int]:
    """The ranks that run without this package."""
    store = torch_private.default_store()
    keys = [f"gossipgrad/ddp/{rank}" for rank in range(dist.get_world_size())]
    return [] if store.check(keys) else [rank for rank, key in enumerate(keys) if not store.check([key])]


def are_all_present() -> bool:
    """Returns whether absent() is empty. All ranks that take part get the same answer, also before any collective."""
    deadline = time.monotonic() + _ANNOUNCE_SECONDS
    while (others := absent()) and time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
    verdict: bytes = torch_private.default_store().compare_set("gossipgrad/ddp/all", "", "no" if others else "yes")
    return verdict == b"yes"


class Ranks:
    """The members of a process group. Without a `host` group, the first collective makes one."""

    def __init__(self, group: dist.ProcessGroup, device: torch.device, host: HostGroup | None = None) -> None:
        self.group = group
        self.device = device
        self.rank = dist.get_rank(group)
        self.size = dist.get_world_size(group)
        self._host = host

    def host_group(self) -> HostGroup:
        """Raises Unavailable on all ranks, or on none."""
        host = self._host or host_group_of(self.group, self.timeout)
        if isinstance(host, str):
            raise Unavailable(host)
        return host

    @property
    def timeout(self) -> datetime.timedelta:
        """The timeout that the program has given the group."""
        return torch_private.timeout_of(self.group, self.device)

    @property
    def has_nccl(self) -> bool:
        return self.device.type == "cuda" and "nccl" in dist.get_backend_config(self.group)

    def rows(self, own: Tensor) -> Tensor:
        """Returns each rank's vector, on the host."""
        try:
            return self.host_group().gather(own.cpu())
        except Unavailable:  # Only NCCL connects the machines.
            table = torch.zeros(self.size, len(own), dtype=own.dtype, device=self.device)
            table[self.rank] = own
            dist.all_reduce(table, group=self.group)
            return table.cpu()

    def gather(self, value: Any) -> list[Any]:
        """As JSON: torch's own gather of objects would unpickle what other machines send."""
        text = json.dumps(value).encode()
        heads = self._texts(len(text).to_bytes(_LENGTH_BYTES, "little") + text[:_HEAD_BYTES].ljust(_HEAD_BYTES))
        longest = max(int.from_bytes(head[:_LENGTH_BYTES], "little") for head in heads)
        tails = self._texts(text.ljust(longest)[_HEAD_BYTES:]) if longest > _HEAD_BYTES else [b""] * self.size
        return [json.loads(head[_LENGTH_BYTES:] + tail) for head, tail in zip(heads, tails)]

    def _texts(self, own: bytes) -> list[bytes]:
        return [bytes(row) for row in self.rows(torch.frombuffer(bytearray(own), dtype=torch.uint8)).tolist()]

    def total(self, own: Tensor) -> Tensor:
        """Returns the sum of all ranks' vectors on the host, with the same bits on each."""
        return functools.reduce(torch.add, self.rows(own).unbind())

    def everywhere(self, action: Callable[[], Any]) -> list[Any]:
        """Gathers the results. If the action fails on any rank, all raise Unavailable."""
        try:
            outcome = action(), ""
        except (Unavailable, Error, OSError, torch.cuda.OutOfMemoryError) as error:
            outcome = None, str(error)
        results, failures = zip(*self.gather(outcome))
        for rank, failure in enumerate(failures):
            if failure:
                raise Unavailable(failure if all(failures) else f"{failure} (rank {rank})")
        return list(results)

    @torch.no_grad()
    def equalize(self, tensors: Mapping[str, Tensor], averages: bool) -> None:
        """Gives the tensors that all ranks name their mean, or else the first rank's values."""
        tensors = {f"{tensor.dtype} {name} {tensor.numel()}": tensor for name, tensor in tensors.items()}
        common = set(tensors).intersection(*self.gather(list(tensors)))
        buckets: list[list[Tensor]] = []
        room = 0
        for name in sorted(common):
            tensor = tensors[name].data
            if not buckets or tensor.numel() > room or tensor.dtype != buckets[-1][0].dtype:
                buckets.append([])
                room = _BUCKET_VALUES
            buckets[-1].append(tensor)
            room -= tensor.numel()
        for bucket in buckets:
            flat = torch.cat([tensor.flatten().to(self.device) for tensor in bucket])
            if averages:
                dist.all_reduce(flat.div_(self.size), group=self.group)
            else:
                dist.broadcast(flat, dist.get_global_rank(self.group, 0), self.group)
            for tensor, values in zip(bucket, torch.split(flat, [tensor.numel() for tensor in bucket])):
                tensor.copy_(values.view(tensor.shape))
