# SPDX-License-Identifier: Apache-2.0
"""Starts a real coordinator and real workers, on loopback or in network namespaces."""

import json
import os
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Self

from . import net, processes

ROLES = ("coordinator", "worker", "admin")


class Broken(Exception):
    """The cluster does not do what it must; the text says what."""


class Cluster:
    """Owns the processes of one cluster. Use it as a context, which ends them all.

    Each process has a name. Its log is NAME.log in `directory`, and a daemon's addresses are in
    NAME.json. With a network it runs on `host_of[NAME]`, or else on the host called NAME.
    """

    coordinator_name = "coordinator"
    start_timeout_seconds: float = 30
    grace_seconds: float = 0  # between SIGTERM and SIGKILL at the end
    own_sessions = True  # see processes.start

    def __init__(self, bin_dir: Path, directory: Path, network: net.Namespaces | None = None) -> None:
        self.bin_dir = bin_dir.resolve()
        self.ggctl_path = self.bin_dir / "ggctl"
        self.directory = directory
        self.store = str(directory / "store.db")
        self.network = network
        self.host_of: dict[str, net.Host] = {}
        self.environment = dict(os.environ)
        self.grpc = ""  # the coordinator's address, once it serves
        self.processes: list[processes.Process] = []  # all that were ever started
        self.process_of: dict[str, processes.Process] = {}  # the latest of each name
        self._certificates: Path | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        processes.end(self.processes[::-1], self.grace_seconds)

    def use_tls(self) -> None:
        """Issues a certificate for each role. Daemons that start afterwards use them, as does ggctl."""
        self._certificates = self.directory / "certs"
        commands = [["init"], *(["issue", "--role", role, "--name", role] for role in ROLES)]
        for command, *flags in commands:
            code, _, error = processes.output([self.ggctl_path, "certs", command, self._certificates, *flags], 60)
            if code != 0:
                raise Broken(f"cannot issue certificates: {error.strip()}")

    def security_flags(self, role: str) -> list[str]:
        if self._certificates:
            return ["--tls", str(self._certificates / role)]
        if role == "admin":
            return []
        return ["--insecure-network" if self.network else "--insecure"]

    def place(self, name: str) -> list[str]:
        """Returns the start of a command line that runs a program on the host of `name`."""
        return self.network.inside(self.host_of.get(name, name)) if self.network else []

    def log_of(self, name: str) -> Path:
        return self.directory / f"{name}.log"

    def spawn(
        self, name: str, *command: object, cwd: Path | None = None, variables: Mapping[str, str] | None = None
    ) -> processes.Process:
        """Starts any program as a process of the cluster. `variables` add to its environment."""
        placed = [*self.place(name), *command]
        environment = {**self.environment, **(variables or {})}
        process = processes.start(placed, self.log_of(name), self.own_sessions, cwd=cwd, env=environment)
        self.processes.append(process)
        self.process_of[name] = process
        return process

    def spawn_daemon(self, program: str | Path, name: str, *flags: object, **options: Any) -> processes.Process:
        """Starts a daemon without waiting for it. `options` are those of spawn()."""
        port_file = self.directory / f"{name}.json"
        port_file.unlink(missing_ok=True)
        if "--tls" not in flags:
            flags = (*self.security_flags("coordinator" if name == self.coordinator_name else "worker"), *flags)
        return self.spawn(name, self.bin_dir / program, "--port-file", port_file, *flags, **options)

    def spawn_coordinator(self, listen: str, *flags: object) -> processes.Process:
        """Starts the coordinator and waits until it serves. A restart keeps its address and store."""
        serving = ("--listen", self.grpc or listen, "--http-listen", "127.0.0.1:0", "--store", self.store)
        process = self.spawn_daemon("gg-coordinator", self.coordinator_name, *serving, *flags)
        self.grpc = self.addresses(self.coordinator_name)["grpc"]
        return process

    def spawn_worker(
        self, name: str, *flags: object, worker_id: str | None = None, coordinator: str | None = None, **options: Any
    ) -> processes.Process:
        """Starts a worker with one compute thread, without waiting. `coordinator` may be a proxy."""
        joining = ("--coordinator", coordinator or self.grpc, "--worker-id", worker_id or name)
        return self.spawn_daemon("gg-worker", name, *joining, "--threads", 1, *flags, **options)

    def addresses(self, name: str) -> dict[str, str]:
        """Waits until a daemon serves, and returns its addresses by protocol."""
        port_file = self.directory / f"{name}.json"
        deadline = time.monotonic() + self.start_timeout_seconds
        while not port_file.exists() and self.process_of[name].poll() is None and time.monotonic() < deadline:
            time.sleep(0.02)
        if not port_file.exists():
            raise Broken(f"{name} does not serve; {self.last_words()}")
        return dict(json.loads(port_file.read_text()))

    def command(self, *arguments: object) -> list[str]:
        """Returns the command line that runs ggctl against this cluster, on the coordinator's host."""
        words = (self.ggctl_path, "--server", self.grpc, *self.security_flags("admin"), *arguments)
        return [*self.place(self.coordinator_name), *map(str, words)]

    def last_words(self) -> str:
        """Returns the last line of each log, for an error message."""
        logs = {name: self.log_of(name).read_text(errors="replace").strip() for name in self.process_of}
        return "; ".join(f"{name}: {text.splitlines()[-1]}" for name, text in logs.items() if text)
