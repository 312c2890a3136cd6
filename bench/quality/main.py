# SPDX-License-Identifier: Apache-2.0
"""Gossip's quality beside all-reduce's at equal samples, in a simulation of a script job with default settings.

docs/benchmarks/quality.md has the method. Each run takes one CPU. Its result is kept in build/bench/quality until the
simulation changes, so an interrupted command continues, and commands can run side by side.
"""

import argparse
import functools
import hashlib
import itertools
import statistics
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import torch
from models import IMAGES, MODELS, ROWS, gpt
from pools import POOLS, WORKERS, train_on_workers
from simulation import Exchange, train

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bench"))
import page  # type: ignore[import-not-found]  # noqa: E402
import provenance  # type: ignore[import-not-found]  # noqa: E402

LENGTHS = {"short": 1, "long": 4}
REPLICAS = (4, 16, 64)
SOURCES = (
    "bench/quality/fresh_partners.py",
    "bench/quality/models.py",
    "bench/quality/simulation.py",
    "examples/pytorch/gpt.py",
    "python/gossipgrad/_exchange/fresh_blocks.py",
    "python/gossipgrad/_optim/adam_correction.py",
)
VERSION = (sys.version, torch.__version__, [(ROOT / name).read_text() for name in SOURCES])
SIGN_SOURCES = ("bench/quality/sign_mean.py", "python/gossipgrad/_exchange/sign_rule.py")
SIGN_VERSION = (VERSION, [(ROOT / name).read_text() for name in SIGN_SOURCES])
PRICED = {
    "defaults: two fresh partners": Exchange(16),
    "one fresh partner": Exchange(16, partners=1),
    "defaults, a tenth of the messages lost": Exchange(16, lost=0.1),
    "defaults, two sites": Exchange(16, sites=2),
    "weights: three partners": Exchange(16, weights_only=True),
    "weights: three partners, a tenth of the messages lost": Exchange(16, weights_only=True, lost=0.1),
    "weights: three partners, two sites": Exchange(16, weights_only=True, sites=2),
    "weights: two partners": Exchange(16, weights_only=True, partners=2),
    "weights: one fresh partner": Exchange(16, weights_only=True, overlap=False),
    "weights: one late partner": Exchange(16, weights_only=True, partners=1),
    "weights: one late partner, 3 fragments": Exchange(16, weights_only=True, fragments=3),
    "weights: one late partner, 12 fragments": Exchange(16, weights_only=True, fragments=12),
}


class Run(NamedTuple):
    model: str
    steps: int
    exchange: Exchange
    rate: float
    seed: int = 1


def measure(run: Run) -> tuple[float, float]:
    """The model's figure, and the bits that train() returns."""
    version = SIGN_VERSION if run.exchange.signs else VERSION
    kept = ROOT / "build/bench/quality" / hashlib.sha256(repr((run, version)).encode()).hexdigest()
    if not kept.exists():
        model = MODELS[run.model]
        rates = [run.rate * gpt.schedule(step / run.steps) for step in range(run.steps)]
        rows = {"rows": sum(run.exchange.samples)} if run.exchange.samples else {}
        training = model.build(run.seed, rates, **rows)
        bits = train(training, run.exchange)
        with torch.no_grad():
            figure = model.evaluate(training.model.eval())
        print(f"{run}: {figure:.3f}", file=sys.stderr, flush=True)
        kept.parent.mkdir(parents=True, exist_ok=True)
        page.replace_file(kept, f"{figure} {bits}")
    figure, bits = map(float, kept.read_text().split())
    return figure, bits


def at_best_rate(run: Run, seeds: int = 1) -> Run:
    """Halves the rate for as long as that helps; if it does not, doubles it likewise."""
    best, better = run, functools.partial(MODELS[run.model].best, key=lambda each: mean(each, seeds))
    for factor in (0.5, 2):
        while better(best, other := best._replace(rate=best.rate * factor)) is other:
            best = other
        if best is not run:
            break
    return best


def all_reduce(name: str, replicas: int, options: argparse.Namespace) -> Run:
    """Without batch norm, it does the same at every size."""
    exchange = Exchange(replicas if name == "batch-norm" else 1, all_reduce=True)
    steps = MODELS[name].short_steps * LENGTHS[options.length]
    run = Run(name, steps, exchange, options.rate or MODELS[name].rate)
    return run if options.rate else at_best_rate(run, options.seeds)


def mean(run: Run, seeds: int) -> float:
    return statistics.mean(measure(run._replace(seed=seed + 1))[0] for seed in range(seeds))


def gaps(options: argparse.Namespace) -> Iterator[list[str]]:
    headings = ["model", "replicas", "bits", "all-reduce", "gossip, same rate"]
    yield [*headings, *["gossip, best rate"] * (not options.same_rate)]
    for name in options.models:
        digits = 3 if MODELS[name].figure == "loss" else 2
        for replicas in options.replicas:
            reference = all_reduce(name, replicas, options)
            exchange = Exchange(replicas, weights_only=options.weights_only, partners=options.partners)
            figure, same = mean(reference, options.seeds), reference._replace(exchange=exchange)
            row = [f"{name}: {MODELS[name].figure}", str(replicas), f"{measure(same)[1]:.0f}"]
            row.append(f"{figure:.{digits}f} at {reference.rate}")
            row.append(f"{mean(same, options.seeds) - figure:+.{digits}f}")
            if not options.same_rate:
                best = at_best_rate(same)  # by one seed, which the others may overrule
                if MODELS[name].best(same, best, key=lambda run: mean(run, options.seeds)) is same:
                    best = same
                row.append(f"{mean(best, options.seeds) - figure:+.{digits}f} at {best.rate}")
            yield row


