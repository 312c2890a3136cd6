# SPDX-License-Identifier: Apache-2.0
"""The training and the methods of the benchmark of the time to DDP's loss (docs/benchmarks/ggrun.md)."""

from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
STEPS_FILE = ROOT / "build/bench/coded-steps.json"
TIMES_FILE = ROOT / "build/bench/coded-times.json"

MACHINES = 8
WIDTH = 192
ROWS = 2  # Of one machine's batch.
DDP_STEPS = 300
EXACT_STEPS = 2  # The first steps of ggrun and of PowerSGD are not compressed.
ACCUMULATED = 4
POWER_SGD_RANKS = (4, 8, 16)
LOCAL_PERIODS = (1, 4, 16)


class Link(NamedTuple):
    """A network for a billion parameters and a step of one second. The rate is that of each site's link."""

    gbit: float
    round_trip_ms: float = 0
    loss_percent: float = 0
    sites: tuple[int, ...] = (1,) * MACHINES


LINKS = {
    "One zone": Link(10),
    "Two regions": Link(5, 60, sites=(MACHINES // 2,) * 2),
    "Open internet": Link(1, 60, 0.1),
}
