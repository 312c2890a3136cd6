# SPDX-License-Identifier: Apache-2.0
"""Updates a weight that has no gradient as often as DDP does. python/README.md#missing-gradients has the reasons.

Under DDP, all workers update a weight if any of them has a gradient for it. Here the workers gossip in which steps
that was so, and a worker makes up for each such step with a gradient of zeros.
"""

from __future__ import annotations

from collections.abc import Iterable

import torch
from torch import Tensor

_STEPS = 32  # that are remembered; the worker has room for so many bits for each weight


class MissedUpdates:
    """Keeps a bit for each weight and step: bit `age * count + index`, where the present step has the age 0."""

    def __init__(self, weights: Iterable[Tensor]) -> None:
        self._indices = {id(weight): index for index, weight in enumerate(weights)}
        self._count = len(self._indices)
        self._all_ages = sum(1 << age * self._count for age in range(_STEPS))
        self._remembered = (1 << _STEPS * self._count) - 1
        self._due = 0  # Some worker had a gradient.
        self._done = self._remembered  # This worker has made that update, or has got a model that had it.
        self._lent: list[Tensor] = []

    def notes(self) -> str:
        """Returns what is to travel in the next step."""
        return self._older(self._due).to_bytes(_STEPS * self._count // 8, "little").hex()

    def begin_step(self) -> None:
        self._due = self._older(self._due)
        self._done = self._older(self._done)

    def hear(self, notes: str) -> None:
        self._due |= int.from_bytes(bytes.fromhex(notes), "little")

    def before_update(self, optimizer: torch.optim.Optimizer) -> None:
        missed = self._due & ~self._done
        with_gradient = 0
        for weight in (weight for group in optimizer.param_groups for weight in group["params"]):
            if (index := self._indices.get(id(weight))) is None:
                continue
            if weight.grad is not None:
                with_gradient |= 1 << index
            elif weight.requires_grad and (own := missed & self._all_ages << index):
                self._done |= 1 << own.bit_length() - 1
                weight.grad = torch.zeros_like(weight)
                self._lent.append(weight)
        self._due |= with_gradient
        self._done |= with_gradient

    def after_update(self) -> None:
        while self._lent:
            self._lent.pop().grad = None

    def _older(self, bits: int) -> int:
        return bits << self._count & self._remembered
