# SPDX-License-Identifier: Apache-2.0
"""A wire through the workers, and so over their TLS or RDMA (worker/script/protocol/README.md#unchanged-ddp-programs).

If the relay breaks, the workers tell every rank. Each then offers its unsettled messages through gloo, and asks there
for those that it lacks. So a step needs no round trip to confirm that all have its result.
"""

from __future__ import annotations

import contextlib
import ctypes
import socket
import struct
import threading
from collections.abc import Callable
from typing import NamedTuple

from torch import Tensor
from torch.distributed import Work

from ..setting import ROUTE_VARIABLE
from .wire import LANES, GlooWire, Pieces, Transfer

_WATCHER = 0xFFFFFFFF
_REASON_BYTES = 4096
_REASON_SECONDS = 1  # A lane may close just before the watcher has the reason.


class Endpoint(NamedTuple):
    """Says how this rank reaches the others through its machine's worker."""

    address: str
    worker_ranks: list[int]  # By machine.
    local_rank: int
    timeout_seconds: float


def _bytes_of(piece: Tensor) -> memoryview:
    return memoryview((ctypes.c_char * piece.numel()).from_address(piece.data_ptr()))


class Relay:
    """`failure` says why it has broken. With `on_fall_back` it then uses the spare wire, and otherwise it raises."""

    def __init__(self, endpoint: Endpoint, spare: GlooWire, on_fall_back: Callable[[str], None] | None) -> None:
        """Raises OSError."""
        self.failure = ""
        self._endpoint = endpoint
        self._machines = sorted(range(len(endpoint.worker_ranks)), key=endpoint.worker_ranks.__getitem__)
        self._spare = spare
        self._on_fall_back = on_fall_back
        self._lanes: dict[int, socket.socket] = {}
        self._lock = threading.Lock()  # It guards `failure` and the next three.
        self._unsettled: dict[int, Pieces] = {}  # By tag.
        self._offers: list[Work] = []
        self._has_reported = False
        self._watched = self._connect(_WATCHER, None)
        self._watcher = threading.Thread(target=self._watch, name="gossipgrad-relay", daemon=True)
        self._watcher.start()

    def _connect(self, number: int, timeout_seconds: float | None) -> socket.socket:
        connection = socket.socket(socket.AF_UNIX)
        try:
            connection.connect("\0" + self._endpoint.address)
            connection.settimeout(timeout_seconds)
            connection.sendall(struct.pack("<I", number))
        except OSError:
            connection.close()
            raise
        return connection

    def close(self) -> None:
        """Needs no other rank. No transfer may be under way on this one."""
        with self._lock:
            self._unsettled.clear()
        with contextlib.suppress(OSError):
            self._watched.shutdown(socket.SHUT_RDWR)
        self._watcher.join()
        for connection in (self._watched, *self._lanes.values()):
            connection.close()

    def _watch(self) -> None:
        reason = b""
        with contextlib.suppress(OSError):
            reason = self._watched.recv(_REASON_BYTES)
        self._break(reason.decode(errors="replace").strip() or "lost this machine's gg-worker")

    def _break(self, reason: str) -> None:
        with self._lock:
            self.failure = self.failure or reason
            while self._on_fall_back and self._unsettled:
                tag, pieces = self._unsettled.popitem()
                for machine, piece in pieces.items():
                    with contextlib.suppress(RuntimeError):  # That machine's program has ended.
                        self._offers += self._spare.send(tag, {machine: piece})

    def _fail(self, error: OSError) -> None:
        self._watcher.join(_REASON_SECONDS)
        self._break(f"lost this machine's gg-worker: {error}")

    def expect(self, lane: int, pieces: Pieces) -> Transfer:
        return _RelayedTransfer(self, lane, self._spare.next_tag(lane), pieces)

    def send(self, lane: int, tag: int, sent: Pieces, expected: Pieces) -> list[Work] | None:
        """Returns None if the worker has been given them, and otherwise the spare wire's work."""
        with self._lock:
            if self.failure:
                return self._spare.send(tag, sent) if self._on_fall_back else []
            self._unsettled[tag] = sent
            self._spare.traffic.total_size += sum(piece.numel() for piece in sent.values())
        sizes = [side[each].numel() if each in side else 0 for side in (sent, expected) for each in self._machines]
        try:
            if lane not in self._lanes:  # The worker's own deadline comes first, and names who is missing.
                number = self._endpoint.local_rank * LANES + lane
                self._lanes[lane] = self._connect(number, 2 * self._endpoint.timeout_seconds)
            self._lanes[lane].sendall(struct.pack(f"<{len(sizes)}Q", *sizes))
            for machine in filter(sent.__contains__, self._machines):
                self._lanes[lane].sendall(_bytes_of(sent[machine]))
        except OSError as error:
            self._fail(error)
            return []
        return None

    def receive(self, lane: int, tag: int, expected: Pieces, spare_work: list[Work] | None) -> None:
        """Takes what send() has returned."""
        if spare_work is None:
            try:
                return self._read_answer(self._lanes[lane], expected)
            except OSError as error:
                with contextlib.suppress(OSError):  # Later answers would be misread.
                    self._lanes[lane].shutdown(socket.SHUT_RDWR)
                self._fail(error)
        if not self._on_fall_back:
            raise RuntimeError(f"gossipgrad: {self.failure}, and {ROUTE_VARIABLE}=tls allows no other route")
        self._spare.wait(self._spare.receive(tag, expected) + (spare_work or []))
        with self._lock:
            if expected and not self._has_reported:
                self._has_reported = True
                self._on_fall_back(self.failure)

    def _read_answer(self, connection: socket.socket, expected: Pieces) -> None:
        pieces = [_bytes_of(expected[machine]) for machine in self._machines if machine in expected]
        for rest in memoryview(bytearray(1)), *pieces:
            while len(rest):
                if not (size := connection.recv_into(rest)):
                    raise ConnectionError("it has closed the connection")
                rest = rest[size:]

    def settle(self, tag: int) -> None:
        with self._lock:
            self._unsettled.pop(tag, None)


class _RelayedTransfer:
    def __init__(self, relay: Relay, lane: int, tag: int, expected: Pieces) -> None:
        self._relay = relay
        self._lane = lane
        self._tag = tag
        self._expected = expected
        self._spare_work: list[Work] | None = None

    def send(self, pieces: Pieces) -> None:
        self._spare_work = self._relay.send(self._lane, self._tag, pieces, self._expected)

    def wait(self) -> None:
        self._relay.receive(self._lane, self._tag, self._expected, self._spare_work)
        self._expected = {}
        self._spare_work = None

    def settle(self) -> None:
        self._relay.settle(self._tag)
