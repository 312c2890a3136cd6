# SPDX-License-Identifier: Apache-2.0
"""Optimizers for gossip. docs/reference/script-rules.md#optimizers says when to use them."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import torch

__all__ = ["AccumAdamW"]


class AccumAdamW(torch.optim.Optimizer):
    """AdamW whose moments are built from the mean gradients of windows of steps.

    Under gossip, a worker's second moment holds the noise of its own small batch. The mean over `window` steps is as
    noisy as the mean over that many workers. The weights still change in every step. This is AccumAdam (Wang et al.,
    arXiv 2410.11998). In step t, with the gradient g, s = window, k = ceil(t / s) and (b1, b2) = betas ** s:

        m = b1 M + (1 - b1) g;  v = b2 V + (1 - b2) g^2;  a += g / s
        w = (1 - lr weight_decay) w - lr (m / (1 - b1^k)) / (sqrt(v / (1 - b2^k)) + eps)
        if s divides t:  M = b1 M + (1 - b1) a;  V = b2 V + (1 - b2) a^2;  a = 0

    The paper's betas apply per window. Here they apply per step, as AdamW's do, so that the moments reach equally far
    back with any window. With `window=1` this is AdamW.

    The state is three tensors per parameter, one more than AdamW's. Parameters must be real and gradients dense.
    Every argument can be set per parameter group; change `window` only between windows.

    Args:
        params: Parameters or parameter groups.
        lr: The learning rate.
        betas: The decay of the two moments, per step.
        eps: Added to the denominator.
        weight_decay: Decoupled, as in AdamW.
        window: The steps whose gradients are averaged.

    Raises:
        ValueError: A value is out of range, or step() meets a complex parameter or a sparse gradient.
    """

    def __init__(
        self,
        params: Iterable[torch.Tensor] | Iterable[dict[str, Any]],
        lr: float = 1e-3,
        betas: tuple[float, float] = (0.9, 0.999),
        eps: float = 1e-8,
        weight_decay: float = 1e-2,
        *,
        window: int = 4,
    ) -> None:
        super().__init__(params, {"lr": lr, "betas": betas, "eps": eps, "weight_decay": weight_decay, "window": window})

    def add_param_group(self, param_group: dict[str, Any]) -> None:
        values = {**self.defaults, **param_group}
        for name in ("lr", "eps", "weight_decay"):
            if not values[name] >= 0:
                raise ValueError(f"AccumAdamW: {name} must be at least 0, not {values[name]}")
        if len(values["betas"]) != 2 or not all(0 <= beta < 1 for beta in values["betas"]):
            raise ValueError(f"AccumAdamW: betas must be two numbers from 0 to below 1, not {values['betas']}")
        if not isinstance(values["window"], int) or values["window"] < 1:
            raise ValueError(f"AccumAdamW: window must be a whole number of steps, at least 1, not {values['window']}")
        super().add_param_group(param_group)

    def step(self, closure: Callable[[], float] | None = None) -> Any:
        """Updates the parameters that have a gradient. Each counts its own steps."""
        with torch.enable_grad():
            loss = closure() if closure else None
        batches: dict[tuple[object, ...], tuple[dict[str, Any], list[torch.Tensor]]] = {}
        for index, group in enumerate(self.param_groups):
            for parameter in group["params"]:
                if parameter.grad is None:
                    continue
                if parameter.grad.is_sparse or parameter.is_complex():
                    raise ValueError("AccumAdamW needs real parameters and dense gradients")
                key = (index, parameter.device, parameter.dtype, self.state[parameter].get("step", 0))
                batches.setdefault(key, (group, []))[1].append(parameter)
        with torch.no_grad():
            for group, parameters in batches.values():
                self._update(group, parameters)
        return loss

    def _update(self, group: dict[str, Any], parameters: list[Any]) -> None:
        """The parameters have one device, dtype and step count."""
        names = ("exp_avg", "exp_avg_sq", "window_mean")
        states = [self.state[parameter] for parameter in parameters]
        for parameter, state in zip(parameters, states):
            if not state:
                state.update({name: torch.zeros_like(parameter) for name in names}, step=0)
            state["step"] += 1
        first, second, mean = ([state[name] for state in states] for name in names)
        gradients = [parameter.grad for parameter in parameters]
        step, window, lr = states[0]["step"], group["window"], float(group["lr"])
        beta1, beta2 = (beta**window for beta in group["betas"])
        windows = -(-step // window)

        denominator = torch._foreach_mul(second, beta2)
        torch._foreach_addcmul_(denominator, gradients, gradients, 1 - beta2)
        torch._foreach_sqrt_(denominator)
        correction = (1 - beta2**windows) ** 0.5  # moved into eps and the step size, which saves a pass
        torch._foreach_add_(denominator, group["eps"] * correction)
        if group["weight_decay"]:
            torch._foreach_mul_(parameters, 1 - lr * group["weight_decay"])
        numerator = torch._foreach_lerp(first, gradients, 1 - beta1)
        torch._foreach_addcdiv_(parameters, numerator, denominator, -lr * correction / (1 - beta1**windows))

        torch._foreach_add_(mean, gradients, alpha=1 / window)
        if step % window == 0:
            torch._foreach_lerp_(first, mean, 1 - beta1)
            torch._foreach_mul_(second, beta2)
            torch._foreach_addcmul_(second, mean, mean, 1 - beta2)
            torch._foreach_zero_(mean)
