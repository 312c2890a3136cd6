# SPDX-License-Identifier: Apache-2.0
"""Tells the worker where a program starts, and each step that it takes."""

from __future__ import annotations

import weakref
from typing import Any

from torch.distributed.constants import default_pg_timeout

from .._compression.decision.optimizers import trained
from .._compression.setting import is_job
from .._compression.transport.workers import Workers
from .._protocol.logged_numbers import number
from .._protocol.messages import Request
from .loads import Loads


def learning_rate(optimizer: Any) -> float | str:
    """Returns the rate as the protocol writes it. A tensor is not read, since that would wait for the device."""
    rate = next(iter(getattr(optimizer, "param_groups", ())), {"lr": 0.0}).get("lr")
    return number(rate if isinstance(rate, float) else 0.0)


class Progress:
    """Counts the steps of a program's optimizers. While `has_trainer` is set, a Trainer reports its own instead."""

    def __init__(self, workers: Workers, loads: Loads) -> None:
        self.has_trainer = False
        self._workers = workers
        self._loads = loads
        self._start: Request | None = None
        self._loads_at_start = 0
        self._held: list[Request] = []
        self._counted: Any = lambda: None  # A weak reference to the optimizer that counts() has chosen.
        self._uncounted = weakref.WeakSet[Any]()  # The others that have stepped since its last step.

    def before_step(self, optimizer: Any) -> None:
        if self._workers.has_started or not is_job():
            return
        if self._start is None or self._loads_at_start != self._loads.optimizer_loads:
            self._start = self._loads.start_request(optimizer)
            self._loads_at_start = self._loads.optimizer_loads
            self._held = []

    def counts(self, optimizer: Any) -> bool:
        """Returns whether this step of an optimizer is one of the program, for a model whose passes are not watched.

        The first optimizer counts, until another steps twice without it.
        """
        if (self._counted() is None or optimizer in self._uncounted) and (parameters := trained(optimizer)):
            self._counted = weakref.ref(optimizer)
            self._workers.join_job(parameters[0].device, default_pg_timeout)
        if self._counted() is not optimizer:
            self._uncounted.add(optimizer)
            return False
        self._uncounted.clear()
        return True

    def report_step(self, optimizer: Any, keys: Request) -> None:
        """Sends a `next`. A first step at a rate of 0 waits for the second, and is dropped if a load comes between.

        torch.distributed.checkpoint takes such a step, to make the state that it then loads into.
        """
        keys["learning_rate"] = learning_rate(optimizer)
        self._held.append(keys)
        if self._start and not self._workers.has_started:
            if keys["learning_rate"] == 0 and len(self._held) == 1:
                return
            self._workers.report_start(self._start)
        while self._held:
            self._workers.report(self._held.pop(0))
