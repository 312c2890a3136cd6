# SPDX-License-Identifier: Apache-2.0
"""A DDP program for bucket.py: DIRECTORY. It saves the files of DIRECTORY/source once, and notes each start."""

import json
import os
import shutil
import socket
import struct
import sys
import time
from pathlib import Path

directory = Path(sys.argv[1])
link = socket.socket(fileno=int(os.environ["GOSSIPGRAD_FD"]))
if not Path("saves").exists():
    shutil.copytree(directory / "source", "saves", copy_function=os.link)
    # As a Trainer does, it says that the save is whole.
    text = json.dumps({"op": "saved", "version": 4, "step": 1}).encode()
    link.sendall(struct.pack("<IQ", len(text), 0) + text)
(directory / "started").touch()
time.sleep(10**6)
