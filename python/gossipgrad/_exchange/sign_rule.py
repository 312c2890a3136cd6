# SPDX-License-Identifier: Apache-2.0
"""The arithmetic of sign-mean, as in worker/exchange/signs/rule.cc. docs/algorithms/sign-mean.md has the reasons.

The last dimension of a tensor is a block of BLOCK values, or 1 for a number of each block. Signs are int8: -1, 0 or 1.
Nothing waits for a device.
"""

from __future__ import annotations

from typing import NamedTuple

import torch
from torch import Tensor

BLOCK = 256
_GAIN = 1.5
_PEAKED = 3.0  # mean square over squared mean magnitude; that of a normal distribution is 1.57
_JUMP, _LEVEL_GROWTH = 3.0, 1.25
_SWING, _OLD_SWING, _RECOVERY, _MIN_GAIN = -0.35, -0.27, 0.02, 1 / 32
_NEARLY_ZERO = 3  # levels
_TINY = torch.finfo(torch.float32).tiny


def _norm(values: Tensor, order: float) -> Tensor:
    norm: Tensor = torch.linalg.vector_norm(values, order, -1, keepdim=True)
    return norm


def _along(values: Tensor, signs: Tensor) -> Tensor:
    return (values * signs).sum(-1, keepdim=True)


class Magnitudes(NamedTuple):
    total: Tensor
    typical: Tensor  # their mean, weighted by themselves, so that zeros do not count


def magnitudes(values: Tensor) -> Magnitudes:
    total = _norm(values, 1)
    return Magnitudes(total, _norm(values, 2).square_().div_(total.clamp(min=_TINY)))


def quantize(values: Tensor, sizes: Magnitudes, wide: Tensor | bool) -> tuple[Tensor, Tensor]:
    """Returns signs and scales. Only a block that is `wide`, peaked or has a zero gets zeros."""
    total, typical = sizes
    is_wide = (values == 0).any(-1, keepdim=True) | wide | (typical > _PEAKED / BLOCK * total)
    least = typical * is_wide / 2
    signs = (values > least).view(torch.int8).sub_((values < -least).view(torch.int8))
    mean = _along(values, signs).div_(signs.abs().sum(-1, keepdim=True).clamp_(min=1))
    return signs, torch.where(is_wide, mean, torch.minimum(_GAIN * mean, typical)).add_(typical, alpha=0)


def guard(lead: Tensor, total: Tensor, last_signs: Tensor, old_negative: Tensor, gain: Tensor) -> None:
    """Lowers the `gain` of a block whose lead swings against earlier messages, and slowly raises that of the others."""
    along_old = _along(lead, 1 - 2 * old_negative) * old_negative.amax(-1, keepdim=True)
    norm = total.clamp(min=_TINY)
    margin = torch.minimum(_along(lead, last_signs) / norm - _SWING, along_old / norm - _OLD_SWING)
    gain.mul_(margin.clamp_(max=_RECOVERY).add_(1)).clamp_(_MIN_GAIN, 1)


def has_jumped(typical: Tensor, level: Tensor) -> Tensor:
    """Whether a block's lead is far above its usual `level`, which this updates."""
    jumped = typical > _JUMP * level
    level.copy_(torch.where(level == 0, typical, torch.minimum(typical, _LEVEL_GROWTH * level)))
    return jumped


def is_pruned(is_zero: Tensor, anchor: Tensor, level: Tensor) -> Tensor:
    """Values that the script has set to zero, and whose anchor has followed. They stay, unlike those that never moved."""
    return (anchor.abs() <= _NEARLY_ZERO * level) & (anchor != 0) & is_zero
