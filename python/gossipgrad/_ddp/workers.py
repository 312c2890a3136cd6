# SPDX-License-Identifier: Apache-2.0
"""Connects a program to its workers, which show its progress and may relay its gradients."""

from __future__ import annotations

from datetime import timedelta

import torch

from .._protocol.messages import Request
from .compressor import Compressor
from .daemons import Daemons
from .reducer import Reducer
from .setting import Unavailable, is_job, say
from .worker_link import WorkerLink, job_socket

_MAX_STARTS = 4
_GRACE_SECONDS = 3


class Workers:
    """Those of a cluster if the program is its job, and otherwise daemons that the program starts."""

    def __init__(self) -> None:
        self._daemons = Daemons()
        self._link: WorkerLink | None = None
        self._starts = 0

    @property
    def has_lost_worker(self) -> bool:
        return self._link is not None and self._link.has_ended

    def join_job(self, device: torch.device, timeout: timedelta) -> None:
        if not self._link and (connection := job_socket()):
            self._link = WorkerLink(connection, device, timeout.total_seconds())

    def report(self, keys: Request) -> None:
        if self._link:
            self._link.report(keys)

    def connect(self, reducer: Compressor, relays: bool, is_retry: bool) -> None:
        """Starts the daemons if need be. Every rank must call this. If they fail, training continues."""
        self._starts = self._starts + 1 if is_retry else 1
        reducer.relay = None
        self.stop_daemons(is_clean=False)
        if self._starts > _MAX_STARTS:
            return
        try:
            if not is_job():
                self._start_daemons(reducer, relays)
            if relays and isinstance(reducer, Reducer):
                if sum(reducer.ranks.gather(self._link is not None)) != len(reducer.replicas):
                    raise Unavailable("an earlier process of this command has taken the link to gg-worker")
                reducer.open_relay(self._link)
        except Unavailable as error:
            self.stop_daemons(is_clean=False)
            say(f"{'sending through torch, without TLS' if relays else 'running without the live page'}: {error}")
            return
        if self._daemons.how_to_watch:
            say(f"watch it at {self._daemons.how_to_watch}")

    def _start_daemons(self, reducer: Compressor, relays: bool) -> None:
        ranks = reducer.ranks
        self._daemons.start(ranks, reducer.replicas)
        if relays:
            self._daemons.wait_for_job(ranks)
        if self._daemons.link:
            self._link = WorkerLink(self._daemons.link, ranks.device, ranks.timeout.total_seconds())

    def stop_daemons(self, is_clean: bool) -> None:
        """Needs no other rank."""
        if is_job():
            return
        if self._link:
            self._link.report({"op": "finish"})
            self._link.end_reports(0)
            self._link = None
        self._daemons.stop(_GRACE_SECONDS * is_clean)
        self._daemons = Daemons()

    def close(self, is_clean: bool) -> None:
        """Call this at the program's end."""
        self.stop_daemons(is_clean)
        if self._link:
            self._link.end_reports(_GRACE_SECONDS)
