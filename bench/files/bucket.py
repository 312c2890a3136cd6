# SPDX-License-Identifier: Apache-2.0
"""A checkpoint's way to a bucket and back, beside rclone's to the same SeaweedFS. Needs root."""

import argparse
import contextlib
import json
import os
import random
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from harness.bucket import NAME, Bucket
from harness.cluster import Broken, Cluster
from harness.net import ShapedNetwork

COORDINATOR, SERVER, WORKER = range(1, 4)  # The hosts.
SHARDS = 20
SMALL_FILES = 200
SMALL_BYTES = 50_000
TIMEOUT_SECONDS = 3600
Figures = dict[str, float]


def write_checkpoint(directory: Path, size: int) -> None:
    directory.mkdir()
    generator = random.Random(0)
    for number in range(SMALL_FILES):
        (directory / f"state-{number}").write_bytes(generator.randbytes(SMALL_BYTES))
    noise = generator.randbytes(SMALL_BYTES * 10 - 8)
    for number in range(SHARDS):
        with (directory / f"shard-{number}").open("wb") as file:
            while file.tell() < (size - SMALL_FILES * SMALL_BYTES) / SHARDS:
                file.write(generator.randbytes(8) + noise)  # No two blocks are equal.


def seconds_of(action: Callable[[], object]) -> float:
    os.sync()
    began = time.monotonic()
    action()
    return time.monotonic() - began


class Trial:
    """Moves the checkpoint in `directory`/source with a real coordinator and worker."""

    def __init__(self, cluster: Cluster, network: ShapedNetwork, directory: Path) -> None:
        self.cluster = cluster
        self.network = network
        self.directory = directory
        self.disk = cluster.directory / "worker"
        self.peaks: Figures = {"disk": 0, "worker": 0, "coordinator": 0}

    def ggctl(self, *arguments: object) -> str:
        return subprocess.run(self.cluster.command(*arguments), check=True, capture_output=True, text=True).stdout

    def process(self, name: str) -> Path:
        return Path("/proc", str(self.cluster.process_of[name].pid))

    def traffic(self, name: str) -> int:
        counters = (self.process(name) / "net/dev").read_text().split("eth0:")[1].split()
        return int(counters[0]) + int(counters[8])

    def sample(self) -> None:
        """Notes memory and disk. The disk counts each inode once, and open files without a name too."""
        for name in "worker", "coordinator":
            (kilobytes,) = re.findall(r"VmHWM:\s*(\d+)", (self.process(name) / "status").read_text())
            self.peaks[name] = max(self.peaks[name], int(kilobytes) * 1024)
        with contextlib.suppress(FileNotFoundError):
            files = [file.stat() for file in (*self.disk.rglob("*"), *(self.process("worker") / "fd").iterdir())]
            self.peaks["disk"] = max(
                self.peaks["disk"], 512 * sum({each.st_ino: each.st_blocks for each in files}.values())
            )

    def wait(self, condition: Callable[[], object]) -> None:
        for tick in range(20 * TIMEOUT_SECONDS):
            if condition():
                return self.sample()
            if tick % 20 == 0:
                self.sample()
            time.sleep(0.05)
        raise Broken(self.cluster.last_words())

    def start_worker(self) -> None:
        (self.directory / "started").unlink(missing_ok=True)
        listen = f"{self.network.address[WORKER]}:0"
        self.cluster.spawn_worker("worker", "--allow-scripts", "--listen", listen, "--cache-dir", self.disk)

    def restart(self, keeps_disk: bool) -> float:
        """Returns the seconds from the script's arrival on a restarted machine to the checkpoint's."""
        self.cluster.process_of["worker"].kill()
        self.cluster.process_of["worker"].wait()
        if not keeps_disk:
            shutil.rmtree(self.disk)
        os.sync()
        log = self.cluster.log_of("worker")
        log.write_text("")
        self.start_worker()
        self.wait(lambda: "script unpacked" in log.read_text())
        began = time.monotonic()
        self.wait(lambda: "checkpoint restored" in log.read_text())
        return time.monotonic() - began

    def run(self) -> Figures:
        self.start_worker()
        os.sync()
        command = (sys.executable, "saving.py", self.directory)
        self.ggctl(
            "submit", "--ddp", "--upload", Path(__file__).parent, "--set", "checkpoint.folder=saves", "--", *command
        )
        self.wait((self.directory / "started").exists)
        began = time.monotonic()
        self.wait(lambda: any(self.cluster.directory.glob("store.db.files/jobs/*/checkpoint-*")))
        figures = {"up": time.monotonic() - began, "down": self.restart(keeps_disk=False)}
        before = self.traffic("worker")
        self.restart(keeps_disk=True)
        return figures | self.peaks | {"again": self.traffic("worker") - before, "passed": self.traffic("coordinator")}


