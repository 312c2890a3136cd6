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
from recipe import LAST, WORKERS, Recipe

Figures = dict[str, Any]
Row = dict[str, Any]  # "method", and either figures or "failed"

MBIT = 200
MAX_LENGTH = 3  # of a run that is to reach DDP's loss, as a multiple of DDP's steps
NATS_PER_E_FOLD = 0.38  # that a longer run gains, roughly; it only guides the search


@dataclasses.dataclass(frozen=True)
class Method:
    name: str
    library: str
    exchange: Mapping[str, object] = dataclasses.field(default_factory=dict)
    recipe: Mapping[str, Any] = dataclasses.field(default_factory=dict)


OURS = Method("GossipGraD, defaults", "gossipgrad")
DDP = Method("DDP", "ddp")
METHODS = {
    "ours": OURS,
    "ddp": DDP,
    "ddp-fp16": Method("DDP, fp16 hook", "ddp-fp16"),
    "torchft": Method("torchft", "torchft"),
    "ggrun": Method("ggrun", "ggrun"),
    "balanced": Method("DDP, balanced by hand", "elastic-balanced-fp16"),
}


@dataclasses.dataclass(frozen=True)
class Sizes:
    """Numbers of steps, unless named otherwise."""

    training: int  # with four workers; more take half as many
    checkpoint: int  # the kill comes halfway between the first two checkpoints
    kill_pass: int
    racers: int  # the workers of a race


FULL = Sizes(600, checkpoint=50, kill_pass=160, racers=16)
QUICK = Sizes(80, checkpoint=24, kill_pass=60, racers=4)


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

    def _rows(self, methods: Sequence[Method], rounds: int, measure: Callable[[Method, int], Figures]) -> list[Row]:
        """Methods take turns, round by round; a round's number is its seed. One failure fails the method's row."""
        rows: list[Row] = [{"method": method.name, "rounds": []} for method in methods]
        for seed in range(1, rounds + 1):
            for method, row in zip(methods, rows, strict=True):
                try:
                    row["rounds"].append(outcome := measure(method, seed))
                    if outcome:
                        show(f"{method.name}, seed {seed}", outcome)
                except runs.Failed as error:
                    row["failed"] = str(error)
                    print(f"{method.name}, seed {seed}: failed: {error}", file=sys.stderr)
        for row in rows:
            if "failed" not in row:
                keys = [key for key in row["rounds"][0] if all(key in r for r in row["rounds"])]
                row |= {key: statistics.median_low(r[key] for r in row["rounds"]) for key in keys}
        return rows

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

        methods = [METHODS[name] for name in ("ours", "ddp", "ddp-fp16", "torchft")]
        return self._rows([method for method in methods if method in self._methods], self._rounds, measure)
