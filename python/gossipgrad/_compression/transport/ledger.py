# SPDX-License-Identifier: Apache-2.0
"""Compares what a program has sent with what torch would have sent, for one line at its end."""

from __future__ import annotations

import atexit
import collections
import enum
import os
import sys

import torch.distributed as dist

from .network import Network
from .pipeline import Traffic

_LARGE_SHARE = 0.1  # Of all that was sent.


class Part(enum.Enum):
    """A kind of traffic that is not compressed."""

    GRADIENTS = "gradients that torch averaged"
    WEIGHTS = "weights that torch gathered or broadcast"
    BUFFERS = "buffers that DDP broadcast"
    EXACT_GRADIENTS = "gradients of vectors, and of small or masked tensors"
    FIRST_COPY = "weights for the first copy"
    EXACT_WEIGHTS = "weights that are small, pruned or edited"


def _size(count: float) -> str:
    for unit in "kB", "MB", "GB", "TB":
        count /= 1000
        if count < 1000 or unit == "TB":
            break
    return f"{count:.0f} {unit}" if count >= 10 else f"{count:.1f} {unit}"


class Ledger:
    """Counts a machine's bytes as an ideal ring of many machines would send them.

    That is the whole tensor for an all-gather, a reduce-scatter or a broadcast, and twice that for an all-reduce.
    """

    def __init__(self, subject: str) -> None:
        self.omits_a_model = False
        self._subject = subject
        self._replaced = 0.0
        self._by_torch = 0.0
        self._parts = collections.defaultdict[Part, float](float)
        self._traffic: list[tuple[Traffic, int]] = []  # Each with the ranks of a machine.
        self._ring_share = 1.0

    def add_network(self, network: Network) -> None:
        """Counts what it sends. From here on, the first rank will print the line."""
        if not self._traffic and dist.get_rank() == 0:
            atexit.register(self._report, os.getpid())
        self._traffic.append((network.traffic, len(network.layout.replicas[0])))
        self._ring_share = 1 - 1 / network.machine_count

    def note_replaced(self, size: float) -> None:
        """Notes a collective that torch did not have to run."""
        self._replaced += size

    def note_torch(self, part: Part, size: float) -> None:
        self._by_torch += size
        self._parts[part] += size

    def note_exact(self, part: Part, size: float) -> None:
        """Notes values that a network carries without coding."""
        self._parts[part] += size

    def _report(self, process: int) -> None:
        if process != os.getpid() or not self._replaced:
            return
        sent = self._ring_share * self._by_torch + sum(each.total_size * ranks for each, ranks in self._traffic)
        torchs = self._ring_share * (self._by_torch + self._replaced)
        scope = " of the models that were served" if self.omits_a_model else ""
        text = f"this machine sent about {_size(sent)} {self._subject}{scope}"
        text += f", where torch would have sent at least {_size(torchs)}"
        sizes = sorted(((self._ring_share * size, part.value) for part, size in self._parts.items()), reverse=True)
        if large := [f"{_size(size)} of {name}" for size, name in sizes if size >= _LARGE_SHARE * sent]:
            text += f". Not compressed: {'; '.join(large)}"
        print(f"gossipgrad: {text}", file=sys.stderr, flush=True)
