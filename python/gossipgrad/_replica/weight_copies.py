# SPDX-License-Identifier: Apache-2.0
"""The state of an optimizer that stands for the weights, and so must move when they are mixed.

A master is an exact copy, such as the float32 one of a 16-bit parameter. The next update would overwrite the mixed
parameter from it, so it is mixed in the parameter's place. An iterate lies near the weights, as Lookahead's slow
weights and Schedule-Free's z do. The optimizer pulls the weights towards it, so it is shifted as far as they are.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

import torch

from .._base import files
from .._base.dtensor import assign, gathered, is_sharded, local
from .._base.fingerprint import is_plain
from .model import Model

_TRUSTED_STEPS = 16  # between two comparisons of the masters on a GPU
_SAMPLED_VALUES = 256  # of each tensor
_NEAR = 0.5  # an iterate's distance to the weights, over their norm. Moments and gradients have 1 or more.
_GATHERED_VALUES = 1 << 21  # at a time
_MIN_VALUES = 16  # fewer may be near by chance


class WeightCopies:
    """Tensors are looked up each time, since load_state_dict() replaces them.

    Attributes:
        iterate_keys: of the state, with the optimizer's index. An iterate may drift away, so a key stays once found.
    """

    def __init__(self, model: Model) -> None:
        self._model, self._named = model, model.overrides.weight_copies
        self._steps = self._changed_at = 0
        self._master_keys: dict[str, tuple[int, str]] = {}  # by weight
        self.iterate_keys = {(index, key) for index in range(len(model.optimizers)) for key in self._named or ()}
        self._before: dict[str, torch.Tensor] = {}  # the weights that the iterates belong to

    def end_step(self) -> None:
        """A tensor counts as a master for as long as it equals its parameter after each step."""
        self._steps += 1
        weights, candidates = self._model.weights, list(self._master_keys.items())
        if self._steps & (self._steps - 1) == 0:  # state may appear after some steps
            states = list(enumerate(optimizer.state for optimizer in self._model.optimizers))
            candidates = [(name, (i, key)) for name, w in weights.items() for i, s in states for key in s.get(w, ())]
            if self._named is None:
                self.iterate_keys |= {place for place in {place for _, place in candidates} if self._is_near(*place)}
        is_trusted = self._steps > self._changed_at + _TRUSTED_STEPS and self._steps % _TRUSTED_STEPS
        if next(iter(weights.values())).is_cpu or not is_trusted:  # a comparison waits for the device
            keys = {name: place for name, place in candidates if self._is_master(name, *place)}
            self._master_keys, self._changed_at = keys, self._changed_at if keys == self._master_keys else self._steps

    def masters(self) -> dict[str, torch.Tensor]:
        found = {name: self._value(name, *place) for name, place in self._master_keys.items()}
        return {name: local(t) if is_sharded(t) else t for name, t in found.items() if t is not None}

    def iterates(self) -> list[tuple[str, torch.Tensor]]:
        weights, exact = self._model.weights, self.masters() if self.iterate_keys else {}
        found = ((name, self._value(name, *place)) for place in self.iterate_keys for name in weights)
        like = ((name, local(t) if is_sharded(t) else t) for name, t in found if _is_like(t, weights[name]))
        return [(name, t) for name, t in like if name not in exact or t.data_ptr() != exact[name].data_ptr()]

    def before_mixing(self, shared: Mapping[str, torch.Tensor]) -> None:
        """`shared` has the weights that live in the worker's memory. The mirror moves the state of the others."""
        self._before = {name: shared[name].clone() for name in dict(self.iterates()) if name in shared}

    def after_mixing(self, shared: Mapping[str, torch.Tensor]) -> None:
        for name, master in self.masters().items():
            if name in shared:
                master.detach().copy_(shared[name])
        for name, tensor in self.iterates():
            if name in self._before:
                tensor.detach().add_((shared[name] - self._before[name]).to(tensor.device))
        for name, before in self._before.items():
            before.copy_(shared[name])

    def drifting(self) -> list[tuple[str, int, str]]:
        """The iterates that are no masters: the name of the weight, and the place in the state."""
        places = ((name, *place) for place in sorted(self.iterate_keys) for name in self._model.weights)
        found = [(n, i, key) for n, i, key in places if _is_like(self._value(n, i, key), self._model.weights[n])]
        return [(name, index, key) for name, index, key in found if self._master_keys.get(name) != (index, key)]

    def average(self, places: list[tuple[str, int, str]], gather: Callable[[Any], list[Any] | None]) -> None:
        """Call on all workers after a mean of the weights: Schedule-Free evaluates a point beyond them, away from z."""
        for name, index, key in places:
            weight, iterate = gathered(self._model.weights[name]), self._value(name, index, key)
            distance = torch.zeros_like(weight) if iterate is None else gathered(iterate) - weight
            for piece in files.pieces(distance, _GATHERED_VALUES):
                if parts := gather(piece.to("cpu", torch.bfloat16)):
                    piece.copy_(torch.stack(parts).mean(0, dtype=torch.float32))
            if iterate is not None:
                assign(iterate, weight + distance)

    def note_loaded(self, keys: list[tuple[int, str]]) -> None:
        """Weights and state were replaced together."""
        self.iterate_keys = {(index, key) for index, key in keys} if self._named is None else self.iterate_keys
        self._before = {}

    def absent(self) -> set[str]:
        """The keys that the script has named, and that no optimizer's state has."""
        states = (each.state.get(w, ()) for each in self._model.optimizers for w in self._model.weights.values())
        return set(self._named or ()).difference(*states)

    def _value(self, name: str, index: int, key: str) -> Any:
        return self._model.optimizers[index].state.get(self._model.weights[name], {}).get(key)

    def _is_master(self, name: str, index: int, key: str) -> bool:
        weight, value = self._model.weights[name], self._value(name, index, key)
        may_be = (self._named is None or key in self._named) and _is_like(value, weight)
        is_equal = may_be and local(weight).equal(local(value).to(local(weight)))
        return is_equal and (name in self._master_keys or bool(local(weight).any()))  # moments and biases begin as 0

    def _is_near(self, index: int, key: str) -> bool:
        state = self._model.optimizers[index].state
        values = {weight: state[weight][key] for weight in self._model.weights.values() if key in state.get(weight, ())}
        if not all(_is_like(value, weight) for weight, value in values.items()):
            return False
        weights, own = _sample(values), _sample(values.values())
        # Around the mean, since the scales of norm layers and some accumulators are both near 1.
        return len(weights) >= _MIN_VALUES and bool((own - weights).norm() < _NEAR * (weights - weights.mean()).norm())


def _sample(tensors: Iterable[torch.Tensor]) -> torch.Tensor:
    return torch.cat([local(tensor).flatten()[:_SAMPLED_VALUES].float().cpu() for tensor in tensors])


def _is_like(value: object, weight: torch.Tensor) -> bool:
    if not isinstance(value, torch.Tensor) or not is_plain(value) or value.shape != weight.shape:
        return False
    return value.is_floating_point() and local(value).data_ptr() != local(weight).data_ptr()
