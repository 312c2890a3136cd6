# SPDX-License-Identifier: Apache-2.0
"""All that an adapter sees of its job, besides the Feed of its data."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import torch

from .._base.errors import UsageError, require_flag
from .._replica.model import Overrides
from .._session.connection import connect, runs_alone
from .feed import Feed


class Status(NamedTuple):
    leads: bool  # this worker is rank 0
    started: bool
    at_round_end: bool  # all workers are here, and hold the mean model
    done: bool
    size: int  # the present workers
    processes: int  # of this worker


class Member:
    """A framework's trainer as a worker of the job."""

    runs_alone = staticmethod(runs_alone)

    def __init__(self, pace: bool | None, options: dict[str, Any]) -> None:
        """Only checks the script's overrides."""
        require_flag("pace", pace, optional=True)
        if unknown := options.keys() - vars(Overrides()):
            raise UsageError(f"unknown keyword {min(unknown)}=: the adapters take pace, {', '.join(vars(Overrides()))}")
        self._pace, self._overrides = pace, Overrides(**options)

    def connect(self) -> Member:
        """Call before the other methods. Those that it binds are documented at their source."""
        self._session = session = connect(wrapped=True)
        self.warn, self.gather_processes = session.worker.warn, session.worker.group.gather
        self.log, self.gather, self.first_value = session.logged.add, session.gather, session.first_value
        self.note_trained, self.finish = session.note_trained, session.finish
        return self

    @property
    def status(self) -> Status:
        session, worker = self._session, self._session.worker
        where = bool(session.clock.plan), session.at_round_end, session.done
        return Status(worker.rank == 0, *where, worker.size, worker.group.size)

    def feed(self, loader: Any, accumulate: int) -> Feed:
        return Feed(self._session, loader, accumulate)

    def adopt(self, model: torch.nn.Module, optimizers: Any, tracked: Sequence[Any], schedulers: Sequence[Any]) -> None:
        """`tracked` may hold None. The script's `pace` applies to the `schedulers`."""
        self._session.adopt(model, optimizers, self._overrides)
        self._session.script.tracked += filter(None, tracked)
        self._session.script.paces = {id(scheduler): self._pace for scheduler in schedulers}


def refuse(settings: dict[str, object]) -> None:
    """Fails for the first that is true."""
    for name in filter(settings.get, settings):
        raise UsageError(f"{name} cannot be used in a GossipGraD job")
