# SPDX-License-Identifier: Apache-2.0
"""Composes each method's time to DDP's loss from the results of `coded steps` and `coded links`.

The unit of time is a step of one machine alone.
"""

import argparse
import importlib
import json
import math
import os
import runpy
import statistics
import sys
from pathlib import Path
from typing import Any, NamedTuple

from recipe import ACCUMULATED, EXACT_STEPS, LOCAL_PERIODS, MACHINES, POWER_SGD_RANKS, ROOT, STEPS_FILE, TIMES_FILE

sys.path.append(str(ROOT / "bench"))
page = importlib.import_module("page")
provenance = importlib.import_module("provenance")
table = importlib.import_module("results").table
# Importing the package would need torch, which --tables-only does without.
codec_seconds = runpy.run_path(str(ROOT / "python/gossipgrad/_coded/cost.py"))["codec_seconds"]

RECORD = ROOT / "docs/benchmarks/ggrun.json"
GPU_CODEC_SHARE = codec_seconds("cuda", 10**9, MACHINES, 1)  # A step stands for one second and a billion parameters.
DDP_BITS = 32
OURS = "ggrun"
FP16 = "DDP, fp16 hook"
Steps = dict[str, dict[str, float | None]]  # By seed and method. None stands for a run that missed the loss.
Link = dict[str, float]


class Time(NamedTuple):
    median: float  # Over the seeds.
    setting: str


def counts(steps: Steps, method: str) -> list[float]:
    return [found[method] or math.inf for found in steps.values() if method in found]


def times_to_loss(steps: Steps, link: Link) -> dict[str, Time]:
    """Returns the time of each method on one link. A baseline gets its best setting."""

    def time(method: str, step: float, start: float = 0, setting: str = "") -> Time:
        return Time(statistics.median(counts(steps, method) or [math.inf]) * step + start, setting)

    def power_sgd(rank: int) -> Time:
        name = f"PowerSGD {rank}"
        return time(name, link[name], EXACT_STEPS * (link["fp16"] - link[name]), f"rank {rank}")

    def local_sgd(period: int) -> Time:
        return time(f"local {period}", max(1, link["int8 mean"] / period), setting=f"period {period}")

    if link["ggrun's bits"] == DDP_BITS:
        ours = time("DDP", link[OURS], link["ggrun's start"])
    else:  # A width that was not simulated takes the steps of the next narrower one.
        simulated = [bits for bits in range(1, int(link["ggrun's bits"]) + 1) if counts(steps, f"coded {bits}")]
        ours = time(f"coded {max(simulated, default=1)}", link[OURS] + GPU_CODEC_SHARE, link["ggrun's start"])
    return {
        OURS: ours,
        "Local SGD, int8": min(map(local_sgd, LOCAL_PERIODS.values())),
        "PowerSGD": min(map(power_sgd, POWER_SGD_RANKS)),
        "One machine alone": time("alone", 1),
        f"{FP16}, {ACCUMULATED} times the batch": time("accumulated", link["fp16"] + ACCUMULATED - 1),
        FP16: time("DDP", link["fp16"]),
        "DDP": time("DDP", link["DDP"]),
    }


def named_links(times: dict[str, dict[str, Link]]) -> dict[str, Link]:
    return {
        f"{bits}-bit link" + ("" if passes == "1" else f", {passes} passes"): times[passes][bits]
        for passes in sorted(times, key=int)
        for bits in sorted(times[passes], key=int)
    }


def cell(count: float, setting: str = "") -> str:
    if math.isinf(count):
        return "not reached"
    return f"{count:,.0f} ({setting})" if setting else f"{count:,.0f}"


def time_table(steps: Steps, links: dict[str, Link]) -> str:
    columns = [times_to_loss(steps, link) for link in links.values()]
    rows = [[name, *(cell(*column[name]) for column in columns)] for name in columns[0]]
    baselines = [name for name in columns[0] if name != OURS]
    for title, names in {"DDP": ["DDP"], "the fp16 hook": [FP16], "the best baseline": baselines}.items():
        speeds = (min(column[name].median for name in names) / column[OURS].median for column in columns)
        rows.append([f"**ggrun's speed against {title}**", *(f"{speed:.2f}" for speed in speeds)])
    return str(table(["Method", *links], rows))


def steps_table(steps: Steps) -> str:
    methods = {name for found in steps.values() for name in found} - {"target"}
    rows = [
        [name, *(cell(found[name] or math.inf) if name in found else "" for found in steps.values())]
        for name in sorted(methods, key=lambda name: (statistics.median(counts(steps, name)), name))
    ]
    return str(table(["Method", *(f"Seed {seed}, to {found['target']:.3f}" for seed, found in steps.items())], rows))


def links_table(links: dict[str, Link]) -> str:
    rows = [
        [name, *(format(link[name], ".0f" if name.startswith("ggrun's") else ".2f") for link in links.values())]
        for name in next(iter(links.values()))
    ]
    return str(table(["Measured", *links], rows))


def measured() -> dict[str, Any]:
    for command, file in {"steps": STEPS_FILE, "links": TIMES_FILE}.items():
        if not file.exists():
            sys.exit(f"{file} is missing: run scripts/bench coded {command}")
    source = provenance.Source(Path(os.environ.get("GOSSIPGRAD_BIN", ROOT / "build/release/bin")), ROOT)
    return {
        "sources": [source.entry(f"scripts/bench coded {each}") for each in ("steps", "links", "report --record")],
        "steps": json.loads(STEPS_FILE.read_text(), parse_constant=lambda _: None),
        "times": json.loads(TIMES_FILE.read_text()),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help="write docs/benchmarks/ggrun.json and the page beside it")
    parser.add_argument("--tables-only", action="store_true", help="update the page from its JSON file")
    args = parser.parse_args()
    results = json.loads(RECORD.read_text()) if args.tables_only else measured()
    links = named_links(results["times"])
    tables = {
        "time": f"{time_table(results['steps'], links)}\n\n{provenance.in_words(results['sources'])}",
        "steps": steps_table(results["steps"]),
        "links": links_table(links),
    }
    if args.record:
        page.replace_file(RECORD, json.dumps(results, indent=1) + "\n")
    if args.record or args.tables_only:
        page.update(RECORD.with_suffix(".md"), "coded", tables)
    if not args.tables_only:
        print(*tables.values(), sep="\n\n")


if __name__ == "__main__":
    main()