def signs(options: argparse.Namespace) -> Iterator[list[str]]:
    yield ["model", "replicas", "fragments", "bits", "all-reduce", "sign-mean, same rate"]
    for name, replicas, fragments in itertools.product(options.models, options.replicas, options.signs):
        reference, digits = all_reduce(name, replicas, options), 3 if MODELS[name].figure == "loss" else 2
        run = reference._replace(exchange=Exchange(replicas, signs=True, fragments=fragments))
        figure = mean(reference, options.seeds)
        row = [f"{name}: {MODELS[name].figure}", str(replicas), str(fragments), f"{measure(run)[1]:.2f}"]
        yield [*row, f"{figure:.{digits}f} at {run.rate}", f"{mean(run, options.seeds) - figure:+.{digits}f}"]


def prices(options: argparse.Namespace) -> Iterator[list[str]]:
    yield ["settings", "nats above all-reduce"]
    reference = all_reduce("transformer", 16, options)
    for name, exchange in PRICED.items():
        gap = mean(reference._replace(exchange=exchange), options.seeds) - mean(reference, options.seeds)
        yield [name, f"{gap:+.3f}"]


def pools(options: argparse.Namespace) -> Iterator[list[str]]:
    yield ["pool", "rows of a step", "steps", "nats above all-reduce, by seed", "mean"]
    reference = all_reduce("transformer", WORKERS, options)
    for name in options.pools or POOLS:
        pool, gaps = POOLS[name], []
        samples, steps = pool.samples, round(reference.steps * ROWS / sum(pool.samples))
        for seed in range(1, options.seeds + 1):
            if options.real:
                loss, samples, steps = train_on_workers(options.bin, name, seed, reference.steps, reference.rate)
            else:
                loss, _ = measure(Run("transformer", steps, Exchange(WORKERS, samples=samples), reference.rate, seed))
            gaps.append(loss - measure(reference._replace(seed=seed))[0])
        rows = ", ".join(f"{samples.count(count)} x {count}" for count in sorted(set(samples)))
        yield [pool.title, rows, str(steps), ", ".join(f"{gap:+.3f}" for gap in gaps), f"{statistics.mean(gaps):+.3f}"]


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench quality", description=__doc__)
    add = parser.add_argument
    add("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    add("--length", choices=LENGTHS, default="short", help="long is four times short")
    add("--models", nargs="+", choices=MODELS, default=["transformer", "batch-norm"])
    add("--replicas", nargs="+", type=int, choices=(2, 4, 8, 16, 32, 64, 128), default=REPLICAS)
    add("--partners", type=int, default=0, help="of each step, instead of the default")
    add("--weights-only", action="store_true", help="do not mix the momentum, as under `payload: weights`")
    add("--seeds", type=int, default=3)
    add("--same-rate", action="store_true", help="do not search for gossip's best learning rate")
    add("--prices", action="store_true", help="compare settings instead, for the transformer with 16 replicas")
    add("--signs", nargs="+", type=int, metavar="FRAGMENTS", help="measure sign-mean instead, with so many fragments")
    add("--pools", nargs="*", choices=POOLS, help="compare pools of 16 unequal workers instead; by default all")
    add("--real", action="store_true", help="with --pools: train on real workers, which take about 5 GB")
    add("--rate", type=float, help="the peak learning rate of all-reduce, instead of a search for the best")
    add("--record", action="store_true", help="with --prices or --pools: replace that table in docs/benchmarks")
    options = parser.parse_args()
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    has_pools = options.pools is not None
    if options.real and not has_pools:
        parser.error("--real needs --pools")
    if options.record and not (options.prices or has_pools):
        parser.error("--record needs --prices or --pools: copy other rows into docs/benchmarks/quality.md")
    if "batch-norm" in options.models and not has_pools and not IMAGES.is_dir():
        print(f"error: {IMAGES} is missing: run scripts/install-deps data", file=sys.stderr)
        return 3
    entry = provenance.Source(options.bin, ROOT, ["ggctl"]).entry(provenance.command_line("quality"))
    torch.set_num_threads(1)
    part = pools if has_pools else prices if options.prices else signs if options.signs else gaps
    headings, *body = part(options)
    table = "\n".join(f"| {' | '.join(row)} |" for row in (headings, ["---"] * len(headings), *body))
    text = f"{table}\n\n{provenance.in_words([entry])}"
    print(text)
    if options.record:
        page.update(ROOT / "docs/benchmarks/quality.md", "quality", {part.__name__ + "-real" * options.real: text})
    return 0


if __name__ == "__main__":
    sys.exit(main())
