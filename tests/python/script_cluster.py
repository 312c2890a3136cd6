# SPDX-License-Identifier: Apache-2.0
"""Real daemons that train scripts/witness.py, and what that script wrote down."""
import collections
import itertools
import json
import os
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("GG_BIN_DIR", os.environ["GOSSIPGRAD_BIN"])
sys.path.append(str(ROOT / "tests" / "cluster"))

from gg_cluster import BIN, Run, processes_with  # noqa: E402
from gg_daemons import Daemons, Page, wait_for  # noqa: E402
from gg_machines import Machines, Network, why_not  # noqa: E402
from gg_team import Team  # noqa: E402
from harness.ports import reserve_port  # noqa: E402

__all__ = [
    "BIN",
    "ROOT",
    "Machines",
    "Network",
    "Page",
    "Run",
    "Team",
    "processes_with",
    "reserve_port",
    "wait_for",
    "why_not",
]


def witness(out, *arguments):
    out.mkdir(exist_ok=True)
    return [sys.executable, str(ROOT / "tests/python/scripts/witness.py"), "--out", str(out), *map(str, arguments)]


def sets(**fields):
    if os.environ.get("TEST_FAULT") == "no-exchange":  # See site/faults.py.
        fields = {name: value for name, value in fields.items() if not name.startswith("exchange__")}
        fields["exchange__algorithm"] = "none"
    return [word for name, value in fields.items() for word in ("--set", f"{name.replace('__', '.')}={value}")]


def steps_by_process(out):
    """Without a line that a kill has cut."""
    return {int(path.name.split("-")[1]): [json.loads(line) for line in path.read_text().split("\n")[:-1]]
            for path in out.glob("read-*")}


def collective_of(step):
    """Identifies a step across workers. Their schedulers may be a step apart just after a loss."""
    return step["epoch"], step["size"], step["step"]


def unread(out, samples, epochs):
    """An abandoned all-reduce counts only if another worker completed it, with this worker's gradient in the mean."""
    processes = steps_by_process(out).values()
    completed = {collective_of(step) for steps in processes for step, after in itertools.pairwise(steps)
                 if "abandoned" not in step and "abandoned" not in after}
    read = collections.Counter()
    for step in itertools.chain(*processes):
        if "abandoned" not in step or collective_of(step) not in completed:
            read.update({(step["epoch"], i): -1 if "abandoned" in step else 1 for i in step["ids"]})
    return [(epoch, i) for epoch in range(epochs) for i in range(samples) if read[epoch, i] < 1]


def finals(out):
    return [json.loads(path.read_text()) for path in out.glob("final-*")]


def children_of(pid):
    try:
        lists = pathlib.Path(f"/proc/{pid}/task").glob("*/children")
        return [int(child) for path in lists for child in path.read_text().split()]
    except OSError:  # It has ended.
        return []


def program_of(pid):
    """Returns the pid of the forked program for which that process stands in (site/fork_client.py), or else its own."""
    try:
        _, stands_in, program = pathlib.Path(f"/proc/{pid}/comm").read_text().partition("fork:")
    except OSError:  # It has ended.
        return None
    return int(program) if stands_in else pid


class ScriptCluster(Daemons):
    def __init__(self, workers, *coordinator_flags, flags=(), lease_seconds=3):
        self.flags, self.client = ("--allow-scripts", *flags), ()
        super().__init__(workers, "--lease-seconds", lease_seconds, "--heartbeat-seconds", "0.3",
                         "--settle-seconds", "0.5", *coordinator_flags, worker_flags=[self.flags] * workers)

    def __exit__(self, *error):
        for process in self.processes:
            process.kill()
        # A DataLoader's workers look for their parent every five seconds.
        wait_for(lambda: not processes_with(self.token), "the scripts to end with their workers", seconds=5, every=0.2)
        super().__exit__(*error)

    def command(self, *arguments):
        return super().command(*self.client, *arguments)

    def submit(self, name, command, workers, **fields):
        self.ggctl("submit", *sets(metadata__name=name, workers__min=workers, workers__max=workers, **fields),
                   "--", *command)

    def status(self, name):
        return json.loads(self.ggctl("describe", "job", name, "-o", "json").stdout)["status"]

    def wait_for_step(self, name, step):
        def there():
            status = self.status(name)
            assert status["state"] not in ("Failed", "Succeeded"), status
            return status.get("progress", {}).get("step", 0) >= step
        wait_for(there, f"step {step}", every=0.2)

    def outcome(self, name):
        done = self.ggctl("watch", name, "-o", "json", check=False)
        assert done.returncode == 0, done.stderr + self.ggctl("describe", "job", name).stdout
        return json.loads(done.stdout)["status"]

    def script_of(self, worker):
        """The pid of that worker's script, or None."""
        scripts = [pid for supervisor in children_of(self.process_of[worker].pid) for pid in children_of(supervisor)]
        return program_of(scripts[0]) if scripts else None
