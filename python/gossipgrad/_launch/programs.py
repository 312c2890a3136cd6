# SPDX-License-Identifier: Apache-2.0
"""Finds and runs GossipGraD's programs for attach.py.

Rank 0 also runs this file as a program, the supervisor, which owns a coordinator and its files. The supervisor outlives
rank 0 while any worker is left, and so can clean up after a SIGKILL. It runs outside the package, with the standard
library only.
"""

from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import json
import os
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from .._base.errors import LaunchError
else:  # the supervisor, which must not wait for torch to load
    LaunchError = RuntimeError

Process = subprocess.Popen[bytes]
PROGRAM_SECONDS = 60  # for a program to start, answer or exit
_POLL_SECONDS = 0.05
_PR_SET_PDEATHSIG = 1


@dataclasses.dataclass(frozen=True)
class Cluster:
    """How to reach a coordinator."""

    address: str
    certs: str  # a directory of `ggctl certs`; "" = no TLS

    def certificate(self, *names: str) -> str:
        for name in names:
            if Path(self.certs, name, "tls.key").is_file():
                return str(Path(self.certs, name))
        raise LaunchError(
            f"GOSSIPGRAD_CERTS: {Path(self.certs, names[0], 'tls.key')} is missing on {socket.gethostname()}; create "
            f"it with `ggctl certs issue {shlex.quote(self.certs)} --role {names[0]} --name {names[0]}`"
        )

    def daemon_flags(self, role: str) -> list[str]:
        if self.certs:
            return ["--tls", self.certificate(role)]
        return ["--insecure-network" if allows_plain_network() else "--insecure"]

    def client_flags(self) -> list[str]:
        return ["--server", self.address, *(["--tls", self.certificate("submit", "admin")] if self.certs else [])]

    def job(self, name: str) -> dict[str, Any]:
        """The status of the newest job of that name; empty if the coordinator has none or does not answer."""
        done = ggctl(*self.client_flags(), "get", f"job/{name}", "-o", "json", check=False)
        found = json.loads(done.stdout) if done.returncode == 0 else {"status": {}}
        return dict(found.get("items", [found])[-1]["status"])


def allows_plain_network() -> bool:
    return os.environ.get("GOSSIPGRAD_INSECURE_NETWORK") == "1"


def die_with_parent() -> None:
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))


def program(name: str) -> str:
    given, beside = os.environ.get("GOSSIPGRAD_BIN"), os.path.dirname(sys.executable)
    if (found := shutil.which(name, path=given or os.pathsep.join([beside, *os.get_exec_path()]))) is None:
        where = f"in GOSSIPGRAD_BIN ({given})" if given else f"in {beside} or on PATH"
        raise LaunchError(f"cannot find {name} {where}: install the gossipgrad wheel, or set GOSSIPGRAD_BIN")
    return os.path.abspath(found)


def _start_options() -> dict[str, Any]:
    """A program gets no input, and not the certificates and contexts of other clusters."""
    kept = {key: value for key, value in os.environ.items() if key != "GOSSIPGRAD_TLS" and not key.startswith("GGCTL_")}
    return {"env": kept, "stdin": subprocess.DEVNULL}


def start(name: str, flags: list[str], **options: Any) -> Process:
    return subprocess.Popen([program(name), *flags], **_start_options(), **options)


def ggctl(*arguments: str, check: bool = True, seconds: float = PROGRAM_SECONDS) -> subprocess.CompletedProcess[str]:
    options = {**_start_options(), "encoding": "utf-8", "errors": "replace"}
    try:
        done = subprocess.run([program("ggctl"), *arguments], capture_output=True, timeout=seconds, **options)
    except subprocess.TimeoutExpired:
        raise LaunchError(f"`ggctl {shlex.join(arguments)}` did not end within {seconds} s") from None
    if check and done.returncode != 0:
        raise LaunchError(f"`ggctl {shlex.join(arguments)}` failed: {done.stderr.strip()}")
    return done


def any_port(ip: str) -> str:
    return f"[{ip}]:0" if ":" in ip else f"{ip}:0"


