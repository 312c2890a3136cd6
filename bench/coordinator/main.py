# SPDX-License-Identifier: Apache-2.0
"""Simulated workers, each with its own connection, run one job on a real gg-coordinator, and some die at once.

Measures how soon all others have the new view, the coordinator's CPU time and memory, and `ggctl get jobs` meanwhile.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import pathlib
import resource
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import IO, Any

OTHER_FILES = 300  # that each of the two processes may need beside its connections
MAX_WORKERS = 10_000
GET_JOBS_PAUSE_SECONDS = 0.25
JOB = {
    "apiVersion": "gossipgrad.dev/v1",
    "kind": "TrainingJob",
    "metadata": {"name": "load"},
    "spec": {
        "model": {"name": "mlp"},
        "data": {"format": "idx", "path": "/data"},  # nobody opens it
        "exchange": {"algorithm": "gossip-grad", "tune": "auto"},
        "train": {"epochs": 1},
    },
}

Figures = dict[str, Any]


class BenchError(Exception):
    """The run cannot go on; the text says why."""


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/bench coordinator", description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--workers", type=int, default=1000, help="in the job (default: 1000)")
    parser.add_argument("--tls", action="store_true", help="mutual TLS; the workers share one certificate")
    parser.add_argument("--kill", type=int, help="workers that die at once (default: 100, at most a tenth)")
    parser.add_argument("--silent", action="store_true", help="they fall silent instead, so their leases must expire")
    parser.add_argument("--seconds", type=float, default=10, help="of training before that (default: 10)")
    parser.add_argument("-o", "--output", choices=("table", "json"), default="table")
    arguments = parser.parse_args()
    if not 2 <= arguments.workers <= MAX_WORKERS:
        parser.error(f"--workers must be from 2 to {MAX_WORKERS}")
    if arguments.kill is None:
        arguments.kill = max(1, min(100, arguments.workers // 10))
    if not 1 <= arguments.kill <= arguments.workers // 2:
        parser.error("--kill must be from 1 to half of --workers")
    if not 1 <= arguments.seconds <= 500:
        parser.error("--seconds must be from 1 to 500")
    return arguments


def allow_files(needed: int) -> None:
    """The programs raise their soft limit themselves; only root can raise the hard one."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard == resource.RLIM_INFINITY or hard >= needed:
        return
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, needed))
    except (OSError, ValueError):
        raise BenchError(f"this run needs {needed} open files per process, and `ulimit -Hn` is {hard}") from None


@contextlib.contextmanager
def child(command: list[str], stdout: int | IO[str], stderr: IO[str] | None) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def call(command: list[str], text: str = "") -> None:
    # Nothing of the user's own cluster may reach these commands.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GGCTL_")}
    environment["XDG_CONFIG_HOME"] = "/nonexistent"
    done = subprocess.run(
        command, input=text, text=True, capture_output=True, timeout=120, env=environment, check=False
    )
    if done.returncode != 0:
        raise BenchError(f"{' '.join(command)}: {done.stderr.strip()}")


def issue_certificates(ggctl: str, folder: pathlib.Path) -> dict[str, list[str]]:
    """The --tls flag for each role."""
    call([ggctl, "certs", "init", str(folder)])
    roles = ("coordinator", "worker", "admin")
    for role in roles:
        call([ggctl, "certs", "issue", str(folder), "--role", role, "--name", role])
    return {role: ["--tls", str(folder / role)] for role in roles}


def wait_for_address(coordinator: subprocess.Popen[str], ports: pathlib.Path) -> str:
    deadline = time.monotonic() + 30
    while not ports.exists():
        if coordinator.poll() is not None or time.monotonic() > deadline:
            raise BenchError("gg-coordinator did not start")
        time.sleep(0.02)
    return str(json.loads(ports.read_text())["grpc"])


