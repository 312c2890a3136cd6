# SPDX-License-Identifier: Apache-2.0
"""The time that 16 workers take to reach all-reduce's loss. docs/benchmarks/pytorch.md gives the method."""

import dataclasses
import functools
import statistics
import time
from typing import Any

import runs
from parts import DDP, METHODS, OURS, Benchmark, Figures, Method, Row, show, until_loss

JOB = {"workers": 16, "width": 64, "learning_rate": 0.02}
MBIT = 1000
GPU_SECONDS = 0.3
KILL_EVERY = 100  # steps
CHECKPOINT_STEPS = 50
FIRST_KILL = 75  # It is halfway between two checkpoints, so a restart repeats the average number of steps.
TIMED_STEPS = 32  # of a peer without kills
UNTIMED_STEPS = 12  # At their start, DDP builds its buckets and ggrun measures the link.
RACERS = [METHODS["ddp-fp16"], METHODS["torchft"], Method("ggrun", "ggrun"), OURS]  # Speeds refer to the first.


@dataclasses.dataclass(frozen=True)
class Condition:
    name: str
    recipe: dict[str, Any] = dataclasses.field(default_factory=dict)
    has_kills: bool = False


CONDITIONS = [
    Condition("quiet"),
    Condition("steps vary by 30%", {"gpu_variation": 0.3}),
    Condition("one at half speed", {"sleep_seconds": GPU_SECONDS}),
    Condition(f"a kill every {KILL_EVERY} steps", {"checkpoint_steps": CHECKPOINT_STEPS}, has_kills=True),
]


def first_step_after(run: runs.Run, moment: float) -> float:
    """Returns when the last worker began its first step after `moment`."""
    workers = [run.events(slot) for slot in range(run.size)]
    return max(min(event["began"] for event in events if event["began"] > moment) for events in workers)


class Race(Benchmark):
    def race(self) -> list[Row]:
        rows: list[Row] = []
        for condition in CONDITIONS:
            own = self._rows(RACERS, self._rounds, functools.partial(self._time_to_loss, condition))
            for row in own:
                row["condition"] = condition.name
                if "seconds" in row and "seconds" in own[0]:
                    row["speedup"] = own[0]["seconds"] / row["seconds"]
            rows += own
        return rows

    def _time_to_loss(self, condition: Condition, method: Method, seed: int) -> Figures:
        steps = self._sizes.training // 2
        target = self._train(DDP, 0, steps, seed=seed, **JOB)["loss"]
        job = {**JOB, **condition.recipe, "seed": seed, "gpu_seconds": GPU_SECONDS}
        if method is OURS:
            # Runs without the waits find the likely length sooner.
            likely = until_loss(lambda length: self._train(OURS, 0, length, seed=seed, **JOB), steps, target)["steps"]
            return until_loss(lambda length: self._whole_job(condition, length, job), likely, target)
        step = self._step_with_kill(method, job) if condition.has_kills else self._step(method, job)
        return {"steps": steps, "loss": target, "step": step, "seconds": steps * step}

    def _whole_job(self, condition: Condition, steps: int, job: dict[str, Any]) -> Figures:
        """Trains in a single round, so that only the final average helps the loss."""
        recipe = self._recipe(OURS, steps, round_steps=steps, **job)
        with runs.started(self._programs, recipe, {}, MBIT) as run:
            for kill in range(FIRST_KILL, steps, KILL_EVERY) if condition.has_kills else ():
                run.wait_for_steps(kill)
                run.kill_and_replace()
            # A replacement that comes after the end has nothing to finish.
            finishers = run.size - condition.has_kills
            loss = run.loss(finishers)
            end = max(run.result(f"{slot}.done") for slot in range(finishers))
            seconds = end - first_step_after(run, 0)
            result = {"steps": steps, "loss": loss, "step": seconds / steps, "seconds": seconds}
            show(f"{condition.name}, {run.tuning()}", result)
        return result

    def _step(self, peer: Method, job: dict[str, Any]) -> float:
        """Returns the seconds of a mean step."""
        with runs.started(self._programs, self._recipe(peer, TIMED_STEPS, **job), {}, MBIT) as run:
            run.wait_for_end()
            timed = [run.events(slot)[UNTIMED_STEPS - 1 :] for slot in range(run.size)]
        return statistics.median((events[-1]["at"] - events[0]["at"]) / (len(events) - 1) for events in timed)

    def _step_with_kill(self, peer: Method, job: dict[str, Any]) -> float:
        """Returns the seconds of a mean step, over an interval with one kill."""
        restarts = peer.library in runs.RESTARTING
        with runs.started(self._programs, self._recipe(peer, KILL_EVERY, **job), {}, MBIT) as run:
            run.wait_for_steps(FIRST_KILL)
            killed_at = time.monotonic()
            run.kill_and_replace()
            replaced_at = time.monotonic()
            run.wait_for_end(run.size if restarts else run.size - 1)
            seconds = run.events(0)[-1]["at"] - first_step_after(run, 0)
            if restarts:
                seconds -= first_step_after(run, replaced_at) - killed_at
        # Sixteen programs that import torch on two cores take far longer than each would on its own machine.
        return (seconds + (self._lone_start(peer, job) if restarts else 0)) / KILL_EVERY

    def _lone_start(self, peer: Method, job: dict[str, Any]) -> float:
        """Returns the seconds from the start of a single worker to its first step."""
        with runs.started(self._programs, self._recipe(peer, 1, **{**job, "workers": 1}), {}, MBIT) as run:
            started_at = time.monotonic()
            run.wait_for_end()
            return first_step_after(run, 0) - started_at
