# SPDX-License-Identifier: Apache-2.0
"""Gossip's quality beside all-reduce's at equal samples, in a simulation of a script job with default settings.

docs/benchmarks/quality.md has the method. Runs go to one process for each CPU; the long ones take an hour on two.
"""

import argparse
import itertools
import multiprocessing
import os
import statistics
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import torch
from models import IMAGES, MODELS, gpt
from simulation import Exchange, train

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bench"))
import page  # type: ignore[import-not-found]  # noqa: E402
import provenance  # type: ignore[import-not-found]  # noqa: E402

LENGTHS = {"short": 1, "long": 4}
REPLICAS = (4, 16, 64)


class Run(NamedTuple):
    model: str
    steps: int
    exchange: Exchange
    rate: float
    seed: int


def measure(run: Run) -> float:
    torch.set_num_threads(1)
    model = MODELS[run.model]
    training = model.build(run.seed, [run.rate * gpt.schedule(step / run.steps) for step in range(run.steps)])
    train(training, run.exchange)
    with torch.no_grad():
        figure = model.evaluate(training.model.eval())
    print(f"{run}: {figure:.3f}", file=sys.stderr, flush=True)
    return figure


def methods(name: str, replicas: int, plain_adam: bool) -> list[Exchange]:
    """Without batch norm, all-reduce does the same at every size."""
    if name == "batch-norm":
        return [Exchange(replicas, all_reduce=True), Exchange(replicas)]
    return [Exchange(1, all_reduce=True), Exchange(replicas), *[Exchange(replicas, plain_adam=True)] * plain_adam]


def rows(options: argparse.Namespace) -> Iterator[list[str]]:
    steps = {name: MODELS[name].short_steps * LENGTHS[options.length] for name in options.models}
    cases, seeds = list(itertools.product(options.models, options.replicas)), range(1, options.seeds + 1)
    runs = dict.fromkeys(
        Run(name, steps[name], *rest)
        for name, replicas in cases
        for rest in itertools.product(methods(name, replicas, options.plain_adam), MODELS[name].rates, seeds)
    )
    with multiprocessing.get_context("spawn").Pool(len(os.sched_getaffinity(0))) as pool:
        figures = dict(zip(runs, pool.map(measure, runs, chunksize=1), strict=True))
    headings = ["gossip, same rate", "best rate", *["plain Adam, same rate", "best rate"] * options.plain_adam]
    yield ["model", "replicas", "all-reduce", *headings]
    for name, replicas in cases:
        model = MODELS[name]
        reference, *gossip = (
            {
                rate: statistics.mean(figures[Run(name, steps[name], each, rate, s)] for s in seeds)
                for rate in model.rates
            }
            for each in methods(name, replicas, options.plain_adam)
        )
        rate = model.best(reference, key=reference.get)
        others = [figure for by_rate in gossip for figure in (by_rate[rate], model.best(by_rate.values()))]
        digits = 3 if model.figure == "loss" else 2
        cells = [f"{figure - reference[rate]:+.{digits}f}" for figure in others]
        head = [f"{name}: {model.figure}", str(replicas), f"{reference[rate]:.{digits}f} at {rate}"]
        yield [*head, *cells, *[""] * (len(headings) - len(cells))]


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench quality", description=__doc__)
    add = parser.add_argument
    add("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    add("--length", choices=LENGTHS, default="short", help="long is four times short")
    add("--models", nargs="+", choices=MODELS, default=list(MODELS))
    add("--replicas", nargs="+", type=int, choices=(2, 4, 8, 16, 32, 64), default=REPLICAS)
    add("--seeds", type=int, default=3)
    add("--plain-adam", action="store_true", help="also run gossip without its correction of Adam")
    add("--record", action="store_true", help="replace that length's table in docs/benchmarks/quality.md")
    options = parser.parse_args()
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    if "batch-norm" in options.models and not IMAGES.is_dir():
        print(f"error: {IMAGES} is missing: run scripts/install-deps data", file=sys.stderr)
        return 3
    entry = provenance.Source(options.bin, ROOT, ["ggctl"]).entry(provenance.command_line("quality"))
    headings, *body = rows(options)
    table = "\n".join(f"| {' | '.join(row)} |" for row in (headings, ["---"] * len(headings), *body))
    text = f"{table}\n\n{provenance.in_words([entry])}"
    print(text)
    if options.record:
        page.update(ROOT / "docs/benchmarks/quality.md", "quality", {options.length: text})
    return 0


if __name__ == "__main__":
    sys.exit(main())
