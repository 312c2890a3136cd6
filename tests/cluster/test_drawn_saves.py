# SPDX-License-Identifier: Apache-2.0
"""Draws programs and faults from a seed. Each job must end as it would on a shared disk.

An odd seed gives a DDP program, and an even one a gossiping script (gg_drawn_scripts.py).
GG_SEED chooses the seeds of the long class, and GG_DRAWN_SEEDS=FIRST-LAST names them.
"""

import json
import os
import random
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from gg_cluster import ClusterTest, CTest
from gg_daemons import wait_for
from gg_drawn_scripts import DrawnScriptJob, draw_script_plan
from gg_team import Team

METHODS = ("in place", "renamed file", "directory", "renamed directory")
FAULTS = ("lose", "lose", "notice", "raise", "tear")
SAVES = 3


def draw_plan(seed):
    rng = random.Random(seed)
    workers = rng.choice((1, 2, 2, 3))
    method = rng.choice(METHODS)
    is_sharded = rng.random() < 0.75
    lags = is_sharded and workers > 1 and method != "renamed directory" and rng.random() < 0.4
    interval = 65 if lags else 30
    saves = [interval * number for number in range(1, SAVES + 1)]
    best = rng.choice(saves[:2])
    steps = saves[-1] + interval // 2
    copies_best = rng.random() < 0.5
    # A program does not copy a save that it is still writing.
    late = [step for step in saves[:-1] if lags and rng.random() < 0.7 and not (copies_best and step == best)]
    moments = sorted(rng.sample(range(1, steps - 2), 2))
    # A step of 0 stands for the restart after the fault before.
    faults = [(moments[0], rng.choice(FAULTS)), rng.choice([(moments[1], rng.choice(FAULTS)), (0, "lose")])]
    return {
        "workers": workers,
        "method": method,
        "is_sharded": is_sharded,
        "interval": interval,
        "steps": steps,
        "best": best,
        "copies_best": copies_best,
        "late": late,
        "lag_seconds": 3,
        "rotates": rng.random() < 0.5,
        "logs": rng.random() < 0.5,
        "faults": [(step, kind, rng.randrange(workers), rng.random()) for step, kind in faults],
        # This rank has a passing error in the start after the first fault.
        "start_error": rng.choice([None, f"fail-before-load-{rng.randrange(workers)}", "fail-after-load-0"]),
        "names_places": rng.random() < 0.6,
    }


