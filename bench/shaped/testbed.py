# SPDX-License-Identifier: Apache-2.0
"""Runs a benchmark's jobs on a shaped network."""

import http.client
import json
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from harness import cluster, net, processes

Outcome = tuple[dict[str, Any] | None, str]  # a job's status and "", or None and the reason


class Testbed(cluster.Cluster):
    """This cluster has its coordinator on host 0, and a worker on each other host."""

    network: net.ShapedNetwork
    grace_seconds = 5

    def __init__(
        self, network: net.ShapedNetwork, bin_dir: Path, tls: bool = False, runs_scripts: bool = False
    ) -> None:
        self._temporary = tempfile.TemporaryDirectory(prefix="gg-shaped-")
        super().__init__(bin_dir, Path(self._temporary.name), network)
        self.store = ":memory:"
        self._jobs = 0
        self._worker_flags = ["--http-listen", "127.0.0.1:0", *(["--allow-scripts"] if runs_scripts else [])]
        try:
            if tls:
                self.use_tls()
            self._start_daemons()
            self._wait_for_workers()
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        super().close()
        self._temporary.cleanup()

    def _start_daemons(self) -> None:
        self.host_of[self.coordinator_name] = 0
        self.spawn_coordinator(f"{self.network.address[0]}:0")
        for host in self.worker_hosts():
            name = worker_on(host)
            self.host_of[name] = host
            self.spawn_worker(name, "--listen", f"{self.network.address[host]}:0", *self._worker_flags)

    def _wait_for_workers(self) -> None:
        deadline = time.monotonic() + self.start_timeout_seconds
        while True:
            code, out, error = self.ggctl("get", "workers", "-o", "json", timeout=15)
            if code == 0 and len(json.loads(out)["items"]) == len(self.worker_hosts()):
                return
            if time.monotonic() > deadline:
                raise cluster.Broken(f"the workers did not register: {error.strip()}; {self.last_words()}")
            time.sleep(0.2)

    def worker_hosts(self) -> range:
        return range(1, self.network.hosts)

    def ggctl(self, *arguments: str, timeout: float) -> tuple[int, str, str]:
        return processes.output(self.command(*arguments), timeout)

    def raise_if_broken(self) -> None:
        if any(process.poll() is not None for process in self.processes):
            raise cluster.Broken(f"a daemon is gone; {self.last_words()}")

    def metrics(self, host: int) -> str:
        """Returns a worker's metrics, or "" if it does not answer. They bypass its limited link."""
        with self.network.within(host):
            connection = http.client.HTTPConnection(self.addresses(worker_on(host))["http"], timeout=10)
            try:
                connection.request("GET", "/metrics")
                return connection.getresponse().read().decode()
            except (OSError, http.client.HTTPException):
                return ""
            finally:
                connection.close()

    def submission(self, job: Path, settings: Mapping[str, object], timeout: int) -> tuple[str, list[str]]:
        """Returns a new job's name, and ggctl's arguments to submit it and wait (0: without limit)."""
        self._jobs += 1
        name = f"shaped-{self._jobs}"
        words = ["submit", "-f", str(job), "--name", name, "--wait", "--timeout", str(timeout), "-o", "json"]
        for path, value in settings.items():
            words += ["--set", f"{path}={value}"]
        return name, words

    def run(self, job: Path, settings: Mapping[str, object], timeout: int) -> Outcome:
        """Runs a job to its end."""
        name, words = self.submission(job, settings, timeout)
        code, out, err = self.ggctl(*words, timeout=timeout + 30)
        if code == processes.TIMED_OUT:  # the job still holds the workers
            self.ggctl("cancel", name, timeout=15)
        return outcome(code, out, err)


def worker_on(host: int) -> str:
    return f"worker-{host - 1}"


def outcome(code: int, out: str, err: str) -> Outcome:
    """Reads the result of `ggctl submit --wait`."""
    try:
        status = json.loads(out)["status"]
    except (json.JSONDecodeError, KeyError, TypeError):
        return None, " ".join(err.split())[-300:]
    return (status, "") if code == 0 else (None, status["reason"] or f"exit code {code}")
