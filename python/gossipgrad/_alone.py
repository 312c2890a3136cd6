# SPDX-License-Identifier: Apache-2.0
"""Answers in place of a worker when the script was started alone. It shares no memory."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Any

from ._link import VERSION, Frame

SEED = 1  # the default of spec.train.seed
_MEMBERS = {"rank": 0, "size": 1}


class Alone:
    def __init__(self) -> None:
        self._answer = Frame({"op": "hello", "version": VERSION, "view": 0, "seed": SEED, "sync": "none", **_MEMBERS})
        self._steps: Iterator[Frame] = iter(())

    def send(self, keys: dict[str, Any], blob: bytearray | None = None) -> None:
        done = Frame({"op": "done", **_MEMBERS})
        if keys["op"] == "open":
            self._steps = _steps(keys)
            self._answer = Frame({"op": "opened"})
        elif keys["op"] == "next":
            self._answer = next(self._steps, done)
        else:
            self._answer = done if keys["op"] == "finish" else Frame({"op": "ok"})

    def receive(self) -> Frame:
        return self._answer


def _steps(plan: dict[str, Any]) -> Iterator[Frame]:
    samples = plan.get("samples")
    per_epoch = -(-samples // plan["batch_size"]) if samples else -(-plan["steps"] // plan["epochs"])
    total = per_epoch * plan["epochs"] if samples else plan["steps"]
    for step in range(total):
        epoch, within = divmod(step, per_epoch)
        if step and not within:
            yield Frame({"op": "epoch_end", "epoch": epoch - 1})
        frame = Frame({"op": "step", "step": step, "epoch": epoch, "total_steps": total, "view": 0, **_MEMBERS})
        if samples and not within:
            frame.keys["deal"] = True
            frame.blob = bytearray(struct.pack(f"<{samples}I", *range(samples)))
        yield frame
