# SPDX-License-Identifier: Apache-2.0
"""Starts the script of rank 0's successor again, if it lacks what rank 0 sets up before its loop.

The process replaces itself and keeps its link, so its worker sees one long step. The new process is told that it is
rank 0, gets the old one's state, and is led through the old one's last step, up to where the worker waits for it.
"""

from __future__ import annotations

import contextlib
import multiprocessing
import os
import sys
from typing import Any

import torch

from .._base import files, safetensors
from .._base.errors import Error, StateError
from .._protocol.link import Link, SocketLink
from .._protocol.messages import Frame, Hello, Message, Request
from .._state.script_state import State
from .call_handler import Calls

_VARIABLE = "GOSSIPGRAD_RESTART"  # the descriptor of the file with the state
_POSITION_BYTES = 4
_DIRECTORY = os.getcwd()


class Replay:
    """The answers of the worker that a new process needs."""

    def __init__(self, hello: Hello) -> None:
        self.hello, self.final_broadcasts = hello, hello.get("final_broadcasts", 0)  # a new process repeats none
        self.opened = self.step = Frame({})
        self.shard, self.shard_read = bytearray(), 0  # in bytes, before `step`
        self.updated = False  # the worker has got the gradients of that step
        self.after: Message | None = None  # the `epoch_end` or `done` that has followed it

    def note(self, request: str, answer: Frame) -> None:
        op = answer.keys["op"]
        if op == "opened":
            self.opened = answer
        elif op == "step":
            self.shard_read += _POSITION_BYTES * self.step.keys.get("batch_size", 0)
            if answer.keys.get("deal"):
                self.shard, self.shard_read = answer.blob, 0
            self.step, self.updated, self.after = answer, False, None
        elif op in ("epoch_end", "done"):
            self.after = answer.keys
        self.updated |= request == "update" or self.after is not None


def restart(link: SocketLink, replay: Replay, state: State, calls: Calls, cause: str) -> None:
    """Returns only if the script cannot be started again."""
    # The other ranks would not come to a second init_process_group().
    grouped = torch.distributed.is_available() and torch.distributed.is_initialized()
    if grouped or not replay.step.keys or replay.opened.descriptor is None:
        return
    with contextlib.suppress(OSError, Error):
        calls.detach()
        state.replica.publish()
        replica, shard = files.temporary(), bytes(replay.shard[replay.shard_read :])
        state.save("replica", replica)
        place = {"rank": 0, "joins": True, "final_broadcasts": replay.final_broadcasts}
        saved = {
            "hello": {**replay.hello, **place, "restarted": cause},
            "opened": (replay.opened.keys, replay.opened.descriptor),
            "step": {**replay.step.keys, "rank": 0, "deal": bool(shard), "mixes": False},
            "updated": replay.updated,
            "after": replay.after and {**replay.after, "rank": 0},
            "replica": replica,
            "shard": shard,
        }
        descriptor = os.memfd_create("gossipgrad-restart")
        files.write(descriptor, [memoryview(safetensors.dumps(saved))])
        for inherited in (descriptor, replica, link.fileno(), replay.opened.descriptor):
            os.set_inheritable(inherited, True)
        for child in multiprocessing.active_children():  # of a DataLoader
            child.kill()
        with open("/proc/self/cmdline", "rb") as file:  # Python 3.9 lacks orig_argv, which survives setproctitle.
            command = getattr(sys, "orig_argv", file.read().split(b"\0")[:-1])
        sys.stdout.flush()
        sys.stderr.flush()
        os.chdir(_DIRECTORY)
        variables = {"GOSSIPGRAD_FD": str(link.fileno()), _VARIABLE: str(descriptor)}
        os.execve(sys.executable, command, {**os.environ, **variables})


def resumed_link(link: Link) -> Link:
    if (descriptor := os.environ.pop(_VARIABLE, None)) is None:
        return link
    with open(int(descriptor), "rb") as file:
        file.seek(0)
        return _Resumed(link, safetensors.loads(bytearray(file.read())))


class _Resumed:
    """Answers in place of the worker until the script has caught up with it."""

    def __init__(self, link: Link, saved: dict[str, Any]) -> None:
        self._link, self._saved = link, saved
        self._answers = [Frame(saved["hello"])]
        self._warnings: list[str] = []  # for the worker, from a request that it did not get
        self._steps = 0  # requests that have ended one

    def _load(self) -> Frame:
        return Frame({"op": "load", "what": "replica", "check": False}, descriptor=os.dup(self._saved["replica"]))

    def send(self, keys: Request, blob: bytearray | None = None) -> None:
        op, saved = keys["op"], self._saved
        self._steps += op in ("next", "finish")
        if op == "refused" and self._answers:
            raise StateError(f"the script cannot continue after its restart: {keys['message']}")
        if op == "state" and self._answers:
            return
        if op == "open":
            opened, descriptor = saved["opened"]
            self._warnings = keys.get("warnings", [])
            self._answers = [Frame(opened, descriptor=descriptor)]
        elif op in ("gather", "average") and (self._steps == 0 or (self._steps == 1 and saved["after"])):
            self._answers = [Frame({"op": "alone", "reason": "the script was started again"})]
        elif op == "next" and self._steps == 1:
            self._answers = [self._load(), Frame(saved["step"], bytearray(saved["shard"]))]
        elif op in ("update", "bucket") and self._steps == 1 and saved["updated"]:
            self._answers = [Frame({"op": "abandoned"})]
        elif op == "next" and self._steps == 2 and saved["after"]:
            self._answers = [self._load(), Frame(saved["after"])]  # the repeated step is undone
        else:
            warnings, self._warnings = self._warnings, []
            self._link.send({**keys, "warnings": [*warnings, *keys.get("warnings", [])]} if warnings else keys, blob)

    def receive(self) -> Frame:
        return self._answers.pop(0) if self._answers else self._link.receive()
