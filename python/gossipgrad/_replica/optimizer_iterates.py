# SPDX-License-Identifier: Apache-2.0
"""Moves an optimizer's other iterates with the mixing: Lookahead's slow weights, Schedule-Free's z, and the like.

The optimizer pulls the weights towards them, which would undo the mixing. master_weights.py serves exact copies.
"""

from __future__ import annotations

from collections.abc import Mapping

import torch

from .._base.dtensor import is_sharded, local
from .model import Model

_SAMPLED_VALUES = 256  # of each tensor
_NEAR = 0.5  # an iterate's distance to the weights, over their norm. Moments and gradients have 1 or more.
_MIN_VALUES = 16  # fewer may be near by chance


class Companions:
    """Attributes:
    keys: of the state, with the optimizer's index. An iterate may drift away later, so a key stays once it is found.
    """

    def __init__(self, model: Model) -> None:
        self._model = model
        self._steps = 0
        self.keys: set[tuple[int, str]] = set()
        self._before: dict[str, torch.Tensor] = {}  # the weights that the iterates belong to

    def end_step(self) -> None:
        self._steps += 1
        if self._steps & (self._steps - 1):  # state may appear after some steps
            return
        for index, optimizer in enumerate(self._model.optimizers):
            states = {w: optimizer.state[w] for w in self._model.weights.values() if w in optimizer.state}
            for key in {key for state in states.values() for key in state}:
                if _is_near({weight: state[key] for weight, state in states.items() if key in state}):
                    self.keys.add((index, key))

    def tensors(self, exact: Mapping[str, torch.Tensor]) -> list[tuple[str, torch.Tensor]]:
        found = (
            (name, weight, self._model.optimizers[index].state.get(weight, {}).get(key))
            for index, key in self.keys
            for name, weight in self._model.weights.items()
        )
        like = ((name, local(t) if is_sharded(t) else t) for name, weight, t in found if _is_like(t, weight))
        return [(name, t) for name, t in like if name not in exact or t.data_ptr() != exact[name].data_ptr()]

    def before_mixing(self, shared: Mapping[str, torch.Tensor], exact: Mapping[str, torch.Tensor]) -> None:
        self._before = {name: shared[name].clone() for name in dict(self.tensors(exact)) if name in shared}

    def after_mixing(self, shared: Mapping[str, torch.Tensor], exact: Mapping[str, torch.Tensor]) -> None:
        for name, tensor in self.tensors(exact):
            if name in self._before:
                tensor.detach().add_((shared[name] - self._before[name]).to(tensor.device))
        for name, before in self._before.items():
            before.copy_(shared[name])

    def note_loaded(self, keys: list[tuple[int, str]]) -> None:
        """Weights and state were replaced together."""
        self.keys, self._before = {(index, key) for index, key in keys}, {}


def _is_like(value: object, weight: torch.Tensor) -> bool:
    if not isinstance(value, torch.Tensor) or value.layout != torch.strided:
        return False
    return (
        value.is_floating_point()
        and value.shape == weight.shape
        and local(value).data_ptr() != local(weight).data_ptr()
    )


def _is_near(values: Mapping[torch.nn.Parameter, torch.Tensor]) -> bool:
    if not all(_is_like(value, weight) for weight, value in values.items()):
        return False
    weights, own = (
        torch.cat([local(tensor).flatten()[:_SAMPLED_VALUES].float().cpu() for tensor in tensors])
        for tensors in (values, values.values())
    )
    # Around the mean, since the scales of norm layers and some accumulators are both near 1.
    return len(weights) >= _MIN_VALUES and bool((own - weights).norm() < _NEAR * (weights - weights.mean()).norm())
