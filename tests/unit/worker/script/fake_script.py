# SPDX-License-Identifier: Apache-2.0
"""Speaks the script protocol with one weight, which every step raises by 1. Its argument names a behaviour."""

import json
import mmap
import os
import signal
import socket
import struct
import sys
from typing import Any

MODE = sys.argv[1]
LINK = socket.socket(fileno=int(os.environ["GOSSIPGRAD_FD"]))
DESCRIPTORS: list[int] = []
WEIGHT_BYTES = 4  # at the start of the shared memory, which is the first descriptor


def send(op: str, blob: bytes = b"", **keys: Any) -> None:
    text = json.dumps({"op": op, **keys}).encode()
    LINK.sendall(struct.pack("<IQ", len(text), len(blob)) + text + blob)


def read(count: int) -> bytes:
    data = b""
    while len(data) < count:
        part, descriptors, _, _ = socket.recv_fds(LINK, count - len(data), 1)
        assert part, "the worker is gone"
        DESCRIPTORS.extend(descriptors)
        data += part
    return data


def move_state(op: str, what: str, descriptor: int) -> None:
    if op == "save":
        os.write(descriptor, what.encode() + os.pread(DESCRIPTORS[0], WEIGHT_BYTES, 0) * (what == "replica"))
    elif (state := os.pread(descriptor, 100, 0)).startswith(b"replica"):
        os.pwrite(DESCRIPTORS[0], state.removeprefix(b"replica")[:WEIGHT_BYTES], 0)
    os.close(descriptor)


def answer() -> dict[str, Any]:
    while True:
        text_bytes, blob_bytes = struct.unpack("<IQ", read(12))
        frame: dict[str, Any] = json.loads(read(text_bytes))
        blob = read(blob_bytes)
        if frame["op"] == "stop":
            sys.exit(1)
        elif frame["op"] == "get_state":
            send("state", {"finite": b"1", "fingerprint": b""}.get(frame["what"], frame["what"].encode()))
        elif frame["op"] == "measure":
            send("state", bytes=len(frame["what"]))
        elif frame["op"] in ("save", "load"):
            move_state(frame["op"], frame["what"], DESCRIPTORS.pop())
            send("state")
        elif frame["op"] == "set_state":
            assert blob == frame["what"].encode()
            send("state")
        else:
            return frame


def ask(op: str, **keys: Any) -> dict[str, Any]:
    send(op, **keys)
    return answer()


def misbehave() -> None:
    if MODE == "raise":
        send("error", message="ValueError: no (train.py:7)")
        sys.exit(1)
    elif MODE == "exit":
        sys.exit("last words")
    elif MODE == "kill":
        os.kill(os.getpid(), signal.SIGKILL)
    elif MODE == "hang":
        signal.pause()
    elif MODE == "garbage":
        LINK.sendall(struct.pack("<IQ", 3, 0) + b"[1]")
    elif MODE == "update":
        ask("update")


def main() -> None:
    hello = answer()
    rank = hello["rank"]
    if MODE == "absent":
        return
    tensors = [{"name": "w", "shape": [1]}]
    opened = ask(
        "open", version=4, weights=tensors, buffers=[], scratch=0, checksum="", samples=16, batch_size=2, epochs=2
    )
    floats = memoryview(mmap.mmap(DESCRIPTORS[0], opened["bytes"])).cast("f")
    weight = opened["weights"][0] // 4
    floats[weight] = 100.0 * (rank + 1)
    logged: dict[str, float] = {}
    frame = ask("next")
    while frame["op"] != "done":
        stop = False
        if frame["op"] == "step":
            misbehave()
            if hello["sync"] == "gradients":
                assert ask("update")["op"] == "ok"
            floats[weight] += float("nan") if MODE == "diverge" else 1.0
            logged["loss"] = frame["step"]
            stop = frame["step"] == 1 and (MODE == "stop" or (MODE == "stop-one" and rank == 0))
        elif MODE != "average-one" or rank == 0:
            own = floats[weight]
            logged["averaged"] = int(ask("average")["op"] == "ok")
            floats[weight] = own
        frame = ask("finish" if stop else "next", logged=logged, learning_rate=0.5)
    assert ask("log", logged={"weight": floats[weight]})["op"] == "ok"
    print("trained")


main()
