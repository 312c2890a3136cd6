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

from recipe import (
    ACCUMULATED,
    EXACT_STEPS,
    LINKS,
    LOCAL_PERIODS,
    MACHINES,
    POWER_SGD_RANKS,
    ROOT,
    STEPS_FILE,
    TIMES_FILE,
)

sys.path.append(str(ROOT / "bench"))
page = importlib.import_module("page")
provenance = importlib.import_module("provenance")
table = importlib.import_module("results").table
# Importing the package would need torch, which --tables-only does without.
codec_seconds = runpy.run_path(str(ROOT / "python/gossipgrad/_coded/cost.py"))["codec_seconds"]

RECORD = ROOT / "docs/benchmarks/ggrun.json"
DETAILS = ROOT / "bench/coded/README.md"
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
        "Local SGD, int8": min(map(local_sgd, LOCAL_PERIODS)),
        "PowerSGD": min(map(power_sgd, POWER_SGD_RANKS)),
        "One machine alone": time("alone", 1),
        f"{FP16}, {ACCUMULATED} times the batch": time("accumulated", link["fp16"] + ACCUMULATED - 1),
        FP16: time("DDP", link["fp16"]),
        "DDP": time("DDP", link["DDP"]),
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
    def step(link: Link, name: str) -> str:
        for unit in "buckets", "bits":
            if count := link.get(f"{name}'s {unit}"):
                return f"{link[name]:.2f} ({count:.0f} {unit if count > 1 else unit[:-1]})"
        return format(link[name], ".0f" if name.endswith("start") else ".2f")

    names = [name for name in next(iter(links.values())) if not name.endswith(("buckets", "bits"))]
    rows = [[name, *(step(link, name) for link in links.values())] for name in names]
    return str(table(["Measured", *links], rows))


def measured() -> dict[str, Any]:
    """Keeps the recorded step counts, unless they have been simulated again."""
    times = json.loads(TIMES_FILE.read_text()) if TIMES_FILE.exists() else {}
    if missing := [name for name in LINKS if not {OURS, "DDP"} <= times.get(name, {}).keys()]:
        sys.exit(f"{TIMES_FILE} lacks {', '.join(missing)}: run scripts/bench coded links")
    source = provenance.Source(Path(os.environ.get("GOSSIPGRAD_BIN", ROOT / "build/release/bin")), ROOT)
    results: dict[str, Any] = json.loads(RECORD.read_text())
    if STEPS_FILE.exists():
        results["sources"][0] = source.entry("scripts/bench coded steps")
        results["steps"] = json.loads(STEPS_FILE.read_text(), parse_constant=lambda _: None)
    results["sources"][1:] = [source.entry(f"scripts/bench coded {each}") for each in ("links", "report --record")]
    results["times"] = {name: times[name] for name in LINKS}
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help="write docs/benchmarks/ggrun.json and its tables")
    parser.add_argument("--tables-only", action="store_true", help="update the tables from the JSON file")
    args = parser.parse_args()
    results = json.loads(RECORD.read_text()) if args.tables_only else measured()
    links = results["times"]
    tables = {
        "time": f"{time_table(results['steps'], links)}\n\n{provenance.in_words(results['sources'])}",
        "steps": steps_table(results["steps"]),
        "links": links_table(links),
    }
    if args.record:
        page.replace_file(RECORD, json.dumps(results, indent=1) + "\n")
    if args.record or args.tables_only:
        page.update(RECORD.with_suffix(".md"), "coded", {"time": tables["time"]})
        page.update(DETAILS, "coded", {name: tables[name] for name in ("steps", "links")})
    if not args.tables_only:
        print(*tables.values(), sep="\n\n")


if __name__ == "__main__":
    main()
