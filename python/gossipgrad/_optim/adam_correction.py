# SPDX-License-Identifier: Apache-2.0
"""Gives a replica's Adam the step sizes that it has under DDP. python/README.md#adam has the reasons.

For a gradient s with one worker's noise n, Adam divides by the root of s² + n² / p under DDP, and of s² + n² on a
replica. The first moment m stands in for s: the second moment collects (g² + (p - 1) m²) / p. For the duration of
step(), it is p times that, and the learning rate √p times the script's. Outside, the state is an ordinary Adam's.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import torch

from .._base.dtensor import shard
from .hooks import eager, register_first_post_hook

# In the parameter groups of earlier releases, whose stored second moments are so many times DDP's.
_SCALE = "gossipgrad_moment_scale"
_SECOND_MOMENTS = ("exp_avg_sq", "max_exp_avg_sq")
_FILLED_WORKERS = 32  # A first moment counts as filled once it allows so many, or all that are to be matched.
# The factor in a step that a fused optimizer skips after an overflow. What is added to moments this large is rounded
# away, so they return unchanged, and the host need not wait for the GPU to learn of the overflow.
_SKIPPED_SCALE = 2.0**40
ADAMS = (torch.optim.Adam, torch.optim.AdamW)  # a subclass may step in its own way
_CORRECTED = (*ADAMS, torch.optim.RAdam)
# NAdam spends half of a gradient at once, before the partners have diluted its square, so rare rows would lag.
# smoothing.py therefore spreads its gradients as for so many workers, and the correction makes up for the rest.
NADAM_SMOOTHED_WORKERS = 4
_MIN_RADAM_LENGTH = 5  # RAdam divides by its second moment only once that averages more steps.


def corrects(optimizer: torch.optim.Optimizer, group: dict[str, Any]) -> bool:
    """Returns whether that group needs no smoothing beside the correction."""
    return type(optimizer) in _CORRECTED and all(group["betas"])


def _is_adaptive(optimizer: torch.optim.Optimizer, beta2: float, step: float) -> bool:
    """Returns whether that step, counted from 1, divides by the second moment."""
    if not isinstance(optimizer, torch.optim.RAdam):
        return True
    averaged_steps: float = 2 / (1 - beta2) - 1 - 2 * step * beta2**step / (1 - beta2**step)
    return averaged_steps > _MIN_RADAM_LENGTH


class SecondMoment:
    """Hooks into an Adam, AdamW, NAdam or RAdam, and leaves any other optimizer alone.

    Attributes:
    workers: the p to match.
    is_mixed: fresh partners mix both moments.
    """

    def __init__(self, optimizer: torch.optim.Optimizer) -> None:
        self.workers = 1.0
        self.is_mixed = False
        self._settings: list[tuple[dict[str, Any], dict[str, Any]]] = []  # groups, with the script's own values
        self._scaled: list[tuple[list[torch.Tensor], Any]] = []  # second moments, with their factor
        self._filled: set[torch.Tensor] = set()  # step counts that need not be read again: that may wait for a GPU
        self._reached: dict[int, float] = {}  # by group: its highest scale so far, if its first step was seen here
        self._smoothed_workers = NADAM_SMOOTHED_WORKERS if type(optimizer) is torch.optim.NAdam else 1
        if type(optimizer) in (*_CORRECTED, torch.optim.NAdam):
            _migrate(optimizer)
            optimizer.register_load_state_dict_post_hook(self._after_load)
            optimizer.register_state_dict_pre_hook(self._restore)  # a signal may have interrupted the step
            optimizer.register_step_pre_hook(eager(self._before_step))
            register_first_post_hook(optimizer, self._restore)  # the script's own may change the settings

    def _after_load(self, optimizer: Any) -> None:
        self._filled.clear()
        self._reached.clear()
        _migrate(optimizer)

    def _before_step(self, optimizer: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        self._restore()  # the last step may have raised
        if self.workers <= self._smoothed_workers:
            return None
        closure: Callable[[], Any] | None = next(iter(args[1:]), kwargs.get("closure"))
        with torch.enable_grad():
            loss = closure() if closure else None  # first, since it may read the settings
        for group in optimizer.param_groups:
            self._correct(optimizer, group)
        return (args[:1], {"closure": lambda: loss}) if closure else None

    @torch.no_grad()
    def _correct(self, optimizer: Any, group: dict[str, Any]) -> None:
        beta1, beta2 = map(float, group["betas"])
        stepping = [weight for weight in group["params"] if weight.grad is not None]
        weights = [weight for weight in stepping if optimizer.state.get(weight)]
        if not any(optimizer.state.get(weight) for weight in group["params"]):
            self._reached[id(group)] = 1
        if not (weights and beta1 and beta2):
            return
        # A new first moment says nothing of the gradient yet, so the scale grows as that fills. A weight without
        # one counts as one step old: the others may hold a partner's momentum, and need some correction.
        scale = self.workers / self._smoothed_workers
        if len(weights) < len(stepping):
            scale = min(scale, 1 / beta1) if _is_adaptive(optimizer, beta2, 1) else 1
        fills = dict.fromkeys(weights, 1.0)  # What each first moment is divided by, to stand for the gradient.
        young = [weight for weight in weights if optimizer.state[weight]["step"] not in self._filled]
        counts = [optimizer.state[weight]["step"] for weight in young]
        ages = dict(zip(young, torch.stack(counts).tolist() if counts else ()))
        for (weight, steps), count in zip(ages.items(), counts):
            empty = beta1**steps
            if self.is_mixed:  # It has little noise, so only the newest gradient's share in it bounds the scale.
                fills[weight] = 1 - min(empty, beta1)
                scale = min(scale, (steps + 1) ** 2)
            elif empty * scale > 1:
                scale = 1 / empty
            if not _is_adaptive(optimizer, beta2, steps + 1):  # A higher rate would only lengthen the step.
                scale = 1
            elif empty * max(_FILLED_WORKERS, self.workers) <= 1:
                self._filled.add(count)
        # What the first steps have collected at a lower scale has too much noise, which would slow a thousand later
        # steps. So when the scale grows, it is restated at the new one.
        past = scale
        if self.is_mixed and len(young) == len(weights) and self._reached.get(id(group), scale) < scale:
            past = self._reached[id(group)]
            self._reached[id(group)] = scale
        batches: dict[object, dict[torch.Tensor, float]] = {}  # CUDA fuses only tensors of one type and device.
        for weight, fill in fills.items():
            share = (scale - 1) * (1 - beta2) / beta2 + (scale - past) * (1 - beta2 ** ages.get(weight, 0))
            batches.setdefault((weight.dtype, weight.device), {})[weight] = share / fill**2
        for shares in batches.values():
            self._scale_moments(optimizer, shares, past, scale)
        self._settings.append((group, {key: group[key] for key in ("lr", "eps", "weight_decay")}))
        root = math.sqrt(scale)
        group.update(lr=group["lr"] * root, eps=group["eps"] * root)
        if group.get("decoupled_weight_decay", isinstance(optimizer, torch.optim.AdamW)):
            group["weight_decay"] = group["weight_decay"] / root

    def _scale_moments(self, optimizer: Any, shares: dict[torch.Tensor, float], past: float, scale: float) -> None:
        """Multiplies the second moments by `past`, and adds these shares of the first moments' squares."""
        states = [optimizer.state[weight] for weight in shares]
        moments = [shard(state[key]) for state in states for key in _SECOND_MOMENTS if key in state]
        factors: list[Any] = [past, scale]
        found_inf = getattr(optimizer, "found_inf", None)
        if isinstance(found_inf, torch.Tensor) and torch.finfo(moments[0].dtype).max > _SKIPPED_SCALE:
            factors = [torch.where(found_inf.any(), _SKIPPED_SCALE, factor).to(moments[0]) for factor in factors]
        torch._foreach_mul_(moments, factors[0])
        self._scaled.append((moments, factors[1]))
        first = [shard(state["exp_avg"]) for state in states]
        second = [shard(state["exp_avg_sq"]) for state in states]
        torch._foreach_addcmul_(second, first, first, list(shares.values()))

    def _restore(self, *_: object) -> None:
        while self._settings:
            group, own = self._settings.pop()
            group.update(own)
        while self._scaled:
            torch._foreach_div_(*self._scaled.pop())


@torch.no_grad()
def _migrate(optimizer: Any) -> None:
    for group in optimizer.param_groups:
        if (scale := group.pop(_SCALE, 1)) != 1:
            for state in (optimizer.state.get(weight, {}) for weight in group["params"]):
                # Not in place: the loaded dictionary shares its tensors, and still has the key.
                state.update({key: state[key] / scale for key in _SECOND_MOMENTS if key in state})
