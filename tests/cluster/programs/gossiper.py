# SPDX-License-Identifier: Apache-2.0
"""Helps a test's gossiping script without torch (worker/script/protocol/README.md). Its weights stay zero."""

import json
import os
import socket
import struct

_WEIGHTS = 64
_VERSION = 4
_link = socket.socket(fileno=int(os.environ["GOSSIPGRAD_FD"]))
_link.setblocking(True)


def _send(keys, blob=b""):
    text = json.dumps(keys).encode()
    _link.sendall(struct.pack("<IQ", len(text), len(blob)) + text + blob)


def _receive():
    """Returns a frame's keys and descriptors. Ends the script when the job is over on this worker."""
    header, descriptors, _, _ = socket.recv_fds(_link, 12, 1, socket.MSG_WAITALL)
    if not header:
        raise SystemExit(1)
    length, blob_length = struct.unpack("<IQ", header)
    keys = json.loads(_link.recv(length + blob_length, socket.MSG_WAITALL)[:length])
    if keys["op"] == "stop":
        raise SystemExit(1)
    return keys, descriptors


def _state_file():
    header = json.dumps({"weight": {"dtype": "F32", "shape": [_WEIGHTS], "data_offsets": [0, 4 * _WEIGHTS]}}).encode()
    return struct.pack("<Q", len(header)) + header + bytes(4 * _WEIGHTS)


def request(**keys):
    """Serves the worker's calls until the answer comes, and returns that."""
    _send(keys)
    while True:
        call, descriptors = _receive()
        if call["op"] not in ("measure", "save", "load", "get_state", "set_state"):
            return call
        if call["op"] == "save":
            os.write(descriptors[0], _state_file())
        for descriptor in descriptors:
            os.close(descriptor)
        _send({"op": "state", "bytes": len(_state_file())}, b"1" if call["op"] == "get_state" else b"")


def steps(count):
    """Joins the job, and yields the worker's answer for each step."""
    weights = [{"name": "weight", "shape": [_WEIGHTS]}]
    request(op="open", version=_VERSION, weights=weights, buffers=[], scratch=0, steps=count, epochs=1)
    while (answer := request(op="next"))["op"] != "done":
        yield answer


def fail(message):
    """Ends the script as an exception does."""
    _send({"op": "error", "message": message, "may_retry": True})
    raise SystemExit(message)


HELLO, _ = _receive()
