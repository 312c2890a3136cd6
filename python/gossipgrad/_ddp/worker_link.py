# SPDX-License-Identifier: Apache-2.0
"""A machine's link to its worker (docs/formats/script-protocol.md#unchanged-ddp-programs)."""

from __future__ import annotations

import contextlib
import os
import queue
import socket
import threading

import torch

from .._base import traits
from .._base.device import device_name
from .._base.errors import LaunchError
from .._protocol.link import SocketLink, worker_socket
from .._protocol.messages import Frame, Hello, Request
from .setting import Unavailable, is_job

_MAX_QUEUED = 4096  # Reports, while the worker is silent.


class WorkerLink:
    """Any thread may use it. A thread of its own sends the reports, so that no step waits for them."""

    def __init__(self, connection: socket.socket, device: torch.device, timeout_seconds: float) -> None:
        self._link = SocketLink(connection)
        self._link.on_end = self._fail
        connection.settimeout(2 * timeout_seconds)  # The worker's own deadline comes first, and names who is missing.
        os.register_at_fork(after_in_child=connection.close)
        self._lock = threading.Lock()
        self._hello: Hello | None = None
        self._description: Request = {"op": "describe", "device": device_name(device), "traits": traits.of_program()}
        self._reports: queue.SimpleQueue[Request | None] = queue.SimpleQueue()
        self._reporter = threading.Thread(target=self._send_reports, name="gossipgrad-reports", daemon=True)
        self._reporter.start()

    @property
    def has_ended(self) -> bool:
        return self._link.ended is not None

    def _fail(self) -> None:
        raise Unavailable(self._link.ended)

    def _greet(self) -> None:
        with self._lock:
            if self._hello is None:
                self._hello = hello = self._link.receive().keys
                if hello.get("traits"):
                    self._link.send(self._description)
                    self._link.receive()

    def request(self, keys: Request) -> Frame:
        """Returns the worker's answer. Raises Unavailable."""
        self._greet()
        with self._lock:
            self._link.send(keys)
            answer = self._link.receive()
        if answer.keys["op"] == "alone":
            raise Unavailable(answer.keys["reason"])
        return answer

    def report(self, keys: Request) -> None:
        """Sends a request whose answer does not matter. It neither waits nor fails."""
        if self._reports.qsize() < _MAX_QUEUED:
            self._reports.put(keys)

    def _send_reports(self) -> None:
        with contextlib.suppress(Unavailable):
            self._greet()
            while keys := self._reports.get():
                self.request(keys)

    def end_reports(self, seconds: float) -> None:
        """Waits at most so long for those that are queued."""
        self._reports.put(None)
        self._reporter.join(seconds)


def job_socket() -> socket.socket | None:
    """Returns the socket to the worker of a cluster, which only the first of its processes has."""
    with contextlib.suppress(LaunchError):
        if is_job() and os.environ.get("LOCAL_RANK") == "0":
            return worker_socket()
    return None
