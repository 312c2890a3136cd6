# SPDX-License-Identifier: Apache-2.0
"""Times a step of ggrun on long links against one machine's (docs/benchmarks/ggrun.md). It needs root."""

import argparse
import functools
import statistics
import threading
import time
import zlib
from typing import Any, NamedTuple

import torch
import torch.distributed as dist
import wan
from scale_model import LAYERS, WIDTH, Training, padded_model, under_ddp
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard

SLOW_MOTION = 2  # A step of one second, and every delay, last so many times as long, to spare the CPUs.
STEPS = 20
TIMED_STEPS = 7  # These are the last.
OUTAGE_STEP = 6


class Row(NamedTuple):
    link_bits: float = 12  # For each parameter and step.
    round_trip_ms: float = 60
    sites: tuple[int, ...] = (1, 1, 1, 1)
    loss_percent: float = 0
    layers: int = LAYERS
    is_sharded: bool = False
    route: str = "auto"
    outage_seconds: float = 0


ROWS = {
    "no delay": Row(round_trip_ms=0),
    "60 ms": Row(),
    "60 ms, through torch": Row(route="torch"),
    "60 ms, loss": Row(loss_percent=0.1),
    "60 ms, loss, through torch": Row(loss_percent=0.1, route="torch"),
    "150 ms": Row(round_trip_ms=150),
    "FSDP2, 60 ms": Row(is_sharded=True),
    "sites of 3 and 3": Row(4, 20, (3, 3), layers=32),
    "sites of 2 and 1": Row(4, 20, (2, 1), layers=32),
    "1-bit link": Row(1, 0, layers=16),
    "60 ms, outage": Row(outage_seconds=20),
}


def _distributed(model: Any, is_sharded: bool) -> Any:
    if not is_sharded:
        return under_ddp(model)
    mesh = init_device_mesh("cpu", (dist.get_world_size(),))
    for module in *model, model:
        fully_shard(module, mesh=mesh, mp_policy=MixedPrecisionPolicy(torch.bfloat16))
    return model


def _require_equal_weights(model: nn.Module) -> None:
    checksums = [0] * dist.get_world_size()
    weights = nn.utils.parameters_to_vector(model.parameters()).detach()
    dist.all_gather_object(checksums, zlib.crc32(weights.numpy().tobytes()))
    if len(set(checksums)) > 1:
        raise ArithmeticError("the ranks hold different weights")


def measure(row: Row, network: Any) -> list[str]:
    lone = Training(padded_model(row.layers, SLOW_MOTION))
    alone = min(lone.step() for _ in range(2))
    model = padded_model(row.layers, SLOW_MOTION)  # Its weights are equal on all ranks, as pretrained ones are.
    begin = time.monotonic()
    training = Training(_distributed(model, row.is_sharded))
    seconds = []
    sent = 0
    for step in range(STEPS):
        if dist.get_rank() == 0 and step == OUTAGE_STEP and row.outage_seconds:
            network.cut_site(1)
            threading.Timer(row.outage_seconds, network.restore_site, [1]).start()
        if dist.get_rank() == 0 and step == STEPS - TIMED_STEPS:
            sent = network.bytes_from_site(0)
        seconds.append(training.step())
    settled = statistics.median(seconds[-TIMED_STEPS:])
    start = time.monotonic() - begin - STEPS * settled
    bits = 8 * (network.bytes_from_site(0) - sent) / TIMED_STEPS / row.layers / WIDTH**2
    if not row.is_sharded:
        _require_equal_weights(training.model)
    return [
        f"{settled / alone:.2f}",
        f"{bits:.1f}",
        f"{start / alone:.0f}",
        " ".join(f"{each:.1f}" for each in seconds),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    names = parser.parse_args().rows
    print("| Row | Step | Bits that leave a site | Start | Seconds of each step |\n| --- | --- | --- | --- | --- |")
    for name in names:
        row = ROWS[name]
        mbit = row.link_bits * row.layers * WIDTH**2 / SLOW_MOTION / 1e6
        links = wan.Wan(row.sites, mbit, SLOW_MOTION * row.round_trip_ms, row.loss_percent)
        cells = wan.run(links, functools.partial(measure, row), GOSSIPGRAD_DDP="auto", GOSSIPGRAD_ROUTE=row.route)
        print("|", " | ".join([name, *cells]), "|", flush=True)


if __name__ == "__main__":
    main()
