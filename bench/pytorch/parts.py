# SPDX-License-Identifier: Apache-2.0
"""The methods, and the parts of the benchmark. docs/benchmarks/pytorch.md gives the reasons."""

import dataclasses
import functools
import statistics
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import figures
import runs
from recipe import BATCH, LAST, WORKERS, Recipe

Figures = dict[str, float]
Row = dict[str, Any]  # "method", and either figures or "failed"

MBIT = 200
FAST_MBIT = 10_000  # no bottleneck, but unlike loopback a link per worker, whose bytes the kernel counts
SLOWDOWN = 5
ROUNDS = 5
PADDED_STEP_SECONDS = 0.1  # leaves the cores half idle, so that nobody gains from a slow worker's sleep


@dataclasses.dataclass(frozen=True)
class Method:
    name: str
    library: str
    optimizer: str = "AdamW"
    exchange: Mapping[str, object] = dataclasses.field(default_factory=dict)


OURS = Method("GossipGraD, defaults", "gossipgrad", "AccumAdamW")
DDP = Method("DDP", "ddp")
METHODS = {
    "ours": OURS,
    "ddp": DDP,
    "ddp-fp16": Method("DDP, fp16 hook", "ddp-fp16"),
    "decent-dp": Method("Decent-DP", "decent-dp", "AccumAdamW"),
    "torchft": Method("torchft", "torchft"),
}
QUALITY = (
    DDP,
    Method("GossipGraD, AdamW", "gossipgrad"),
    dataclasses.replace(OURS, name="GossipGraD, AccumAdamW"),
)
SELDOM = {"period": 20, "encoding": "int8"}
OUTER = (
    DDP,
    Method("DiLoCo", "gossipgrad", exchange={"algorithm": "local-sgd", "outer_optimizer": "nesterov", **SELDOM}),
    Method(
        "NoLoCo",
        "gossipgrad",
        exchange={
            "schedule": "random",
            **SELDOM,
            "outer_optimizer": "heavy-ball",
            "outer_learning_rate": 0.7,
            "outer_momentum": 0.5,
        },
    ),
)


@dataclasses.dataclass(frozen=True)
class Sizes:
    """Numbers of steps, unless named otherwise."""

    marks: tuple[int, ...]  # of the snapshots; a training ends at the last
    margin: float  # of the target, above DDP's final validation loss
    timing: int
    slow_seconds: int
    checkpoint: int  # the kill comes halfway between the first two checkpoints
    kill_pass: int
    seeds: int


FULL = Sizes(
    (300, 390, 450, 480, 510, 540, 570, 600), 0.05, timing=61, slow_seconds=16, checkpoint=50, kill_pass=160, seeds=3
)
QUICK = Sizes((10, 25, 50), 0.2, timing=31, slow_seconds=6, checkpoint=24, kill_pass=60, seeds=1)


class Benchmark:
    """Each public method is a part. Parts share the runs that they have in common."""

    def __init__(self, programs: runs.Programs, text: str, sizes: Sizes, methods: list[Method], rounds: int) -> None:
        self._programs, self._text, self._sizes, self._methods, self._rounds = programs, text, sizes, methods, rounds
        self._marks = sizes.marks
        self._trained: dict[str, tuple[list[list[runs.Event]], list[float]]] = {}
        self._timed: dict[tuple[str, int, int], float] = {}

    def _recipe(self, method: Method, steps: int, **more: Any) -> Recipe:
        return Recipe(method.library, self._text, steps, method.optimizer, **more)

    def _train(self, method: Method, mbit: int, seed: int, curve: bool) -> tuple[list[list[runs.Event]], list[float]]:
        """Events and losses of a whole training. Without `curve`, only the last loss is certain to be there."""
        recipe = self._recipe(method, self._marks[-1], seed=seed)
        key = repr((recipe, method.exchange, mbit))
        if key not in self._trained or (curve and len(self._trained[key][1]) == 1):
            recipe = dataclasses.replace(recipe, snapshots=self._marks if curve else self._marks[-1:])
            with runs.started(self._programs, recipe, method.exchange, mbit) as run:
                losses = run.losses()
                self._trained[key] = [run.events(slot) for slot in range(WORKERS)], losses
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
                    print(f"{method.name}, seed {seed}: {outcome}", file=sys.stderr)
                except runs.Failed as error:
                    row["failed"] = str(error)
                    print(f"{method.name}, seed {seed}: failed: {error}", file=sys.stderr)
        for row in rows:
            if "failed" not in row:
                row |= {key: statistics.median(each[key] for each in row["rounds"]) for key in row["rounds"][0]}
        return rows

    def _time_to_loss(self, mbit: int, method: Method, seed: int) -> Figures:
        target = self._train(DDP, 0, seed, curve=True)[1][-1] + self._sizes.margin
        # Only the tuning of our exchange makes the arithmetic depend on the speed of the link.
        whole = not mbit or method.library == "gossipgrad"
        events, losses = self._train(method, mbit if whole else 0, seed, curve=True)
        steps = figures.steps_to(target, self._marks, losses)
        step = figures.step_seconds(events) if whole else self._step_seconds(method, mbit, seed)
        seconds = figures.seconds_until(events, steps) if whole else (steps - 1) * step
        return {"target": target, "loss": losses[-1], "steps": steps, "step_ms": step * 1000, "seconds": seconds}

    def loopback(self) -> list[Row]:
        return self._rows(self._methods, self._rounds, functools.partial(self._time_to_loss, 0))

    def shaped(self) -> list[Row]:
        return self._rows(self._methods, self._rounds, functools.partial(self._time_to_loss, MBIT))

    def slow(self) -> list[Row]:
        def measure(method: Method, seed: int) -> Figures:
            sleep = (SLOWDOWN - 1) * self._step_seconds(Method("no exchange", "none"), 0, seed)
            recipe = self._recipe(method, 10 * FULL.marks[-1], seed=seed, sleep_seconds=sleep)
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
        steps = self._marks[-1]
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

        return self._rows([OURS], self._rounds, measure)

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

    def quality(self) -> list[Row]:
        def measure(method: Method, seed: int) -> Figures:
            loss, ddp = (self._train(each, 0, seed, curve=False)[1][-1] for each in (method, DDP))
            return {"loss": loss, "above_ddp": loss - ddp}

        return self._rows(QUALITY, self._sizes.seeds, measure)

    def outer(self) -> list[Row]:
        def measure(method: Method, seed: int) -> Figures:
            recipe = self._recipe(method, self._marks[-1], seed=seed, snapshots=self._marks[-1:])
            with runs.started(self._programs, recipe, method.exchange, FAST_MBIT) as run:
                loss = run.losses()[-1]
                sent = statistics.mean(run.hosts.sent_bytes(slot + 1) for slot in range(WORKERS))
            return {"loss": loss, "sent_mb": sent / 1e6}

        return self._rows(OUTER, self._rounds, measure)

    def overhead(self) -> list[Row]:
        def measure(method: Method, seed: int) -> Figures:
            recipe = self._recipe(method, self._marks[-1] // 2, seed=seed, workers=1)
            with runs.started(self._programs, recipe, {}, 0, "overhead") as run:
                seconds = run.result("overhead.json")
                run.wait_for_end(1)
            ratios = [joined / alone for joined, alone in zip(seconds["joined"], seconds["alone"], strict=True)]
            medians = {f"{side}_ms": 1000 * statistics.median(values) for side, values in seconds.items()}
            return {**medians, "cost_percent": 100 * (statistics.median(ratios) - 1)}

        return self._rows([OURS], self._rounds, measure)
