# SPDX-License-Identifier: Apache-2.0
"""Moves coded messages through the workers, and so over their TLS or RDMA."""

from __future__ import annotations

import mmap
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from .._launch.programs import PROGRAM_SECONDS
from .ranks import Ranks
from .setting import Unavailable
from .transport import all_gather
from .worker_link import WorkerLink


class Relay:
    """Has the methods of GroupTransport. The first rank of a machine talks to the worker for all.

    If a worker fails, `exchange` returns zeros and sets `failure`, possibly on some ranks only. So the ranks must
    compare their failures before they use a result.
    """

    def __init__(self, ranks: Ranks, replicas: list[list[int]], host_group: Any, link: WorkerLink | None) -> None:
        """Every rank must call this, with a gloo group of its machine. All raise Unavailable, or none."""
        self.failure = ""
        self._group = host_group
        self._link = link
        self._memory = torch.empty(0, dtype=torch.uint8, device="cpu")
        worker_ranks = ranks.everywhere(lambda: link and self._open(link, mmap.PAGESIZE))
        self._worker_ranks = [worker_ranks[replica[0]] for replica in replicas]
        self._timeout_seconds: float = PROGRAM_SECONDS
        ranks.everywhere(lambda: link and len(self._send(link, self._memory.new_zeros(1, len(replicas), 4))))
        self._timeout_seconds = ranks.timeout.total_seconds()

    def _open(self, link: WorkerLink, size: int) -> int:
        """Maps so many bytes of the worker's memory, and returns the worker's rank."""
        opened = link.request({"op": "map", "bytes": size})
        if opened.descriptor is None:
            raise Unavailable("the shared memory did not arrive from gg-worker: there may be too many open files")
        with open(opened.descriptor, "r+b") as file:
            self._memory = torch.frombuffer(mmap.mmap(file.fileno(), 0), dtype=torch.uint8)
        return int(opened.keys["rank"])

    def _send(self, link: WorkerLink, messages: Tensor) -> Tensor:
        """The messages and the result have the shape (ranks of this machine, machines, bytes)."""
        processes, machines, size = messages.shape
        if len(self._memory) < 2 * messages.numel():
            self._open(link, 2 * messages.numel())
        sent, received = self._memory[: 2 * messages.numel()].view(2, machines, processes, size)
        for machine, worker in enumerate(self._worker_ranks):
            sent[worker] = messages[:, machine]
        link.request({"op": "relay", "bytes": processes * size, "deadline": self._timeout_seconds})
        return torch.stack([received[worker] for worker in self._worker_ranks], 1)

    def exchange(self, messages: Tensor) -> Tensor:
        own = messages.cpu().contiguous()
        if self._group is None:
            return self._exchange_all(own[None])[0].to(messages.device)
        first = dist.get_global_rank(self._group, 0)
        gathered = own.new_empty((self._group.size(), *own.shape))
        dist.gather(own, list(gathered) if self._link else None, first, self._group)
        received = torch.empty_like(own)
        dist.scatter(received, list(self._exchange_all(gathered)) if self._link else None, first, self._group)
        return received.to(messages.device)

    def _exchange_all(self, messages: Tensor) -> Tensor:
        """Tries after a failure too, since the other workers wait for this one's messages."""
        assert self._link
        try:
            return self._send(self._link, messages)
        except (Unavailable, OSError) as error:
            self.failure = self.failure or str(error)
            return torch.zeros_like(messages)

    def share(self, messages: Tensor) -> Tensor:
        return all_gather(messages.cpu(), self._group).to(messages.device)
