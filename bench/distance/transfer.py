# SPDX-License-Identifier: Apache-2.0
"""Sends messages both ways between two workers, and writes the rate of one direction in Mbit/s.

    transfer.py BYTES MESSAGES RESULT_FILE

It uses the `relay` request, which released workers know too. The first message is not timed.
"""

import sys
import time
from pathlib import Path

from harness.worker_link import WorkerLink


def main(size: int, messages: int, result: Path) -> None:
    link = WorkerLink()
    link.ask("map", bytes=4 * size)
    ends = []
    for _ in range(1 + messages):
        link.ask("relay", bytes=size, deadline=60)
        link.ask("next")
        ends.append(time.monotonic())
    if link.rank == 0:
        result.write_text(str(8e-6 * size * messages / (ends[-1] - ends[0])))


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3]))
