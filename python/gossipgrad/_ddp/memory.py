# SPDX-License-Identifier: Apache-2.0
"""Decides whether a device has room for the codec's feedback."""

from __future__ import annotations

import contextlib
import sys
from pathlib import Path
from typing import Any

import torch

_PEAK_MARGIN = 1.1  # A later batch may need more than any so far.


def spare_bytes(device: torch.device) -> float:
    """Returns the memory that the program is not expected to need. It may be negative."""
    if device.type == "cuda":
        cuda: Any = torch.cuda
        usable = cuda.mem_get_info(device)[0] + cuda.memory_reserved(device)
        return float(usable - _PEAK_MARGIN * cuda.max_memory_allocated(device))
    spare = 1024 * _figure("/proc/meminfo", "MemAvailable:")
    for directory, limit, used in (("", "memory.max", "anon"), ("memory", "memory.limit_in_bytes", "total_rss")):
        with contextlib.suppress(OSError, ValueError):  # This version of cgroups sets no limit.
            group = Path("/sys/fs/cgroup", directory)
            spare = min(spare, int((group / limit).read_text()) - _figure(group / "memory.stat", used))
    return spare / 2  # The host's peak is not known.


def _figure(path: Path | str, name: str) -> int:
    words = Path(path).read_text().split()
    return int(words[words.index(name) + 1])


class FeedbackBudget:
    """Grants the feedback its memory, and takes it back once the program comes near the device's limit."""

    def __init__(self, device: torch.device) -> None:
        self.granted_bytes = 0.0
        self._device = device
        if device.type == "cuda":
            torch._C._cuda_attach_out_of_memory_observer(self._explain)  # type: ignore[attr-defined]

    def request(self, size: float) -> None:
        fits = size - self.granted_bytes <= spare_bytes(self._device)
        self.granted_bytes = size if fits else 0

    def _explain(self, *_: int) -> None:
        if self.granted_bytes:
            taken = f"{self.granted_bytes / 1e9:.2g} GB"
            print(
                f"gossipgrad: {self._device} is full; feedback takes {taken}, and none with GOSSIPGRAD_BITS=8",
                file=sys.stderr,
            )
            self.granted_bytes = 0
