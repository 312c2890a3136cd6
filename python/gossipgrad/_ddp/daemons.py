# SPDX-License-Identifier: Apache-2.0
"""The coordinator and the workers of one run, which the program's own processes start.

Each replica makes a CA, signs its certificates and deletes the CA's key. Only the CAs' certificates travel. A worker
that has `--script-fd` starts no command, whatever job it is given.
"""

from __future__ import annotations

import contextlib
import json
import shlex
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from .._launch import programs
from .._launch.attach import submit_arguments, worker_flags
from .._launch.programs import PROGRAM_SECONDS, Cluster, Process, ggctl, polls
from .layout import own_address
from .ranks import Ranks
from .setting import Unavailable

# It reads the ids of the daemons, and cleans up when its input ends, which it also does after a SIGKILL.
_KEEPER = 'trap "" HUP INT TERM USR1 USR2; while read -r id; do all="$all $id"; done; kill -9 $all; rm -rf "$0"'
_LEASE_SECONDS = 1800  # the launcher notices a lost machine, and a full link may hold up the heartbeats


class Daemons:
    """Attributes:
    link: to the worker, in the first process of a replica.
    how_to_watch: on rank 0.
    """

    def __init__(self) -> None:
        self.link: socket.socket | None = None
        self.how_to_watch = ""
        self._keeper: Process | None = None
        self._children: list[Process] = []

    def start(self, ranks: Ranks, replicas: list[list[int]]) -> None:
        """On all ranks. Raises Unavailable."""
        firsts = [replica[0] for replica in replicas]
        leads, ip = ranks.rank in firsts, own_address(ranks)
        roles = ["worker", "coordinator", "submit"] if ranks.rank == 0 else ["worker"]
        authorities = "".join(ranks.everywhere(lambda: self._make_keys(roles) if leads else ""))

        def coordinate() -> str:
            for role in roles if leads else ():
                (self._directory / role / "ca.crt").write_text(authorities)
            return self._start_coordinator(ip, len(replicas)) if ranks.rank == 0 else ""

        address = ranks.everywhere(coordinate)[0]
        ranks.everywhere(lambda: self._start_worker(address, ip, firsts.index(ranks.rank)) if leads else None)

    def wait_for_job(self, ranks: Ranks) -> None:
        """Every rank must call this, so that a worker that has ended stops the others' wait. Raises Unavailable."""
        for _ in range(PROGRAM_SECONDS):
            if all(ranks.everywhere(self._has_job)):
                return
        raise Unavailable(
            f"the workers did not reach each other within {PROGRAM_SECONDS} s: is a firewall between them?"
        )

    def stop(self, grace: float) -> None:
        """The worker gets so many seconds to send what the others still need."""
        if self._children:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._children[-1].wait(grace)
        while self._children:
            self._children[-1].kill()
            self._children.pop().wait()
        if self._keeper:
            self._keeper.kill()
            self._keeper.communicate()
            shutil.rmtree(self._directory, ignore_errors=True)
            self._keeper = None

    def _make_keys(self, roles: list[str]) -> str:
        programs.program("gg-worker")
        self._directory = directory = Path(tempfile.mkdtemp(prefix="gossipgrad-"))
        pipe, null = subprocess.PIPE, subprocess.DEVNULL
        command = ["/bin/sh", "-c", _KEEPER, str(directory)]
        self._keeper = subprocess.Popen(command, 0, stdin=pipe, stdout=null, stderr=null, start_new_session=True)
        ggctl("certs", "init", str(directory))
        for role in roles:
            ggctl("certs", "issue", str(directory), "--role", role, "--name", role)
        (directory / "ca.key").unlink()
        return (directory / "ca.crt").read_text()

    def _start(self, role: str, flags: list[str], **options: Any) -> None:
        """In a session of its own, so that a program that handles a signal can still end its step."""
        flags = [*Cluster("", str(self._directory)).daemon_flags(role), *flags]
        with open(self._directory / f"{role}.log", "wb") as log:
            child = programs.start(f"gg-{role}", flags, stdout=log, stderr=log, start_new_session=True, **options)
        self._children.append(child)
        assert self._keeper and self._keeper.stdin
        self._keeper.stdin.write(b"%d\n" % child.pid)

    def _ended(self, role: str) -> Unavailable:
        lines = (self._directory / f"{role}.log").read_text(errors="replace").strip().splitlines()
        return Unavailable(f"gg-{role} did not start: {' '.join(lines[-2:])}")

    def _start_coordinator(self, ip: str, workers: int) -> str:
        port_file = self._directory / "addresses.json"
        flags = ["--listen", programs.any_port(ip), "--http-listen", "127.0.0.1:0", "--port-file", str(port_file)]
        self._start("coordinator", [*flags, "--store", ":memory:", "--lease-seconds", str(_LEASE_SECONDS)])
        for _ in polls(PROGRAM_SECONDS):
            if port_file.exists() or self._children[-1].poll() is not None:
                break
        if not port_file.exists():
            raise self._ended("coordinator")
        addresses = json.loads(port_file.read_text())
        client = Cluster(addresses["grpc"], str(self._directory)).client_flags()
        ggctl(*client, "submit", "--ddp", "--set", "workers.lost=fail", *submit_arguments(workers, elastic=False))
        self.how_to_watch = f"http://{addresses['http']}, or: {shlex.join(['ggctl', *client, 'top'])}"
        return str(addresses["grpc"])

    def _start_worker(self, coordinator: str, ip: str, index: int) -> None:
        flags = ["--coordinator", coordinator, "--topology", f"launcher-rank={index}"]
        flags += worker_flags(ip, {"--worker-id": f"worker-{index}"})
        self.link, theirs = socket.socketpair()
        with theirs:
            self._start("worker", [*flags, "--script-fd", str(theirs.fileno())], pass_fds=[theirs.fileno()])

    def _has_job(self) -> bool:
        if self.link is not None and not programs.readable(self.link, 1):
            return False
        if self.link is not None and not self.link.recv(1, socket.MSG_PEEK):
            raise self._ended("worker")
        return True
