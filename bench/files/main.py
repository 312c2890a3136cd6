# SPDX-License-Identifier: Apache-2.0
"""The pace of two workers while one uploads 1 GB at 1 Gbit/s, through a restart of the coordinator. Needs root.

With --default-steps: what the default checkpoints cost a billion parameters on an uplink of 100 Mbit/s.
"""

import argparse
import importlib
import os
import re
import shutil
import statistics
import sys
import tempfile
import time
from itertools import pairwise
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/python"))
rented = importlib.import_module("rented")

CASES = {"is nearly idle": 100_000, "is nearly full of gossip": 2_500_000}  # parameters


def measure(parameters: int) -> str:
    with tempfile.TemporaryDirectory() as directory, rented.Cloud(Path(directory)) as cloud:
        cloud.open()
        box = cloud.add_worker("box1")
        for machine in (box, cloud.add_worker("box2")):
            cloud.limit(machine.name, 1000)
        shutil.copy(Path(__file__).with_name("ballast.py"), cloud.laptop.home / "project")
        fixed = "--set exchange.tune=none --set exchange.adaptive_deadline=false"
        submit = f"ggctl submit --workers 2 --upload project --upload-checkpoints {fixed}"
        cloud.laptop.run(f"{submit} -- python ballast.py {parameters} 150")
        box.await_log("uploaded")
        undisturbed = time.time()
        box.run("touch large")
        box.await_log(r"written.* bytes=\d{10}")
        began = time.time()
        box.run("rm large")
        rented.until(lambda: cloud.server.stored_bytes() > 3e8, "a third of the upload")
        cloud.restart_coordinator()
        box.await_log("uploaded.*checkpoint-000002")
        ended = time.time()
        times = list(map(float, (box.home / "steps").read_text().split()))[20:]
        lost = len(cloud.events("ballast", "WorkerLost"))
    before = [b - a for a, b in pairwise(times) if b < undisturbed]
    during = [b - a for a, b in pairwise(times) if began < a < ended]
    paces = (f"{average(before) / average(during):.0%}" for average in (statistics.median, statistics.mean))
    return f"{1000 * statistics.median(before):.0f} ms | {' | '.join(paces)} | {ended - began:.0f} s | {lost}"


def measure_billion(steps: int, flags: str) -> str:
    with tempfile.TemporaryDirectory() as directory, rented.Cloud(Path(directory)) as cloud:
        cloud.open()
        box = cloud.add_worker("box1")
        cloud.limit(box.name, 100)
        shutil.copy(Path(__file__).with_name("billion.py"), cloud.laptop.home / "project")
        # The job is longer than the measurement, so that its end holds back no checkpoint.
        cloud.laptop.run(f"ggctl submit --workers 1 --upload project {flags} -- python billion.py 1000000")
        file = box.home / "steps"
        rented.until(lambda: file.exists() and file.read_text().count("\n") > steps, f"{steps} steps", 600 + 5 * steps)
        took = [b - a for a, b in pairwise(map(float, file.read_text().split()[: steps + 1]))]
        uploads = re.findall(r"uploaded .*checkpoint-.* seconds=(\d+)", box.log.read_text())
    return f"{statistics.mean(took):.4f} s | {max(took):.1f} s | {', '.join(uploads)}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=Path, required=True)
    parser.add_argument("--peer-python", type=Path, required=True, help="a Python with torch")
    parser.add_argument("--default-steps", type=int, help="of half a second each")
    options = parser.parse_args()
    if rented.OBSTACLE:
        sys.exit(rented.OBSTACLE)
    path = f"{options.bin.absolute()}:{options.peer_python.absolute().parent}:{os.environ['PATH']}"
    os.environ.update(PATH=path, PYTHONPATH=str(ROOT / "python"))
    if steps := options.default_steps:
        print("| Job | Mean step | Longest step | Seconds of the uploads |\n" + "| --- " * 4 + "|")
        print(f"| --no-keep | {measure_billion(steps // 5, '--no-keep')} |", flush=True)
        print(f"| default | {measure_billion(steps, '')} |")
        return
    print("| The link | Step | Pace by median | Pace by mean | Upload | Workers lost |\n" + "| --- " * 6 + "|")
    for name, parameters in CASES.items():
        print(f"| {name} | {measure(parameters)} |", flush=True)


if __name__ == "__main__":
    main()
