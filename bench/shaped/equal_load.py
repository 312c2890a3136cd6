# SPDX-License-Identifier: Apache-2.0
"""Steps of jobs of different sizes while the same number of workers computes: 4 jobs of 2 side by side, 2 of 4, or 1 of 8.

Jobs do not start and end at the same moment, so what counts is only what all workers did while all jobs ran, by their own metrics.
"""
import dataclasses
import functools
import re
import subprocess
import time

import testbed
import turns
from harness import processes

WARM_UP_STEPS = 5
LONGEST_STANDSTILL = 60  # seconds in which no worker ends a step
SERIES = re.compile(r"^(gossipgrad_steps_total|gossipgrad_step_phase_seconds_total)\{(.*)\} (\S+)$", re.MULTILINE)
LABEL = re.compile(r'(\w+)="([^"]*)"')
# The rate stays so low that no method diverges, however long its jobs run.
SETTINGS = {"train.epochs": 1000, "learning_rate.scaling": "none"}


class Failed(Exception):
    """A job ended by itself, or does not get on; the text says why."""


@dataclasses.dataclass(frozen=True)
class Loop:
    """A worker's training loop up to now."""
    steps: float = 0
    seconds: float = 0
    waited: float = 0  # of the seconds, for other workers

    def __sub__(self, other):
        return Loop(self.steps - other.steps, self.seconds - other.seconds, self.waited - other.waited)


def loop_of(metrics, jobs):
    """What a worker's page of metrics says of the one that it runs of the jobs; zeros before it has begun."""
    steps, phases = 0.0, {}
    for name, text, value in SERIES.findall(metrics):
        labels = dict(LABEL.findall(text))
        if labels.get("train_job") not in jobs:
            continue  # one that is over
        if name == "gossipgrad_steps_total":
            steps = float(value)
        else:
            phases[labels["phase"]] = float(value)
    return Loop(steps, sum(phases.values()), phases.get("comm_wait", 0.0))


class Jobs:
    """with Jobs(running, job, settings, 4) as jobs: so many equal ones, which run until the end of the block."""

    def __init__(self, running, job, settings, count):
        self.running = running
        self.submissions = [running.submission(job, settings, 0) for _ in range(count)]
        self.children = []

    def __enter__(self):
        try:
            for _, words in self.submissions:
                self.children.append(processes.start(self.running.command(*words), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        processes.end(self.children)  # at first: none is handed in after it was cancelled
        for child in self.children:
            child.stdout.close()
            child.stderr.close()
        for name, _ in self.submissions:
            self.running.ggctl("cancel", name, timeout=15)

    def loops(self):
        names = {name for name, _ in self.submissions}
        return [loop_of(self.running.metrics(host), names) for host in self.running.worker_hosts()]

    def raise_if_over(self):
        self.running.raise_if_broken()  # no job of all workers would start any more
        for (name, _), child in zip(self.submissions, self.children):
            if child.poll() is not None:
                _, reason = testbed.outcome(child.returncode, *child.communicate())
                raise Failed(reason or f"{name} ended while it was measured")

    def loops_after(self, steps, since=None):
        """Those of all workers as soon as each has done so many steps, from those given on."""
        loops = since or self.loops()
        since = since or [Loop()] * len(loops)
        most, moved = -1, time.monotonic()
        while True:
            done = [loop - before for loop, before in zip(loops, since)]
            if min(loop.steps for loop in done) >= steps:
                return loops
            self.raise_if_over()
            total = sum(loop.steps for loop in done)
            if total > most:
                most, moved = total, time.monotonic()
            elif time.monotonic() - moved > LONGEST_STANDSTILL:
                raise Failed(f"no step in {LONGEST_STANDSTILL} s: {self.running.last_words()}")
            # To ask more often would take time from what is measured.
            missing = [(steps - part.steps) * loop.seconds / loop.steps for part, loop in zip(done, loops) if loop.steps > 0]
            time.sleep(min(1.0, max(0.1, *missing)) if missing else 0.1)
            loops = self.loops()


def time_jobs(running, job, settings, count, steps):
    """Means over all steps of all workers."""
    try:
        with Jobs(running, job, settings, count) as jobs:
            begin = jobs.loops_after(WARM_UP_STEPS)
            end = jobs.loops_after(steps, begin)
    except Failed as failure:
        return None, str(failure)
    done = [after - before for after, before in zip(end, begin)]
    seconds = sum(loop.seconds for loop in done)
    return {"step_seconds": seconds / sum(loop.steps for loop in done), "exposed": sum(loop.waited for loop in done) / seconds}, ""


def rows_at(args, running, methods, settings_of, mbit, say):
    """One row for each size and method; all of them take turns. settings_of(workers, method): those of a job."""
    total = len(running.worker_hosts())
    timers = {(workers, mbit, method): functools.partial(time_jobs, running, args.job, {**settings_of(workers, method), **SETTINGS},
                                                         total // workers, args.steps)
              for workers in args.workers for method in methods}
    return [{"workers": workers, "jobs": total // workers, "mbit": mbit, "method": method,
             "step_seconds": turns.median(timings, "step_seconds"), "exposed": turns.median(timings, "exposed"),
             "rounds": len(timings), "reason": reason}
            for (workers, mbit, method), (timings, reason) in turns.take(args.rounds, timers, say).items()]
