# SPDX-License-Identifier: Apache-2.0
"""Resumes from checkpoints that differ by machine, as release 0.3 wrote them under compression."""

from __future__ import annotations

import weakref

import torch
from torch import Tensor

from ..._base.dtensor import local
from ..._base.fingerprint import fingerprint, is_plain
from ..._optim.adam_correction import ADAMS
from ..transport.ranks import Ranks

_loaded = weakref.WeakKeyDictionary[
    torch.optim.Optimizer, None
]()  # The optimizers that have loaded a state, in that order.


def note_load(optimizer: torch.optim.Optimizer) -> None:
    if type(optimizer) in (torch.optim.SGD, *ADAMS):  # Another one may hold a different shard on each rank.
        _loaded[optimizer] = None


def has_loaded() -> bool:
    return bool(_loaded)


def equalize_loaded(copies: Ranks, parameters: list[Tensor]) -> None:
    """Averages the loaded states of these parameters if they differ. Every rank must call this before its next step."""
    states = {
        f"{index} {key}": local(value)
        for optimizer in _loaded
        for index, parameter in enumerate(parameters)
        for key, value in optimizer.state.get(parameter, {}).items()
        if isinstance(value, Tensor) and is_plain(local(value))
    }
    checksum = hash(tuple(fingerprint(states[name]) for name in sorted(states)))
    if len(set(copies.gather(checksum))) > 1:
        steps = {name: states.pop(name) for name in list(states) if name.endswith(" step")}
        copies.equalize(steps, averages=False)
        copies.equalize(states, averages=True)