def usage_of(pid: int) -> Figures:
    """CPU seconds of all threads, and the peak of resident memory, so far."""
    stat = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    status = dict(line.split(":", 1) for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines())
    if "VmHWM" not in status:
        raise BenchError("gg-coordinator has ended")
    return {
        "cpu": (int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK"),
        "rss": int(status["VmHWM"].split()[0]) * 1024,
    }


class Client(threading.Thread):
    """Times `ggctl get jobs`, from the start of the process to its end, again and again."""

    def __init__(self, ggctl: list[str]) -> None:
        super().__init__(daemon=True)
        self.ggctl = ggctl
        self.seconds: list[float] = []
        self.error: Exception | None = None
        self.enough = threading.Event()

    def run(self) -> None:
        try:
            while not self.enough.is_set():
                began = time.monotonic()
                call([*self.ggctl, "get", "jobs"])
                self.seconds.append(time.monotonic() - began)
                self.enough.wait(GET_JOBS_PAUSE_SECONDS)
        except (BenchError, subprocess.TimeoutExpired) as error:
            self.error = error

    def finish(self) -> list[float]:
        self.enough.set()
        self.join()
        if self.error is not None:
            raise BenchError(str(self.error))
        return self.seconds


def drive(arguments: argparse.Namespace, ggctl: list[str], lines: IO[str], coordinator_pid: int) -> Figures:
    def reach(phase: str) -> Figures:
        line = lines.readline()
        if not line:
            raise BenchError(f"the simulated workers ended before the phase '{phase}'")
        mark: Figures = json.loads(line) | usage_of(coordinator_pid)
        used = f"{mark['cpu']:.1f} CPU s, {mark['rss'] >> 20} MiB"
        print(f"{mark['seconds']:6.1f} s  {phase:<10}  coordinator: {used}", file=sys.stderr)
        return mark

    registered = reach("registered")
    call([*ggctl, "submit", "-f", "-", "--workers", str(arguments.workers)], json.dumps(JOB))
    training = reach("training")
    client = Client(ggctl)
    client.start()
    steady = reach("steady")
    regrouped = reach("regrouped")
    settled = reach("settled")
    get_jobs = client.finish()

    def per_second(key: str, first: Figures, last: Figures) -> float:
        return float((last[key] - first[key]) / (last["seconds"] - first["seconds"]))

    return {
        "workers": arguments.workers,
        "tls": arguments.tls,
        "killed": arguments.kill,
        "view_seconds": regrouped["seconds"] - steady["seconds"],
        "cpu_share": per_second("cpu", training, settled),
        "rss_bytes": settled["rss"],
        "get_jobs_seconds": statistics.median(get_jobs),
        "get_jobs_max_seconds": max(get_jobs),
        "expelled": settled["expelled"],
        "views": settled["views"] - steady["views"],
        "view_bytes": regrouped["view_bytes"],
        "first_view_seconds": training["seconds"] - registered["seconds"],
        "first_view_bytes": training["view_bytes"],
        "register_seconds": registered["seconds"],
        "messages_per_second": per_second("messages", training, steady),
        "lease_seconds": steady["lease_seconds"],
    }


def measure(arguments: argparse.Namespace, folder: pathlib.Path, log: IO[str]) -> Figures:
    ggctl = str(arguments.bin / "ggctl")
    tls = issue_certificates(ggctl, folder / "certs") if arguments.tls else {}
    ports = folder / "ports.json"
    serve = [str(arguments.bin / "gg-coordinator"), "--listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"]
    serve += ["--store", str(folder / "store.db"), "--port-file", str(ports), *tls.get("coordinator", ["--insecure"])]
    with child(serve, log, log) as coordinator:
        address = wait_for_address(coordinator, ports)
        simulate = [str(arguments.bin / "gg-bench-workers"), "--coordinator", address, *tls.get("worker", [])]
        simulate += [f"--{name}={getattr(arguments, name)}" for name in ("workers", "kill", "seconds")]
        simulate += ["--silent"] if arguments.silent else []
        with child(simulate, subprocess.PIPE, None) as workers:
            assert workers.stdout is not None
            client = [ggctl, "--server", address, *tls.get("admin", [])]
            return drive(arguments, client, workers.stdout, coordinator.pid)


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that the children end too
    with tempfile.TemporaryDirectory(prefix="gg-bench-") as name, open(f"{name}/coordinator.log", "a+") as log:
        try:
            allow_files(arguments.workers + OTHER_FILES)
            figures = measure(arguments, pathlib.Path(name), log)
        except (BenchError, subprocess.TimeoutExpired) as error:
            log.seek(0)
            print(*log.readlines()[-5:], f"scripts/bench coordinator: {error}", sep="", file=sys.stderr)
            return 1
    figures = {key: round(value, 4) if isinstance(value, float) else value for key, value in figures.items()}
    if arguments.output == "json":
        print(json.dumps(figures, indent=2))
    else:
        print("\n".join(f"{key:<22}{value}" for key, value in figures.items()))
    return 1 if figures["expelled"] else 0


if __name__ == "__main__":
    sys.exit(main())
