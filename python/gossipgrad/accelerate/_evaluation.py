# SPDX-License-Identifier: Apache-2.0
"""Notices that a loop evaluates within an epoch, and gives all workers their mean model for that."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, ClassVar

import torch
from accelerate.data_loader import DataLoaderShard

from .._adapter.world import Scope, world
from .._base.wrapping import wrap


class Evaluations:
    """An evaluation is a loop over another prepared loader, or a pass without gradients after the step's updates."""

    present: ClassVar[Evaluations | None] = None

    def __init__(self) -> None:
        self._hooks: list[Any] = []
        self._stepped: set[int] = set()
        self.updates = 0

    def watch(self, models: list[Any], optimizers: list[Any]) -> None:
        self._models, self._optimizers, Evaluations.present = models, optimizers, self
        compiler: Any = torch.compiler
        for optimizer in optimizers:
            optimizer.register_step_post_hook(compiler.disable(self._after_update))
        _watch_loaders()

    def begin_batch(self) -> None:
        self._stepped.clear()
        while self._hooks:
            self._hooks.pop().remove()

    def _after_update(self, optimizer: Any, *_: object) -> None:
        self._stepped.add(id(optimizer))
        self.updates += 1
        if Evaluations.present is self and world.is_in_step and not world.session.worker.is_absent:
            world.note_update()
            if len(self._stepped) == len(self._optimizers) and not self._hooks:
                self._hooks = [model.register_forward_pre_hook(_before_forward) for model in self._models]

    def before_loop(self) -> None:
        """Not for a second source of training data: the mean must not come between a pass and its backward pass."""
        evaluates = self._hooks or not torch.is_grad_enabled() or not all(model.training for model in self._models)
        if evaluates and world.is_in_step:
            _unite()


def _unite() -> None:
    if world.spans_job and not world.unite():
        world.scope = Scope.ALONE  # until the next batch, this worker evaluates everything


def _before_forward(model: torch.nn.Module, _: object) -> None:
    """A plain function, since the script may copy or pickle its model with the hook."""
    if torch.compiler.is_compiling() or (model.training and torch.is_grad_enabled()) or not world.is_in_step:
        return
    present = Evaluations.present
    if present and present._hooks and any(model is each for each in present._models):
        present.begin_batch()
        world.unite()


@functools.cache
def _watch_loaders() -> None:
    def iterate(inner: Callable[[Any], Any], loader: Any) -> Any:
        if Evaluations.present:
            Evaluations.present.before_loop()
        return inner(loader)

    wrap(DataLoaderShard, "__iter__", iterate)
