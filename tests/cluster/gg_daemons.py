# SPDX-License-Identifier: Apache-2.0
"""A cluster of daemons started one by one, which outlives its jobs: what `ggctl local run` hides can be looked at.

Pages of /metrics are read with prometheus_client, a parser that knows nothing of this project.
"""
import functools
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.request
import uuid

from prometheus_client.parser import text_string_to_metric_families as parse_text

from gg_cluster import BIN, PATIENCE, processes_with

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from harness.cluster import Cluster  # noqa: E402


class Page:
    """One scrape: its moments, and its samples as (name, labels) -> value, read when they are asked for: that takes time."""

    def __init__(self, address):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self.began = time.monotonic()
        with opener.open(f"http://{address}/metrics", timeout=10 * PATIENCE) as reply:
            self.text = reply.read().decode()
            self.content_type = reply.headers["Content-Type"]
        self.ended = time.monotonic()

    @functools.cached_property
    def families(self):
        return list(parse_text(self.text))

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


class Daemons(Cluster):
    """A coordinator and workers on loopback. Use as a context; nothing is left behind. `folders`: where each worker runs;
    `worker_flags`: more of them for each. `process_of` has each by its name: c, w0, w1, ..."""

    listen = "127.0.0.1:0"  # of the coordinator
    coordinator_name = "c"
    start_timeout_seconds = 60 * PATIENCE
    own_sessions = False  # tests start daemons from threads, and a step's timeout ends its process group

    def __init__(self, workers, *coordinator_flags, folders=None, worker_flags=None, network=None):
        self.folder = tempfile.TemporaryDirectory(prefix="gg-daemons-")
        super().__init__(BIN, pathlib.Path(self.folder.name), network)
        self.token = uuid.uuid4().hex
        self.environment["TEST_TOKEN"] = self.token
        self.coordinator_flags = coordinator_flags
        self.workers = []
        try:
            self.start_coordinator()
            for i in range(workers):
                self.start_worker(*(worker_flags[i] if worker_flags else ()), cwd=folders[i] if folders else None)
        except BaseException:
            self.close()
            raise

    def __exit__(self, failure, *_):
        log = self.log_of(self.coordinator_name)
        if failure is not None and log.exists():
            print("The coordinator's log ends with:", *log.read_text().splitlines()[-20:], sep="\n", file=sys.stderr)
        self.close()

    def close(self):
        super().close()
        self.folder.cleanup()
        left = processes_with(self.token)
        assert not left, f"left running: {left}"

    def start_coordinator(self):
        """Also one that takes the place, port and store of one that is gone."""
        self.spawn_coordinator(self.listen, "--log-format", "json", *self.coordinator_flags)
        self.coordinator = self.addresses("c")["http"]

    def start_worker(self, *flags, cwd=None, worker_id=None):
        """One more; returns its name, which is its id unless that is given."""
        name = f"w{len(self.workers)}"
        self.spawn_worker(name, "--log-format", "json", *flags, worker_id=worker_id, cwd=cwd)
        self.workers.append(self.addresses(name)["http"])
        return name

    def ggctl(self, *arguments, seconds=120, check=True):
        return subprocess.run(self.command(*arguments), env=self.environment, capture_output=True, text=True, timeout=seconds * PATIENCE,
                              check=check)


def wait_for(condition, what, seconds=60, every=None):
    """Without `every`, it looks less often the longer it has waited, because most conditions start a process."""
    began = time.monotonic()
    while (waited := time.monotonic() - began) < seconds * PATIENCE:
        value = condition()
        if value:
            return value
        time.sleep(every or min(0.02 + waited / 10, 0.25))
    raise AssertionError(f"waited in vain for {what}")