def measure(method: str, directory: Path, round_trip_ms: float, programs: Path) -> Figures:
    """Each method gets a new server. The coordinator is near the bucket, so the worker is as far from both."""
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(ShapedNetwork(4, round_trip_ms, programs / "gg-bench-delay", sites=[2, 1]))
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=directory)))
        cluster = stack.enter_context(Cluster(programs, scratch, network))
        cluster.host_of = {"coordinator": COORDINATOR, "bucket": SERVER, "worker": WORKER}
        bucket = stack.enter_context(Bucket(cluster, network.address[SERVER]))
        if method == "rclone":
            remote = bucket.remote("rclone")
            return {
                "up": seconds_of(lambda: bucket.rclone("copy", directory / "source", remote, beside="worker")),
                "down": seconds_of(lambda: bucket.rclone("copy", remote, scratch / "copy", beside="worker")),
            }
        cluster.use_tls()
        cluster.environment |= bucket.variables
        flags = ["--files-bucket", f"s3://{NAME}"] if method == "bucket" else []
        cluster.spawn_coordinator(f"{network.address[COORDINATOR]}:0", *flags)
        return Trial(cluster, network, directory).run()


def describe(runs: list[Figures], rclone: list[Figures], size: int) -> str:
    cells = []
    for way in "up", "down":
        ours = statistics.median(run[way] for run in runs)
        theirs = statistics.median(run[way] for run in rclone)
        cells.append(f"{size / ours / 1e6:.0f} ({theirs / ours:.0%})")
    worst = {name: max(run[name] for run in runs) for name in runs[0]}
    cells += [f"{worst['worker'] / 1e6:.0f} / {worst['coordinator'] / 1e6:.0f}", f"{worst['disk'] / size:.2f}"]
    cells += [f"{worst['again'] / 1e3:.0f}", f"{worst['passed'] / (2 * size):.2%}"]
    return " | ".join(cells)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=Path, required=True)
    parser.add_argument(
        "--gigabytes", type=int, nargs="+", default=[1, 10], help="it needs four times that on the disk"
    )
    parser.add_argument("--round-trips", type=int, nargs="+", default=[0, 60], metavar="MS")
    parser.add_argument("--places", nargs="+", choices=["bucket", "disk"], default=["bucket", "disk"])
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    print(
        "| Size | Round trip | To | Up, MB/s | Down, MB/s | Memory, MB | Disk | Restart, kB | Through the coordinator |"
    )
    print("| --- " * 9 + "|")
    for gigabytes in options.gigabytes:
        with tempfile.TemporaryDirectory() as directory:
            write_checkpoint(Path(directory, "source"), gigabytes * 10**9)
            for round_trip in options.round_trips:
                runs: dict[str, list[Figures]] = {method: [] for method in ("rclone", *options.places)}
                for method in list(runs) * options.rounds:
                    runs[method].append(measure(method, Path(directory), round_trip, options.bin))
                    print(method, json.dumps(runs[method][-1]), file=sys.stderr)
                for place in options.places:
                    cells = describe(runs[place], runs["rclone"], gigabytes * 10**9)
                    print(f"| {gigabytes} GB | {round_trip} ms | {place} | {cells} |", flush=True)


if __name__ == "__main__":
    main()
