# SPDX-License-Identifier: Apache-2.0
"""Measures the link of a process group. Single collectives do not show where a step ends, so steps cannot be timed."""

from __future__ import annotations

import time

import torch
import torch.distributed as dist
from torch import Tensor

from ..transport.ranks import Ranks

FAST_GBITS = {"cpu": 1.5, "cuda": 40.0}  # From these rates on, the codec saves little. That of a GPU is an estimate.
_MAX_BYTES = {"cpu": 1 << 24, "cuda": 1 << 26}
_FIRST_BYTES = 1 << 18
_ENOUGH_SECONDS = 0.15
_TRIALS = 3


def _seconds(ranks: Ranks, probe: Tensor) -> float:
    """Returns the time of an all-reduce on the slowest rank."""
    probe[0].item()
    begin = time.monotonic()
    dist.all_reduce(probe, group=ranks.group)
    probe[0].item()
    return float(max(ranks.gather(time.monotonic() - begin)))


def measure_gbits(ranks: Ranks) -> float:
    """Returns the Gbit/s that a ring all-reduce achieves. Every rank must call this, and gets the same figure."""
    size = _FIRST_BYTES
    while True:
        probe = torch.zeros(size // 4, dtype=torch.float32, device=ranks.device)
        seconds = min(_seconds(ranks, probe) for _ in range(_TRIALS))
        if seconds >= _ENOUGH_SECONDS or size >= _MAX_BYTES[ranks.device.type]:
            sent_bytes = 2 * size * (ranks.size - 1) / ranks.size
            return 8 * sent_bytes / seconds / 1e9
        size *= 4
