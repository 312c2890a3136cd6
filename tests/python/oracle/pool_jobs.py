# SPDX-License-Identifier: Apache-2.0
"""Trains a pool's program on real workers, changes the members, and judges the steps and the model."""

import collections
import json
import math
import pickle
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch
from script_cluster import ScriptCluster, wait_for

from .comparison import compare
from .jobs import BUSY_MACHINE, Verdict, faults_of_records
from .pool_training import SAMPLES, Batch, learning_rate_factor, repeat_in_one_process
from .pools import Pool
from .programs import GLOBAL_BATCH, STEPS
from .tasks import Task
from .training import BETWEEN_STEPS

SCRIPT = Path(__file__).with_name("train_in_pool.py")
SETTINGS = BUSY_MACHINE | {"exchange.adaptive_deadline": "true"}
# With shares, the slowest machine has at most this part of the samples that the fastest has. Its speed is a quarter.
MAX_SLOW_SHARE = 0.6

Steps = dict[int, list[Batch]]


def judge_pool(pool: Pool, directory: Path) -> tuple[Verdict, bool]:
    """Returns the verdict, and whether the job has divided any step by speed."""
    status = _run_job(pool, directory)
    steps = _read_steps(directory)
    if pool.is_exact and pool.change == "drain":
        _drop_abandoned_step(pool, steps)
    records = [torch.load(path) for path in sorted(directory.glob("*.pt"))]
    task = Task(pool.program)
    oracle = repeat_in_one_process(pool, task, steps)
    replicas = [record["replica"] for record in records]
    verdict = Verdict(pool, compare(task, oracle, records[0]["final"], replicas, pool.is_exact))
    for record in records:  # A round's average, and a new view, change the weights between two steps.
        record["changes"] = [(step, place) for step, place in record["changes"] if place != BETWEEN_STEPS]
    verdict.faults += faults_of_records(pool.program, records)
    verdict.faults += [f"warning: {each['message']}" for each in status["events"] if each["reason"] == "ScriptWarning"]
    for check in (_check_batches, _check_samples, _check_learning_rates, _check_members, _check_constant_steps):
        if faults := list(check(pool, steps)):
            verdict.faults.append(faults[0] + f" (and {len(faults) - 1} more)" * (len(faults) > 1))
    if not verdict.has_passed:
        verdict.faults.append(f"see {directory}")
    has_event = any(event["reason"] == "Shares" for event in status["events"])
    return verdict, has_event and any(_is_divided_by_speed(pool, batches) for batches in steps.values())


def _run_job(pool: Pool, directory: Path) -> dict[str, Any]:
    """Returns the status of the job, which has succeeded."""

    def start_machine() -> None:
        cluster.environment["ORACLE_MACHINE"] = str(len(cluster.workers))
        cluster.start_worker(*cluster.flags)

    def is_change_due() -> bool:
        status = cluster.status("job")
        assert status["state"] != "Failed", status["reason"]
        return max(_read_steps(directory), default=0) >= pool.change_step

    (directory / "pool.pickle").write_bytes(pickle.dumps(pool))
    workers = pool.program.workers
    with ScriptCluster(0, "--comeback-seconds", "1", lease_seconds=20) as cluster:
        for _ in range(workers):
            start_machine()
        command = [sys.executable, SCRIPT, directory]
        cluster.submit("job", command, workers, **SETTINGS, exchange__algorithm=pool.algorithm)
        try:
            if pool.change:
                wait_for(is_change_due, f"step {pool.change_step}", seconds=300)
            match pool.change:
                case "join":
                    start_machine()
                    cluster.ggctl("scale", "job", "--workers", workers + 1)
                case "drain":
                    cluster.ggctl("drain", f"w{pool.leaving}")
                case "kill":
                    cluster.process_of[f"w{pool.leaving}"].kill()
            return cluster.outcome("job")
        finally:
            (directory / "job.log").write_text(cluster.ggctl("logs", "job", "--events", check=False).stdout)


def _read_steps(directory: Path) -> Steps:
    """Skips a line that is not complete."""
    steps = collections.defaultdict(list)
    for path in sorted(directory.glob("batches-*")):
        for line in path.read_text().split("\n")[:-1]:
            batch = Batch(**json.loads(line))
            steps[batch.step].append(batch)
    return dict(sorted(steps.items()))


