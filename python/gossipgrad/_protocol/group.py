# SPDX-License-Identifier: Apache-2.0
"""The link of a process in a group. Process 0 speaks for all once each has made the same request; all hear the worker.

The worker's step timeout is the deadline of each wait here. A process whose peer has died kills itself, since it might
else hang in a collective.
"""

from __future__ import annotations

import contextlib
import json
import os
import select
import signal
import socket
import struct
import sys
import threading
from collections.abc import Callable
from typing import Any, cast

import torch.distributed as dist

from .._base.errors import LaunchError, UsageError
from .link import SocketLink
from .messages import Frame, Request

_MEET_SECONDS = 60
_DEATH_SECONDS = 1  # within which the death of one process has reached all
_CREDENTIALS = struct.Struct("3i")


class Group:
    """That of a process which is a replica by itself."""

    rank, size = 0, 1

    def gather(self, value: Any) -> list[Any]:
        """The values of all processes, which JSON must hold. Also a barrier."""
        return [value]

    def collect(self, file: bytearray) -> list[bytearray]:
        """Process 0 gets the files of all processes, and any other only its own."""
        return [file]


class GroupLink(SocketLink, Group):
    def __init__(self, connect: Callable[[], socket.socket]) -> None:
        """All processes of torch's world must call it. Only process 0 calls `connect`, for the worker's socket."""
        # Not by a collective: NCCL would take the current GPU, which the script may not have chosen yet.
        c10d: Any = dist.distributed_c10d
        if dist.is_initialized():
            self._store, self.rank, self.size = c10d._get_default_store(), dist.get_rank(), dist.get_world_size()
        else:
            self._store, self.rank, self.size = next(c10d.rendezvous("env://"))
        sockets, self._pids = meet(self.rank, self.size, self._gather_in_store)
        self._peers: list[Any] = [SocketLink(each) for each in sockets]  # they pass on messages of both directions
        if self.rank == 0:
            worker = connect()
            for peer in self._peers:
                peer.send({"op": "worker"}, descriptor=worker.fileno())
        else:
            worker = socket.socket(fileno=self._peers[0].receive().descriptor)
        super().__init__(worker)
        self._private = self._done = False
        for peer in self._peers:
            peer.on_end = self._on_peer_end
        self._watcher = threading.Thread(target=self._watch, name="gossipgrad", daemon=True)
        self._watcher.start()

    def _gather_in_store(self, value: Any) -> list[Any]:
        prefix = f"gossipgrad/group/{os.environ.get('TORCHELASTIC_RESTART_COUNT')}"
        self._store.set(f"{prefix}/{self.rank}", json.dumps(value))
        return [json.loads(self._store.get(f"{prefix}/{rank}")) for rank in range(self.size)]

    def forget(self, reason: str) -> None:
        for link in (self, *self._peers):
            link.close(reason)

    def pass_on(self, number: int) -> None:
        for pid in self._pids[1:] if self.rank == 0 else ():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def await_cause(self) -> None:
        self._watcher.join(_DEATH_SECONDS)

    def gather(self, value: Any) -> list[Any]:
        if self.ended:
            return [value]
        if self.rank:
            self._peers[0].send({"op": "meet", "value": value})
            return list(self._peers[0].receive().keys["values"])
        values = [value, *(frame.keys["value"] for frame in self._collect("meet"))]
        for peer in self._peers:
            peer.send({"op": "met", "values": values})
        return values

    def collect(self, file: bytearray) -> list[bytearray]:
        if self.rank and not self.ended:
            self._peers[0].send({"op": "collect"}, file)
        return [file] if self.rank or self.ended else [file, *(frame.blob for frame in self._collect("collect"))]

    def send(self, keys: Request, blob: bytearray | None = None, descriptor: int | None = None) -> None:
        op = keys["op"]
        self._private = op == "log"  # often only one process logs
        if self.ended or op == "error" or (self._private and self.rank == 0):
            super().send(keys, blob)
        elif self.rank == 0:
            refusals = [each.keys for each in self._collect(op) if each.keys["op"] == "refused"]
            super().send(refusals[0] if refusals else keys, blob)
        elif not self._private:
            self.before_send()
            self._peers[0].send(keys if op == "refused" else {"op": op})

    def receive(self) -> Frame:
        if self.ended:
            self.end()
        if self.rank and self._private:
            return Frame({"op": "ok"})
        frame: Any = self._peers[0].receive() if self.rank else super().receive()
        self._done |= frame.keys["op"] == "done"
        for peer in () if self.rank or self._private else self._peers:
            peer.send(frame.keys, frame.blob, frame.descriptor)
        if frame.keys["op"] == "ended":
            self.end(frame.keys["reason"])
        return cast(Frame, frame)

    def close(self, reason: str) -> None:
        tells, self.ended = self.rank == 0 and not self.ended and os.getpid() == self._pids[0], self.ended or reason
        for peer in self._peers if tells else ():
            with contextlib.suppress(SystemExit):
                peer.send({"op": "ended", "reason": reason})
        super().close(reason)

    def _collect(self, op: str) -> list[Any]:
        frames = [peer.receive() for peer in self._peers]
        for rank, keys in enumerate((frame.keys for frame in frames), 1):
            if keys["op"] != op and {keys["op"], op} != {"state", "refused"}:
                raise UsageError(
                    f"process {rank} of this worker is at `{keys['op']}` while process 0 is at `{op}`: all its "
                    "processes must loop alike, and call job.averaged(), job.agree(), job.gather() and job.finish()"
                )
        return frames

    def _on_peer_end(self) -> None:
        if not self.ended:
            self.await_cause()
            self.end("another process of this worker has ended")

    def _watch(self) -> None:
        poller, ranks = select.poll(), {peer.fileno(): 0 if self.rank else i for i, peer in enumerate(self._peers, 1)}
        for descriptor in ranks:
            poller.register(descriptor, select.POLLRDHUP)
        gone = ranks[poller.poll()[0][0]]
        if not (self.ended or self._done):
            print(f"gossipgrad: process {gone} of this worker has ended; ending process {self.rank}", file=sys.stderr)
            os.kill(os.getpid(), signal.SIGKILL)


def meet(rank: int, size: int, gather: Callable[[Any], list[Any]]) -> tuple[list[socket.socket], list[int]]:
    """Returns the sockets to process 0, or from all others in their order, and the ids of all processes."""
    own = socket.socket(socket.AF_UNIX)
    own.settimeout(_MEET_SECONDS)
    if rank == 0:
        own.bind("")  # any free name
        own.listen(size)
    found = gather((os.getpid(), os.fsdecode(own.getsockname())))
    pids = [pid for pid, _ in found]
    if rank:
        own.connect(found[0][1])
        return [own], pids
    by_pid: dict[int, socket.socket] = {}  # any user may connect, so the kernel says who has
    with own:
        while missing := ", ".join(str(index) for index, pid in enumerate(pids) if index and pid not in by_pid):
            try:
                peer, _ = own.accept()
            except OSError:
                raise LaunchError(f"these processes did not reach process 0 in {_MEET_SECONDS} s: {missing}") from None
            pid, _, _ = _CREDENTIALS.unpack(peer.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size))
            by_pid[pid] = peer
    return [by_pid[pid] for pid in pids[1:]], pids
