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
    last_samples = plan.get("last_samples", samples)
    per_epoch = -(-samples // batch_size) if samples else -(-plan["steps"] // epochs)
    total = per_epoch * (epochs - 1) - (-last_samples // batch_size) if samples else plan["steps"]
    same: Message = {"steps_per_epoch": per_epoch, "total_steps": total, "batch_size": batch_size, **_MEMBERS}
    for step in range(plan.get("start", 0) * (per_epoch if samples else 1), total):
        epoch, within = divmod(step, per_epoch)
        frame = Frame({"op": "step", "step": step, "epoch": epoch, **same})
        if samples and not within:
            count = last_samples if epoch + 1 == epochs else samples
            frame.keys["deal"] = True
            frame.blob = bytearray(struct.pack(f"<{count}I", *range(count)))
        yield frame
        if plan.get("rounds") if step + 1 == total else within + 1 == per_epoch:
            yield Frame({"op": "epoch_end", "epoch": epoch, **_MEMBERS})
