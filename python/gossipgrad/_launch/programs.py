# SPDX-License-Identifier: Apache-2.0
"""Finds and runs GossipGraD's programs. A failure raises LaunchError."""

from __future__ import annotations

import dataclasses
import json
import os
import select
import shlex
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .._base.errors import LaunchError

Process = subprocess.Popen[bytes]
PROGRAM_SECONDS = 60  # for a program to start, answer or exit
_POLL_SECONDS = 0.05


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


def program(name: str) -> str:
    given, beside = os.environ.get("GOSSIPGRAD_BIN"), os.path.dirname(sys.executable)
    if (found := shutil.which(name, path=given or os.pathsep.join([beside, *os.get_exec_path()]))) is None:
        where = f"in GOSSIPGRAD_BIN ({given})" if given else f"in {beside} or on PATH"
        raise LaunchError(f"cannot find {name} {where}: install the gossipgrad wheel, or set GOSSIPGRAD_BIN")
    return os.path.abspath(found)


def environment() -> dict[str, str]:
    """Returns the variables for a program, without the certificates and contexts of other clusters."""
    return {key: value for key, value in os.environ.items() if key != "GOSSIPGRAD_TLS" and not key.startswith("GGCTL_")}


def _start_options() -> dict[str, Any]:
    return {"env": environment(), "stdin": subprocess.DEVNULL}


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


def polls(seconds: float) -> Iterator[None]:
    """Yields at short intervals for that long, and at least once."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
        yield


def readable(file: Any, seconds: float) -> bool:
    poller = select.poll()  # select() fails in a script with over 1024 open files
    poller.register(file, select.POLLIN)
    return bool(poller.poll(1000 * seconds))
