# SPDX-License-Identifier: Apache-2.0
"""Finds the momentum that gossip mixes along with the weights. docs/design.md#momentum has the reasons."""

from __future__ import annotations

import weakref
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import torch
from torch.optim import Optimizer

from .adam_correction import ADAMS, corrects
from .later import innermost

# The optimizers for which the rule was measured. A subclass may use its state in another way.
_KEYS: dict[type, str] = {torch.optim.SGD: "momentum_buffer", **dict.fromkeys(ADAMS, "exp_avg")}


class Momentum:
    """Looks the tensors up each time, since they appear with the first update, and load_state_dict() replaces them.

    Attributes:
        obstacle: why this script's momentum cannot be mixed; empty if it can.
        names: the weights that have momentum, or will have.
    """

    def __init__(
        self, weights: Mapping[str, torch.Tensor], optimizers: Sequence[Optimizer], is_corrected: bool
    ) -> None:
        """`is_corrected`: whether Adam gets its correction, which bounds the steps of a partner's momentum."""
        self._weights = weights
        self._is_corrected = is_corrected
        self._owners = weakref.WeakValueDictionary[str, Optimizer]()
        self._shared: dict[str, torch.Tensor] = {}  # the tensors that lie in the worker's memory
        self._updates_ago = 2  # in steps, since an update that ran the hooks
        inner = [each for optimizer in optimizers for each in innermost(optimizer)]
        self.obstacle = next(filter(None, map(self._obstacle_of, inner)), "")
        for optimizer in inner:
            self.adopt(optimizer)
        self.names = frozenset(self._owners)

    def adopt(self, optimizer: Optimizer) -> None:
        """Lets an optimizer that wraps no other take over its weights, if its momentum can be mixed."""
        if self._obstacle_of(optimizer):
            return
        groups = [group for group in optimizer.param_groups if "betas" in group or group["momentum"]]
        own = {id(weight) for group in groups for weight in group["params"]}
        self._owners.update({name: optimizer for name, weight in self._weights.items() if id(weight) in own})

    def is_mixed_for(self, optimizer: Optimizer) -> bool:
        return any(owner is optimizer and name in self.names for name, owner in self._owners.items())

    def note_update(self) -> None:
        """Call from a hook of optimizer.step(). A compiled update runs none, and so is not corrected."""
        self._updates_ago = 0

    def begin_step(self) -> None:
        self._updates_ago += 1

    @property
    def may_change(self) -> bool:
        """Whether the updates are corrected, as far as the last step shows."""
        return self._updates_ago <= 1

    def tensors(self, names: Iterable[str]) -> dict[str, torch.Tensor]:
        """Returns the momentum of those among these weights that have one by now."""
        found = {}
        for name in names:
            if (optimizer := self._owners.get(name)) is None:
                continue
            value = optimizer.state.get(self._weights[name], {}).get(_KEYS[type(optimizer)])
            if isinstance(value, torch.Tensor) and value.layout == torch.strided:
                found[name] = value
        return found

    def share(self, places: Mapping[str, torch.Tensor]) -> None:
        """Moves each weight's momentum into its place in the worker's memory. Call before the worker reads that."""
        present = self.tensors(places) if self.may_change else {}
        for name, tensor in list(self._shared.items()):
            if present.get(name) is not tensor:
                self._shared.pop(name).data = tensor.clone()
        for name, tensor in present.items():
            if tensor.data_ptr() != places[name].data_ptr():
                tensor.data = places[name].copy_(tensor)
                self._shared[name] = tensor

    def _obstacle_of(self, optimizer: Any) -> str:
        kind = type(optimizer).__name__
        if type(optimizer) not in _KEYS:
            return f"gossip mixes the momentum of torch's SGD, Adam and AdamW, but not of {kind}"
        if type(optimizer) not in ADAMS:
            return ""
        if not self._is_corrected:
            return f"the momentum of {kind} can be mixed only with adam_correction=True"
        if any(group.get("capturable") or not corrects(optimizer, group) for group in optimizer.param_groups):
            return f"the momentum of {kind} cannot be mixed with capturable=True, or with a beta of 0"
        return ""
