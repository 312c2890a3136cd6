# SPDX-License-Identifier: Apache-2.0
"""Takes the codec's noise out of what is computed from squares of a gradient: its norm, and Adam's second moment."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Any, NamedTuple

import torch
from torch import Tensor

from .._base.dtensor import local

_MAX_CORRECTED_SHARE = 0.85  # Beyond this, the rest is too small to be estimated.


class _Estimate(NamedTuple):
    squares: float  # The squared norm of a gradient.
    noise_share: float  # The part of that which the codec has added.


def is_corrected_adam(optimizer: Any) -> bool:
    """A subclass may compute its moments in another way."""
    return type(optimizer) in (torch.optim.Adam, torch.optim.AdamW)


class Noise:
    """Knows the noise in each parameter's gradient. Ranks that record the same figures correct in the same way."""

    def __init__(self) -> None:
        # The keys are ids, since torch cannot move a sharded model whose parameters have weak references.
        self._estimates: dict[int, _Estimate] = {}

    def record(self, parameter_id: int, squares: float, noise_squares: float) -> None:
        """Ignores a gradient that is zero or not finite."""
        if not (0 < squares < math.inf and math.isfinite(noise_squares)):
            return
        share = min(noise_squares / squares, _MAX_CORRECTED_SHARE)
        if parameter_id in self._estimates:
            share = (share + self._estimates[parameter_id].noise_share) / 2
        self._estimates[parameter_id] = _Estimate(squares, share)

    def growth(self, coded: Iterable[Tensor]) -> float:
        """Returns the factor by which the noise has raised the norm of these parameters' gradients."""
        found = [self._estimates[id(each)] for each in coded if id(each) in self._estimates]
        signal = math.fsum(each.squares * (1 - each.noise_share) for each in found)
        return math.sqrt(math.fsum(each.squares for each in found) / signal) if signal else 1.0

    @torch.no_grad()
    def correct_adam(self, optimizer: Any, coded: Iterable[Tensor]) -> None:
        """Subtracts the noise that the last step has added to the second moments, which thus keep DDP's size.

        `coded` are the parameters whose present gradients have come through the codec.
        """
        # GradScaler calls a fused optimizer after an overflow too, and leaves the skipping to it.
        if not self._estimates or not is_corrected_adam(optimizer) or getattr(optimizer, "found_inf", None):
            return
        known = {id(each) for each in coded if id(each) in self._estimates}
        for group in optimizer.param_groups:
            stepped = [each for each in group["params"] if each.grad is not None and id(each) in known]
            noisy = [each for each in stepped if self._estimates[id(each)].noise_share and not each.is_complex()]
            for dtype in {each.dtype for each in noisy}:  # Only a list of one type takes torch's fused path.
                self._correct_moments(optimizer, group, [each for each in noisy if each.dtype == dtype])

    def _correct_moments(self, optimizer: Any, group: dict[str, Any], parameters: list[Any]) -> None:
        moments = [local(optimizer.state[each]["exp_avg_sq"]) for each in parameters]
        gradients = [local(each.grad) for each in parameters]
        shares = [self._estimates[id(each)].noise_share for each in parameters]
        factors = [-(1 - float(group["betas"][1])) * share for share in shares]
        if not group["weight_decay"] or group.get("decoupled_weight_decay", type(optimizer) is torch.optim.AdamW):
            torch._foreach_addcmul_(moments, gradients, gradients, factors)
            return
        # Adam has added its weight decay to the gradient, so the step may have added less than is subtracted.
        for moment, gradient, share, factor in zip(moments, gradients, shares, factors):
            least = moment * (1 - share)
            moment.addcmul_(gradient, gradient, value=factor).clamp_(min=least)