def polls(seconds: float) -> Iterator[None]:
    """Yields at short intervals for that long, and at least once."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
        yield


def start_supervisor(ip: str, certs: str, temporary_certs: bool) -> tuple[Cluster, Process]:
    order = json.dumps({"script": os.getpid(), "ip": ip, "certs": certs, "temporary_certs": temporary_certs})
    command, pipe = [sys.executable, "-I", "-S", __file__, order], subprocess.PIPE
    # Its own session keeps it from the signals that torchrun and the terminal send to rank 0's process group.
    supervisor = subprocess.Popen(command, stdin=pipe, stdout=pipe, bufsize=0, start_new_session=True)
    assert supervisor.stdout is not None
    with supervisor.stdout as answers:
        line = answers.readline() if readable(answers, 2 * PROGRAM_SECONDS) else b""
    answer = json.loads(line or '{"error": "its supervisor did not answer"}')
    if "error" in answer:
        supervisor.terminate()
        raise LaunchError(f"cannot start a coordinator: {answer['error']}")
    return Cluster(**answer), supervisor


def readable(file: Any, seconds: float) -> bool:
    poller = select.poll()  # select() fails in a script with over 1024 open files
    poller.register(file, select.POLLIN)
    return bool(poller.poll(1000 * seconds))


def release(supervisor: Process | None) -> None:
    """Lets the supervisor end the coordinator once no worker is left."""
    if supervisor is not None and supervisor.stdin is not None:
        # A byte, because forked children of the script keep the pipe open.
        with contextlib.suppress(OSError), supervisor.stdin as pipe:
            pipe.write(b"\n")


def _has_workers(cluster: Cluster) -> bool:
    workers = json.loads(ggctl(*cluster.client_flags(), "get", "workers", "-o", "json").stdout)["items"]
    return any(worker["state"].lower() != "lost" for worker in workers)


def _supervise(script: int, ip: str, certs: str, temporary_certs: bool) -> None:
    """Runs a coordinator, prints its Cluster, and returns when neither the script nor any worker needs it."""
    with contextlib.ExitStack() as cleanup:
        directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="gossipgrad-")))
        if temporary_certs:  # other users of this machine can reach loopback
            certs = str(directory / "certs")
            ggctl("certs", "init", certs)
            for role in ("coordinator", "worker", "submit"):
                ggctl("certs", "issue", certs, "--role", role, "--name", role)
        port_file = directory / "addresses.json"
        flags = Cluster("", certs).daemon_flags("coordinator")
        flags += ["--listen", any_port(ip), "--http-listen", "127.0.0.1:0", "--port-file", str(port_file)]
        flags += ["--store", ":memory:", "--log-level", "warning", "--lease-seconds", "5"]  # as in `ggctl local run`
        coordinator = start("gg-coordinator", flags, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)
        cleanup.callback(coordinator.wait)
        cleanup.callback(coordinator.kill)
        for _ in polls(PROGRAM_SECONDS):
            if coordinator.poll() is not None:
                raise LaunchError(f"gg-coordinator ended with status {coordinator.returncode}; its log is above")
            with contextlib.suppress(FileNotFoundError, ValueError):
                cluster = Cluster(json.loads(port_file.read_text())["grpc"], certs)
                break
        else:
            raise LaunchError(f"gg-coordinator did not listen within {PROGRAM_SECONDS} s")
        _answer(dataclasses.asdict(cluster))

        while os.getppid() == script and not readable(sys.stdin, 0.2):
            pass
        # A worker ends with its script, and one that hangs loses its lease.
        while coordinator.poll() is None and _has_workers(cluster):
            time.sleep(0.5)


def _answer(message: dict[str, str]) -> None:
    with contextlib.suppress(BrokenPipeError):  # the script has gone, or has its answer
        os.write(sys.stdout.fileno(), json.dumps(message).encode() + b"\n")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        _supervise(**json.loads(sys.argv[1]))
    except (LaunchError, OSError) as failure:
        _answer({"error": str(failure)})
        sys.exit(1)
