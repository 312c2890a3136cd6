# SPDX-License-Identifier: Apache-2.0
"""Runs a cluster on loopback, and times what a user does with it."""

import contextlib
import datetime
import json
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from harness import processes
from harness.cluster import Broken, Cluster

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TIMEOUT_SECONDS = 180  # of any one wait
POLL_SECONDS = 0.05

Timings = dict[str, float]  # seconds by operation


class Testbed(Cluster):
    """Adds a user to a cluster. The user and each worker have a cache of their own, which starts empty."""

    grace_seconds = 10  # so that the workers end their scripts

    def __init__(self, bin_dir: Path, directory: Path) -> None:
        super().__init__(bin_dir, directory)
        # Without bytecode, every start would compile torch again.
        ignored = ("GGCTL_", "GOSSIPGRAD_", "PYTHONDONTWRITEBYTECODE")
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(ignored)}
        self.environment.update(
            PATH=f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            PYTHONPATH=str(ROOT / "python"),
            XDG_CONFIG_HOME=str(directory / "config"),
            GOSSIPGRAD_CACHE_DIR=str(directory / "user-cache"),
        )

    def add_worker(self, name: str, log_level: str = "debug") -> None:
        """Starts a worker, and waits until it has registered. Only the level `debug` logs a first step."""
        cache = self.directory / f"{name}-cache"
        self.spawn_worker(
            name, "--allow-scripts", "--cache-dir", cache, "--log-format", "json", "--log-level", log_level
        )
        self.await_log(name, "registered")

    def run(self, *command: object) -> str:
        """Runs a program as the user, and returns its output. Raises Broken if it fails."""
        code, output, error = processes.output(command, TIMEOUT_SECONDS, cwd=self.directory, env=self.environment)
        if code != 0:
            raise Broken(f"`{' '.join(map(str, command))}` has failed: {error.strip()}; {self.last_words()}")
        return output

    def ggctl(self, *arguments: object) -> str:
        return self.run(*self.command(*arguments))

    def submit_script(self, name: str, *arguments: object) -> None:
        """Uploads train.py, and submits it as a job of one worker."""
        project = self.directory / "project"
        project.mkdir(exist_ok=True)
        shutil.copy(HERE / "train.py", project)
        script = ("python", "train.py", *arguments)
        self.ggctl("submit", "--name", name, "--workers", 1, "--upload", project, "--", *script)

    def await_log(self, worker: str, message: str, since: float = 0) -> float:
        """Waits until a worker logs `message` after the Unix time `since`, and returns the time of that line."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        unfinished = b""
        with self.log_of(worker).open("rb") as log:
            while time.monotonic() < deadline and self.process_of[worker].poll() is None:
                *lines, unfinished = (unfinished + log.read()).split(b"\n")
                for record in (json.loads(line) for line in lines if line.startswith(b"{")):
                    logged = datetime.datetime.fromisoformat(record["time"]).timestamp()
                    if logged > since and record["message"] == message:
                        return logged
                    if record["message"] == "job failed":
                        raise Broken(f"a job has failed on {worker}: {record['reason']}")
                time.sleep(POLL_SECONDS)
        raise Broken(f"{worker} has not logged '{message}'; {self.last_words()}")

    def seconds_to_first_step(self, action: Callable[[], object], *workers: str) -> float:
        """Returns the time from the start of `action` until each of `workers` has finished its first step."""
        begun = time.time()
        action()
        return max(self.await_log(worker, "first step done", begun) for worker in workers) - begun


@contextlib.contextmanager
def new_testbed(bin_dir: Path) -> Iterator[Testbed]:
    """Yields a cluster that has a coordinator and no workers."""
    with tempfile.TemporaryDirectory() as directory, Testbed(bin_dir, Path(directory)) as testbed:
        testbed.spawn_coordinator("127.0.0.1:0")
        yield testbed


def seconds_of(action: Callable[[], object]) -> float:
    begun = time.monotonic()
    action()
    return time.monotonic() - begun
