# SPDX-License-Identifier: Apache-2.0
"""Two machines of two processes each at 200 Mbit/s: ours and torchft over FSDP groups, and FSDP over all four."""

import argparse
import collections
import itertools
import json
import math
from collections.abc import Iterator

import runs
from recipe import BATCH, WORKERS, Recipe

MBIT, STEPS, KILL_AFTER, MARGIN = 200, 200, 37, 0.05
NAMES = {"fsdp": "FSDP over all four", "torchft": "torchft HSDP", "gossipgrad": "ours"}


def groups(options: argparse.Namespace) -> Iterator[list[str]]:
    programs = runs.Programs(options.bin.resolve(), options.python, ("groups_train.py",))
    yield ["method", "final loss", f"s to FSDP's + {MARGIN}", "s lost in a kill", "samples unread", "read twice"]
    target = 0.0
    for library, name in NAMES.items():
        recipe = Recipe(library, str(options.text.resolve()), STEPS, workers=2, processes=2, round_steps=25)
        with runs.started(programs, recipe, {}, MBIT) as run:
            curve = run.result("0.done")
        target = target or curve[-1][1] + MARGIN
        reached = min((seconds for seconds, loss in curve if loss <= target), default=math.inf)
        with runs.started(programs, recipe, {}, MBIT) as run:
            run.wait_for_steps(KILL_AFTER)
            run.kill_and_replace()
            run.result("0.done")
            first_ends = {event["step"]: event["at"] for event in reversed(run.events(0))}
            lines = [line for path in run.directory.glob("*.events") for line in path.read_text().split("\n")[:-1]]
        pause = max(b - a for a, b in itertools.pairwise(sorted(first_ends.values())))
        reads = collections.Counter(sample for line in lines for sample in json.loads(line)["samples"])
        counts = (STEPS * WORKERS * BATCH - len(reads), reads.total() - len(reads))
        yield [name, f"{curve[-1][1]:.3f}", f"{reached:.1f}", f"{pause:.1f}", *map(str, counts)]
