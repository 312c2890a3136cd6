# SPDX-License-Identifier: Apache-2.0
"""Spares a program on a slow link what DDP's start would send: the first weights, and whole steps to time the link."""

from __future__ import annotations

import time
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from ..memory import account_of
from ..models.fsdp.changes import digest
from ..models.model import Wrapped
from ..transport.ranks import Ranks, absent, is_known

_CLEAR_SECONDS = 2.0  # An all-reduce must take longer than this,
_CLEAR_STEPS = 4  # and than so many steps' computing.
_FIRST_BYTES = 1 << 15
_MAX_BYTES = 1 << 24
_GROWTH = 8
_ENOUGH_SECONDS = 0.3
_MIN_DELAY_SECONDS = 0.1  # A busy CPU could explain less.
_GLOO_THREADS = 2  # So many buckets travel at once.
_MIN_COMPARED_BYTES = 1 << 16


def broadcast_differing(original: Any, group: Any, tensors: list[Tensor], *args: Any, **kwargs: Any) -> None:
    """Stands for the broadcast in DDP's constructor, and skips the tensors that have the same bits on all ranks."""
    if tensors and is_known(group) and 1 < group.size() == dist.get_world_size() and not absent():
        # DDP has checked that the ranks have the same shapes.
        large = [each for each in tensors if type(each) is Tensor and not each.is_sparse]
        large = [each for each in large if each.nbytes >= _MIN_COMPARED_BYTES and each.device == tensors[0].device]
        if large:
            digests = Ranks(group, large[0].device).rows(torch.stack([digest(each) for each in large]))
            equal = {id(each) for each, is_equal in zip(large, (digests == digests[0]).all(0).tolist()) if is_equal}
            tensors = [each for each in tensors if id(each) not in equal]
    original(group, tensors, *args, **kwargs)


def _seconds(ranks: Ranks, size: int) -> float:
    """Returns the time of an all-reduce on the rank that has come last. A short one is tried twice."""
    probe = torch.zeros(size // 4, dtype=torch.float32, device=ranks.device)
    found: list[float] = []
    while len(found) < 2 and sum(found) < _ENOUGH_SECONDS:
        probe[0].item()
        begin = time.monotonic()
        dist.all_reduce(probe, group=ranks.group)
        probe[0].item()
        found.append(min(ranks.gather(time.monotonic() - begin)))
    return min(found)


def has_room(device: torch.device) -> bool:
    return account_of(device).essential_room() > 2 * _MAX_BYTES


def clearly_slow_seconds(model: Wrapped, computing_seconds: float) -> float:
    """Returns how long DDP's all-reduce would take, if a probe shows that to be far too long, and otherwise 0.

    Every rank must call this with the same time of a step's computing, and gets the same result.
    """
    clear = max(_CLEAR_SECONDS, _CLEAR_STEPS * computing_seconds)
    total = sum(each.nbytes for each in model.parameters)
    delay = _seconds(model.ranks, 4 * model.ranks.size)
    delays = delay * max(model.bucket_count / _GLOO_THREADS, 1) if delay >= _MIN_DELAY_SECONDS else 0
    size = _FIRST_BYTES
    while delays < clear:
        seconds = _seconds(model.ranks, size)
        if delays + seconds * total / size < clear:
            return 0
        if seconds - delay >= _ENOUGH_SECONDS or size >= min(total, _MAX_BYTES):
            forecast = max(delays, (seconds - delay) * total / size)
            return forecast if forecast >= clear else 0
        size *= _GROWTH
    return delays
