# SPDX-License-Identifier: Apache-2.0
"""Times the steps of ggrun and its baselines on links as they are rented (docs/benchmarks/ggrun.md). It needs root.

All times are multiples of a step alone.
"""

import argparse
import dataclasses
import functools
import json
import math
import statistics
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import torch
import torch.distributed as dist
import wan
from recipe import EXACT_STEPS, LINKS, POWER_SGD_RANKS, TIMES_FILE
from scale_model import LAYERS, WIDTH, Training, padded_model, set_padding, under_ddp
from torch import Tensor
from torch._C._distributed_c10d import GradBucket
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook

from gossipgrad._ddp import hooks

SLOW_MOTION = 2  # A step of one second, and every delay, last so many times as long, to spare the CPUs.
PARAMETERS = LAYERS * WIDTH**2
BUCKET_COUNTS = (1, 4, 16, 64)
MIN_GAIN = 1.03  # More buckets are tried while they gain so much.
BASELINE_STEPS = 3
ENOUGH_SECONDS = 8  # Of a baseline's steps. The link decides such long ones, so they hardly vary.
GGRUN_STEPS = 20
SETTLED_STEPS = 7  # These are the last.
WARM_UP_MBIT = 10_000


def power_sgd(rank: int) -> Any:
    """Returns torch's hook at half the rank, which sends as much as that rank in float16.

    It takes one bucket at a time on a thread, because its own callbacks deadlock under gloo.
    """
    module: Any = powerSGD_hook
    state = module.PowerSGDState(None, rank // 2, start_powerSGD_iter=EXACT_STEPS)
    state.iter = EXACT_STEPS - 1  # One step warms it up.
    thread = ThreadPoolExecutor(1)

    def hook(_: object, bucket: GradBucket) -> torch.futures.Future[Tensor]:
        result = torch.futures.Future[Tensor]()
        thread.submit(lambda: result.set_result(module.powerSGD_hook(state, bucket).wait()))
        return result

    return hook


def of_first_rank(value: float) -> float:
    values = [value]
    dist.broadcast_object_list(values)
    return values[0]


def seconds_alone() -> float:
    training = Training(padded_model(LAYERS, SLOW_MOTION))
    return of_first_rank(min(training.step() for _ in range(2)))


class Baselines:
    """Times torch's methods. Every rank must make the same calls."""

    def __init__(self, links: wan.Wan, network: Any) -> None:
        self._links = links
        self._network = network
        self._alone = seconds_alone()

    def _shape(self, mbit: float) -> None:
        if dist.get_rank() == 0:
            self._links.shape(self._network, mbit)
        dist.barrier()

    def _step(self, hook: Any, buckets: int) -> float:
        self._shape(WARM_UP_MBIT)
        model = padded_model(LAYERS, 0)
        ddp = under_ddp(model, LAYERS // buckets, init_sync=False)
        ddp.register_comm_hook(None, hook)
        training = Training(ddp)
        training.step()
        with ddp.no_sync():  # DDP arranges its buckets in the second forward pass.
            training.step()
        set_padding(model, SLOW_MOTION)
        self._shape(self._links.mbit)
        seconds: list[float] = []
        while len(seconds) < BASELINE_STEPS and of_first_rank(sum(seconds)) < ENOUGH_SECONDS:
            seconds.append(training.step())
        return of_first_rank(statistics.median_low(seconds)) / self._alone

    def _best(self, name: str, new_hook: Callable[[], Any], counts: Sequence[int]) -> dict[str, float]:
        steps: dict[int, float] = {}
        for buckets in counts:
            former = min(steps.values(), default=math.inf)
            steps[buckets] = self._step(new_hook(), buckets)
            if dist.get_rank() == 0:
                print(f"  {name}, {buckets} buckets: {steps[buckets]:.2f}", flush=True)
            if MIN_GAIN * steps[buckets] > former:
                break
        return {name: min(steps.values()), f"{name}'s buckets": min(steps, key=steps.__getitem__)}

    def measure(self) -> dict[str, float]:
        found = self._best("fp16", lambda: default_hooks.fp16_compress_hook, BUCKET_COUNTS)
        found |= self._best("DDP", lambda: default_hooks.allreduce_hook, [int(found["fp16's buckets"])])
        for rank in POWER_SGD_RANKS:
            found |= self._best(f"PowerSGD {rank}", functools.partial(power_sgd, rank), BUCKET_COUNTS)
        begin = time.monotonic()
        dist.all_reduce(torch.zeros(PARAMETERS, dtype=torch.int8))
        return found | {"int8 mean": (time.monotonic() - begin) / self._alone}


def time_ggrun(_network: object) -> dict[str, float]:
    alone = seconds_alone()
    model = padded_model(LAYERS, SLOW_MOTION)
    begin = time.monotonic()
    training = Training(under_ddp(model))
    steps = [(hooks.program.compression.training.bits, training.step()) for _ in range(GGRUN_STEPS)]
    widths, seconds = zip(*steps[-SETTLED_STEPS:], strict=True)
    settled = statistics.median(seconds)
    start = time.monotonic() - begin - GGRUN_STEPS * settled
    if dist.get_rank() == 0:
        print("  ggrun:", ", ".join(f"{each / alone:.2f} ({bits} bits)" for bits, each in steps), flush=True)
    return {"ggrun": settled / alone, "ggrun's bits": statistics.mode(widths), "ggrun's start": start / alone}


def time_link(name: str, methods: list[str]) -> dict[str, float]:
    link = LINKS[name]
    mbit = link.gbit * PARAMETERS / SLOW_MOTION / 1e6
    links = wan.Wan(link.sites, mbit, SLOW_MOTION * link.round_trip_ms, link.loss_percent)
    found: dict[str, float] = {}
    if "ggrun" in methods:
        found |= wan.run(links, time_ggrun, GOSSIPGRAD_DDP="auto")
    if "baselines" in methods:  # On a long link they get BBR, which the workers take by themselves.
        tuned = dataclasses.replace(links, congestion_control="bbr" if link.round_trip_ms else "cubic")
        found |= wan.run(tuned, lambda network: Baselines(links, network).measure())
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--links", nargs="+", choices=LINKS, default=list(LINKS))
    parser.add_argument("--methods", nargs="+", choices=["ggrun", "baselines"], default=["ggrun", "baselines"])
    args = parser.parse_args()
    TIMES_FILE.parent.mkdir(parents=True, exist_ok=True)
    for name in args.links:
        found = time_link(name, args.methods)
        print(f"{name}:", ", ".join(f"{key} {each:.2f}" for key, each in found.items()), flush=True)
        results = json.loads(TIMES_FILE.read_text()) if TIMES_FILE.exists() else {}
        results.setdefault(name, {}).update(found)
        TIMES_FILE.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
