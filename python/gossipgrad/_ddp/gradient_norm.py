# SPDX-License-Identifier: Apache-2.0
"""Estimates the norm of DDP's mean gradient from a few numbers of each replica.

A replica's gradient is up to √p times as long. Clipped by its own norm, it would make smaller steps than DDP's, and a
program that skips steps by that norm would skip them on only some ranks.
"""

from __future__ import annotations

import collections
import math

import torch
from torch import Tensor

from .model_set import ModelSet
from .models import Wrapped
from .vote import Tally
from .weights import values_of

_COLUMNS = 29  # of the sketch, for an error of about 13 %. A prime, so that they do not line up with a tensor's
_SHIFTS = 4093  # of the signs, so that errors differ from step to step
_SPIKE, _SPIKE_PASSES = 4, 32  # times the largest norm of so many backward passes


class GradientNorm:
    """Attributes:
    is_asked: the program has called clip_grad_norm_() or get_total_norm() on this rank.
    is_sketched: on any rank, as of the last vote.
    """

    def __init__(self, models: ModelSet) -> None:
        self._models = models
        self.is_asked = self.is_sketched = False
        self._signs = torch.zeros(0, device="cpu")
        self._recent = collections.deque[float](maxlen=_SPIKE_PASSES)

    def is_outlier(self, largest: float) -> bool:
        if largest == math.inf:
            return True
        spikes = len(self._recent) > 1 and largest > _SPIKE * max(self._recent)
        self._recent.append(largest)
        return spikes

    def describe(self, reduced: list[Wrapped], number: int) -> tuple[float, list[float]]:
        """The norm and the sketch of those models' gradients, for the vote of that number."""
        found = [each.grad for model in self._models if model in reduced for each in model.parameters]
        if not (gradients := values_of([each for each in found if each is not None])):
            return 0, [0.0] * _COLUMNS * self.is_sketched
        norm = float(torch.linalg.vector_norm(torch.stack(torch._foreach_norm(gradients, 2, torch.float32))))
        return math.inf if math.isnan(norm) else norm, self._sketch(gradients, number) if self.is_sketched else []

    def _sketch(self, gradients: list[Tensor], number: int) -> list[float]:
        """A random projection that keeps norms on average."""
        flats = [gradient.reshape(-1) for gradient in gradients]
        tails = [flat[len(flat) // _COLUMNS * _COLUMNS :].float() for flat in flats]
        flats.append(torch.cat([*tails, tails[0].new_zeros(_COLUMNS)]))
        count, device = max(map(len, flats)) // _COLUMNS + _SHIFTS, flats[0].device
        if len(self._signs) < count or self._signs.device != device:
            bits = torch.randint(2, (count,), generator=torch.Generator().manual_seed(0), device="cpu")
            self._signs = (2 * bits - 1).to(device, torch.float32)
        sums = []
        for index, flat in enumerate(flats):
            rows, shift = len(flat) // _COLUMNS, (number * len(flats) + index) % _SHIFTS
            signs = self._signs[shift : shift + rows].to(flat.dtype)
            sums.append((signs @ flat[: rows * _COLUMNS].view(rows, _COLUMNS)).float())
        return torch.stack(sums).sum(0).tolist()

    def estimate(self, reduced: list[Wrapped], tally: Tally) -> None:
        if not tally.sketches.numel():
            return
        replicas = self._models.replicas
        holders = torch.tensor(replicas, device="cpu")[:, : self._models.shards]
        squares, sketches = tally.norms[holders].double().square().sum(1), tally.sketches[holders].double()
        kept = (sketches.mean(0).square().sum() / sketches.square().mean(0).sum()).nan_to_num(1)
        own = next(index for index, replica in enumerate(replicas) if self._models.ranks.rank in replica)
        for model in reduced:
            model.norms = float(squares[own].sqrt()), float((kept * squares.mean()).sqrt())

    def as_under_ddp(self, norm: Tensor, gradient: Tensor) -> Tensor:
        """Converts the norm of some gradients, of which that is one."""
        for model in self._models:
            if any(each.grad is gradient for each in model.parameters):
                self.is_asked = True
                if model.norms:
                    own, mean = model.norms
                    return norm * (mean / own) if own else norm + mean
        return norm
