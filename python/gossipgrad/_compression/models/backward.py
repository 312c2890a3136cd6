# SPDX-License-Identifier: Apache-2.0
"""Finds the end of each backward pass that averages gradients, which is a place that all ranks pass together."""

from __future__ import annotations

import weakref
from collections.abc import Callable

from torch.utils.hooks import RemovableHandle

from ..timing import Moment, StepTimer
from ..torch_private import after_backward, backward_task, is_in_backward, running_node
from .model import Model


class BackwardPasses:
    """Tells the timer how long DDP's all-reduce outlasts the computing, and `on_end` which models a pass has averaged.

    The callbacks run on a thread of autograd, while the program's own waits.
    """

    def __init__(
        self, timer: StepTimer, on_begin: Callable[[Model], None], on_end: Callable[[list[Model]], None]
    ) -> None:
        self._timer = timer
        self._on_begin = on_begin
        self._on_end = on_end
        self._accumulating = weakref.WeakSet[Model]()
        self._collectives: dict[Model, int] = {}  # of each model's group, when this pass reached it
        self._tasks: set[int] = set()  # The backward passes that have yet to end. One may run inside another.
        self._handles: list[RemovableHandle] = []

    def forget_failed(self) -> None:
        """A pass that has raised, as for want of memory, runs no callbacks."""
        if not is_in_backward():
            for model in self._collectives:
                model.forget_failed()
            self._collectives, self._tasks = {}, set()

    def reach(self, model: Model) -> None:
        if model not in self._collectives:
            self._on_begin(model)
            self._collectives[model] = model.reductions()
            model.has_coded &= model.finalizes_later
            if model not in self._accumulating:
                self._accumulating.add(model)
                model.begin_step()
        self._await_task()

    def _await_task(self, *_: object) -> None:
        if (task := backward_task()) not in self._tasks:
            self._tasks.add(task)
            after_backward(self._computed)

    def _reduced(self) -> list[Model]:
        counts = self._collectives.items()
        return [model for model, count in counts if model.has_coded or model.reductions() != count]

    def _computed(self) -> None:
        """DDP has queued its own wait behind this call, so what is queued here runs after that."""
        begin = self._timer.now()
        after_backward(lambda: self._ended(begin))

    def _ended(self, computed: Moment) -> None:
        self._tasks.discard(backward_task())
        # A reentrant checkpoint runs a backward pass inside a node, and the outer pass continues behind that node.
        outer = running_node()
        following = [node for node, _ in outer.next_functions if node] if outer else []
        is_last = not (following or self._tasks)
        for model in self._collectives if is_last else ():
            model.complete_gradients()
        if self._reduced():
            self._timer.add_wait(computed)
        # Not on that node itself: earlier versions of torch ignore a hook that is added while it runs.
        self._handles += [node.register_prehook(self._await_task) for node in following]
        if not is_last:
            return
        while self._handles:
            self._handles.pop().remove()
        reduced = [model for model in self._reduced() if not model.finalizes_later]
        self._collectives = {}
        self._end(reduced)

    def finalize(self, model: Model) -> None:
        self._end([model])

    def _end(self, reduced: list[Model]) -> None:
        self._accumulating.difference_update(reduced)
        if reduced:
            self._on_end(reduced)
