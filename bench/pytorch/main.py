# SPDX-License-Identifier: Apache-2.0
"""One training script under GossipGraD, DDP, DDP with its fp16 hook, and torchft.

docs/benchmarks/pytorch.md has the method. Needs root and iproute2; nothing is left behind. Exit codes: 0 all measured,
1 some were not, 2 the command line is wrong, 3 this machine cannot do it, 130 interrupted.
"""

import argparse
import contextlib
import functools
import json
import signal
import subprocess
import sys
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

import bits
import parts
import race
import rented
import runs
import tables
from kept import KeptRows

sys.path.append(str(runs.ROOT / "bench"))
import page  # type: ignore[import-not-found]
import provenance  # type: ignore[import-not-found]
from harness import net  # runs.py has put it on the path

STOPPING = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)
PAGE = runs.ROOT / "docs/benchmarks/pytorch.md"
QUICK_PARTS = ("kill",)
CONDITIONS = [*rented.POOLS, *race.CONDITIONS]
VERSIONS = """
import importlib.metadata, json
print(json.dumps({name: importlib.metadata.version(name) for name in ("torch", "torchft")}))
"""


class AllParts(bits.Bits, rented.Rented):
    """One object measures all parts, so that they share their runs."""


def some_of(known: Collection[str]) -> Callable[[str], list[str]]:
    def names(text: str) -> list[str]:
        if unknown := set(text.split(",")) - set(known):
            raise argparse.ArgumentTypeError(f"unknown: {', '.join(sorted(unknown))}; choose from {', '.join(known)}")
        return [name for name in known if name in text.split(",")]

    return names


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/bench pytorch", description=__doc__)
    add = parser.add_argument
    add("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    add("--quick", action="store_true", help=f"short runs of {', '.join(QUICK_PARTS)}, or of the parts in --only")
    add("--only", type=some_of(tables.PARTS), metavar="PARTS", help=f"some of {','.join(tables.PARTS)}")
    add("--methods", type=some_of(parts.METHODS), help=f"for rented, race and kill: some of {','.join(parts.METHODS)}")
    add("--conditions", type=some_of(CONDITIONS), help=f"for rented and race: some of {','.join(CONDITIONS)}")
    add("--composed", action="store_true", help="for rented: time a few steps of undisturbed peers, not whole runs")
    add("--again", action="store_true", help="for rented and race: also measure the chosen rows that are kept")
    add("--rounds", type=int, default=1, help="repeat each run with this many seeds, and take medians")
    add("--text", type=Path, default=Path("/usr/share/doc/python3.11/html/_sources"), help="a file or a directory")
    add("--peer-python", metavar="PY", help="a Python with bench/pytorch/requirements.txt; default: install one")
    add("--out", type=Path, help="JSON file that gets each finished part; default: build/bench/pytorch[-quick].json")
    add("--record", action="store_true", help="replace the table of each finished part in docs/benchmarks")
    add("-o", "--output", choices=("table", "json"), default="table")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not options.text.exists():
        parser.error(f"{options.text} does not exist: install Debian's python3.11-doc, or give --text")
    options.only = options.only or (QUICK_PARTS if options.quick else tables.PARTS)
    options.out = options.out or runs.ROOT / "build/bench" / ("pytorch-quick.json" if options.quick else "pytorch.json")
    return options


def peer_python(given: str | None) -> tuple[str, dict[str, str]]:
    """The interpreter of all runs, and the versions of its libraries."""
    if not given:
        install = ". scripts/lib.sh && python_tools build/pytorch-bench-tools bench/pytorch/requirements.txt"
        print("using build/pytorch-bench-tools; the first run installs it", file=sys.stderr)
        if subprocess.run(["bash", "-c", install], cwd=runs.ROOT, stdout=sys.stderr, timeout=3600).returncode != 0:
            raise net.Unavailable("could not install bench/pytorch/requirements.txt; give --peer-python")
    python = given or str(runs.ROOT / "build/pytorch-bench-tools/bin/python")
    try:
        return python, json.loads(subprocess.check_output([python, "-c", VERSIONS], timeout=60))
    except (OSError, subprocess.SubprocessError):
        raise net.Unavailable(f"{python} is not a Python with bench/pytorch/requirements.txt") from None


def save(path: Path, part: str, result: dict[str, Any]) -> None:
    """The file's other parts stay."""
    path.parent.mkdir(parents=True, exist_ok=True)
    saved = json.loads(path.read_text()) if path.exists() else {}
    page.replace_file(path, json.dumps({**saved, part: result}, indent=1) + "\n")


def measure(options: argparse.Namespace, cleanup: contextlib.ExitStack) -> dict[str, Any]:
    net.check()
    python, versions = peer_python(options.peer_python)
    source = provenance.Source(options.bin, runs.ROOT)
    entry = source.entry(provenance.command_line("pytorch"))
    note = ", ".join(f"{name} {version}" for name, version in versions.items()) + "."
    programs = runs.Programs(options.bin.resolve(), python)
    kept = KeptRows(options.out.with_suffix(".rows.json"), source, entry, options.again)
    benchmark = AllParts(
        programs,
        str(options.text.resolve()),
        parts.QUICK if options.quick else parts.FULL,
        [parts.METHODS[name] for name in options.methods or parts.METHODS],
        options.rounds,
        choice=race.Choice(kept, options.conditions or CONDITIONS, options.composed),
        preloaded=functools.cache(lambda: cleanup.enter_context(runs.preloaded(programs))),
    )
    report = {}
    for part in options.only:
        print(f"== {part}", file=sys.stderr)
        rows = getattr(benchmark, part)()
        if source.rebuilt():
            raise runs.Failed(f"the programs in {options.bin} changed while they were measured")
        sources = kept.take_sources() or [entry]
        report[part] = {"sources": sources, "note": note, "rows": rows}
        text = f"{tables.markdown(part, rows)}\n\n{provenance.in_words(sources)}\n\n{note}"
        save(options.out, part, report[part])
        if options.record:
            page.update(PAGE.with_name("network.md") if part.startswith("bits") else PAGE, "pytorch", {part: text})
        if options.output == "table":
            print(text, end="\n\n", flush=True)
    if options.output == "json":
        print(json.dumps(report, indent=1))
    return report


def stop(*_: object) -> None:
    for number in STOPPING:
        signal.signal(number, lambda *_: None)  # a second signal would leave namespaces behind
    raise KeyboardInterrupt


def main() -> int:
    options = parse()
    for number in STOPPING:
        signal.signal(number, stop)
    try:
        with contextlib.ExitStack() as cleanup:
            report = measure(options, cleanup)
    except (net.Unavailable, runs.Failed) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1 if isinstance(error, runs.Failed) else 3
    except KeyboardInterrupt:
        print(f"interrupted; finished parts are in {options.out}", file=sys.stderr)
        return 130
    return int(any("failed" in row for part in report.values() for row in part["rows"]))


if __name__ == "__main__":
    sys.exit(main())
