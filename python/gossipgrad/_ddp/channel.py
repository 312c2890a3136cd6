# SPDX-License-Identifier: Apache-2.0
"""A replica's link to its worker (docs/formats/script-protocol.md#unchanged-ddp-programs).

The first process of the replica speaks for all, and passes on what the worker says. Any failure is an Obstacle.
"""

from __future__ import annotations

import contextlib
import functools
import os
import socket
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist

from .._base import traits
from .._base.device import device_name
from .._base.errors import LaunchError
from .._protocol.group import meet
from .._protocol.link import SocketLink, worker_socket
from .._protocol.messages import Frame, Hello, Request
from .daemons import Daemons
from .ranks import Ranks
from .setting import Obstacle, is_job

_SILENCE_SECONDS = 1800  # as gloo's default timeout


def _link(connection: socket.socket, peer: str) -> SocketLink:
    def fail() -> None:
        raise Obstacle(link.ended if "the job is over" in str(link.ended) else f"{peer} has ended, or is silent")

    link = SocketLink(connection)
    connection.settimeout(_SILENCE_SECONDS)
    link.on_end = fail
    os.register_at_fork(after_in_child=connection.close)
    return link


@functools.cache
def _job_link() -> SocketLink | None:
    """To the worker of a cluster, which only the first of its processes has."""
    with contextlib.suppress(LaunchError):
        if is_job() and os.environ.get("LOCAL_RANK") == "0" and (connection := worker_socket()):
            return _link(connection, "gg-worker")
    return None


@functools.lru_cache(maxsize=1)  # a process speaks to one worker at a time
def _hello(link: SocketLink) -> Hello:
    """Call before a request."""
    return link.receive().keys


def describe(device: torch.device, link: SocketLink | None = None) -> None:
    """Sends the traits once, by default to the worker of a cluster. Needs no other rank."""
    with contextlib.suppress(Obstacle):  # the next request meets it again
        if (link := link or _job_link()) and _hello(link).pop("traits", False):
            link.send({"op": "describe", "device": device_name(device), "traits": traits.of_program()})
            link.receive()


def count_step(learning_rate: float | str) -> None:
    """Lets a cluster show the progress of a program that all-reduces."""
    if link := _job_link():
        with contextlib.suppress(Obstacle):
            _hello(link)
            link.send({"op": "next", "learning_rate": learning_rate})
            link.receive()


class Channel:
    """Attributes:
    replica: its ranks.
    index: of this process among them.
    group: their process group; None for one process.
    """

    def __init__(self, ranks: Ranks, replicas: list[list[int]]) -> None:
        """On all ranks. Outside a cluster, it starts the daemons."""
        self.replicas, self.daemons = replicas, Daemons()
        self.replica = next(replica for replica in replicas if ranks.rank in replica)
        self.index = self.replica.index(ranks.rank)
        self.group: Any = None
        self._links: list[Any] = []  # towards the worker, then to the processes that this one speaks for
        try:
            self._connect(ranks)
        except BaseException:
            self.daemons.stop(0)
            raise

    def _connect(self, ranks: Ranks) -> None:
        if not is_job():
            self.daemons.start(ranks, self.replicas)
        if self.index == 0:
            self._links.append(_link(self.daemons.link, "gg-worker") if self.daemons.link else _job_link())
        if not all(ranks.gather(all(self._links))):
            raise Obstacle("an earlier process of this command has taken the link to gg-worker")
        if self.index == 0:
            describe(ranks.device, self._links[0])
        if len(self.replica) > 1:
            create: Any = dist.new_subgroups_by_enumeration
            self.group, _ = create(self.replicas, backend=dist.get_backend_config(ranks.group))
            sockets, _ = meet(self.index, len(self.replica), Ranks(self.group, ranks.device).gather)
            peers = self.replica[:1] if self.index else self.replica[1:]
            self._links += [_link(each, f"rank {peer}") for each, peer in zip(sockets, peers)]

    def request(self, keys: Request, serve: Callable[[Frame], None] = lambda _: None) -> Frame:
        """In all processes of the replica. `serve` runs for each of the worker's calls."""
        upper, *lower = self._links
        try:
            if self.index == 0:
                upper.send(keys)
            while True:
                frame: Frame = upper.receive()
                for link in lower:
                    link.send(frame.keys, descriptor=frame.descriptor)
                if frame.keys["op"] == "signs":
                    serve(frame)
                    for link in lower:
                        link.receive()
                    upper.send({"op": "state"})
                else:
                    break
        except BaseException:  # also from a signal handler: the rest of this conversation is lost
            for link in self._links:
                link.close("interrupted")
            raise
        if frame.keys["op"] == "alone":
            raise Obstacle(frame.keys["reason"])
        return frame

    def close(self, grace: float) -> None:
        """Needs no other rank."""
        if self.daemons.link and grace:
            with contextlib.suppress(Obstacle):
                self._links[0].send({"op": "finish"})
        self.daemons.stop(grace)
