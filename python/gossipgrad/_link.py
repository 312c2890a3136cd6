# SPDX-License-Identifier: Apache-2.0
"""The frames of docs/formats/script-protocol.md. One thread uses a link at a time."""

from __future__ import annotations

import array
import json
import os
import select
import socket
import struct
import time
from dataclasses import dataclass, field
from typing import Any, NoReturn, Protocol

VERSION = 1
_SPIN_SECONDS = 0.0003
_LENGTHS = struct.Struct("<IQ")


@dataclass
class Frame:
    keys: dict[str, Any]
    blob: bytearray = field(default_factory=bytearray)
    descriptor: int | None = None  # the receiver closes it


class Link(Protocol):
    def send(self, keys: dict[str, Any], blob: bytearray | None = None) -> None: ...

    def receive(self) -> Frame: ...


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

    def close(self, reason: str) -> None:
        self.ended = self.ended or reason
        self._socket.close()

    def send(self, keys: dict[str, Any], blob: bytearray | None = None) -> None:
        text = json.dumps(keys, allow_nan=False).encode()
        try:
            self._socket.sendall(_LENGTHS.pack(len(text), len(blob or b"")) + text, socket.MSG_NOSIGNAL)
            if blob:
                self._socket.sendall(blob, socket.MSG_NOSIGNAL)
        except OSError:
            self.receive()  # the worker may have left a `stop` with its reason
            self._exit()

    def receive(self) -> Frame:
        descriptors = array.array("i")
        # Most answers come sooner than a sleeping process would wake up.
        until = time.monotonic() + _SPIN_SECONDS
        while not self.ended and not self._readable.poll(0) and time.monotonic() < until:
            os.sched_yield()
        try:
            first, control, _, _ = self._socket.recvmsg(_LENGTHS.size, socket.CMSG_SPACE(descriptors.itemsize))
            for _, _, data in control:
                descriptors.frombytes(data)
            text_bytes, blob_bytes = _LENGTHS.unpack(first + self._read(_LENGTHS.size - len(first)))
            frame = Frame(json.loads(self._read(text_bytes)), self._read(blob_bytes))
        except OSError:
            self._exit()
        if descriptors:
            frame.descriptor = descriptors[0]
            os.set_inheritable(frame.descriptor, False)
        if frame.keys["op"] == "stop":
            self._exit(f"the job is over on this worker: {frame.keys['reason']}")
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

    def _exit(self, reason: str = "gg-worker has gone; see its log") -> NoReturn:
        self.close(reason)
        # One line and no traceback, and `except Exception` in the script does not hold it up.
        raise SystemExit(f"gossipgrad: {self.ended}") from None
