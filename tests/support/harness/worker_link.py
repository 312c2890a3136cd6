# SPDX-License-Identifier: Apache-2.0
"""Speaks to a worker as a DDP program does, without torch (worker/script/protocol/README.md)."""

import json
import os
import socket
import struct
from collections.abc import Mapping
from typing import Any

WATCHER = 0xFFFFFFFF


def read_exactly(connection: socket.socket, count: int) -> bytes:
    data = b""
    while len(data) < count:
        if not (more := connection.recv(count - len(data), socket.MSG_WAITALL)):
            raise EOFError("the worker has closed the connection")
        data += more
    return data


class WorkerLink:
    """Owns the link of a program that a worker has started, with one process on each worker."""

    def __init__(self) -> None:
        self.rank = int(os.environ["RANK"])
        self.size = int(os.environ["WORLD_SIZE"])
        self._socket = socket.socket(fileno=int(os.environ["GOSSIPGRAD_FD"]))
        self._socket.setblocking(True)
        self.hello = self._read()

    def _read(self) -> dict[str, Any]:
        length, _ = struct.unpack("<IQ", read_exactly(self._socket, 12))
        return dict(json.loads(read_exactly(self._socket, length)))

    def ask(self, op: str, **keys: object) -> dict[str, Any]:
        """Sends a request and returns its answer. Raises RuntimeError unless that is `ok`."""
        text = json.dumps({"op": op, "version": self.hello["version"], **keys}).encode()
        self._socket.sendall(struct.pack("<IQ", len(text), 0) + text)
        if (answer := self._read())["op"] != "ok":
            raise RuntimeError(answer)
        return answer


class Lane:
    """Owns a connection to the relay at `address`, in a job of `size` workers."""

    def __init__(self, address: str, number: int, size: int) -> None:
        self._ranks = range(size)
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect("\0" + address)
        self.socket.sendall(struct.pack("<I", number))

    def post(self, payloads: Mapping[int, bytes], expected: Mapping[int, int]) -> None:
        """Sends a request. Both arguments are by rank."""
        sizes = [len(payloads.get(rank, b"")) for rank in self._ranks] + [expected.get(rank, 0) for rank in self._ranks]
        self.socket.sendall(struct.pack(f"<{len(sizes)}Q", *sizes))
        for rank in sorted(payloads):
            self.socket.sendall(payloads[rank])

    def answer(self, count: int) -> bytes:
        """Returns the `count` bytes that answer the oldest request."""
        if read_exactly(self.socket, 1) != b"\1":
            raise RuntimeError("the answer does not begin with 1")
        return read_exactly(self.socket, count)

    def reason(self) -> str:
        """Waits until the worker closes this watcher, and returns what it has written."""
        return b"".join(iter(lambda: self.socket.recv(4096), b"")).decode()
