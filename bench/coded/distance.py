# SPDX-License-Identifier: Apache-2.0
"""Times a step of ggrun on long links against one machine's (docs/benchmarks/distance.md). It needs root.

The model is a scale model: it has the buckets of a billion parameters, and its layers sleep as if a GPU computed.
"""

import argparse
import dataclasses
import functools
import statistics
import threading
import time
import zlib
from typing import Any, NamedTuple

import torch
import torch.distributed as dist
import wan
from torch import Tensor, nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard

WIDTH = 256
SLOW_MOTION = 2  # A step of one second, and every delay, last so many times as long, to spare the CPUs.
STEPS = 14
TIMED_STEPS = 5  # These are the last.
OUTAGE_STEP = 6


class Row(NamedTuple):
    link_bits: float = 12  # For each parameter and step.
    round_trip_ms: float = 60
    sites: tuple[int, ...] = (1, 1, 1, 1)
    loss_percent: float = 0
    layers: int = 64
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


class PaddedLayer(nn.Linear):
    def __init__(self, seconds: float) -> None:
        super().__init__(WIDTH, WIDTH, bias=False)
        self._seconds = seconds

    def forward(self, x: Tensor) -> Tensor:
        time.sleep(self._seconds / 3)
        output: Any = super().forward(x)
        output.register_hook(lambda _: time.sleep(self._seconds * 2 / 3))
        return x.add(output, alpha=0.1)


def padded_model(layers: int, seconds: float) -> nn.Sequential:
    torch.manual_seed(0)
    blocks = [nn.Sequential(*(PaddedLayer(seconds / layers) for _ in range(4))) for _ in range(layers // 4)]
    return nn.Sequential(*blocks)


@dataclasses.dataclass
class Training:
    model: nn.Module

    def __post_init__(self) -> None:
        self._optimizer = torch.optim.AdamW(self.model.parameters(), 1e-4, fused=True)
        self._data = torch.Generator().manual_seed(dist.get_rank())

    def step(self) -> float:
        """Returns its seconds."""
        begin = time.monotonic()
        self._optimizer.zero_grad()
        self.model(torch.randn(4, WIDTH, generator=self._data)).square().mean().backward()
        nn.utils.clip_grad_norm_(self.model.parameters(), 1)
        self._optimizer.step()
        return time.monotonic() - begin


def _distributed(model: Any, is_sharded: bool) -> Any:
    if not is_sharded:
        one_layer: Any = 4 * WIDTH**2 / 2**20
        return nn.parallel.DistributedDataParallel(model, bucket_cap_mb=one_layer)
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
    begin = time.monotonic()
    training = Training(_distributed(lone.model, row.is_sharded))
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
