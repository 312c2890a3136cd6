# SPDX-License-Identifier: Apache-2.0
"""The frames of worker/script/protocol/README.md. One thread uses a link at a time."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import select
import socket
import struct
import time
from typing import Callable, NoReturn, Protocol

from .._base.errors import LaunchError
from .messages import Frame, Request

_SPIN_SECONDS = 0.0003
LENGTHS = struct.Struct("<IQ")
_FETCH_SECONDS = 60
_TAKEN = (
    "another process has already joined this gg-worker, which serves one. Let the launcher start one process "
    "(--nproc-per-node 1, --num_processes 1), or call init_process_group() before join() to make them one replica"
)


class Stopped(SystemExit):
    """The job has ended here for a signal whose handler, the script's own, has returned."""


class Link(Protocol):
    def send(self, keys: Request, blob: bytearray | None = None) -> None: ...

    def receive(self) -> Frame: ...


def worker_socket() -> socket.socket | None:
    """The link to the worker that has started this process, or its launcher; None if no worker has. Raises Error."""
    descriptor, address = os.environ.pop("GOSSIPGRAD_FD", None), os.environ.pop("GOSSIPGRAD_LINK", "")
    if descriptor is None and not address:
        return None
    name, _, rest = address.partition(":")
    secret, _, inode = rest.partition(":")
    fetched = _fetch(name, secret) if name else None
    try:
        number = int(descriptor or "")
        if inode and str(os.fstat(number).st_ino) != inode:
            raise OSError("it was closed, and is another file now")
        inherited = socket.socket(fileno=number)
    except (OSError, ValueError) as error:
        if fetched:
            return fetched
        raise LaunchError(
            f"GOSSIPGRAD_FD={descriptor} is not the worker's socket ({error}), and GOSSIPGRAD_LINK does not reach the "
            "worker. A program between gg-worker and Python must pass that descriptor on, or stay in the worker's "
            "network namespace"
        ) from None
    if fetched:
        fetched.close()
    try:
        fcntl.lockf(inherited, fcntl.LOCK_EX | fcntl.LOCK_NB)  # for processes that could not ask the worker
    except BlockingIOError:
        inherited.close()
        raise LaunchError(_TAKEN) from None
    return inherited


def borrowed_socket() -> socket.socket | None:
    """Returns a copy of the inherited link, if no process uses it. A later process can still take the link."""
    with contextlib.suppress(KeyError, OSError, ValueError):
        number = int(os.environ["GOSSIPGRAD_FD"])
        if os.environ["GOSSIPGRAD_LINK"].endswith(f":{os.fstat(number).st_ino}"):
            fcntl.lockf(number, fcntl.LOCK_EX | fcntl.LOCK_NB)  # Closing the copy ends the lock.
            return socket.socket(fileno=os.dup(number))
    return None


def _fetch(name: str, secret: str) -> socket.socket | None:
    """Asks the worker for the link (worker/script/link/link_server.h). None if a sandbox hides the worker."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as asking, contextlib.suppress(OSError):
        asking.settimeout(_FETCH_SECONDS)
        asking.bind("")  # any free name, for the answer
        asking.connect("\0" + name)
        asking.send(secret.encode())
        _, descriptors, _, _ = socket.recv_fds(asking, 1, 1)
        if not descriptors:
            raise LaunchError(_TAKEN)
        return socket.socket(fileno=descriptors[0])
    return None


class SocketLink:
    """The link to gg-worker, which it owns. A `stop` or a closed socket raises SystemExit, then and ever after.

    Reads have no deadline here: the worker has one for each of its waits, and its death closes the socket.
    """

    def __init__(self, connection: socket.socket) -> None:
        connection.set_inheritable(False)
        connection.settimeout(None)
        self._socket = connection
        self._readable = select.poll()
        self._readable.register(connection, select.POLLIN)
        self.ended: str | None = None  # why the link cannot be used any more
        self.before_send: Callable[[], None] = lambda: None
        self.on_end: Callable[[], None] = lambda: None  # may raise in place of SystemExit

    def close(self, reason: str) -> None:
        self.ended = self.ended or reason
        self._socket.close()

    def forget(self, reason: str) -> None:
        """In a forked process."""
        self.close(reason)

    def pass_on(self, number: int) -> None:
        """Sends a signal to the other processes of a group."""

    def await_cause(self) -> None:
        """Call after an exception. In a group, it does not return if the death of another process has caused that."""

    def fileno(self) -> int:
        return self._socket.fileno()

    def hung_up(self) -> bool:
        """Whether the worker will send no more than it has. Any thread may ask."""
        poller = select.poll()
        with contextlib.suppress(ValueError):  # closed here
            poller.register(self._socket, select.POLLRDHUP)
        return bool(poller.poll(0))

    def send(self, keys: Request, blob: bytearray | None = None, descriptor: int | None = None) -> None:
        self.before_send()
        text = json.dumps(keys, allow_nan=False).encode()
        head = LENGTHS.pack(len(text), len(blob or b"")) + text
        try:
            if descriptor is not None:
                head = head[socket.send_fds(self._socket, [head[:1]], [descriptor]) :]
            self._socket.sendall(head, socket.MSG_NOSIGNAL)
            if blob:
                self._socket.sendall(blob, socket.MSG_NOSIGNAL)
        except OSError:
            self.receive()  # the worker may have left a `stop` with its reason
            self.end()

    def receive(self) -> Frame:
        # Most answers come sooner than a sleeping process would wake up.
        until = time.monotonic() + _SPIN_SECONDS
        while not self.ended and not self._readable.poll(0) and time.monotonic() < until:
            os.sched_yield()
        try:
            first, descriptors, _, _ = socket.recv_fds(self._socket, LENGTHS.size, 1)
            text_bytes, blob_bytes = LENGTHS.unpack(first + self._read(LENGTHS.size - len(first)))
            frame = Frame(json.loads(self._read(text_bytes)), self._read(blob_bytes))
        except OSError:
            self.end()
        if descriptors:
            frame.descriptor = descriptors[0]
            os.set_inheritable(frame.descriptor, False)
        if frame.keys["op"] == "stop":
            self.end(f"the job is over on this worker: {frame.keys['reason']}")
        return frame

    def _read(self, count: int) -> bytearray:
        data = bytearray(count)
        rest = memoryview(data)
        while rest:
            received = self._socket.recv_into(rest)
            if received == 0:
                raise ConnectionResetError
            rest = rest[received:]
        return data

    def end(self, reason: str = "gg-worker has gone; see its log") -> NoReturn:
        self.close(reason)
        self.on_end()
        # One line and no traceback, and `except Exception` in the script does not hold it up.
        raise SystemExit(f"gossipgrad: {self.ended}") from None
