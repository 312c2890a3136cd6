# SPDX-License-Identifier: Apache-2.0
"""A machine's link to its worker (worker/script/protocol/README.md#unchanged-ddp-programs)."""

from __future__ import annotations

import contextlib
import os
import queue
import socket
import threading
import time
from typing import Any

import torch
import torch.distributed as dist

from ..._base import traits
from ..._base.device import device_name
from ..._base.errors import LaunchError
from ..._launch.programs import readable
from ..._protocol.link import SocketLink, borrowed_socket, worker_socket
from ..._protocol.messages import VERSION, Frame, Hello, Request
from ..setting import Unavailable, is_job

_MAX_QUEUED = 4096  # Reports, while the worker is silent.
_POLL_SECONDS = 0.1
_SEND_SECONDS = 10


def _send(link: SocketLink, keys: Request) -> None:
    """Names the protocol in each request, since any process of the program may be the first to speak."""
    link.send({**keys, "version": VERSION})


class WorkerLink:
    """Any thread may use it. A thread of its own sends the reports, so that no step waits for them."""

    def __init__(self, connection: socket.socket, device: torch.device, timeout_seconds: float) -> None:
        self._link = SocketLink(connection)
        self._link.on_end = self._fail
        self._connection = connection
        self._timeout_seconds = 0.0
        self.extend_timeout(timeout_seconds)
        os.register_at_fork(after_in_child=connection.close)
        self._lock = threading.Lock()
        self._hello: Hello | None = None
        self._description: Request = {"op": "describe", "device": device_name(device), "traits": traits.of_program()}
        self._has_stepped = False
        self._reports: queue.SimpleQueue[Request | threading.Event | None] = queue.SimpleQueue()
        self._reporter = threading.Thread(target=self._send_reports, name="gossipgrad-reports", daemon=True)
        self._reporter.start()

    @property
    def has_ended(self) -> bool:
        return self._link.ended is not None

    def extend_timeout(self, seconds: float) -> None:
        self._timeout_seconds = max(self._timeout_seconds, seconds)
        with contextlib.suppress(OSError):  # The link has ended.
            # The worker's own deadline comes first, and names who is missing.
            self._connection.settimeout(2 * self._timeout_seconds)

    def _fail(self) -> None:
        raise Unavailable(self._link.ended)

    def _greet(self) -> None:
        with self._lock:
            if self._hello is None:
                self._hello = hello = self._link.receive().keys
                if hello.get("version") != VERSION:
                    reason = (
                        f"gg-worker speaks version {hello.get('version')} of the script protocol, and this package "
                        f"{VERSION}: install both from one release"
                    )
                    _send(self._link, {"op": "error", "message": reason})  # The worker ends the program.
                    raise Unavailable(reason)
                while is_job() and readable(self._connection, 0):  # The answers to send_without_link().
                    self._link.receive()
                if hello.get("traits"):
                    _send(self._link, self._description)
                    self._link.receive()

    def request(self, keys: Request) -> Frame:
        """Returns the worker's answer. Raises Unavailable."""
        self._greet()
        with self._lock:
            _send(self._link, keys)
            answer = self._link.receive()
        if answer.keys["op"] == "alone":
            raise Unavailable(answer.keys["reason"])
        return answer

    def listen(self, timeout_seconds: float) -> Any:
        """Opens the worker's relay, and returns its answer. Raises Unavailable."""
        return self.request({"op": "listen", "deadline": timeout_seconds}).keys

    def report(self, keys: Request) -> None:
        """Sends a request whose answer does not matter. It neither waits nor fails."""
        if keys["op"] == "next" and not self._has_stepped:
            self._has_stepped = True
            keys = {**keys, "time": time.time()}  # Files that are written from now on are no downloads.
        if self._reports.qsize() < _MAX_QUEUED:
            self._reports.put(keys)

    def warn(self, text: str) -> None:
        """Makes the text an event of the job. It travels with a request that changes nothing."""
        self._reports.put({"op": "describe", "warnings": [text]})

    def deliver(self, keys: Request) -> None:
        """Sends a report after those that are queued, and waits until it has arrived or the link has ended."""
        arrived = threading.Event()
        self._reports.put(keys)
        self._reports.put(arrived)
        deadline = time.monotonic() + self._timeout_seconds
        while self._reporter.is_alive() and time.monotonic() < deadline and not arrived.is_set():
            arrived.wait(_POLL_SECONDS)

    def _send_reports(self) -> None:
        with contextlib.suppress(Unavailable):
            self._greet()
        while not self.has_ended and (entry := self._reports.get()):
            if isinstance(entry, threading.Event):
                entry.set()
                continue
            with contextlib.suppress(Unavailable):
                self._send_report(entry)

    def _send_report(self, keys: Request) -> None:
        hello = self._hello or {}
        if keys["op"] == "error":  # It has no answer.
            with self._lock:
                _send(self._link, keys)
        elif keys["op"] == "describe" and hello.get("traits"):
            self.request({**self._description, **keys})
        else:
            self.request(keys)

    def end_reports(self, seconds: float) -> None:
        """Waits at most so long for those that are queued."""
        self._reports.put(None)
        self._reporter.join(seconds)


def _spawned_ranks() -> int:
    """Returns how many ranks share the variables of one launched process, as those of mp.spawn do."""
    if not dist.is_initialized():
        return 1
    size = dist.get_world_size()
    return max(1, size // int(os.environ.get("ROLE_WORLD_SIZE", size)))


def machine_ranks() -> int:
    """Returns the number of ranks of this worker."""
    return max(int(os.environ.get("LOCAL_WORLD_SIZE", 1)), _spawned_ranks())


def is_machines_first() -> bool:
    spawned = _spawned_ranks()
    return os.environ.get("LOCAL_RANK") == "0" and (spawned == 1 or dist.get_rank() % spawned == 0)


def send_without_link(keys: Request, may_take: bool) -> bool:
    """Sends a request from a process that has no WorkerLink, and returns whether it could. It reads no answer.

    Behind a launcher that has closed the descriptor, this needs `may_take`, and no later process gets the link.
    """
    with contextlib.suppress(LaunchError, SystemExit):
        if connection := borrowed_socket() or (worker_socket() if may_take else None):
            with connection:
                link = SocketLink(connection)
                connection.settimeout(_SEND_SECONDS)
                _send(link, keys)
            return True
    return False


def job_socket() -> socket.socket | None:
    """Returns the socket to the worker of a cluster, which only the first of its processes has."""
    with contextlib.suppress(LaunchError):
        if is_job() and is_machines_first():
            return worker_socket()
    return None
