# SPDX-License-Identifier: Apache-2.0
"""Finds the copies of the weights that optimizers keep in their state, such as float32 masters of 16-bit parameters.

The next update would overwrite the mixed parameter from such a copy, so the copy is mixed in its place.
"""

from __future__ import annotations

import torch

from .._base.dtensor import is_sharded, local
from .model import Model

_TRUSTED_STEPS = 16


class Masters:
    def __init__(self, model: Model) -> None:
        self._model = model
        self._steps = self._changed_at = 0
        self._keys: dict[str, tuple[torch.optim.Optimizer, str]] = {}

    def end_step(self) -> None:
        """A tensor counts as a copy for as long as it equals its parameter after each step."""
        self._steps += 1
        on_cpu = next(iter(self._model.weights.values())).is_cpu
        if not on_cpu and self._steps > self._changed_at + _TRUSTED_STEPS and self._steps % _TRUSTED_STEPS:
            return  # a comparison would wait for the device
        candidates, before = list(self._keys.items()), self._keys
        if self._steps & (self._steps - 1) == 0:  # state appears with a parameter's first gradient
            candidates = [
                (name, (optimizer, key))
                for name, weight in self._model.weights.items()
                for optimizer in self._model.optimizers
                for key in optimizer.state.get(weight, ())
            ]
        self._keys = {name: place for name, place in candidates if self._is_copy(name, *place)}
        if self._keys != before:
            self._changed_at = self._steps

    def _is_copy(self, name: str, optimizer: torch.optim.Optimizer, key: str) -> bool:
        weight = self._model.weights[name].detach()
        value = optimizer.state.get(self._model.weights[name], {}).get(key)
        if not isinstance(value, torch.Tensor) or value.shape != weight.shape or value.layout != torch.strided:
            return False
        weight, value = local(weight), local(value)
        if not value.is_floating_point() or value.data_ptr() == weight.data_ptr():
            return False
        # Moments and biases are both zero at first.
        return weight.equal(value.to(weight)) and (name in self._keys or bool(weight.any()))

    def tensors(self) -> dict[str, torch.Tensor]:
        """Looked up each time, since load_state_dict() replaces them."""
        weights = self._model.weights
        found = {name: owner.state.get(weights[name], {}).get(key) for name, (owner, key) in self._keys.items()}
        return {
            name: local(tensor) if is_sharded(tensor) else tensor
            for name, tensor in found.items()
            if tensor is not None
        }
