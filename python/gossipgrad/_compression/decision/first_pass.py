# SPDX-License-Identifier: Apache-2.0
"""Spares a program on a slow link the whole steps that would otherwise time that link."""

from __future__ import annotations

import contextlib
import time

import torch
import torch.distributed as dist

from ..memory import account_of
from ..models.model import Model
from ..setting import Unavailable, mode, route
from ..timing import Step, StepTimer
from ..transport.ranks import are_all_present
from .optimizers import has_lbfgs

_CLEAR_SECONDS = 2.0  # Torch's collectives must take longer than this in a step,
_CLEAR_STEPS = 4  # and than so many steps' computing.
_FIRST_BYTES = 1 << 15
_MAX_BYTES = 1 << 24
_GROWTH = 8
_ENOUGH_SECONDS = 0.3
_MIN_DELAY_SECONDS = 0.1  # A busy CPU could explain less.


class FirstPass:
    """Times the forward passes of the first step, and probes the link when its backward pass begins."""

    def __init__(self, timer: StepTimer) -> None:
        self._timer = timer
        self._forward_times: list[float] = []  # When the first and the latest began.

    def note_forward(self, device: torch.device) -> None:
        if not self._forward_times:
            self._timer.restart(device)
        self._forward_times[1:] = [time.monotonic()]

    def _computing_seconds(self, device: torch.device) -> float:
        """Returns a forecast for the whole step. A backward pass takes twice as long as its forward pass."""
        torch.zeros(1, device=device).item()  # The device has then run the forward pass.
        now = time.monotonic()
        seconds = [max(now - begin - self._timer.waited_seconds(begin), 1e-6) for begin in self._forward_times or [now]]
        return seconds[0] + 2 * seconds[-1]

    def probe(self, model: Model) -> Step | None:
        """Returns a forecast of torch's step if compression is to begin at once. Every rank must call this."""
        device = model.ranks.device
        seconds = self._computing_seconds(device)
        if not are_all_present():
            return None
        is_free = mode() == "auto" and not has_lbfgs() and account_of(device).essential_room() > 2 * _MAX_BYTES
        times, are_free, routes, loads = zip(*model.ranks.gather((seconds, is_free, route(), model.torch_load())))
        computing = min(times)  # The other ranks may have waited for this one.
        if "tls" in routes:
            return Step(model.created, computing, 0)
        with contextlib.suppress(Unavailable):  # The end of the pass reports it.
            if all(are_free):
                model.locate(is_forced=False)
                if waiting := _clearly_slow_seconds(model, computing, *max(loads)):
                    return Step(model.created, computing + waiting, waiting)
        return None


def _seconds(model: Model, size: int) -> float:
    """Returns the time of an all-reduce on the rank that has come last. A short one is tried twice.

    It measures torch, and so takes the group on which torch is about to reduce, on the same thread.
    """
    probe = torch.zeros(size // 4, dtype=torch.float32, device=model.ranks.device)
    found: list[float] = []
    while len(found) < 2 and sum(found) < _ENOUGH_SECONDS:
        probe[0].item()
        begin = time.monotonic()
        dist.all_reduce(probe, group=model.peers.group)
        probe[0].item()
        found.append(min(model.ranks.gather(time.monotonic() - begin)))
    return min(found)


def _clearly_slow_seconds(model: Model, computing_seconds: float, total: float, turns: float) -> float:
    """Returns how long so many all-reduces of `total` bytes would take, if that is far too long, and otherwise 0."""
    clear = max(_CLEAR_SECONDS, _CLEAR_STEPS * computing_seconds)
    if model.ranks.has_nccl:
        _seconds(model, 4 * model.peers.size)  # NCCL connects at a group's first call.
    delay = _seconds(model, 4 * model.peers.size)
    delays = delay * turns if delay >= _MIN_DELAY_SECONDS else 0
    size = _FIRST_BYTES
    while delays < clear:
        seconds = _seconds(model, size)
        if delays + seconds * total / size < clear:
            return 0
        if seconds - delay >= _ENOUGH_SECONDS or size >= min(total, _MAX_BYTES):
            forecast = max(delays, (seconds - delay) * total / size)
            return forecast if forecast >= clear else 0
        size *= _GROWTH
    return delays
