# SPDX-License-Identifier: Apache-2.0
"""The time that 16 workers take to reach all-reduce's loss. docs/benchmarks/pytorch.md gives the method."""

import dataclasses
import functools
import statistics
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import runs
from kept import KeptRows
from parts import DDP, METHODS, OURS, Benchmark, Figures, Method, Row, show, until_loss

JOB = {"width": 64, "learning_rate": 0.02}
MBIT = 1000
GPU_SECONDS = 0.3
KILL_EVERY = 100  # steps
CHECKPOINT_STEPS = 50
FIRST_KILL = 75  # It is halfway between two checkpoints, so a restart repeats the average number of steps.
TIMED_STEPS = 32  # of a peer without kills
UNTIMED_STEPS = 12  # At their start, DDP builds its buckets and ggrun measures the link.
RACERS = [METHODS[name] for name in ("ddp-fp16", "torchft", "ggrun", "ours")]  # Speeds refer to the first.


@dataclasses.dataclass(frozen=True)
class Condition:
    name: str
    recipe: dict[str, Any] = dataclasses.field(default_factory=dict)
    speeds: tuple[float, ...] = (1,)  # The workers take them in turn.
    has_losses: bool = False

    def job(self, workers: int, seed: int) -> dict[str, Any]:
        """Returns the fields of a recipe that are the same for all methods."""
        speeds = (self.speeds * workers)[-workers:]
        return {**JOB, "gpu_seconds": GPU_SECONDS, **self.recipe, "workers": workers, "speeds": speeds, "seed": seed}


CONDITIONS = {
    "quiet": Condition("quiet"),
    "varying": Condition("steps vary by 30%", {"gpu_variation": 0.3}),
    "half-speed": Condition("one at half speed", speeds=(1,) * 15 + (0.5,)),
    "kills": Condition(f"a kill every {KILL_EVERY} steps", {"checkpoint_steps": CHECKPOINT_STEPS}, has_losses=True),
}


@dataclasses.dataclass(frozen=True)
class Choice:
    """Says which rows a command measures, beside the methods. A table also has the rows that are kept."""

    kept: KeptRows
    conditions: Sequence[str]
    composes: bool  # The times of undisturbed peers are composed from a few steps, also in the part `rented`.


def first_step_after(run: runs.Run, moment: float) -> float:
    """Returns when the last worker began its first step after `moment`."""
    workers = [run.events(slot) for slot in range(run.size)]
    return max(min(event["began"] for event in events if event["began"] > moment) for events in workers)


class Race(Benchmark):
    def __init__(self, *arguments: Any, choice: Choice, preloaded: Callable[[], runs.Programs]) -> None:
        """The first arguments are Benchmark's. `preloaded` returns programs whose start is cheap."""
        super().__init__(*arguments)
        self._choice, self._preloaded = choice, preloaded
        self._steps = self._sizes.training // 2  # of DDP

    def race(self) -> list[Row]:
        return self._race_table(CONDITIONS, lambda _: RACERS, self._time_to_loss)

    def _race_table(
        self,
        conditions: Mapping[str, Condition],
        racers: Callable[[Condition], list[Method]],
        measure: Callable[[Condition, bool, Method, int], Figures],
    ) -> list[Row]:
        """`measure` is told whether the condition is wanted."""
        rows: list[Row] = []
        for key, condition in conditions.items():
            is_wanted = key in self._choice.conditions
            own = self._rows(racers(condition), self._rounds, functools.partial(measure, condition, is_wanted))
            for row in own:
                row["condition"] = condition.name
                if "seconds" in row and "seconds" in own[0]:
                    row["speedup"] = own[0]["seconds"] / row["seconds"]
            rows += [row for row in own if row.keys() & {"seconds", "failed"}]
        return rows

    def _kept(self, what: str, method: Method, job: object, measure: Callable[[], Figures], is_wanted: bool) -> Figures:
        key = repr((what, method.name, self._text, self._steps, job))
        return self._choice.kept.get(key, measure, is_wanted and method in self._methods)

    def _target(self, job: dict[str, Any]) -> float:
        """Returns DDP's loss, from a run without the sleeps."""
        plain = {key: job[key] for key in (*JOB, "workers", "batch", "seed") if key in job}
        recipe = self._recipe(DDP, self._steps, **plain)

        def measure() -> Figures:
            with runs.started(self._preloaded(), recipe, {}, 0) as run:
                return {"loss": run.loss()}

        return float(self._choice.kept.get(repr(recipe), measure, is_wanted=True, is_shared=True)["loss"])

    def _time_to_loss(self, condition: Condition, is_wanted: bool, method: Method, seed: int) -> Figures:
        job, steps = condition.job(self._sizes.racers, seed), self._steps

        def measure() -> Figures:
            target = self._target(job)
            if method is OURS:
                return until_loss(lambda length: self._whole_job(condition, length, job), steps, target)
            step = self._step_with_kill(method, job) if condition.has_losses else self._step(method, job)
            return {"steps": steps, "loss": target, "step": step, "seconds": steps * step}

        return self._kept("race", method, job, measure, is_wanted)

    def _whole_job(self, condition: Condition, steps: int, job: dict[str, Any]) -> Figures:
        recipe = self._recipe(OURS, steps, accumulates=True, **job)
        # A replacement loads torch, as those of the peers do.
        with runs.started(self._programs if condition.has_losses else self._preloaded(), recipe, {}, MBIT) as run:
            for kill in range(FIRST_KILL, steps, KILL_EVERY) if condition.has_losses else ():
                run.wait_for_steps(kill)
                run.kill_and_replace()
            # A replacement that comes after the end has nothing to finish.
            finishers = run.size - condition.has_losses
            loss = run.loss(finishers)
            end = max(run.result(f"{slot}.done") for slot in range(finishers))
            seconds = end - first_step_after(run, 0)
            result = {"steps": steps, "loss": loss, "step": seconds / steps, "seconds": seconds}
            show(f"{condition.name}, {run.tuning()}", result)
        return result

    def _step(self, peer: Method, job: dict[str, Any]) -> float:
        """Returns the seconds of a mean step."""
        with runs.started(self._preloaded(), self._recipe(peer, TIMED_STEPS, **job), {}, MBIT) as run:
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
        recipe = self._recipe(peer, 1, **{**job, "workers": 1, "speeds": ()})
        with runs.started(self._programs, recipe, {}, MBIT) as run:
            started_at = time.monotonic()
            run.wait_for_end()
            return first_step_after(run, 0) - started_at
