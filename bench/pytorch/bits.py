# SPDX-License-Identifier: Apache-2.0
"""The parts in which the link is the limit and the cores are not. README.md gives the method."""

import dataclasses
import functools
import statistics
from typing import Any

import runs
from parts import DDP, OURS, Benchmark, Figures, Method, Row, show, until_loss
from recipe import parameters

BITS = 4  # that a link carries for each parameter in the time of a step
ROUND_TRIP_MS = 20
FP16_STEPS, POWER_SGD_STEPS = 5, 7  # that are timed: all are equally long
# Its fp16 products would fill the cores, so its timed steps are so much longer, on a link as much slower.
POWER_SGD_STRETCH = 4
SPARE_STEPS = 10  # in a longer schedule, because a near miss costs a whole run
DILOCO_PERIOD = 20  # the shortest whose float32 all-reduce fits into the link
# A link that could save up a whole message would hide that the hops follow each other.
BURST_BYTES, QUEUE_MS = 3000, 300
UNPADDED = {"min_step_seconds": 0, "hides_traffic": True}  # so that both rows of a hook share their trainings
EIGHT = {"workers": 8, "width": 64, "learning_rate": 0.02, "min_step_seconds": 0.3}

FP16 = Method("DDP, fp16 hook", "ddp-fp16")
FAR = Method(f"the same with TLS and a round trip of {ROUND_TRIP_MS} ms", "gossipgrad")
DILOCOS = [
    Method(
        f"torchft DiLoCo, outer rate {rate} and momentum {momentum}",
        "torchft-diloco",
        recipe={"diloco": (DILOCO_PERIOD, DILOCO_PERIOD // 2 - 1, rate, momentum)},
    )
    for rate, momentum in ((1.0, 0.0), (0.7, 0.5), (0.7, 0.9))
]
POWER_SGD = Method("PowerSGD, rank 16", "powersgd", recipe={"rank": 16})  # 2.6 bits at width 256


def with_best_case(hook: Method) -> list[Method]:
    """A hook of DDP needs the gradients before it sends, and its result before the update. So it hides only a part."""
    return [
        dataclasses.replace(hook, recipe={**hook.recipe, "hides_traffic": False}),
        dataclasses.replace(hook, name=f"{hook.name}, best case"),
    ]


class Bits(Benchmark):
    def _shaped(self, method: Method, steps: int, job: dict[str, Any]) -> Figures:
        mbit = BITS * parameters(job["width"]) / job["min_step_seconds"] / 1e6
        link = runs.Link(ROUND_TRIP_MS * (method is FAR), method is FAR, BURST_BYTES, QUEUE_MS)
        recipe = self._recipe(method, steps, **job)
        if method in (OURS, FAR):  # A job measures its computing, so its waits must not shorten the padding.
            recipe = dataclasses.replace(
                recipe, accumulates=True, pads_batches=True, gpu_seconds=recipe.min_step_seconds, min_step_seconds=0
            )
        with runs.started(self._programs, recipe, method.exchange, mbit, link=link) as run:
            loss = run.loss()
            events = [run.events(slot) for slot in range(run.size)]
            end = max(run.result(f"{slot}.done") for slot in range(run.size))
            settings = run.tuning() if method in (OURS, FAR) else ""
        times = [[event["at"] for event in own] for own in events]
        # The mean of the second half: it has neither start nor tuning, and DiLoCo's rare waits count.
        step = statistics.median((own[-1] - own[len(own) // 2]) / (len(own) - 1 - len(own) // 2) for own in times)
        seconds = end - max(own[0]["began"] for own in events)  # without the first broadcast, as for the peers
        result = {"loss": loss, "steps": steps, "step": step / job["min_step_seconds"], "seconds": seconds}
        show(f"{method.name} {settings}", result)
        return {**result, "settings": settings}

    def _race(self, method: Method, seed: int, job: dict[str, Any]) -> Figures:
        """A peer's loss does not depend on the link, so it trains on loopback. Only its step is timed on the link."""
        job, steps = {**job, "seed": seed}, self._sizes.training // 2
        unpadded = {**job, **UNPADDED}
        ddp = self._train(DDP, 0, steps, **unpadded)
        target = ddp["loss"]
        if method is FAR:
            run = self._shaped(method, steps // 3, job)
            return {"step": run["step"], "settings": run["settings"]}
        search = functools.partial(until_loss, steps=steps, target=target, unit=DILOCO_PERIOD, spare=SPARE_STEPS)
        if method is OURS:
            return search(lambda length: self._shaped(method, length, job))
        if method.library == FP16.library:  # it differs from DDP only by rounding
            run, timed = {**ddp, "equal_loss": target}, FP16_STEPS
        else:
            run = search(lambda length: self._train(method, 0, length, **unpadded))
            timed = 2 * DILOCO_PERIOD if method in DILOCOS else POWER_SGD_STEPS
        stretch = POWER_SGD_STRETCH if method.library == POWER_SGD.library else 1
        step = self._shaped(method, timed, {**job, "min_step_seconds": stretch * job["min_step_seconds"]})["step"]
        seconds = run["steps"] * step * job["min_step_seconds"]
        return {**run, "step": step, "seconds": seconds}

    def _best(self, methods: list[Method], job: dict[str, Any]) -> Method:
        """The settings with the least loss after DDP's steps."""
        unpadded = {**job, **UNPADDED, "seed": 1}
        return min(methods, key=lambda method: self._train(method, 0, self._sizes.training // 2, **unpadded)["loss"])

    def _table(self, methods: list[Method], **job: Any) -> list[Row]:
        rows = self._rows([*with_best_case(FP16), *methods], self._rounds, functools.partial(self._race, job=job))
        for row in rows:
            if "seconds" in row and "seconds" in rows[0]:
                row["speedup"] = rows[0]["seconds"] / row["seconds"]
        return rows

    def bits(self) -> list[Row]:
        return self._table([self._best(DILOCOS, EIGHT), OURS, FAR], **EIGHT)

    def bits_wide(self) -> list[Row]:
        job = {"workers": 8, "width": 256, "learning_rate": 0.004, "min_step_seconds": 0.6}
        return self._table([*with_best_case(POWER_SGD), OURS], **job)
