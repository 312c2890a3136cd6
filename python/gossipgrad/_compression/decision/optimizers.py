# SPDX-License-Identifier: Apache-2.0
"""Watches what the program does with its gradients, which limits the noise that they may have."""

from __future__ import annotations

import weakref
from typing import Any

import torch
from torch import Tensor
from torch.optim import Optimizer

from ..._base.wrapping import Original
from ..._coded.noise import is_corrected_adam
from ..models.ddp import is_zero
from ..setting import DDP_BITS

UNCORRECTED_BITS = 4  # These raise a norm by about 2%, which needs no correction.


_lbfgs = weakref.WeakSet[Optimizer]()


def note_lbfgs(original: Original, optimizer: Optimizer, /, *args: Any, **kwargs: Any) -> None:
    """Stands for LBFGS's constructor, since already its first gradient must be exact."""
    original(optimizer, *args, **kwargs)
    _lbfgs.add(optimizer)


def has_lbfgs() -> bool:
    return bool(_lbfgs)


def trained(optimizer: Optimizer) -> list[Tensor]:
    return [each for group in optimizer.param_groups for each in group["params"] if each.requires_grad]


def _min_bits(optimizer: Optimizer) -> int:
    if is_zero(optimizer):
        optimizer = getattr(optimizer, "optim", optimizer)
    if is_corrected_adam(optimizer):
        return 1
    if isinstance(optimizer, torch.optim.LBFGS):  # It divides by differences of gradients.
        return DDP_BITS
    return 2 if type(optimizer) is torch.optim.SGD else UNCORRECTED_BITS


class GradientUse:
    """What this rank has seen of the optimizers and of clipping."""

    def __init__(self) -> None:
        self.optimizers = weakref.WeakSet[Optimizer]()  # Those that have begun a step.
        self.clipped: set[int] = set()  # The ids of the parameters whose norm torch has computed.

    def stepped_ids(self) -> set[int]:
        return {id(each) for optimizer in self.optimizers for each in trained(optimizer)}

    def min_bits(self, parameters: list[Tensor]) -> int:
        """Returns the fewest bits whose noise can be corrected in a model with these parameters."""
        ids = set(map(id, parameters))
        bits = [_min_bits(each) for each in self.optimizers if not ids.isdisjoint(map(id, trained(each)))]
        # Otherwise the program may have master weights, or a norm of its own.
        is_understood = ids <= self.stepped_ids() and not ids.isdisjoint(self.clipped)
        return max([*bits, 1 if is_understood else UNCORRECTED_BITS])
