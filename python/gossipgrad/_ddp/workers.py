# SPDX-License-Identifier: Apache-2.0
"""Connects a program to its workers, which show its progress and may relay its gradients."""

from __future__ import annotations

import shlex
import socket
from datetime import timedelta

import torch

from .._launch.daemons import Certs, Daemons
from .._launch.programs import PROGRAM_SECONDS, ggctl, readable
from .._launch.settings import submit_arguments
from .._protocol.messages import Request
from .compressor import Compressor
from .layout import own_address
from .ranks import Ranks
from .reducer import Reducer
from .setting import Unavailable, is_job, say
from .worker_link import WorkerLink, job_socket

_MAX_STARTS = 4
_GRACE_SECONDS = 3


class Workers:
    """Those of a cluster if the program is its job, and otherwise daemons that the program starts."""

    def __init__(self) -> None:
        self._daemons = Daemons(in_background=True)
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
        if self._daemons.has_coordinator:
            top = shlex.join(["ggctl", *self._daemons.cluster.client_flags(), "top"])
            say(f"watch it at http://{self._daemons.page}, or: {top}")

    def _start_daemons(self, reducer: Compressor, relays: bool) -> None:
        """Gives the first rank of each replica a worker. Every rank must call this. Raises Unavailable."""
        ranks = reducer.ranks
        firsts = [replica[0] for replica in reducer.replicas]
        ip = own_address(ranks)
        connection: socket.socket | None = None

        def submit() -> None:
            if ranks.rank == 0:
                job = ["--ddp", "--set", "workers.lost=fail", *submit_arguments(len(firsts), elastic=False)]
                ggctl(*self._daemons.cluster.client_flags(), "submit", *job)

        def start_worker() -> None:
            nonlocal connection
            if ranks.rank in firsts:
                index = firsts.index(ranks.rank)
                connection = self._daemons.start_worker(ip, index, {"--worker-id": f"worker-{index}"})

        self._daemons.start_cluster(ranks, ip, Certs.EXCHANGED, has_worker=ranks.rank in firsts)
        ranks.everywhere(submit)
        ranks.everywhere(start_worker)
        if relays:
            self._wait_for_job(ranks, connection)
        if connection:
            self._link = WorkerLink(connection, ranks.device, ranks.timeout.total_seconds())

    def _wait_for_job(self, ranks: Ranks, connection: socket.socket | None) -> None:
        """Every rank must call this, so that a worker that has ended stops the others' wait. Raises Unavailable."""

        def has_job() -> bool:
            if connection and not readable(connection, 1):
                return False
            if connection and not connection.recv(1, socket.MSG_PEEK):
                raise self._daemons.start_error("worker")
            return True

        for _ in range(PROGRAM_SECONDS):
            if all(ranks.everywhere(has_job)):
                return
        raise Unavailable(
            f"the workers did not reach each other within {PROGRAM_SECONDS} s: is a firewall between them?"
        )

    def stop_daemons(self, is_clean: bool) -> None:
        """Needs no other rank."""
        if is_job():
            return
        if self._link:
            self._link.report({"op": "finish"})
            self._link.end_reports(0)
            self._link = None
        self._daemons.stop(_GRACE_SECONDS * is_clean)
        self._daemons = Daemons(in_background=True)

    def close(self, is_clean: bool) -> None:
        """Call this at the program's end."""
        self.stop_daemons(is_clean)
        if self._link:
            self._link.end_reports(_GRACE_SECONDS)
