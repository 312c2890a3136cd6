# SPDX-License-Identifier: Apache-2.0
"""The command line and result file of a benchmark whose runs add up: each is saved at once, and not made twice.

A run is a flat JSON object: its case (what was varied), "seed", "source", and either figures or "failed".
"""

import argparse
import importlib
import json
import signal
import statistics
import sys
from collections.abc import Callable, Collection, Iterable, Sequence
from pathlib import Path
from typing import Any

page = importlib.import_module("page")
provenance = importlib.import_module("provenance")

ROOT = Path(__file__).resolve().parents[1]
STOPPING = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)
Run = dict[str, Any]
Tables = Callable[[list[Run]], dict[str, str]]  # Markdown by part


def some_of(known: Collection[str]) -> Callable[[str], list[str]]:
    def names(text: str) -> list[str]:
        if unknown := set(text.split(",")) - set(known):
            raise argparse.ArgumentTypeError(f"unknown: {', '.join(sorted(unknown))}; choose from {', '.join(known)}")
        return text.split(",")

    return names


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be above zero")
    return int(text)


def positives(text: str) -> list[int]:
    return [positive(word) for word in text.split(",")]


def parser_for(
    name: str, description: str | None, parts: Sequence[str], workers: str = "4,8"
) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog=f"scripts/bench {name}", description=description)
    add = parser.add_argument
    add("--bin", type=Path, default=ROOT / "build/release/bin", help=argparse.SUPPRESS)
    add("--only", type=some_of(parts), default=parts, metavar="PARTS", help=f"some of {','.join(parts)}")
    add("--workers", type=positives, default=positives(workers), help=f"default: {workers}")
    add("--seeds", type=positive, default=1, help="run each case with this many seeds; the tables show medians")
    add("--again", action="store_true", help="also repeat the chosen runs that the file already has")
    add("--out", type=Path, default=ROOT / f"build/bench/{name}.json", help=f"default: build/bench/{name}.json")
    add("--record", action="store_true", help=f"use docs/benchmarks/{name}.json instead, and update its page")
    add("--tables-only", action="store_true", help="measure nothing: update the page from its JSON file")
    return parser


def groups(runs: Iterable[Run], *keys: str) -> dict[tuple[Any, ...], list[Run]]:
    """By the values of the keys, in the order of their first runs."""
    found: dict[tuple[Any, ...], list[Run]] = {}
    for run in runs:
        found.setdefault(tuple(run[key] for key in keys), []).append(run)
    return found


def median(runs: Iterable[Run], key: str) -> float | None:
    values: list[float] = [run[key] for run in runs if run.get(key) is not None]
    return statistics.median(values) if values else None


def ratio(a: float | None, b: float | None) -> float | None:
    return a / b if a is not None and b else None


def difference(a: float | None, b: float | None) -> float | None:
    return None if a is None or b is None else a - b


def cell(value: float | None, style: str) -> str:
    return "" if value is None else format(value, style)


def remarks(runs: Iterable[Run], key: str) -> str:
    """The distinct texts under `key`, and the failures."""
    texts = (f"failed: {run['failed']}" if "failed" in run else run.get(key, "") for run in runs)
    return "; ".join(dict.fromkeys(filter(None, texts))).replace("|", "\\|").replace("\n", " ")


def table(headings: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    return "\n".join(f"| {' | '.join(map(str, row))} |" for row in (headings, ["---"] * len(headings), *rows))


class Results:
    def __init__(self, name: str, page_name: str, options: argparse.Namespace, tables: Tables) -> None:
        """The tables go to the file `page_name` in docs/benchmarks."""
        self._name, self._options, self._tables = name, options, tables
        self._page = ROOT / "docs/benchmarks" / page_name
        self._recorded = options.record or options.tables_only
        self._path: Path = self._page.with_name(f"{name}.json") if self._recorded else options.out
        self._runs: list[Run] = json.loads(self._path.read_text()) if self._path.exists() else []
        self._failed = False
        self._source: Any = None

    def lacks(self, case: Run) -> bool:
        """Whether to make this run. One that failed is tried again."""
        return self._options.again or not any(case.items() <= run.items() and "failed" not in run for run in self._runs)

    def add(self, case: Run, figures: Run) -> None:
        if self._source.rebuilt():
            sys.exit(f"error: the programs in {self._options.bin} changed while they were measured: start again")
        print(*case.values(), json.dumps(figures), file=sys.stderr, flush=True)
        self._failed |= "failed" in figures
        self._runs = [run for run in self._runs if not case.items() <= run.items()]
        self._runs.append({**case, **figures, "source": self._source.entry(provenance.command_line(self._name))})
        self._path.parent.mkdir(parents=True, exist_ok=True)
        page.replace_file(self._path, "[\n" + ",\n".join(map(json.dumps, self._runs)) + "\n]\n")
        if self._recorded:
            page.update(self._page, self._name, self._sections())

    def _sections(self) -> dict[str, str]:
        sections = {}
        for part, text in self._tables(self._runs).items():
            sources: list[Run] = []
            for run in self._runs:
                if run["part"] == part:
                    sources = provenance.with_entry(sources, run["source"])
            sections[part] = f"{text}\n\n{provenance.in_words(sources)}" if sources else ""
        return sections

    def main(self, measure: Callable[[], None]) -> int:
        """The exit code: 0 all measured, 1 some were not, 130 interrupted."""
        if self._options.tables_only:
            page.update(self._page, self._name, self._sections())
            return 0
        for number in STOPPING:
            signal.signal(number, _stop)
        self._source = provenance.Source(self._options.bin, ROOT)
        try:
            measure()
        except KeyboardInterrupt:
            print(f"interrupted; finished runs are in {self._path}", file=sys.stderr)
            return 130
        print("\n\n".join(filter(None, self._sections().values())))
        return int(self._failed)


def _stop(*_: object) -> None:
    for number in STOPPING:
        signal.signal(number, lambda *_: None)  # a second signal would leave processes and namespaces behind
    raise KeyboardInterrupt
