# SPDX-License-Identifier: Apache-2.0
"""A cluster of daemons started one by one, which outlives its jobs: what `ggctl local run` hides can be looked at.

Pages of /metrics are read with prometheus_client, a parser that knows nothing of this project.
"""
import functools
import json
import os
import pathlib
import signal
import subprocess
import tempfile
import time
import urllib.request
import uuid

from prometheus_client.openmetrics.parser import text_string_to_metric_families as parse_openmetrics
from prometheus_client.parser import text_string_to_metric_families as parse_text

from gg_cluster import BIN, PATIENCE, processes_with

OPENMETRICS = "application/openmetrics-text"


class Page:
    """One scrape: its moments, and its samples as (name, labels) -> value, read when they are asked for: that takes time."""

    def __init__(self, address, accept=""):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        request = urllib.request.Request(f"http://{address}/metrics", headers={"Accept": accept} if accept else {})
        self.began = time.monotonic()
        with opener.open(request, timeout=10 * PATIENCE) as reply:
            self.text = reply.read().decode()
            self.content_type = reply.headers["Content-Type"]
        self.ended = time.monotonic()

    @functools.cached_property
    def families(self):
        parse = parse_openmetrics if self.content_type.startswith(OPENMETRICS) else parse_text
        return list(parse(self.text))

    @functools.cached_property
    def samples(self):
        return [sample for family in self.families for sample in family.samples]

    def total(self, name, **labels):
        """Sum over the series of that name with these labels; an error when there is none."""
        values = [s.value for s in self.samples if s.name == name and labels.items() <= s.labels.items()]
        if not values:
            raise AssertionError(f"no series {name}{labels} on\n{self.text}")
        return sum(values)

    def has(self, name, **labels):
        return any(s.name == name and labels.items() <= s.labels.items() for s in self.samples)


class Daemons:
    """A coordinator and workers on loopback. Use as a context; nothing is left behind. `folders`: where each worker runs;
    `worker_flags`: more of them for each. `process_of` has each by its name: c, w0, w1, ..."""

    listen = "127.0.0.1:0"  # of the coordinator

    def __init__(self, workers, *coordinator_flags, folders=None, worker_flags=None):
        self.token = uuid.uuid4().hex
        self.environment = dict(os.environ, GG_TEST_TOKEN=self.token)
        self.folder = tempfile.TemporaryDirectory(prefix="gg-daemons-")
        self.processes, self.process_of = [], {}
        self.coordinator_flags = coordinator_flags
        self.grpc, self.workers = self.listen, []
        self.start_coordinator()
        for i in range(workers):
            self.start_worker(*(worker_flags[i] if worker_flags else ()), cwd=folders[i] if folders else None)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in reversed(self.processes):
            process.send_signal(signal.SIGKILL)
            process.wait()
        self.folder.cleanup()
        left = processes_with(self.token)
        assert not left, f"left running: {left}"

    def start_coordinator(self):
        """Also one that takes the place, port and store of one that is gone."""
        addresses = self._start("gg-coordinator", "c", "--listen", self.grpc, "--http-listen", "127.0.0.1:0",
                                "--store", str(pathlib.Path(self.folder.name, "store.db")), *self.coordinator_flags)
        self.grpc, self.coordinator = addresses["grpc"], addresses["http"]

    def start_worker(self, *flags, cwd=None, worker_id=None):
        """One more; returns its name, which is its id unless that is given."""
        name = f"w{len(self.workers)}"
        self.workers.append(self._start("gg-worker", name, "--coordinator", self.grpc, "--worker-id", worker_id or name, "--threads", "1",
                                        *flags, cwd=cwd)["http"])
        return name

    def place(self, name):
        """What a program is started with to run where `name` belongs: nothing, for this machine."""
        return []

    def _start(self, program, name, *flags, cwd=None):
        port_file = pathlib.Path(self.folder.name, name + ".json")
        port_file.unlink(missing_ok=True)
        if "--tls" not in flags:
            flags = ("--insecure", *flags)
        with open(self.log_of(name), "ab") as log:
            self.process_of[name] = subprocess.Popen(
                [*self.place(name), str(BIN.resolve() / program), "--port-file", str(port_file), "--log-format", "json", *flags], cwd=cwd,
                env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.processes.append(self.process_of[name])
        return wait_for(lambda: json.loads(port_file.read_text()) if port_file.exists() else None, f"{name} to serve")

    def log_of(self, name):
        return pathlib.Path(self.folder.name, name + ".log")

    def command(self, *arguments):
        """What runs ggctl against this cluster."""
        return [*self.place("c"), str(BIN / "ggctl"), "--server", self.grpc, *map(str, arguments)]

    def ggctl(self, *arguments, seconds=120, check=True):
        return subprocess.run(self.command(*arguments), env=self.environment, capture_output=True, text=True, timeout=seconds * PATIENCE,
                              check=check)


def wait_for(condition, what, seconds=60, every=0.02):
    deadline = time.monotonic() + seconds * PATIENCE
    while time.monotonic() < deadline:
        value = condition()
        if value:
            return value
        time.sleep(every)
    raise AssertionError(f"waited in vain for {what}")
