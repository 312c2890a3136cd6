# SPDX-License-Identifier: Apache-2.0
"""The methods, and the parts of the benchmark. docs/benchmarks/pytorch.md gives the reasons."""

import dataclasses
import math
import statistics
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import figures
import runs
from recipe import BATCH, LAST, WORKERS, Recipe

Figures = dict[str, Any]
Row = dict[str, Any]  # "method", and either figures or "failed"

MBIT = 200
SLOWDOWN = 5
ROUNDS = 5
MAX_LENGTH = 3  # of a run that is to reach DDP's loss, as a multiple of DDP's steps
NATS_PER_E_FOLD = 0.38  # that a longer run gains, roughly; it only guides the search
PADDED_STEP_SECONDS = 0.1  # leaves the cores half idle, so that nobody gains from a slow worker's sleep


@dataclasses.dataclass(frozen=True)
class Method:
    name: str
    library: str
    exchange: Mapping[str, object] = dataclasses.field(default_factory=dict)
    recipe: Mapping[str, Any] = dataclasses.field(default_factory=dict)


OURS = Method("GossipGraD, defaults", "gossipgrad")
SIGNS = Method("GossipGraD, sign-mean", "gossipgrad", exchange={"algorithm": "sign-mean"})
DDP = Method("DDP", "ddp")
METHODS = {
    "ours": OURS,
    "ddp": DDP,
    "ddp-fp16": Method("DDP, fp16 hook", "ddp-fp16"),
    "torchft": Method("torchft", "torchft"),
}


@dataclasses.dataclass(frozen=True)
class Sizes:
    """Numbers of steps, unless named otherwise."""

    training: int  # with four workers; more take half as many
    timing: int
    slow_seconds: int
    checkpoint: int  # the kill comes halfway between the first two checkpoints
    kill_pass: int


FULL = Sizes(600, timing=61, slow_seconds=16, checkpoint=50, kill_pass=160)
QUICK = Sizes(80, timing=31, slow_seconds=6, checkpoint=24, kill_pass=60)


def show(what: str, result: Figures) -> None:
    print(f"{what}:", result, file=sys.stderr)


def until_loss(train: Callable[[int], Figures], steps: int, target: float, unit: int = 10, spare: int = 0) -> Figures:
    """Trains with longer schedules, in whole `unit`s and with `spare` steps, until one ends at the target."""
    run = first = train(steps)
    while run["loss"] > target:
        if run["steps"] >= MAX_LENGTH * steps:
            return {**run, "equal_loss": first["loss"], "missed": True}
        longer = run["steps"] * math.exp((run["loss"] - target) / NATS_PER_E_FOLD) + spare
        run = train(min(MAX_LENGTH * steps, unit * math.ceil(longer / unit)))
    return {**run, "equal_loss": first["loss"], "missed": False}


