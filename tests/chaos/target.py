# SPDX-License-Identifier: Apache-2.0
"""The cluster under test: a coordinator and workers, started, stopped and lost one by one."""
import dataclasses
import json
import pathlib
import signal
import subprocess
import time

import link
import logs
import machines
from harness import processes
from harness.cluster import Broken, Cluster

LEASE_SECONDS = 2
SHORT_TIMEOUTS = ("--lease-seconds", LEASE_SECONDS, "--heartbeat-seconds", 0.3, "--settle-seconds", 0.5)
JOB = "apiVersion: gossipgrad.dev/v1\nkind: TrainingJob\nmetadata:\n  name: chaos\nspec: {}\n"
ENDED_IN_ORDER = (0, 128 + signal.SIGTERM)


@dataclasses.dataclass(frozen=True)
class Programs:
    """Where ggctl is, and where the daemons are. `slow`: how many times longer these may take than those of a release.
    `tls`: they show each other certificates."""
    ggctl_dir: pathlib.Path
    daemon_dir: pathlib.Path
    slow: int = 1
    tls: bool = False


class Daemon:
    """One process. `dismissed_at`: when we told it to end, or killed it; `thaw_at`: when it goes on, if it is stopped. Both as of
    time.time(), else None."""

    def __init__(self, name, process, slow):
        self.name, self.process, self.slow = name, process, slow
        self.dismissed_at, self.thaw_at = None, None

    def runs(self):
        return self.process.poll() is None

    def well(self):
        return self.runs() and self.dismissed_at is None and self.thaw_at is None

    def end(self, number):
        self.dismissed_at = time.time()
        self.process.send_signal(number)
        if number == signal.SIGKILL:
            self.process.wait()

    def exit_code(self):
        """Waits for the end of one that was told to end."""
        patience = 20 * self.slow
        try:
            return self.process.wait(patience)
        except subprocess.TimeoutExpired:
            raise Broken(f"{self.name} has not ended {patience} s after SIGTERM") from None

    def freeze(self, seconds):
        """Stops it; Target.thaw() wakes it up."""
        self.process.send_signal(signal.SIGSTOP)
        self.thaw_at = time.time() + seconds

    def thaw(self):
        self.thaw_at = None
        self.process.send_signal(signal.SIGCONT)


def _debug_flags(fail_points):
    return ["--log-format", "json", "--log-level", "debug", *(["--fail-points", fail_points] if fail_points else [])]


class Target(Cluster):
    """Use as a context; no process is left. `connected`: how the daemons reach each other. By "loopback"; "links": the same, and workers
    reach the coordinator through links that can be cut; "machines": each has a machine of its own. `most_workers`: faults add no more."""

    def __init__(self, folder, programs, cache_dir, connected="loopback", most_workers=6):
        self.most_workers = most_workers
        self.folder, self.programs, self.cache_dir, self.linked = folder, programs, cache_dir, connected == "links"
        self.temporary = folder / "tmp"
        self.temporary.mkdir()
        self.machines = machines.Machines() if connected == "machines" else None
        self.coordinator, self.workers, self.links = None, {}, {}
        self.daemons = []  # all there ever were
        super().__init__(programs.daemon_dir, folder, self.machines)
        self.ggctl_path = programs.ggctl_dir / "ggctl"
        self.start_timeout_seconds = 20 * programs.slow
        self.environment["TMPDIR"] = str(self.temporary)
        if programs.tls:
            self.use_tls()

    def close(self):
        for each in self.links.values():
            each.close()
        super().close()
        if self.machines:
            self.machines.close()

    def _listen_address(self, name):
        """Returns where a daemon is to listen, and makes its machine if it needs one."""
        if not self.machines:
            return "127.0.0.1:0"
        self.host_of[name] = self.machines.of(name)
        return f"{self.machines.address[self.host_of[name]]}:0"

    def _track(self, name, process):
        self.daemons.append(Daemon(name, process, self.programs.slow))
        return self.daemons[-1]

    def start_coordinator(self, fail_points="", timeouts=SHORT_TIMEOUTS):
        """Also one that takes the place, port and store of one that is gone. `fail_points`: as core/fail_points.h reads them."""
        process = self.spawn_coordinator(self._listen_address("coordinator"), *_debug_flags(fail_points), *timeouts)
        self.coordinator = self._track("coordinator", process)

    def start_worker(self, name, fail_points=""):
        """Also one that takes the name of one that is gone. Does not wait until it serves."""
        if self.linked and name not in self.links:
            self.links[name] = link.Link(lambda: self.grpc)
        address = self.links[name].address if self.linked else self.grpc
        flags = ("--cache-dir", self.cache_dir, "--listen", self._listen_address(name), *_debug_flags(fail_points))
        self.workers[name] = self._track(name, self.spawn_worker(name, *flags, coordinator=address))

    def add_worker(self, fail_points=""):
        """One with a new name, which it returns."""
        name = f"w{len(self.workers)}"
        self.start_worker(name, fail_points)
        return name

    def well(self):
        """Names of the workers that run and have not been told to end."""
        return [name for name, worker in self.workers.items() if worker.well()]

    def gone(self):
        return [name for name, worker in self.workers.items() if not worker.runs()]

    def members(self, with_model=False):
        """Names of those of well() that train the job, as far as the coordinator knows. By their process: a name may have a new one.
        `with_model`: without those that have joined and not made a step yet, who may still wait for the model of another."""
        status = self.job() or {}
        joined = logs.joined(status.get("events") or [])
        ranked = {worker["pid"] for worker in status.get("workers") or []
                  if worker.get("rank") is not None and not (with_model and worker["name"] in joined and worker["step"] == 0)}
        return [name for name in self.well() if self.workers[name].process.pid in ranked]

    def thaw(self, everybody=False):
        """Wakes those up whose time has come."""
        for worker in self.workers.values():
            if worker.thaw_at is not None and (everybody or time.time() >= worker.thaw_at):
                worker.thaw()

    def ggctl(self, *arguments):
        """(exit code, stdout, stderr)"""
        return processes.output(self.command(*arguments), 30 * self.programs.slow)

    def submit(self, settings, file=None):
        """The one job. `file`: what the settings change, instead of the defaults."""
        if file is None:
            file = self.folder / "job.yaml"
            file.write_text(JOB)
        changes = (word for name, value in settings.items() for word in ("--set", f"{name}={value}"))
        code, _, error = self.ggctl("submit", "-f", file, "--name", "chaos", *changes)
        if code != 0:
            raise Broken(f"the job was not accepted: {error}")

    def job(self):
        """The status of the job; None when the coordinator does not say."""
        code, text, _ = self.ggctl("describe", "job", "chaos", "-o", "json")
        return json.loads(text)["status"] if code == 0 else None

    def states(self):
        """worker -> state, for those that the coordinator knows."""
        code, text, _ = self.ggctl("get", "workers", "-o", "json")
        return {worker["name"]: worker["state"] for worker in json.loads(text)["items"]} if code == 0 else {}

    def end_in_order(self):
        for daemon in self.daemons:
            if daemon.dismissed_at is not None:
                daemon.exit_code()
        leaving = [worker for worker in self.workers.values() if worker.well()] + [self.coordinator]
        for daemon in leaving:
            daemon.end(signal.SIGTERM)
        wrong = [f"{daemon.name} with {daemon.exit_code()}" for daemon in leaving if daemon.exit_code() not in ENDED_IN_ORDER]
        if wrong:
            raise Broken("ended on SIGTERM: " + ", ".join(wrong))
