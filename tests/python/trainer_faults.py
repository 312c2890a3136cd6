# SPDX-License-Identifier: Apache-2.0
"""Injects faults into a Trainer on three machines, and measures their cost. bench/pytorch/restarts.py uses it too."""

import dataclasses
import os
import random
import signal
import statistics
import time
from itertools import pairwise

from script_cluster import Team, wait_for
from trainer_records import Records

MACHINES = 3
STEP_SECONDS = 0.2
SAVE_STEPS = 20
STEP_TIMEOUT_SECONDS = 10
GRACE_SECONDS = 10
SPACING_STEPS = 2 * SAVE_STEPS


@dataclasses.dataclass
class Fault:
    kind: str
    step: int
    rank: int


@dataclasses.dataclass
class Cost:
    steps: int
    seconds: float


def draw_faults(kinds, times, seed):
    """Each fault falls anywhere between two saves."""
    draw = random.Random(seed)
    order = draw.sample(kinds * times, len(kinds) * times)
    return [
        Fault(kind, SPACING_STEPS * index + draw.randrange(SAVE_STEPS), draw.randrange(MACHINES))
        for index, kind in enumerate(order, 1)
    ]


def options_for(faults):
    return {"max_steps": SPACING_STEPS * (len(faults) + 2), "save_steps": SAVE_STEPS, "save_total_limit": 2}


class Job(Team):
    """A job on private disks. An empty machine replaces each that is lost."""

    def start(self, options, launcher=(), mode="off"):
        self.records = Records(self.directory / "records")
        (self.records.directory / "slow").write_text(str(STEP_SECONDS))
        (self.project / "empty").touch()
        self.open()
        for _ in range(MACHINES):
            self.add_machine()
        self.submit(
            "job",
            [*launcher, *self.records.command(**options)],
            *("--ddp", "--workers", MACHINES),
            checkpoint__folder="out",
            script__step_timeout_seconds=STEP_TIMEOUT_SECONDS,
            script__env__GOSSIPGRAD_RESUME=1,
            script__env__GOSSIPGRAD_DDP=mode,
        )

    def add_machine(self):
        self.add_worker(f"box{len(self.processes)}", "--grace-seconds", GRACE_SECONDS)

    def supervise(self):
        """The coordinator does that."""

    def inject(self, kind, victim):
        if kind == "coordinator":
            self.kill("coordinator")
            self.serve()
        elif kind == "freeze":
            os.kill(victim["pid"], signal.SIGSTOP)
        else:
            self.process_of[victim["machine"]].send_signal(signal.SIGTERM if kind == "notice" else signal.SIGKILL)
            self.add_machine()


def suffer(run, fault):
    """Injects the fault at its step, and returns its Cost once the training has passed its former best."""
    records = run.records

    def until(condition):
        return wait_for(lambda: run.supervise() or condition(), f"progress around {fault}", seconds=180, every=0.1)

    until(lambda: max(records.steps(), default=0) >= fault.step)
    before = records.events("step_end", fault.rank)
    injected_at = time.time()
    run.inject(fault.kind, before[-1])
    if fault.kind == "coordinator":
        reached = resumed = before[-1]["step"] + SAVE_STEPS // 2
    else:
        start = until(lambda: [each for each in records.events("train_begin") if each["time"] > injected_at])[0]
        reached = max(each["step"] for each in records.events("step_end") if each["time"] < start["time"])
        resumed = start["step"]
    passed = until(lambda: [each for each in records.events("step_end") if each["step"] > reached])[0]
    pace = statistics.median(later["time"] - earlier["time"] for earlier, later in pairwise(before))
    return Cost(reached - resumed, passed["time"] - before[-1]["time"] - pace * (passed["step"] - before[-1]["step"]))
