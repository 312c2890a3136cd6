# SPDX-License-Identifier: Apache-2.0
"""Tests how the FSDP benchmark composes its figures."""

import math
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3] / "bench/fsdp"))
import fsdp_tables

GAINS = "**Times sooner; times fewer bytes**"
LOSSES = [
    {"part": "loss", "machines": 2, "bits": 0, "losses": [{"300": 2.0}]},
    {"part": "loss", "machines": 2, "bits": 2, "losses": [{"300": 2.5, "last": 1.0, "500": 1.5}]},
]


def timed(bits):
    return {
        "machines": 2,
        "mbit": 1,
        "unlimited": {"seconds": [1], "bytes": [100]},
        "torchrun": {"seconds": [10], "bytes": [100]},
        "ggrun": {"parameters": 8, "seconds": [202, 2], "bytes": [1005, 5], "bits": [32, bits]},
    }


class TimeToLossTest(unittest.TestCase):
    def test_the_start_and_the_added_steps_count(self):
        column = fsdp_tables.time_column(LOSSES, timed(2))
        self.assertEqual(column[GAINS], "3.0; 10.0")
        self.assertEqual(column["The same against an ideal ring, float32 gradients"], "1.8; 4.7")

    def test_the_loss_of_another_width_gives_no_figure(self):
        self.assertIn("--bits 1", fsdp_tables.time_column(LOSSES, timed(1))[GAINS])

    def test_a_run_may_miss_the_loss(self):
        self.assertEqual(fsdp_tables.steps_until(1.2, LOSSES[1]["losses"][0]), math.inf)
