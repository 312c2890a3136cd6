# SPDX-License-Identifier: Apache-2.0
"""The training and the methods of the benchmark of the time to DDP's loss (docs/benchmarks/ggrun.md)."""

from pathlib import Path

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
# The shortest period of local SGD whose int8 mean fits into a link, by the link's bits for each parameter and step.
LOCAL_PERIODS = {64: 1, 16: 1, 4: 4, 1: 16}
