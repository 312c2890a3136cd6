# SPDX-License-Identifier: Apache-2.0
"""Connects a program to its workers, which show its progress and may relay its gradients."""

from __future__ import annotations

import shlex
import socket
import sys
from datetime import timedelta
from typing import NoReturn

import torch

from ..._base.errors import LaunchError
from ..._launch.daemons import Certs, Daemons
from ..._launch.programs import PROGRAM_SECONDS, ggctl, readable
from ..._launch.settings import submit_arguments
from ..._protocol.messages import Request
from ..setting import ROUTE_VARIABLE, Unavailable, is_job, say
from .addresses import confirmed_address, own_sighting
from .network import Network
from .ranks import Ranks
from .relay import Endpoint
from .worker_link import WorkerLink, is_machines_first, job_socket, send_without_link

_MAX_STARTS = 4
_GRACE_SECONDS = 3
_RELAY_GRACE_SECONDS = 120  # The worker ends once the others have its last messages.
_LONG_LINK_SECONDS = 0.005  # From this round trip on, the workers' transport is faster than torch's.


def _own_address(ranks: Ranks) -> str:
    """Every rank must call this. All raise Unavailable, or none."""
    sightings = ranks.everywhere(own_sighting)
    addresses = ranks.gather(confirmed_address(sightings, ranks.rank))
    if None in addresses:
        raise Unavailable(f"the other machines reach this one through NAT (rank {addresses.index(None)})")
    return str(addresses[ranks.rank])


