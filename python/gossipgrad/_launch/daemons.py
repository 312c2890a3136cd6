# SPDX-License-Identifier: Apache-2.0
"""Starts and ends the private cluster of one run: its certificates, its coordinator and its workers.

Both ggrun and a script's job under torchrun or srun use this. A worker that has `--script-fd` starts no command,
whatever job it is given.
"""

from __future__ import annotations

import contextlib
import enum
import functools
import json
import os
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any, Protocol

from .._base.errors import LaunchError
from . import programs
from .addresses import any_port
from .programs import PROGRAM_SECONDS, Cluster, Process, ggctl, polls
from .settings import given_certs, worker_flags
from .supervisor import Supervisor

_LEASE_SECONDS = 5  # This is the lease of `ggctl local run`.
_BACKGROUND_LEASE_SECONDS = 1800  # The launcher notices a lost machine, and a full link may hold up the heartbeats.


class Group(Protocol):
    """Connects the ranks of a run."""

    rank: int

    def everywhere(self, action: Callable[[], Any]) -> list[Any]:
        """Every rank must call this. Returns all results, which travel as JSON, or raises on all if one fails."""


class Certs(enum.Enum):
    """Says where a rank's certificates come from. No private key ever passes through the group."""

    NONE = enum.auto()  # The user has turned TLS off.
    GIVEN = enum.auto()  # They are in GOSSIPGRAD_CERTS.
    SHARED = enum.auto()  # Rank 0 makes them, and the others read its directory.
    EXCHANGED = enum.auto()  # Each rank with a worker makes a CA, and trusts the CAs that the group delivers.


