# SPDX-License-Identifier: Apache-2.0
"""Corrects a job's clipping and Adam for the noise of a coded encoding.

The worker measures that noise in each step, so there is no state that a joining worker would lack.
"""

from __future__ import annotations

import struct
import weakref
from collections.abc import Iterable
from typing import Any

import torch
from torch import Tensor

from .._coded import clipping
from .._coded.noise import Noise


class StepNoise:
    """Touches torch only once a step has had noise."""

    def __init__(self, weights: Iterable[Tensor]) -> None:
        self._weights = list(weights)
        self._noise = Noise()
        self._unhooked = weakref.WeakSet[Any]()
        self._corrects_clipping = False

    def add_optimizer(self, optimizer: torch.optim.Optimizer) -> None:
        self._unhooked.add(optimizer)

    def record(self, squares: bytearray) -> None:
        """Takes two doubles for each weight: the squared norms of its mean gradient, and of the noise in that."""
        for weight, (mean, noise) in zip(self._weights, struct.iter_unpack("dd", squares)):
            self._noise.record(id(weight), mean, noise)
        if not self._corrects_clipping:
            self._corrects_clipping = True
            clipping.correct_by(self._norm_growth)
        compiler: Any = torch.compiler
        while self._unhooked:
            # Before the script's own hooks, which may clear the gradients.
            hook = self._unhooked.pop().register_step_post_hook(compiler.disable(self._after_step))
            hook.hooks_dict_ref().move_to_end(hook.id, last=False)

    def forget(self) -> None:
        self._noise = Noise()

    def _norm_growth(self, gradients: list[Tensor]) -> float:
        wanted = set(map(id, gradients))
        return self._noise.growth(each for each in self._weights if id(each.grad) in wanted)

    def _after_step(self, optimizer: Any, *_: object) -> None:
        self._noise.correct_adam(optimizer, self._weights)