class Workers:
    """Those of a cluster if the program is its job, and otherwise daemons that the program starts."""

    def __init__(self) -> None:
        self._daemons = Daemons(in_background=True)
        self._link: WorkerLink | None = None
        self._starts = 0
        self._network: Network | None = None  # The one that was connected last.
        self._start_request: Request | None = None
        self._warnings: set[str] = set()
        self._unsent_warnings: list[str] = []

    @property
    def has_link(self) -> bool:
        return self._link is not None

    @property
    def has_started(self) -> bool:
        """Whether report_start() has been called."""
        return self._start_request is not None

    @property
    def has_lost_worker(self) -> bool:
        relay = self._network.relay if self._network else None
        return bool(self._link and self._link.has_ended) or bool(relay and relay.failure)

    def join_job(self, device: torch.device, timeout: timedelta) -> None:
        if self._link:
            self._link.extend_timeout(timeout.total_seconds())
        elif connection := job_socket():
            self._open_link(connection, device, timeout)

    def _open_link(self, connection: socket.socket, device: torch.device, timeout: timedelta) -> None:
        self._link = WorkerLink(connection, device, timeout.total_seconds())
        if self._start_request:
            self._link.report(self._start_request)
        self.send_warnings()

    def report_start(self, keys: Request) -> None:
        """Sends the first `start` of the process, and ignores any other."""
        if not self._start_request:
            self._start_request = keys
            self.report(keys)

    def report_saved(self, step: int) -> None:
        """Returns when a job's worker knows that this machine has completed a save."""
        if self._link and is_job():
            self._link.deliver({"op": "saved", "step": step})

    def warn(self, text: str) -> None:
        """Prints a warning once. In a job, that of a machine's first rank becomes an event when it has its link."""
        if text in self._warnings:
            return
        self._warnings.add(text)
        print(f"gossipgrad: {text}", file=sys.stderr, flush=True)
        if is_job() and is_machines_first():
            self._unsent_warnings.append(text)
            if self._link:
                self.send_warnings()

    def send_warnings(self, is_exiting: bool = False) -> None:
        """Sends the warnings that wait for the link, also from a process that has not taken it."""
        while self._link and self._unsent_warnings:
            self._link.warn(self._unsent_warnings.pop(0))
        keys: Request = {"op": "describe", "warnings": self._unsent_warnings}
        if self._unsent_warnings and send_without_link(keys, may_take=is_exiting):
            self._unsent_warnings = []

    def fail(self, message: str) -> NoReturn:
        """Raises LaunchError for a mistake that a restart would repeat. A job fails at once."""
        if is_job() and self._link:
            self._link.deliver({"op": "error", "message": message})
        elif is_job():
            send_without_link({"op": "error", "message": message}, may_take=True)
        raise LaunchError(message)

    def report(self, keys: Request) -> None:
        if self._link:
            self._link.report(keys)

    def connect(self, network: Network, route: str, is_retry: bool) -> None:
        """Starts the daemons if need be. Every rank must call this. Only the route `tls` raises if they fail."""
        self._starts = self._starts + 1 if is_retry else 1
        self.stop_daemons(is_clean=False)
        self._network = network
        if self._starts > _MAX_STARTS and route != "tls":
            return
        is_asked = route in ("workers", "tls")
        round_trip = network.round_trip_seconds
        relays = is_asked or (route == "auto" and round_trip >= _LONG_LINK_SECONDS)
        try:
            if not is_job():
                self._start_daemons(network, relays)
            if relays:
                self._open_relay(network, demands_tls=route == "tls")
        except Unavailable as error:
            self.stop_daemons(is_clean=False)
            if route == "tls":
                raise LaunchError(f"{ROUTE_VARIABLE}=tls, but the workers cannot relay: {error}") from None
            return self._fall_back(str(error)) if relays else say(f"running without `ggctl top`: {error}")
        if relays and not is_asked:
            say(f"sending through the workers, since a round trip takes {1000 * round_trip:.0f} ms")
        if self._daemons.has_coordinator:
            top = shlex.join(["ggctl", *self._daemons.cluster.client_flags(), "top"])
            say(f"watch it with: {top}")

    def _fall_back(self, reason: str) -> None:
        text = f"sending through torch, without TLS: {reason}"
        say(text)
        if self._link and is_job():
            self._link.warn(text)

    def _open_relay(self, network: Network, demands_tls: bool) -> None:
        """Every rank must call this. All raise Unavailable, or none."""
        ranks = network.ranks
        machines = network.layout.replicas
        if sorted(network.layout.columns) != [list(column) for column in zip(*machines)]:
            raise Unavailable("FSDP's groups do not have the same ranks on every machine")
        timeout_seconds = ranks.timeout.total_seconds()
        answers = ranks.everywhere(lambda: self._link and self._link.listen(timeout_seconds))
        workers = [answers[machine[0]] for machine in machines]
        if not all(workers):
            raise Unavailable("an earlier process of this command has taken the link to gg-worker")
        if demands_tls and not all(worker["encrypted"] for worker in workers):
            raise Unavailable("they run without TLS, or over RDMA")
        own = network.machine
        worker_ranks = [worker["rank"] for worker in workers]
        endpoint = Endpoint(workers[own]["address"], worker_ranks, machines[own].index(ranks.rank), timeout_seconds)
        network.open_relay(endpoint, None if demands_tls else self._fall_back)

    def _start_daemons(self, network: Network, relays: bool) -> None:
        """Gives the first rank of each replica a worker. Every rank must call this. Raises Unavailable."""
        ranks = network.ranks
        firsts = [replica[0] for replica in network.layout.replicas]
        ip = _own_address(ranks)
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
            self._open_link(connection, ranks.device, ranks.timeout)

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
        relays = self._network is not None and self._network.relay is not None and not self.has_lost_worker
        if self._network:
            self._network.close_relay()
        if is_job():
            return
        if self._link:
            self._link.report({"op": "finish"})
            self._link.end_reports(0)
            self._link = None
        self._daemons.stop((_RELAY_GRACE_SECONDS if relays else _GRACE_SECONDS) * is_clean)
        self._daemons = Daemons(in_background=True)

    def close(self, is_clean: bool) -> None:
        """Call this at the program's end."""
        self.stop_daemons(is_clean)
        self.send_warnings(is_exiting=True)
        if self._link:
            self._link.end_reports(_GRACE_SECONDS)