class Daemons:
    """Owns one rank's part of a cluster, until stop(). Use it from one thread at a time.

    Attributes:
        cluster: How this rank reaches the coordinator. Set it to use one that runs already.
        has_coordinator: Whether this rank has started the coordinator.
        worker: This rank's gg-worker, once it is started.
    """

    def __init__(self, in_background: bool) -> None:
        """Background daemons serve a program that can train without them: they log to files, and end with their rank.

        Other daemons log to the terminal, and their coordinator stays until its last worker has gone.
        """
        self.cluster = Cluster("", "")
        self.has_coordinator = False
        self.worker: Process | None = None
        self._in_background = in_background
        self._supervisor: Supervisor | None = None

    def start_cluster(self, group: Group, ip: str, source: Certs, has_worker: bool = True) -> None:
        """Provides the certificates, and starts a coordinator at rank 0's `ip`.

        Every rank must call this, and either all or none with Certs.EXCHANGED. Raises what the group raises.
        """
        is_first = group.rank == 0
        certs = given_certs() if source is Certs.GIVEN else ""
        roles = ["worker"] if has_worker else []
        if is_first or not self._in_background:
            roles.append("submit")
        if is_first:
            roles.append("coordinator")
        if source is Certs.EXCHANGED:
            certs = self._exchange_certs(group, roles)

        def coordinate() -> tuple[str, str] | None:
            if not is_first:
                return None
            own = str(self._make_certs(roles)) if source is Certs.SHARED else certs
            self._start_coordinator(ip, own)
            return self.cluster.address, own

        address, first_certs = group.everywhere(coordinate)[0]
        if not is_first:
            self.cluster = Cluster(address, _require_own(first_certs) if source is Certs.SHARED else certs)

    def start_worker(self, ip: str, rank: int | None, defaults: dict[str, str], *flags: str) -> socket.socket:
        """Returns the link to a new worker at `ip`. The coordinator orders the first view by `rank`.

        GOSSIPGRAD_WORKER_FLAGS overrides the `defaults`. Raises LaunchError or OSError.
        """
        arguments = ["--coordinator", self.cluster.address, *self.cluster.daemon_flags("worker")]
        if self._in_background:
            defaults = {"--coordinator-timeout-seconds": str(_BACKGROUND_LEASE_SECONDS), **defaults}
        arguments += [*worker_flags(ip, defaults), *flags]
        if rank is not None:
            arguments += ["--topology", f"launcher-rank={rank}"]
        ours, theirs = socket.socketpair()
        with theirs:
            arguments += ["--script-fd", str(theirs.fileno())]
            start = functools.partial(programs.start, "gg-worker", arguments, pass_fds=[theirs.fileno()])
            if self._in_background:
                with self._log("worker").open("wb") as log:
                    # It gets its own session, so that a program that handles a signal can still end its step.
                    self.worker = start(stdout=log, stderr=log, start_new_session=True)
                self._ensure_supervisor().kill_if_orphaned(self.worker.pid)
            else:
                self.worker = start()
        return ours

    def start_error(self, role: str) -> LaunchError:
        """Returns an error that quotes the log of a background daemon."""
        lines = self._log(role).read_text(errors="replace").strip().splitlines()
        return LaunchError(f"gg-{role} did not start: {' '.join(lines[-2:])}")

    def stop(self, grace_seconds: float = 0, job_is_over: bool = False) -> None:
        """Kills the worker after the grace period, and gives up the coordinator and the keys.

        It waits until those are gone, unless other ranks' workers may still hold the coordinator.
        """
        if self.worker:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.worker.wait(grace_seconds)
            self.worker.kill()
            self.worker.wait()
        if self._supervisor:
            may_stay = self.has_coordinator and not self._in_background and not job_is_over
            self._supervisor.release(0 if may_stay else PROGRAM_SECONDS)
            self._supervisor = None

    def _ensure_supervisor(self) -> Supervisor:
        if self._supervisor is None:
            # A script that succeeds rank 0 may replace its process, and keeps its worker.
            self._supervisor = Supervisor(programs.environment(), survives_exec=not self._in_background)
        return self._supervisor

    def _log(self, role: str) -> Path:
        return self._ensure_supervisor().directory / f"{role}.log"

    def _make_certs(self, roles: list[str]) -> Path:
        """Returns a directory with a certificate for each role, from a new CA that can sign no more."""
        programs.program("gg-worker")
        directory = self._ensure_supervisor().directory
        ggctl("certs", "init", str(directory))
        for role in roles:
            ggctl("certs", "issue", str(directory), "--role", role, "--name", role)
        (directory / "ca.key").unlink()
        return directory

    def _exchange_certs(self, group: Group, roles: list[str]) -> str:
        """Every rank must call this. Returns the directory of its certificates, or "" if it has no roles."""
        bundle = "".join(group.everywhere(lambda: (self._make_certs(roles) / "ca.crt").read_text() if roles else ""))
        certs = str(self._ensure_supervisor().directory) if roles else ""

        def trust_all() -> None:
            for role in roles:
                Path(certs, role, "ca.crt").write_text(bundle)

        group.everywhere(trust_all)
        return certs

    def _start_coordinator(self, ip: str, certs: str) -> None:
        supervisor = self._ensure_supervisor()
        port_file = supervisor.directory / "addresses.json"
        lease_seconds = _BACKGROUND_LEASE_SECONDS if self._in_background else _LEASE_SECONDS
        command = [programs.program("gg-coordinator"), *Cluster("", certs).daemon_flags("coordinator")]
        command += ["--listen", any_port(ip), "--http-listen", "127.0.0.1:0", "--port-file", str(port_file)]
        command += ["--store", ":memory:", "--log-level", "warning", "--lease-seconds", str(lease_seconds)]
        supervisor.run_coordinator(command, self._log("coordinator") if self._in_background else None)
        addresses = self._wait_for_addresses(supervisor, port_file)
        self.cluster = Cluster(addresses["grpc"], certs)
        if not self._in_background:
            client = [programs.program("ggctl"), *self.cluster.client_flags()]
            supervisor.outlive_workers([*client, "get", "workers", "-o", "json"])
        self.has_coordinator = True

    def _wait_for_addresses(self, supervisor: Supervisor, port_file: Path) -> dict[str, str]:
        for _ in polls(PROGRAM_SECONDS):
            with contextlib.suppress(FileNotFoundError, ValueError):
                return dict(json.loads(port_file.read_text()))
            if programs.readable(supervisor.exit_report, 0):
                break
        else:
            raise LaunchError(f"cannot start a coordinator: gg-coordinator did not listen within {PROGRAM_SECONDS} s")
        if not (status := supervisor.exit_report.readline().decode().strip()):
            raise LaunchError("cannot start a coordinator: its supervisor did not answer")
        if self._in_background:
            raise self.start_error("coordinator")
        raise LaunchError(f"cannot start a coordinator: gg-coordinator ended with status {status}; its log is above")


def _require_own(certs: str) -> str:
    """Returns the directory if it is this user's. Its name has come through a store to which anybody can write."""
    if not os.path.isdir(certs) or os.stat(certs).st_uid != os.geteuid():
        raise LaunchError(f"the certificates of rank 0, {certs!r}, are not a directory of this user")
    return certs
