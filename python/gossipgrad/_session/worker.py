# SPDX-License-Identifier: Apache-2.0
"""The script's view of its worker: its place in the job, and the requests that it answers."""

from __future__ import annotations

from collections.abc import Callable
from typing import get_args

from .._base.errors import VersionError, warn
from .._protocol.alone import Alone
from .._protocol.group import Group
from .._protocol.link import Link, Stopped
from .._protocol.messages import VERSION, AnswerOp, CallOp, Frame, Request
from .call_handler import Calls
from .restart import Replay


class Worker:
    """Attributes:
    replicas, width: the workers that rounds are planned for, and the processes of each.
    is_absent: the script was started alone.
    warnings: those that the worker has not got yet.
    has_finished: it has answered a `finish`.
    is_calling: the script's code runs for one of its calls, and must make no request.
    """

    calls: Calls  # set when the loop begins

    def __init__(self, link: Link) -> None:
        self.link, self.is_absent = link, isinstance(link, Alone)
        self.group = link if isinstance(link, Group) else Group()
        self.hello = hello = link.receive().keys
        if hello.get("version") != VERSION:
            raise VersionError(
                f"gg-worker speaks version {hello.get('version')} of the script protocol, and this package "
                f"{VERSION}: install both from one release"
            )
        self.rank, self.size = hello["rank"], hello["size"]
        self.replicas, self.width = hello.get("replicas", 1), hello.get("processes") or self.group.size
        self.replay, self.has_finished, self.is_calling = Replay(hello), False, False
        self.before_request: Callable[[], None] = lambda: None
        self.on_stopped: Callable[[], bool] = lambda: False  # Returns whether another link answers from now on.
        self._warned: set[str] = set()
        self.warnings: list[str] = []

    def begin_next_training(self) -> None:
        self.hello.update({"rank": self.rank, "size": self.size, "joins": False})
        self.replay, self.has_finished, self.before_request = Replay(self.hello), False, lambda: None

    def warn(self, message: str) -> None:
        """Once, here and as an event of the job."""
        if message not in self._warned:
            self._warned.add(message)
            self.warnings.append(message)
            warn(message)

    def request(self, keys: Request, *answers: AnswerOp, blob: bytearray | None = None) -> Frame:
        """Serves the worker's calls until one of the `answers` comes."""
        try:
            return self._request(keys, answers, blob)
        except Stopped:
            if not self.on_stopped():
                raise
        return self.request(keys, *answers, blob=blob)

    def _request(self, keys: Request, answers: tuple[AnswerOp, ...], blob: bytearray | None) -> Frame:
        if keys["op"] != "gather":  # which may come between a forward pass and its backward pass
            self.before_request()
        if self.warnings:
            keys["warnings"], self.warnings = self.warnings, []
        self.link.send(keys, blob)
        while (frame := self.link.receive()).keys["op"] not in answers:
            if frame.keys["op"] not in get_args(CallOp):
                raise VersionError(f"gg-worker answered `{keys['op']}` with {frame.keys}: use a package of its release")
            if keys["op"] == "gather":
                self.before_request()
            self.is_calling = True
            reply, self.is_calling = self.calls.reply(frame), False
            self.link.send(*reply)
        self.replay.note(keys["op"], frame)
        self.has_finished |= keys["op"] == "finish"
        return frame