def _drop_abandoned_step(pool: Pool, steps: Steps) -> None:
    """A machine may leave during an all-reduce. The others then drop that update, and take the step again."""
    workers = pool.program.workers
    last = max(step for step, batches in steps.items() if any(batch.workers == workers for batch in batches))
    again = [batch for batch in steps[last] if batch.workers < workers]
    if again:
        steps[last] = again
    elif not pool.has_constant_steps and set(_samples_of(steps[last])) & set(_samples_of(steps[last + 1])):
        del steps[last]


def _samples_of(batches: list[Batch]) -> list[int]:
    return sorted(sample for batch in batches for sample in batch.samples)


def _is_divided_by_speed(pool: Pool, batches: list[Batch]) -> bool:
    counts = collections.Counter(batch.machine for batch in batches for _ in batch.samples)
    slowest, *_, fastest = sorted(counts, key=pool.speeds.__getitem__) * 2
    return counts[slowest] <= MAX_SLOW_SHARE * counts[fastest]


def _check_batches(pool: Pool, steps: Steps) -> Iterator[str]:
    for step, batches in steps.items():
        for batch in batches:
            if not 0 < len(batch.samples) <= pool.batch_sizes[batch.machine]:
                yield f"machine {batch.machine} has a batch of {len(batch.samples)} in step {step}"


def _check_samples(pool: Pool, steps: Steps) -> Iterator[str]:
    """A last step with fewer samples than workers is filled up."""
    if pool.style == "micro_batches":
        return
    reads = collections.Counter(sample for batches in steps.values() for sample in _samples_of(batches))
    if unread := set(range(SAMPLES)) - reads.keys():
        yield f"{len(unread)} samples are unread, from {min(unread)}"
    filled_up = 0 if pool.has_constant_steps else 2 * pool.program.workers
    if not pool.loses_samples and reads.total() > SAMPLES + filled_up:
        yield f"{reads.total() - SAMPLES} samples are read again, from {min(reads - collections.Counter(reads.keys()))}"


def _check_learning_rates(pool: Pool, steps: Steps) -> Iterator[str]:
    """Without constant steps, all machines have one rate. A loss may leave their counts of steps apart."""
    if not pool.has_constant_steps and pool.loses_samples:
        return
    for step, batches in steps.items():
        planned = pool.program.learning_rate * learning_rate_factor(step)
        expected = planned if pool.has_constant_steps else batches[0].learning_rate
        for batch in batches:
            if not math.isclose(batch.learning_rate, expected):
                yield f"machine {batch.machine} has the rate {batch.learning_rate} in step {step}, not {expected}"


def _check_members(pool: Pool, steps: Steps) -> Iterator[str]:
    expected = pool.program.workers + {None: 0, "join": 1, "drain": -1, "kill": -1}[pool.change]
    if (workers := steps[max(steps)][0].workers) != expected:
        yield f"the job ends with {workers} workers, not {expected}"
    for step, batches in steps.items() if not pool.loses_samples else ():
        machines = {batch.machine for batch in batches}
        if {batch.workers for batch in batches} != {len(machines)}:
            yield f"only the machines {sorted(machines)} take step {step}"


def _check_constant_steps(pool: Pool, steps: Steps) -> Iterator[str]:
    if not pool.has_constant_steps:
        return
    if list(steps) != list(range(STEPS)):
        yield f"the steps differ from DDP's in {sorted(steps.keys() ^ range(STEPS))}"
    if pool.loses_samples:
        for machine in range(pool.program.workers):
            own = [step for step, batches in steps.items() if any(batch.machine == machine for batch in batches)]
            if machine != pool.leaving and len(own) < STEPS - 1:
                yield f"machine {machine} skips the steps {sorted(set(range(STEPS)) - set(own))}"
        return
    for step, batches in steps.items():
        samples = _samples_of(batches)
        if len(samples) != GLOBAL_BATCH:
            yield f"step {step} has {len(samples)} samples"
        elif pool.style != "micro_batches" and samples != list(range(step * GLOBAL_BATCH, (step + 1) * GLOBAL_BATCH)):
            yield f"step {step} has other samples than under DDP"
