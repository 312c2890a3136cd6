# SPDX-License-Identifier: Apache-2.0
"""Helps a test's DDP program without torch: it reports steps as the package does, and saves two files."""

import json
import os
import socket
import struct
import time
from pathlib import Path

RANK = int(os.environ["RANK"])
START = int(os.environ["TORCHELASTIC_RESTART_COUNT"])
_link = socket.socket(fileno=int(os.environ["GOSSIPGRAD_FD"]))
_answers = _link.makefile("rb")


def _receive():
    _answers.read(sum(struct.unpack("<IQ", _answers.read(12))))


def request(**keys):
    text = json.dumps({"version": 4, **keys}).encode()
    _link.sendall(struct.pack("<IQ", len(text), 0) + text)
    _receive()


def train(steps):
    for _ in range(steps):
        time.sleep(0.1)
        request(op="next")


def train_until(path):
    while not Path(path).exists():
        train(1)


def save(number, names=("model", "optimizer")):
    if RANK == 0:
        Path("saves").mkdir(exist_ok=True)
        for name in names:
            Path("saves", name).write_text(str(number))


def load():
    """Ends the program if it has been restarted."""
    if START > 0:
        print("resumes at", [file.read_text() for file in sorted(Path("saves").glob("*"))])
        raise SystemExit


_receive()
