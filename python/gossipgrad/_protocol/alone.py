# SPDX-License-Identifier: Apache-2.0
"""Answers in place of a worker when the script was started alone. It shares no memory."""

from __future__ import annotations

import struct
from collections.abc import Iterator

from .messages import VERSION, Frame, Message, Request

SEED = 1  # the default of spec.train.seed
_MEMBERS: Message = {"rank": 0, "size": 1, "view": 0}


class Alone:
    def __init__(self) -> None:
        self._answer = Frame({"op": "hello", "version": VERSION, "seed": SEED, "sync": "none", **_MEMBERS})
        self._steps: Iterator[Frame] = iter(())

    def send(self, keys: Request, blob: bytearray | None = None) -> None:
        done = Frame({"op": "done", **_MEMBERS})
        if keys["op"] == "open":
            self._steps, self._answer = _steps(keys), Frame({"op": "opened"})
        elif keys["op"] == "next":
            self._answer = next(self._steps, done)
        elif keys["op"] == "gather":
            self._answer = Frame({"op": "gathered", "rank": 0, "sizes": [len(blob or b"")]}, blob or bytearray())
        else:
            self._answer = done if keys["op"] == "finish" else Frame({"op": "ok"})

    def receive(self) -> Frame:
        return self._answer


def _steps(plan: Request) -> Iterator[Frame]:
    samples, epochs = plan.get("samples", 0), plan["epochs"]
    batch_size = plan.get("global_batch") or plan.get("batch_size", 1)
    if samples:
        lengths = plan.get("lengths") or [samples] * (epochs - 1) + [plan.get("last_samples", samples)]
        first, read = plan.get("start", 0), plan.get("start_read", 0)
    else:
        each = -(-plan["steps"] // epochs)
        lengths = [min(each, plan["steps"] - begin) for begin in range(0, plan["steps"], each)]
        first, read = divmod(plan.get("start", 0), each)
    own, batch_size = batch_size, batch_size if samples else 1  # Without samples, a step stands for one.
    counts = [-(-length // batch_size) for length in lengths]
    per_epoch, begin = -(-samples // batch_size) or counts[0], sum(counts[:first])
    same: Message = {"steps_per_epoch": per_epoch, "total_steps": sum(counts), "batch_size": own, **_MEMBERS}
    for epoch, count in enumerate(counts[first:], first):
        for at in range(read // batch_size, count):
            frame = Frame({"op": "step", "step": begin + at, "epoch": epoch, "within": [at, count], **same})
            if samples and at == read // batch_size:
                frame.keys["deal"] = True
                frame.blob = bytearray(struct.pack(f"<{lengths[epoch] - read}I", *range(read, lengths[epoch])))
            yield frame
        if plan.get("rounds") or epoch + 1 < len(counts):
            yield Frame({"op": "epoch_end", "epoch": epoch, **_MEMBERS})
        begin, read = begin + count, 0
