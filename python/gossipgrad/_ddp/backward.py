# SPDX-License-Identifier: Apache-2.0
"""Finds the end of each backward pass that averages gradients, which is a place that all ranks pass together."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

import torch

from .models import Wrapped
from .ranks import collectives_so_far


def _queue(callback: Callable[[], None]) -> None:
    engine: Any = torch.autograd.Variable._execution_engine
    engine.queue_callback(callback)


class BackwardPasses:
    """The callbacks run on a thread of autograd, while the program's own waits.

    Attributes:
    waited: the seconds by which all-reduces between the machines have outlasted the computing.
    """

    def __init__(self, on_begin: Callable[[], None], on_end: Callable[[list[Wrapped]], None]) -> None:
        self._on_begin, self._on_end = on_begin, on_end
        self._collectives: dict[Wrapped, int] = {}  # of each model's group, when this pass reached it
        self._tasks: set[int] = set()
        self._handles: list[Any] = []
        self.waited = 0.0

    def forget_failed(self) -> None:
        """A pass that has raised, as for want of memory, runs no callbacks."""
        if torch._C._current_graph_task_id() < 0:
            self._collectives, self._tasks = {}, set()

    def reach(self, model: Wrapped) -> None:
        if model not in self._collectives:
            self._collectives[model] = collectives_so_far(model.copies.group)
            model.has_reduced = False
            self._on_begin()
        self._await_task()

    def _await_task(self, *_: object) -> None:
        if (task := torch._C._current_graph_task_id()) not in self._tasks:
            self._tasks.add(task)
            _queue(self._computed)

    def _reduced(self) -> list[Wrapped]:
        counts = self._collectives.items()
        return [
            model for model, count in counts if model.has_reduced or collectives_so_far(model.copies.group) != count
        ]

    def _now(self) -> float:
        for model in self._reduced():
            if model.ranks.device.type == "cuda" and not model.is_local:
                torch.cuda.current_stream(model.ranks.device).synchronize()
        return time.monotonic()

    def _computed(self) -> None:
        """DDP has queued its own wait behind this call, so what is queued here runs after that."""
        begin = self._now()
        _queue(lambda: self._ended(begin))

    def _ended(self, computed: float) -> None:
        if not any(model.is_local for model in self._collectives):
            self.waited += self._now() - computed
        outer: Any = torch._C._current_autograd_node()
        if outer is not None:  # a reentrant checkpoint has run a backward pass of its own
            # Not on that node itself: earlier versions of torch ignore a hook that is added while it runs.
            self._handles += [node.register_prehook(self._await_task) for node, _ in outer.next_functions if node]
            return
        while self._handles:
            self._handles.pop().remove()
        reduced, self._collectives, self._tasks = self._reduced(), {}, set()
        for model in reduced:
            self.waited, model.blocked_seconds = self.waited + model.blocked_seconds, 0
        if reduced:
            self._on_end(reduced)
