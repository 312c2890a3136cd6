# SPDX-License-Identifier: Apache-2.0
"""The time to DDP's loss on machines of four speeds that come and go. docs/benchmarks/pytorch.md gives the method."""

import collections
import dataclasses
import statistics
import time
from collections.abc import Sequence
from typing import Any

import figures
import runs
import spot_trace
from parts import METHODS, OURS, Figures, Method, Row, show, until_loss
from race import MBIT, Condition, Race, first_step_after
from spot_trace import Change

SPEEDS = (1, 1.73, 2.58, 4.72)  # of a 3090, a 4090, an A100 and an H100
TRACE_FACTOR = 10  # The trace is replayed so much faster.
STALL_SECONDS = 120  # A run fails if no worker ends a batch for so long.
# With smaller batches, whole rows could not follow the speeds. With shorter sleeps, two cores would be the limit.
RECIPE = {"batch": 16, "gpu_seconds": 2.4, "pads_batches": True, "elastic": True, "checkpoint_steps": 5}
POOLS = {
    "unequal": Condition("four speeds", RECIPE, SPEEDS),
    "spot": Condition("four speeds, spot trace", RECIPE, SPEEDS, has_losses=True),
    "equal": Condition("equal and reliable", RECIPE, (statistics.mean(SPEEDS),)),
}
FP16, BALANCED = METHODS["ddp-fp16"], METHODS["balanced"]


def racers(pool: Condition) -> list[Method]:
    """Speeds refer to the first. Equal machines leave nothing to balance."""
    return [FP16, METHODS["torchft"], *[BALANCED] * (len(pool.speeds) > 1), OURS]


def replay(run: runs.Run, changes: Sequence[Change], began: float) -> None:
    """Makes the changes at their times, until a worker has finished."""
    coming = collections.deque(changes)

    def is_due() -> bool:
        return bool(coming) and time.monotonic() >= began + coming[0].seconds / TRACE_FACTOR

    def is_over() -> bool:
        return any(run.directory.glob("*.done"))

    def written() -> int:
        return sum(file.stat().st_size for file in run.directory.glob("*.events"))

    def wait() -> None:
        before = written()
        run.wait("a step", lambda: is_due() or is_over() or written() > before, STALL_SECONDS)

    while not is_over():
        if is_due():
            change = coming.popleft()
            (run.lose if change.is_loss else run.start_worker)(change.slot)
        else:
            wait()


def finish(run: runs.Run) -> float:
    """Returns when the workers of the last step had all finished. Ends the others, which came too late."""
    last_steps = {slot: max(event["step"] for event in run.events(slot)) for slot in range(run.size)}
    present = [slot for slot in range(run.size) if f"worker-{slot}" in run.children]
    finishers = [slot for slot in present if last_steps[slot] == max(last_steps.values())]
    for slot in set(present) - set(finishers):
        run.lose(slot)
    return float(max(run.result(f"{slot}.done") for slot in finishers))


def disturbance(run: runs.Run, changes: Sequence[Change], seconds: float) -> Figures:
    """Returns what the trace did in a run of that length. Changes at one moment count as one."""
    span = seconds * TRACE_FACTOR
    made = [change for change in changes if change.seconds < span]
    missing = sum((span - change.seconds) * (1 if change.is_loss else -1) for change in made) / span
    moments = len({change.seconds for change in made})
    lost = figures.steps_lost([run.events(slot) for slot in range(run.size)])
    return {"machines": run.size - missing, "changes": moments, **({"steps_lost": lost / moments} if made else {})}


class Rented(Race):
    def rented(self) -> list[Row]:
        return self._race_table(POOLS, racers, self._rented_row)

    def _rented_row(self, pool: Condition, is_wanted: bool, method: Method, seed: int) -> Figures:
        job, steps = pool.job(self._sizes.racers, seed), self._steps
        launched = dataclasses.replace(method, library="elastic-fp16") if method is FP16 else method

        def compose() -> Figures:
            return {"steps": steps, "target": self._target(job), "composed": steps * self._step(launched, job)}

        def clock() -> Figures:
            target = self._target(job)
            if method is OURS:
                return {"target": target, **until_loss(lambda n: self._whole_run(pool, OURS, n, job), steps, target)}
            return {"target": target, **self._whole_run(pool, launched, steps, job)}

        composes = self._choice.composes and method is not OURS and not pool.has_losses
        key = (job, TRACE_FACTOR if pool.has_losses else 0)
        row = self._kept("composed", method, key, compose, is_wanted and composes)
        row |= self._kept("clock", method, key, clock, is_wanted and not composes)
        return {**row, "seconds": row.get("clock") or row["composed"]} if row else {}

    def _whole_run(self, pool: Condition, method: Method, steps: int, job: dict[str, Any]) -> Figures:
        recipe = self._recipe(method, steps, accumulates=True, **job)
        changes = spot_trace.changes(recipe.workers) if pool.has_losses else []
        with runs.started(self._preloaded(), recipe, {}, MBIT) as run:
            run.wait("the first step", lambda: all(run.events(slot) for slot in range(run.size)))
            began = first_step_after(run, 0)
            replay(run, changes, began)
            seconds = finish(run) - began
            result = {"steps": steps, "loss": run.evaluate(), "clock": seconds}
            result["restarts"] = max(0, len(list(run.directory.glob("*.start"))) - 1)
            result |= disturbance(run, changes, seconds) if changes else {}
            show(f"{method.name}, {pool.name}" + (f", {run.tuning()}" if method is OURS else ""), result)
        return result