class Benchmark:
    """Each public method is a part. Parts share the runs that they have in common."""

    def __init__(self, programs: runs.Programs, text: str, sizes: Sizes, methods: list[Method], rounds: int) -> None:
        self._programs, self._text, self._sizes, self._methods, self._rounds = programs, text, sizes, methods, rounds
        self._trained: dict[str, Figures] = {}
        self._timed: dict[tuple[str, int, int], float] = {}

    def _recipe(self, method: Method, steps: int, **more: Any) -> Recipe:
        return Recipe(method.library, self._text, steps, **{**method.recipe, **more})

    def _train(self, method: Method, mbit: int, steps: int, **more: Any) -> Figures:
        recipe = self._recipe(method, steps, **more)
        if (key := repr((recipe, mbit))) not in self._trained:
            with runs.started(self._programs, recipe, method.exchange, mbit) as run:
                loss = run.loss()
                events = [run.events(slot) for slot in range(run.size)]
                end = max(run.result(f"{slot}.done") for slot in range(run.size))
                self._trained[key] = {
                    "loss": loss,
                    "steps": steps,
                    "seconds": end - min(own[0]["at"] for own in events),
                    "settings": run.tuning() if method.library == "gossipgrad" else "",
                }
            show(method.name, self._trained[key])
        return self._trained[key]

    def _step_seconds(self, method: Method, mbit: int, seed: int) -> float:
        key = (method.name, mbit, seed)
        if key not in self._timed:
            with runs.started(self._programs, self._recipe(method, self._sizes.timing), method.exchange, mbit) as run:
                run.wait_for_end()
                self._timed[key] = figures.step_seconds([run.events(slot) for slot in range(WORKERS)])
        return self._timed[key]

    def _rows(self, methods: Sequence[Method], rounds: int, measure: Callable[[Method, int], Figures]) -> list[Row]:
        """Methods take turns, round by round; a round's number is its seed. One failure fails the method's row."""
        rows: list[Row] = [{"method": method.name, "rounds": []} for method in methods]
        for seed in range(1, rounds + 1):
            for method, row in zip(methods, rows, strict=True):
                try:
                    row["rounds"].append(outcome := measure(method, seed))
                    show(f"{method.name}, seed {seed}", outcome)
                except runs.Failed as error:
                    row["failed"] = str(error)
                    print(f"{method.name}, seed {seed}: failed: {error}", file=sys.stderr)
        for row in rows:
            if "failed" not in row:
                row |= {key: statistics.median_low(r[key] for r in row["rounds"]) for key in row["rounds"][0]}
        return rows

    def slow(self) -> list[Row]:
        def measure(method: Method, seed: int) -> Figures:
            sleep = (SLOWDOWN - 1) * self._step_seconds(Method("no exchange", "none"), 0, seed)
            recipe = self._recipe(method, 10 * FULL.training, seed=seed, sleep_seconds=sleep)
            with runs.started(self._programs, recipe, method.exchange, MBIT) as run:
                run.wait_for_steps(2)
                begin = time.monotonic()
                middle, end = begin + self._sizes.slow_seconds / 2, begin + self._sizes.slow_seconds
                run.wait("the end of the measurement", lambda: time.monotonic() > end)
                others = [run.events(slot) for slot in range(LAST)]
            return {
                "sleep_ms": sleep * 1000,
                "first_pace": figures.pace(others, begin, middle),
                "pace": figures.pace(others, middle, end),
            }

        return self._rows(self._methods, self._rounds, measure)

    def _in_rounds(self, method: Method, seed: int, slowdown: int) -> Figures:
        steps = self._sizes.training
        times = {"min_step_seconds": PADDED_STEP_SECONDS, "sleep_seconds": (slowdown - 1) * PADDED_STEP_SECONDS}
        recipe = self._recipe(method, steps, seed=seed, round_steps=steps // ROUNDS, **times)
        with runs.started(self._programs, recipe, method.exchange, 0) as run:
            run.wait_for_end()
            workers = [run.events(slot) for slot in range(WORKERS)]
            saves = [int(step) for step in (run.directory / "saves").read_text().split()]
        if saves != list(range(recipe.round_steps, steps + 1, recipe.round_steps)):
            raise runs.Failed(f"saved at the steps {saves}, not once in each round")
        times_of_steps = [event["at"] for events in workers for event in events]
        read = {sample for events in workers for event in events for sample in event["samples"]}
        pace = figures.pace(workers[:LAST], min(times_of_steps), max(times_of_steps))
        return {"pace": pace, "saves": len(saves), "samples_unread": steps * WORKERS * BATCH - len(read)}

    def rounds(self) -> list[Row]:
        def measure(method: Method, seed: int) -> Figures:
            equal, slowed = self._in_rounds(method, seed, 1)["pace"], self._in_rounds(method, seed, SLOWDOWN)
            return {**slowed, "equal_pace": equal, "kept_percent": 100 * slowed["pace"] / equal}

        return self._rows([OURS, SIGNS], self._rounds, measure)

    def kill(self) -> list[Row]:
        def measure(method: Method, seed: int) -> Figures:
            recipe = self._recipe(method, self._sizes.kill_pass, seed=seed, checkpoint_steps=self._sizes.checkpoint)
            with runs.started(self._programs, recipe, method.exchange, MBIT) as run:
                run.wait_for_steps(self._sizes.checkpoint * 3 // 2)
                killed_at = time.monotonic()
                run.kill_and_replace()
                # A replacement that comes after the end has nothing to finish.
                run.wait_for_end(WORKERS if method.library in runs.RESTARTING else LAST)
                time.sleep(0.5)  # for the replacement's last event
                return figures.cost_of_kill([run.events(slot) for slot in range(WORKERS)], killed_at, recipe.steps)

        return self._rows(self._methods, self._rounds, measure)