class DrawnJob:
    def __init__(self, team, plan):
        self.team = team
        self.plan = plan
        self.board = team.directory / "board"
        self.start_error = plan["start_error"]  # until it is ordered
        self.machines = {}  # by worker id
        self.kept = {}  # by start: the step of the last save that the job had reported as kept

    def journal(self):
        lines = (self.board / "journal").read_text().split("\n")[:-1]
        return [json.loads(line) for line in lines]

    def whole_saves(self, before_start, writers):
        """Returns the steps of the saves that all writers have finished. A shared disk has no others either."""
        shards = Counter((line["start"], line["wrote"]) for line in self.journal() if "wrote" in line)
        return [step for (start, step), count in shards.items() if start < before_start and count == writers]

    def add_machine(self):
        name = f"box{len(self.machines)}"
        self.machines[self.team.add_worker(name)] = name

    def submit(self):
        self.board.mkdir()
        (self.board / "journal").touch()
        (self.board / "plan.json").write_text(json.dumps(self.plan))
        for name in "saver.py", "drawn.py":
            shutil.copy(Path(__file__).with_name("programs") / name, self.team.project)
        self.team.open()
        for _ in range(self.plan["workers"]):
            self.add_machine()
        command = [sys.executable, "-S", "drawn.py", self.board]
        flags = ("--ddp", f"--workers={self.plan['workers']}")
        places = {"checkpoint__folder": "saves", "model__output": "out"} if self.plan["names_places"] else {}
        self.team.submit("run", command, *flags, **places)

    def await_step(self, step):
        """Returns the job's status then, or at its end."""
        asked = time.monotonic()
        while max((line.get("step", 0) for line in self.journal()), default=0) < step:
            time.sleep(0.05)
            if time.monotonic() > asked + 5:
                asked = time.monotonic()
                if self.team.status("run")["state"] == "Failed":
                    break
        return wait_for(self.status_with_members, "the job's workers", 120, 0.1)

    def status_with_members(self):
        status = self.team.status("run")
        names = [self.machines[worker["name"]] for worker in status["workers"]]
        is_placed = names and all(self.team.process_of[name].poll() is None for name in names)
        return status if is_placed or status["state"] in ("Succeeded", "Failed") else None

    def inject(self, step, kind, rank, delay):
        self.await_step(step)
        if self.start_error:
            (self.board / self.start_error).touch()
            self.start_error = None
        time.sleep(0.3 * delay)
        status = wait_for(self.status_with_members, "the job's workers", 120, 0.1)
        if status["state"] in ("Succeeded", "Failed"):
            return
        if step > 0 and status["state"] == "Running" and "last_save" in status:
            self.kept[status["restarts"]] = status["last_save"]["step"]
        if kind in ("raise", "tear"):
            (self.board / f"{kind}-{rank}").touch()
            return
        name = self.machines[status["workers"][rank]["name"]]
        self.team.process_of[name].send_signal(signal.SIGKILL if kind == "lose" else signal.SIGTERM)
        self.team.process_of[name].wait(120)
        shutil.rmtree(self.team.directory / name, ignore_errors=True)
        self.add_machine()

    def has_only_a_torn_save(self, status, writers):
        """Such a job stops, since only its user may decide to train from step 0."""
        journal = self.journal()
        last = max(line["start"] for line in journal if "step" in line)
        # A save of an earlier start may have been lost with its machine, unless the job had kept it.
        placed = {line["placed"] for line in journal if "placed" in line and line["start"] == last}
        if writers < self.plan["workers"]:  # A first save of a lone shard waits for the other machines' shards.
            placed.clear()
        placed |= {step for start, step in self.kept.items() if start < last}
        placed |= {line["resumed"][0] for line in journal if "resumed" in line}
        whole = placed.intersection(self.whole_saves(status["restarts"] + 1, writers))
        return bool(status["checkpoints"]) and not whole

    def mistakes(self):
        """Runs the job, and yields what a shared disk would not have allowed."""
        self.submit()
        for fault in self.plan["faults"]:
            self.inject(*fault)
        self.team.ggctl("wait", "run", "--timeout=150s", code=None)
        status = self.team.status("run")
        writers = self.plan["workers"] if self.plan["is_sharded"] else 1
        if status["state"] != "Succeeded":
            if status["state"] != "Failed" or not self.has_only_a_torn_save(status, writers):
                yield f"the job is {status['state']}: {status['reason']}"
            return
        for line in (line for line in self.journal() if "resumed" in line):
            reported = max((step for start, step in self.kept.items() if start < line["start"]), default=0)
            kept = max((step for step in self.whole_saves(line["start"], writers) if step <= reported), default=0)
            if len(set(line["resumed"])) > 1:
                yield f"a mixed save: {line}"
            if line["resumed"][0] < kept:
                yield f"the save of step {kept} was kept, and is lost: {line}"
            if line.get("best") not in (None, [self.plan["best"]] * writers):
                yield f"the copy of the best save is not whole: {line}"
        self.team.ggctl("model", "pull", "run")
        out = self.team.directory / ("out" if self.plan["names_places"] else "run-files/out")
        for name, step in ("best", self.plan["best"]), ("final", self.plan["steps"]):
            found = [int(path.read_bytes()[:8]) for path in out.glob(f"{name}/*")]
            if found != [step] * writers:
                yield f"the output's {name} has shards of the steps {found}"


def report_of(seed, parent):
    """Returns what went wrong, or None."""
    job, plan = (DrawnJob, draw_plan(seed)) if seed % 2 else (DrawnScriptJob, draw_script_plan(seed))
    with tempfile.TemporaryDirectory(dir=parent) as directory, Team(Path(directory)) as team:
        try:
            mistakes = list(job(team, plan).mistakes())
        except AssertionError:  # One seed's timeout must not hide the other reports.
            mistakes = [traceback.format_exc()]
        if mistakes:
            events = [f"{event['reason']}: {event['message']}" for event in team.status("run")["events"]]
            return "\n  ".join([f"seed {seed}: {plan}", *mistakes, *events])
    return None


@CTest(timeout=900)
class DrawnSaves(ClusterTest):
    def seeds(self):
        return range(1, 9)

    def test_every_job_ends_as_on_a_shared_disk(self):
        with ThreadPoolExecutor(6 * os.cpu_count()) as pool:
            reports = list(filter(None, pool.map(lambda seed: report_of(seed, self.folder), self.seeds())))
        if reports:
            self.fail("\n".join(reports))


@CTest(label="sweep", timeout=5400, alone=True)
class ManyDrawnSaves(DrawnSaves):
    def seeds(self):
        begin = 500 * int(os.environ.get("GG_SEED", "1"))
        first, last = os.environ.get("GG_DRAWN_SEEDS", f"{begin}-{begin + 499}").split("-")
        return range(int(first), int(last) + 1)
