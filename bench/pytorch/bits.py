# SPDX-License-Identifier: Apache-2.0
"""The parts in which the link is the limit and the cores are not. docs/benchmarks/bits.md gives the method."""

import functools
import itertools
import statistics
import sys
from typing import Any

import runs
from parts import DDP, OURS, Benchmark, Figures, Method, Row, until_loss
from recipe import parameters

BITS = 4  # that a link carries for each parameter in the time of a step
ROUND_TRIP_MS = 20
FP16_STEPS = 5  # that are timed: each takes eight times as long as alone
SPARE_STEPS = 10  # in a longer schedule, because a near miss costs a whole run
DILOCO_PERIOD = 20  # the shortest whose float32 all-reduce fits into the link
# A link that could save up a whole message would hide that the hops follow each other.
BURST_BYTES, QUEUE_MS = 3000, 300

FP16 = Method("DDP, fp16 hook", "ddp-fp16", recipe={"hides_traffic": False})
FP16_HIDDEN = Method("the same, all traffic beside the computing", "ddp-fp16")
FAR = Method(f"the same with TLS and a round trip of {ROUND_TRIP_MS} ms", "gossipgrad")
DILOCOS = [
    Method(
        f"torchft DiLoCo, outer rate {rate} and momentum {momentum}",
        "torchft-diloco",
        recipe={"diloco": (DILOCO_PERIOD, DILOCO_PERIOD // 2 - 1, rate, momentum)},
    )
    for rate, momentum in ((1.0, 0.0), (0.7, 0.5), (0.7, 0.9))
]
POWER_SGDS = [Method(f"PowerSGD, rank {rank}", "powersgd", recipe={"rank": rank}) for rank in (16, 32)]


class Bits(Benchmark):
    def _shaped(self, method: Method, steps: int, job: dict[str, Any]) -> Figures:
        mbit = BITS * parameters(job["width"]) / job["min_step_seconds"] / 1e6
        link = runs.Link(ROUND_TRIP_MS * (method is FAR), method is FAR, BURST_BYTES, QUEUE_MS)
        recipe = self._recipe(method, steps, **job)
        with runs.started(self._programs, recipe, method.exchange, mbit, link=link) as run:
            loss = run.loss()
            times = [[event["at"] for event in run.events(slot)] for slot in range(run.size)]
            end = max(run.result(f"{slot}.done") for slot in range(run.size))
            settings = run.tuning() if method in (OURS, FAR) else ""
        # The mean of the second half: it has neither start nor tuning, and DiLoCo's rare waits count.
        step = statistics.median((own[-1] - own[len(own) // 2]) / (len(own) - 1 - len(own) // 2) for own in times)
        seconds = end - min(itertools.chain(*times)) + job["min_step_seconds"]
        result = {"loss": loss, "steps": steps, "step": step / job["min_step_seconds"], "seconds": seconds}
        print(f"{method.name}: {result} {settings}", file=sys.stderr)
        return {**result, "settings": settings}

    def _race(self, method: Method, seed: int, job: dict[str, Any]) -> Figures:
        """A peer's loss does not depend on the link, so it trains on loopback. Only its step is timed on the link."""
        job, steps = {**job, "seed": seed}, self._sizes.training // 2
        unpadded = {**job, "min_step_seconds": 0}
        target = self._train(DDP, 0, steps, **unpadded)["loss"]
        if method is FAR:
            run = self._shaped(method, steps // 3, job)
            return {"step": run["step"], "settings": run["settings"]}
        search = functools.partial(until_loss, steps=steps, target=target, unit=DILOCO_PERIOD, spare=SPARE_STEPS)
        if method is OURS:
            return search(lambda length: self._shaped(method, length, job))
        if method in (FP16, FP16_HIDDEN):  # it differs from DDP only by rounding
            run, timed = {"equal_loss": target, "steps": steps}, FP16_STEPS
        else:
            run, timed = search(lambda length: self._train(method, 0, length, **unpadded)), 2 * DILOCO_PERIOD
        step = self._shaped(method, timed, job)["step"]
        return {**run, "step": step, "seconds": run["steps"] * step * job["min_step_seconds"]}

    def _best(self, methods: list[Method], job: dict[str, Any]) -> Method:
        """The settings with the least loss after DDP's steps."""
        unpadded = {**job, "min_step_seconds": 0, "seed": 1}
        return min(methods, key=lambda method: self._train(method, 0, self._sizes.training // 2, **unpadded)["loss"])

    def _table(self, methods: list[Method], **job: Any) -> list[Row]:
        rows = self._rows([FP16, FP16_HIDDEN, *methods], self._rounds, functools.partial(self._race, job=job))
        for row in rows:
            if "seconds" in row and "seconds" in rows[0]:
                row["speedup"] = rows[0]["seconds"] / row["seconds"]
        return rows

    def _small(self, workers: int) -> list[Row]:
        job = {"workers": workers, "width": 64, "learning_rate": 0.02, "min_step_seconds": 0.3}
        return self._table([self._best(DILOCOS, {**job, "workers": 8}), OURS, FAR], **job)

    def bits(self) -> list[Row]:
        return self._small(8)

    def bits_sixteen(self) -> list[Row]:
        return self._small(16)

    def bits_wide(self) -> list[Row]:
        job = {"workers": 8, "width": 256, "learning_rate": 0.004, "min_step_seconds": 0.6}
        return self._table([*POWER_SGDS, OURS], **job)
