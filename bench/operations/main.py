# SPDX-License-Identifier: Apache-2.0
"""Times a start, a join, a resume, a pull, a save, Parquet and the lists of jobs, on a small and a large input."""

import argparse
import dataclasses
import sys
import time
from collections.abc import Callable
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / directory) for directory in ("bench", "tests/support")]
import job_list
import lifecycle
import page  # type: ignore[import-not-found]
import parquet
import provenance  # type: ignore[import-not-found]
import saves
from harness.cluster import Broken
from testbed import ROOT, Testbed, Timings, new_testbed

PAGE = ROOT / "docs/benchmarks/scale.md"
HEADINGS = ["operation", "input", "small, s", "large, s", "ratio of times", "ratio of inputs"]


@dataclasses.dataclass(frozen=True)
class Part:
    """Holds operations that are timed in one cluster, and the two sizes of their input."""

    measure: Callable[[Testbed, int], Timings]
    small: int
    large: int
    unit: str


PARTS = {
    "built-in": Part(lifecycle.measure_built_in, 250_000, 25_000_000, "parameters"),
    "script": Part(lifecycle.measure_script, 250_000, 25_000_000, "parameters"),
    "files": Part(saves.measure, 50, 5_000, "files"),
    "parquet": Part(parquet.measure, 5_000, 500_000, "rows"),
    "lists": Part(job_list.measure, 10, 1_000, "jobs"),
}


def measure(bin_dir: Path, name: str, size: int) -> Timings:
    """Runs one part in a new cluster, and reports it on stderr."""
    begun = time.monotonic()
    with new_testbed(bin_dir) as testbed:
        timings = PARTS[name].measure(testbed, size)
    figures = "; ".join(f"{operation}: {seconds:.3f} s" for operation, seconds in timings.items())
    print(f"{name}, {size:,} {PARTS[name].unit}, took {time.monotonic() - begun:.0f} s. {figures}", file=sys.stderr)
    return timings


def rows_of(part: Part, small: Timings, large: Timings | None) -> list[list[str]]:
    if large is None:
        return [[name, f"{part.small:,} {part.unit}", f"{seconds:.3f}", "", "", ""] for name, seconds in small.items()]
    sizes = f"{part.small:,} and {part.large:,} {part.unit}"
    growth = f"{part.large / part.small:.0f}"
    return [
        [name, sizes, f"{small[name]:.3f}", f"{large[name]:.3f}", f"{large[name] / small[name]:.1f}", growth]
        for name in small
    ]


def part_names(text: str) -> list[str]:
    names = text.split(",")
    if unknown := [name for name in names if name not in PARTS]:
        raise argparse.ArgumentTypeError(f"'{unknown[0]}' is none of {', '.join(PARTS)}")
    return names


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench operations", description=__doc__)
    parser.add_argument("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--only", type=part_names, metavar="PARTS", help=f"some of {','.join(PARTS)}")
    parser.add_argument("--quick", action="store_true", help="only the small inputs")
    parser.add_argument("--record", action="store_true", help="write the table into docs/benchmarks/scale.md")
    options = parser.parse_args()
    if options.record and (options.only or options.quick):
        parser.error("--record writes the whole table, so it takes neither --only nor --quick")

    source = provenance.Source(options.bin, ROOT)
    rows = [HEADINGS, ["---"] * len(HEADINGS)]
    for name in options.only or PARTS:
        part = PARTS[name]
        try:
            small = measure(options.bin, name, part.small)
            large = None if options.quick else measure(options.bin, name, part.large)
        except (Broken, OSError) as error:
            sys.exit(f"scripts/bench operations: {name}: {error}")
        rows += rows_of(part, small, large)
    table = "\n".join(f"| {' | '.join(row)} |" for row in rows)
    print(table)
    if options.record:
        if source.rebuilt():
            sys.exit("scripts/bench operations: the programs were rebuilt meanwhile, so nothing is recorded")
        origin = provenance.in_words([source.entry(provenance.command_line("operations"))])
        page.update(PAGE, "operations", {"operations": f"{table}\n\n{origin}"})


if __name__ == "__main__":
    main()
