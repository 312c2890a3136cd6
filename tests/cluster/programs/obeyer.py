# SPDX-License-Identifier: Apache-2.0
"""A gossiping script that runs the Python code in the file ORDER between two steps, and then deletes it: ORDER."""

import sys
import time
from pathlib import Path

import gossiper

ORDER = Path(sys.argv[1])
for _ in gossiper.steps(100_000):
    if ORDER.exists():
        exec(ORDER.read_text())
        ORDER.unlink()
    time.sleep(0.05)
