# SPDX-License-Identifier: Apache-2.0
"""What the exchange adds to a step of one second with a large model and two workers, beside DDP.

docs/benchmarks/pytorch.md has the method. Needs root and iproute2.
"""

import argparse
import signal
import sys
from pathlib import Path

import runs
from main import PAGE, STOPPING, stop
from recipe import Recipe

# isort: split
import net  # type: ignore[import-not-found]  # main.py has put these on the path
import page  # type: ignore[import-not-found]
import provenance  # type: ignore[import-not-found]

LINKS = {"loopback": 0, "1 Gbit/s": 1000}
STEPS = {"none": 8, "ddp": 8, "gossipgrad": 20}  # ours changes its settings in the first ones
HEADINGS = ("type", "link", "s alone", "DDP, times alone", "ours", "DDP, more bytes a parameter", "ours")


def measure(options: argparse.Namespace, library: str, dtype: str, mbit: int) -> dict[str, float]:
    programs = runs.Programs(options.bin.resolve(), options.python, ("large_train.py", str(options.millions)))
    with runs.started(programs, Recipe(library, "", STEPS[library], workers=2), {}, mbit, dtype) as run:
        result = dict(run.result("result.json"))
    print(f"{library}, {dtype}, {mbit} Mbit/s: {result}", file=sys.stderr)
    return result


def table(options: argparse.Namespace) -> str:
    lines = [list(HEADINGS), ["---"] * len(HEADINGS)]
    for dtype in ("float32", "bfloat16"):
        alone = measure(options, "none", dtype, 0)
        for link, mbit in LINKS.items():
            both = [measure(options, library, dtype, mbit) for library in ("ddp", "gossipgrad")]
            times = [f"{each['seconds'] / alone['seconds']:.2f}" for each in both]
            memory = [f"{(each['bytes'] - alone['bytes']) / options.millions / 1e6:.1f}" for each in both]
            lines.append([dtype, link, f"{alone['seconds']:.2f}", *times, *memory])
    return f"**{options.millions} million parameters**\n\n" + "\n".join(f"| {' | '.join(line)} |" for line in lines)


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench large", description=__doc__)
    parser.add_argument("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--python", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--millions", type=int, default=124, help="of parameters")
    parser.add_argument("--record", action="store_true", help="replace the table in docs/benchmarks/pytorch.md")
    options = parser.parse_args()
    if options.millions < 1:
        parser.error("--millions must be at least 1")
    for number in STOPPING:
        signal.signal(number, stop)
    command = f"scripts/bench large --millions {options.millions}"
    try:
        net.check()
        entry = provenance.Source(options.bin, runs.ROOT).entry(command)
        text = f"{table(options)}\n\n{provenance.in_words([entry])}"
    except (net.Unavailable, runs.Failed) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1 if isinstance(error, runs.Failed) else 3
    except KeyboardInterrupt:
        return 130
    print(text)
    if options.record:
        page.update(PAGE, "large", {"large": text})
    return 0


if __name__ == "__main__":
    sys.exit(main())
