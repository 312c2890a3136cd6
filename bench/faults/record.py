#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs scripts/chaos and records how soon workers resume after a kill, in docs/benchmarks/faults.json and faults.md.

Other options go to scripts/chaos. Builds nothing. If chaos reports a problem or measures no recovery, nothing is
recorded and the exit code is 1.
"""

import argparse
import importlib
import json
import math
import pathlib
import shlex
import subprocess
import sys
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
RECORD = ROOT / "docs/benchmarks/faults.json"
PAGE = RECORD.with_suffix(".md")

# The shared modules are found only through this path.
sys.path.insert(1, str(ROOT / "bench"))
page = importlib.import_module("page")
provenance = importlib.import_module("provenance")

# The output of `scripts/chaos -o json`, or a part of it.
Json = dict[str, Any]


def job_of(outcome: Json) -> Json:
    """The parts of one job's outcome that the table uses."""
    samples: dict[str, int] = outcome["samples"]
    return {
        "seed": outcome["seed"],
        "state": outcome["state"],
        "kills": sum(strike["kind"] == "kill" for strike in outcome["strikes"]),
        "recovery_seconds": [round(seconds, 3) for seconds in outcome["recoveries"]],
        "unread_samples": sum(n for cause, n in samples.items() if cause.startswith(("unread", "unknown"))),
    }


def section(record: Json) -> str:
    """The table and its provenance; empty without jobs."""
    jobs = record["jobs"]
    if not jobs:
        return ""
    times = sorted(seconds for job in jobs for seconds in job["recovery_seconds"])
    median, p90, longest = (times[math.ceil(share * len(times)) - 1] for share in (0.5, 0.9, 1))
    cells = {
        "jobs": len(jobs),
        "succeeded": sum(job["state"] == "Succeeded" for job in jobs),
        "kills": sum(job["kills"] for job in jobs),
        "readings": len(times),
        "median, s": f"{median:.2f}",
        "90th percentile, s": f"{p90:.2f}",
        "longest, s": f"{longest:.2f}",
        "samples not known to be read": f"{sum(job['unread_samples'] for job in jobs):,}",
    }
    lines = [list(cells), ["---"] * len(cells), [str(value) for value in cells.values()]]
    table = "\n".join(f"| {' | '.join(line)} |" for line in lines)
    return f"{table}\n\n{provenance.in_words(record['sources'])}"


def measure(programs: pathlib.Path, options: list[str]) -> Json:
    """Runs chaos. ValueError: the run must not be recorded."""
    source = provenance.Source(programs, ROOT)
    command = [str(ROOT / "scripts/chaos"), *options, "--bin-dir", str(programs), "-o", "json"]
    done = subprocess.run(command, text=True, stdout=subprocess.PIPE, check=False)
    if done.returncode != 0:
        raise ValueError(f"scripts/chaos exited with code {done.returncode}")
    if source.rebuilt():
        raise ValueError(f"the binaries in {programs} changed during the run")
    jobs = [job_of(outcome) for outcome in json.loads(done.stdout).get("outcomes", [])]
    if not any(job["recovery_seconds"] for job in jobs):
        raise ValueError("no job had to recover from a kill")
    return {"sources": [source.entry(shlex.join(["bench/faults/record.py", *options]))], "jobs": jobs}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument(
        "--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help="directory of the binaries"
    )
    parser.add_argument("--tables-only", action="store_true", help="write the table from the JSON file and exit")
    args, options = parser.parse_known_args()
    try:
        if not args.tables_only:
            page.replace_file(RECORD, json.dumps(measure(args.bin, options), indent=1) + "\n")
        page.update(PAGE, "tables", {"recovery": section(json.loads(RECORD.read_text()))})
    except (OSError, ValueError, subprocess.CalledProcessError) as error:
        sys.exit(f"bench/faults/record.py: {error}")


if __name__ == "__main__":
    main()
