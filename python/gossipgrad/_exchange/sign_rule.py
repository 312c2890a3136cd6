# SPDX-License-Identifier: Apache-2.0
"""The arithmetic of sign-mean, as in worker/exchange/signs/rule.cc. worker/exchange/signs/README.md has the reasons.

The last dimension of a tensor is a block of BLOCK values, or 1 for a number of each block. Signs are int8: -1, 0 or 1.
Nothing waits for a device.
"""

from __future__ import annotations

from typing import NamedTuple

import torch
from torch import Tensor

BLOCK = 256
SEND_BOOST, ANSWER_BOOST = 1.25, 1.5
_PEAKED = 6.0  # mean square over squared mean magnitude; that of a normal distribution is 1.57
_JUMP, _LEVEL_GROWTH = 3.0, 1.25
_CHANCE, _MAX_CHANCE = 2.5, 0.55  # standard deviations of a correlation; its value
_SWING, _OLD_SWING, _RECOVERY, _MIN_GAIN = -0.17, -0.08, 0.02, 1 / 32
_PEAK_SWING = -0.65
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


def quantize(
    values: Tensor, sizes: Magnitudes, wide: Tensor | bool, boost: float, min_scale: Tensor | None = None
) -> tuple[Tensor, Tensor]:
    """Returns signs and scales. A block that is `wide`, peaked or has a zero gets zeros, and any other the `boost`."""
    total, typical = sizes
    is_wide = (values == 0).any(-1, keepdim=True) | wide | (typical > _PEAKED / BLOCK * total)
    least = (typical if min_scale is None else typical.clamp(min=min_scale)) * is_wide / 2
    signs = (values > least).view(torch.int8).sub_((values < -least).view(torch.int8))
    mean = _along(values, signs).div_(signs.abs().sum(-1, keepdim=True).clamp_(min=1))
    scale = torch.where(is_wide, mean, torch.minimum(boost * mean, typical))
    if min_scale is not None:
        scale.clamp_(min=min_scale)
    return signs, scale.add_(typical, alpha=0)  # NaN if a value is not finite, so that the worker sees it


def guard(lead: Tensor, sizes: Magnitudes, last_signs: Tensor, old_negative: Tensor, gain: Tensor) -> None:
    """Lowers the `gain` of a block whose lead swings against earlier messages, and slowly raises that of the others."""
    old_signs = old_negative.amax(-1, keepdim=True).sub(old_negative, alpha=2)  # all 0 before the first message
    norm = sizes.total.clamp(min=_TINY)
    chance = (sizes.typical / norm).sqrt_().mul_(_CHANCE).clamp_(max=_MAX_CHANCE)
    margin = torch.minimum(_along(lead, last_signs) / norm - _SWING, _along(lead, old_signs) / norm - _OLD_SWING)
    peaks = lead.abs().mul_(lead)
    of_peaks = torch.minimum(_along(peaks, last_signs), _along(peaks, old_signs))
    of_peaks.div_((norm * sizes.typical).clamp_(min=_TINY)).sub_(_PEAK_SWING)
    gain.mul_(torch.minimum(margin.add_(chance), of_peaks).clamp_(max=_RECOVERY).add_(1)).clamp_(_MIN_GAIN, 1)


def haste(gain: Tensor) -> Tensor:
    """The share of new drift that moves the weights at once. That helps training, but feeds a swing."""
    return (4 * gain - 3).clamp_(min=0)


def has_jumped(typical: Tensor, level: Tensor) -> Tensor:
    """Whether a block's lead is far above its usual `level`, which this updates."""
    jumped = typical > _JUMP * level
    level.copy_(torch.where(level == 0, typical, torch.minimum(typical, _LEVEL_GROWTH * level)))
    return jumped
