# SPDX-License-Identifier: Apache-2.0
"""Lets the ranks of a Trainer agree. They use a gloo group of their own, so that no host waits for its GPU."""

from __future__ import annotations

import datetime
import sys
import weakref
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist

from ..._compression.transport.host_group import HostGroup
from ..._compression.transport.ranks import Ranks

_groups = weakref.WeakKeyDictionary[Any, Any]()  # By default process group.


class Peers:
    """Every rank must make it, and must call its collectives in the same order. Trainer's ddp_timeout applies."""

    def __init__(self, args: Any) -> None:
        self.rank = 0
        self.size = 1
        self._ranks: Ranks | None = None
        if args.world_size > 1 and dist.is_initialized():
            timeout = datetime.timedelta(seconds=args.ddp_timeout)
            if dist.group.WORLD not in _groups:
                _groups[dist.group.WORLD] = dist.new_group(backend="gloo", timeout=timeout)
            group = _groups[dist.group.WORLD]
            self._ranks = Ranks(group, torch.device("cpu"), HostGroup(group, timeout))
            self.rank = self._ranks.rank
            self.size = self._ranks.size

    def gather(self, value: Any) -> list[Any]:
        """Returns the value of each rank, which JSON must hold."""
        return self._ranks.gather(value) if self._ranks else [value]

    def barrier(self) -> None:
        self.start_vote(False)()

    def start_vote(self, *flags: bool) -> Callable[[], list[bool]]:
        """Returns at once. The result waits for all ranks, and returns for each flag whether any rank has set it."""
        if not self._ranks:
            return lambda: list(flags)
        sent = torch.tensor([flags] * self.size, dtype=torch.uint8, device="cpu")
        received = torch.empty_like(sent)
        # This takes one hop, where gloo's all-reduce goes round a ring.
        work: Any = dist.all_to_all_single(received, sent, group=self._ranks.group, async_op=True)

        def result() -> list[bool]:
            work.wait()
            return [any(column) for column in zip(*received.tolist())]

        return result

    def say(self, text: str) -> None:
        """Prints a line on rank 0. This is no collective."""
        if self.rank == 0:
            print(f"gossipgrad: {text}", file=sys.stderr, flush=True)
