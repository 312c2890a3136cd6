# SPDX-License-Identifier: Apache-2.0
"""What the default checkpoints cost a script with a billion parameters and an uplink of 100 Mbit/s. Needs root."""

import argparse
import importlib
import os
import re
import shutil
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/python"))
rented = importlib.import_module("rented")


def measure(steps: int, flags: str) -> float:
    """Returns the mean seconds of a step, and prints the worker's lines about checkpoints."""
    with tempfile.TemporaryDirectory() as directory, rented.Cloud(Path(directory)) as cloud:
        cloud.open()
        box = cloud.add_worker("box1")
        cloud.limit(box.name, 100)
        shutil.copy(Path(__file__).with_name("billion.py"), cloud.laptop.home / "project")
        # The job is longer than the measurement, so that its end holds back no checkpoint.
        cloud.laptop.run(f"ggctl submit --workers 1 --upload project {flags} -- python billion.py {10 * steps}")
        file = box.home / "steps"
        deadline = time.monotonic() + 600 + 5 * steps
        while not file.exists() or len(times := file.read_text().split()) <= steps + 1:
            if time.monotonic() > deadline:
                sys.exit(f"the script has not taken {steps} steps:\n{box.log.read_text()}")
            time.sleep(5)
        for line in re.findall(".*checkpoint-.*", box.log.read_text()):
            print(line)
    return (float(times[steps]) - float(times[0])) / steps


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=Path, required=True)
    parser.add_argument("--peer-python", type=Path, required=True, help="a Python with torch")
    parser.add_argument("--steps", type=int, default=2400, help="of half a second each")
    options = parser.parse_args()
    if rented.OBSTACLE:
        sys.exit(rented.OBSTACLE)
    path = f"{options.bin.absolute()}:{options.peer_python.absolute().parent}:{os.environ['PATH']}"
    os.environ.update(PATH=path, PYTHONPATH=str(ROOT / "python"))
    plain = measure(options.steps // 5, "--no-keep")
    kept = measure(options.steps, "")
    print(f"a step takes {plain:.4f} s with --no-keep, and {kept:.4f} s by default: {1 - plain / kept:.1%} slower")


if __name__ == "__main__":
    main()
