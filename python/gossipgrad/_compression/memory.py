# SPDX-License-Identifier: Apache-2.0
"""Keeps one account of each device's memory: its capacity, less the program's peak and all that compression takes."""

from __future__ import annotations

import contextlib
import functools
import math
import sys
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch

from . import torch_private

# These are factors on the program's peak. A later batch may be larger.
_MIN_MARGIN = 1.02
_MAX_MARGIN = 1.1


class Account:
    """The account of a GPU. NCCL allocates outside torch, so each communicator lowers the capacity."""

    def __init__(self, device: torch.device) -> None:
        self.expected_bytes = 0.0  # The program has yet to allocate these, as for its optimizer's first step.
        self.communicator_bytes = 0
        self.grants = weakref.WeakSet[Grant]()
        self._device = device
        self._max_granted = 0.0
        # These peaks are the program's own. It may reset those of torch.
        self._peak_used = 0.0
        self._peak_held = 0.0  # With the gaps in the allocator's segments, which it cannot return.
        if device.type == "cuda":
            torch_private.on_out_of_memory(self._explain)
            torch_private.before_peak_reset(self.note_peak)

    def _granted(self) -> float:
        return sum(grant.size for grant in self.grants)

    def note_peak(self) -> None:
        self._max_granted = max(self._max_granted, self._granted())
        figures = torch.cuda.memory_stats(self._device)
        used = max(figures["allocated_bytes.all.peak"], figures["active_bytes.all.peak"])
        self._peak_used = max(self._peak_used, used - self._max_granted)
        held = min(figures["reserved_bytes.all.peak"], used + figures["inactive_split_bytes.all.peak"])
        self._peak_held = max(self._peak_held, held - self._max_granted)

    @contextlib.contextmanager
    def measuring_communicators(self) -> Iterator[None]:
        before = self._capacity()
        yield
        self.communicator_bytes += max(round(before - self._capacity()), 0)

    def _capacity(self) -> float:
        cuda: Any = torch.cuda
        free, total = cuda.mem_get_info(self._device)
        allowed = total
        with contextlib.suppress(AttributeError, RuntimeError):  # Torch tells the limit from 2.6 on.
            allowed *= cuda.get_per_process_memory_fraction(self._device) or 1
        return float(min(free + cuda.memory_reserved(self._device), allowed))

    def _unused(self, margin: float) -> float:
        self.note_peak()
        return self._capacity() - max(self._peak_held, margin * self._peak_used) - self.expected_bytes

    def spare_bytes(self) -> float:
        """Returns the room for what compression can do without. It may be negative."""
        return self._unused(_MAX_MARGIN) - self._granted()

    def essential_room(self) -> float:
        """Returns the room for communicators and scratch, to which all other grants give way. It may be negative."""
        return self._unused(_MIN_MARGIN) - sum(grant.size for grant in self.grants if grant.is_essential)

    def _explain(self, device_index: int, *_: int) -> None:
        uses = [(grant.size, grant.purpose) for grant in self.grants]
        uses.append((self.communicator_bytes, "communicators (none with GOSSIPGRAD_DDP=off)"))
        taken = [f"{size / 1e9:.2g} GB for {purpose}" for size, purpose in sorted(uses, reverse=True) if size]
        if taken and device_index == self._device.index:
            print(f"gossipgrad: {self._device} is full; compression takes {', '.join(taken)}", file=sys.stderr)
            self._peak_used = max(self._peak_used, self._capacity() - self._granted())
            for grant in self.grants:
                grant.size *= grant.is_essential


class _HostAccount(Account):
    """The host's peak is not known, so half of its available memory counts as spare."""

    def note_peak(self) -> None:
        pass

    def essential_room(self) -> float:
        return math.inf

    def spare_bytes(self) -> float:
        spare = 1024 * _figure("/proc/meminfo", "MemAvailable:")
        for directory, limit, used in (("", "memory.max", "anon"), ("memory", "memory.limit_in_bytes", "total_rss")):
            with contextlib.suppress(OSError, ValueError):  # This version of cgroups sets no limit.
                group = Path("/sys/fs/cgroup", directory)
                spare = min(spare, int((group / limit).read_text()) - _figure(group / "memory.stat", used))
        return spare / 2


def _figure(path: Path | str, name: str) -> int:
    words = Path(path).read_text().split()
    return int(words[words.index(name) + 1])


@functools.cache
def account_of(device: torch.device) -> Account:
    return Account(device) if device.type == "cuda" else _HostAccount(device)


class Grant:
    """The bytes that one part of compression may use. They return to the account when the grant is dropped."""

    def __init__(self, device: torch.device, purpose: str, is_essential: bool = False) -> None:
        self.size = 0.0
        self.purpose = purpose
        self.is_essential = is_essential
        self._account = account_of(device)
        self._account.grants.add(self)

    def room(self) -> float:
        """Returns the largest size that fits."""
        return self.size + (self._account.essential_room() if self.is_essential else self._account.spare_bytes())

    def take(self, size: float) -> None:
        self._account.note_peak()
        self.size = size

    def request(self, size: float) -> bool:
        """Takes that size if it fits, and otherwise none. Returns whether it has any."""
        self.take(size if size <= self.room() else 0)
        return self.size > 0
