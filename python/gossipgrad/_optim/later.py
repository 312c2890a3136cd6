# SPDX-License-Identifier: Apache-2.0
"""Optimizers that a script makes inside its loop. A new process gets their state when it makes them again."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import torch
from torch.optim import Optimizer
from torch.optim.optimizer import register_optimizer_step_pre_hook

from .load_in_place import load_in_place


def innermost(optimizer: Optimizer) -> list[Optimizer]:
    """Those that take the steps for a wrapper such as Lookahead or ZeRO; else the optimizer itself."""
    return [each for each in with_inner(optimizer) if len(with_inner(each)) == 1]


def with_inner(optimizer: Optimizer) -> list[Optimizer]:
    found = [optimizer]
    for each in found:
        for field in vars(each).values():
            parts = field if isinstance(field, (list, tuple)) else [field]
            found += [part for part in parts if isinstance(part, Optimizer) and part not in found]
    return found


class LaterOptimizers:
    """Attributes:
    pending: loaded states that no optimizer has taken yet, by its class and parameters.
    """

    def __init__(self, known: Sequence[Optimizer], names: Mapping[int, str]) -> None:
        """`names` are those of the model's parameters, by id."""
        self._seen = weakref.WeakSet(inner for each in known for inner in with_inner(each))
        self._names, self._found = names, weakref.WeakValueDictionary[str, Optimizer]()
        self._renewed: set[str] = set()  # the script starts these afresh from time to time
        self._made: set[str] = set()
        self.pending: dict[str, Any] = {}
        self.stop: Callable[[], None] = lambda: None

    def watch(self, on_found: Callable[[Optimizer], None]) -> None:
        def before_step(optimizer: Optimizer, *_: object) -> None:
            if not torch.compiler.is_compiling() and optimizer not in self._seen and self._adopt(optimizer):
                on_found(optimizer)

        self.stop = register_optimizer_step_pre_hook(before_step).remove

    def _adopt(self, optimizer: Optimizer) -> bool:
        wraps_known = any(inner in self._seen for inner in with_inner(optimizer))
        self._seen.update(with_inner(optimizer))
        names = [self._names.get(id(weight), "") for group in optimizer.param_groups for weight in group["params"]]
        if wraps_known or not all(names):
            return False
        key = " ".join([type(optimizer).__name__, *names])
        (self._renewed if key in self._made else self._made).add(key)
        self._found[key] = optimizer
        self._restore(key)
        return True

    def _restore(self, key: str) -> None:
        if key in self.pending and (optimizer := self._found.get(key)):  # its settings are those of the script
            load_in_place(optimizer, {**optimizer.state_dict(), "state": self.pending.pop(key)}, keep_types=True)

    def state_dict(self) -> dict[str, Any]:
        kept = {key: each.state_dict()["state"] for key, each in self._found.items() if key not in self._renewed}
        return {**self.pending, **kept}

    def load_state_dict(self, states: dict[str, Any]) -> None:
        self.pending = dict(states)
        for key in states:
            self._restore(key)
