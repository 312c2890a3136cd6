# SPDX-License-Identifier: Apache-2.0
"""Keeps a script's loop running after SIGTERM has taken its worker out of the job.

A handler that returns has only noted the signal, and the script acts on it in some later step. The steps until then
train this replica alone and count for nothing in the job. The rank stays, so that the same worker saves.
"""

from __future__ import annotations

import array
import time
from collections.abc import Iterator
from typing import cast

from .._protocol.alone import Alone
from .._protocol.link import Stopped
from .._protocol.messages import Frame, Message, Plan, Request
from .restart import Replay


class Grace(Alone):
    """Answers in place of the worker. `next` raises Stopped at the `deadline`, or when the job has no more steps."""

    def __init__(self, plan: Plan, replay: Replay, rank: int, deadline: float) -> None:
        super().__init__()
        self._deadline = deadline
        self._members: Message = {"rank": rank, "size": max(rank + 1, replay.step.keys["size"])}
        self._last: Message = {**replay.step.keys, **self._members, "deal": False}
        for key in ("view_samples", "step_samples", "left"):  # The other workers count no more.
            cast(dict[str, object], self._last).pop(key, None)
        self._is_interrupted = True  # The worker may have left half a mean in the present step's gradients.
        if "samples" in plan:
            unread = len(array.array("I", replay.shard[replay.shard_read :])) - self._last["batch_size"]
            self._steps = self._loader_steps(plan, unread, has_ended=replay.after is not None)
        else:
            numbers = range(self._last["step"] + 1, self._last["total_steps"])
            self._steps = (Frame({**self._last, "step": number}) for number in numbers)

    def send(self, keys: Request, blob: bytearray | None = None) -> None:
        if keys["op"] == "next":
            answer = next(self._steps, None)
            if answer is None or time.monotonic() > self._deadline:
                raise Stopped("gossipgrad: the job is over on this worker: SIGTERM")
            self._answer, self._is_interrupted = answer, False
        elif keys["op"] == "gather":  # Copies of this worker's value stand in for the others'.
            own, size = blob or bytearray(), self._members["size"]
            self._answer = Frame({"op": "gathered", "sizes": [len(own)] * size, **self._members}, own * size)
        elif keys["op"] == "finish":
            self._answer = Frame({"op": "done", **self._members})
        elif keys["op"] == "average":
            self._answer = Frame({"op": "alone", "reason": "its worker has left the job after SIGTERM"})
        else:
            self._answer = Frame({"op": "abandoned" if keys["op"] == "update" and self._is_interrupted else "ok"})

    def _loader_steps(self, plan: Plan, unread: int, has_ended: bool) -> Iterator[Frame]:
        """Yields the rest of the present shard, and then an even share of each later epoch."""
        last, samples = self._last, plan["samples"]
        lengths = plan.get("lengths") or [samples] * (plan["epochs"] - 1) + [plan.get("last_samples", samples)]
        at, count = last["within"]
        begin = last["step"] - at
        if not has_ended:
            for _ in range(0, unread, last["batch_size"]):
                at = min(at + 1, count - 1)
                yield self._step(last["epoch"], begin, at, count)
            yield Frame({"op": "epoch_end", "epoch": last["epoch"], **self._members})
        for epoch in range(last["epoch"] + 1, len(lengths)):
            length, size = lengths[epoch], last["size"]
            shard = array.array("I", ((first + last["rank"]) % length for first in range(0, length, size)))
            begin += count
            count = -(-len(shard) // last["batch_size"])
            yield Frame({**self._step(epoch, begin, 0, count).keys, "deal": True}, bytearray(shard))
            yield from (self._step(epoch, begin, at, count) for at in range(1, count))
            yield Frame({"op": "epoch_end", "epoch": epoch, **self._members})

    def _step(self, epoch: int, begin: int, at: int, count: int) -> Frame:
        return Frame({**self._last, "epoch": epoch, "step": begin + at, "within": [at, count]})
