# SPDX-License-Identifier: Apache-2.0
"""Trains programs on real workers, many in one job, and judges each by itself."""

import dataclasses
import json
import re
import sys
import tempfile
from pathlib import Path

import torch
from script_cluster import Run, sets

from .comparison import compare, train_oracle
from .pools import Pool
from .programs import Program
from .tasks import Task
from .training import BETWEEN_STEPS

SCRIPT = Path(__file__).with_name("train.py")
# With these, a busy machine does not look like late workers. All other settings are the defaults.
BUSY_MACHINE = {
    "exchange.adaptive_deadline": "false",
    "exchange.deadline_seconds": 20,
    "workers.start_timeout_seconds": 300,
    "script.step_timeout_seconds": 120,
}
START_SECONDS = 300
SECONDS_PER_REPLICA = 10  # for each worker of each program, while other jobs share the cores


@dataclasses.dataclass
class Verdict:
    """Holds what is known of one program.

    Attributes:
        figures: Those of the comparison with the oracle. A program that has not ended has none.
        faults: What went wrong apart from the figures.
    """

    program: Program | Pool
    figures: list = dataclasses.field(default_factory=list)
    faults: list = dataclasses.field(default_factory=list)

    @property
    def missed(self):
        return [figure for figure in self.figures if not figure.is_tolerated]

    @property
    def has_passed(self):
        return not (self.faults or self.missed)

    def __str__(self):
        values = {}
        for figure in self.figures:
            values.setdefault(figure.kind, []).append(figure.value)
        ranges = "; ".join(f"{kind} {min(each):.3g} to {max(each):.3g}" for kind, each in values.items())
        heading = f"seed {self.program.seed} {'passes' if self.has_passed else 'FAILS'}: {self.program}"
        return "\n    ".join(map(str, filter(None, [heading, ranges, *self.faults, *self.missed])))


def judge(programs, directory, settings):
    """Trains programs of one number of workers. If one ends the job, a new job trains those after it.

    Returns:
        The verdict on each program, and the faults of the jobs that no single program accounts for.
    """
    verdicts = []
    job_faults = []
    while remaining := programs[len(verdicts) :]:
        output = Path(tempfile.mkdtemp(dir=directory))
        error, warnings = _run_job(remaining, output, settings)
        first = len(verdicts)
        for number, program in enumerate(remaining):
            paths = [output / f"{number}-{rank}.pt" for rank in range(program.workers)]
            if not all(path.exists() for path in paths):
                verdicts.append(Verdict(program, faults=[f"the job ended in this program: {error}"]))
                error = None
                break
            records = [torch.load(path) for path in paths]
            verdicts.append(_judge_records(program, records))
            known = [message for record in records for message in record["warnings"]]
            warnings = [warning for warning in warnings if not any(warning in message for message in known)]
        job = f"the job of the seeds {','.join(str(verdict.program.seed) for verdict in verdicts[first:])}"
        job_faults += [f"{job} warns: {warning}" for warning in warnings]
        if error:
            job_faults.append(f"{job} fails after its last program: {error}")
    return verdicts, job_faults


def _run_job(programs, directory, settings):
    """Returns why the job has failed, or None, and its warnings."""
    (directory / "programs.json").write_text(json.dumps([dataclasses.asdict(program) for program in programs]))
    options = ["--workers", programs[0].workers, "-o", "json", *sets(**(BUSY_MACHINE | settings))]
    run = Run("local", "run", *options, "--", sys.executable, SCRIPT, directory)
    try:
        code = run.finish(START_SECONDS + SECONDS_PER_REPLICA * sum(program.workers for program in programs))
        log = run.stderr()
        (directory / "job.log").write_text(log)
        if code == 0:
            return None, run.json()["warnings"]
        causes = re.findall(r"\b\w+Error: .*", log)[:1] + re.findall(r"(?m)^error: .*", log)[-1:]
        warnings = re.findall(r"(?m)^warning: ScriptWarning: (.*)", log)
        return "; ".join([f"exit code {code}", *causes, f"see {directory / 'job.log'}"]), warnings
    except AssertionError as error:  # The job hangs, or has left a process behind.
        return str(error), []
    finally:
        run.close()


def _judge_records(program, records):
    final = records[0]["final"]
    task = Task(program)
    figures = compare(task, train_oracle(task), final, [record["replica"] for record in records])
    warnings = sorted({f"warning: {message}" for record in records for message in record["warnings"]})
    return Verdict(program, figures, faults_of_records(program, records) + warnings)


def faults_of_records(program, records):
    """Returns what the workers' records show apart from the figures."""
    faults = []
    final = records[0]["final"]
    changes = [
        (step, rank, place)
        for rank, record in enumerate(records)
        for step, place in _without_recovery(program, rank, record["changes"])
    ]
    if changes:
        step, rank, _ = min(changes)
        places = ", ".join(sorted({place for *_, place in changes}))
        faults.append(
            f"the weights changed outside optimizer.step() {len(changes)} times, first in step {step} on rank {rank}: "
            f"{places}"
        )
    if steps := [step for record in records for step in record["hooked_copies"]]:
        faults.append(f"a deepcopy of the model has hooks, first in step {min(steps)}")
    if not all(record["final"][name].equal(final[name]) for record in records for name in final):
        faults.append("the workers' final models differ, or are not finite")
    return faults


def _without_recovery(program, rank, changes):
    """The worker that has had the NaN may get another worker's model between two steps, once."""
    if program.nan_step is None or rank != program.odd_rank:
        return changes
    recoveries = [(step, place) for step, place in changes if step > program.nan_step and place == BETWEEN_STEPS]
    return [change for change in changes if change not in recoveries[:1]]
