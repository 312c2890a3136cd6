# SPDX-License-Identifier: Apache-2.0
"""Serves a program that trains through a part of its model before it calls the DDP wrapper.

That part needs the replica's own weights too. A hook on all modules disturbs torch.compile, so it is set only between
two steps, and only if autograd has recorded something there.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import nn
from torch.nn.modules.module import register_module_forward_hook, register_module_forward_pre_hook
from torch.utils._pytree import tree_leaves

from .models import eager

_PROBES = 3  # steps, after which what was recorded counts as an evaluation


class EarlyCalls:
    def __init__(self, is_ours: Callable[[nn.Module], bool], begin_step: Callable[[], None]) -> None:
        self._is_ours, self._begin_step = is_ours, begin_step
        self._recorded: int | None = None  # autograd's count of nodes at the end of the last step
        self._steps = 0  # in a row, before which it has grown
        self._trains = False
        self._handle: Any = None

    def after_step(self) -> None:
        self._stop()
        self._recorded = torch._C._autograd._get_sequence_nr()
        if self._trains:
            self._handle = register_module_forward_pre_hook(eager(self._before_call))
        elif 1 < self._steps <= 1 + _PROBES:
            self._handle = register_module_forward_hook(eager(self._probe))

    def before_wrapper(self) -> None:
        self._stop()
        if self._recorded is not None:
            self._steps = self._steps + 1 if torch._C._autograd._get_sequence_nr() != self._recorded else 0
            self._trains &= self._steps > 0
            self._recorded = None

    def _stop(self) -> None:
        if self._handle:
            self._handle.remove()

    def _probe(self, module: nn.Module, _: object, output: object) -> None:
        for leaf in tree_leaves(output):
            if getattr(leaf, "grad_fn", None) and self._is_ours(module):
                leaf.register_hook(lambda _: setattr(self, "_trains", True))

    def _before_call(self, module: nn.Module, _: object) -> None:
        if module.training and torch.is_grad_enabled() and self._is_ours(module):
            self._stop()
            self._begin_step()
