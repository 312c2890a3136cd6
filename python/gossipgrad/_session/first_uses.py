# SPDX-License-Identifier: Apache-2.0
"""Learns which weights each module of a model needs when its forward pass begins."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import torch
from torch import nn


class FirstUses:
    """Watches one step through forward pre-hooks.

    A weight belongs to the innermost module around it that the step has called. So a module such as
    MultiheadAttention, which reads the weights of a child without calling it, needs those too. A compiled model
    calls no hook, so all its weights belong to no module.
    """

    def __init__(self, root: nn.Module) -> None:
        self._root = root
        self._called: set[nn.Module] = set()
        modules = [module for module in root.modules() if not isinstance(module, torch.jit.ScriptModule)]
        self._handles = [module.register_forward_pre_hook(Hook(self._called.add)) for module in modules]

    def close(self) -> None:
        while self._handles:
            self._handles.pop().remove()

    def needs(self, ends: Mapping[int, int]) -> dict[nn.Module | None, int]:
        """Returns, for each called module, the largest of its weights' `ends`, which are listed by id.

        The key None stands for the weights that belong to no module.
        """
        needs: dict[nn.Module | None, int] = {None: 0}
        unvisited: list[tuple[nn.Module, nn.Module | None]] = [(self._root, None)]
        while unvisited:
            module, around = unvisited.pop()
            owner = module if module in self._called else around
            own = [ends.get(id(weight), 0) for weight in module.parameters(recurse=False)]
            needs[owner] = max([needs.get(owner, 0), *own])
            unvisited += [(child, owner) for child in module.children()]
        return needs


class Hook:
    """A forward pre-hook that passes the module to `action`. It does nothing in compiled code, or in a copy."""

    def __init__(self, action: Callable[[nn.Module], None]) -> None:
        self._action = action

    def __call__(self, module: nn.Module, _arguments: object) -> None:
        if not torch.compiler.is_compiling():
            self._action(module)

    def __reduce__(self) -> tuple[Any, ...]:
        # The script may copy or pickle its model while the hook is set. An empty dictionary's get() returns the
        # arguments unchanged, and loads without this package.
        return getattr, ({}, "get")
