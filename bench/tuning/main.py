# SPDX-License-Identifier: Apache-2.0
"""Training over slow links with exchange.tune: auto, beside fixed methods and PyTorch.

docs/benchmarks/shaped.md has the method. Needs root and iproute2. Exit codes: 0 all measured, 1 some were not, 2 the
command line is wrong, 3 this machine cannot do it, 130 interrupted.
"""

import argparse
import contextlib
import datetime
import importlib
import itertools
import math
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import report

BENCH = Path(__file__).resolve().parents[1]
sys.path += [str(BENCH), str(BENCH / "shaped"), str(BENCH.parent / "tests/support")]
from harness import cluster, net  # noqa: E402

ddp, equal_load, results, testbed = map(importlib.import_module, ("ddp", "equal_load", "results", "testbed"))

Run = dict[str, Any]
JOB = Path(__file__).with_name("job.yaml")
TIMEOUT_SECONDS = 3600
MODELS = {
    "lenet": {"batch": 64, "epochs": 3, "samples": 60000, "test_samples": 10000},
    "resnet20": {"batch": 32, "epochs": 2, "samples": 12800, "test_samples": 4000},
}
OURS = {
    "none": {"exchange.algorithm": "none", "data.exchange": "none"},
    "allreduce": {"exchange.algorithm": "allreduce", "data.exchange": "none"},
    "auto": {"exchange.tune": "auto"},
    "auto-gossip": {"exchange.tune": "auto", "exchange.algorithm": "gossip-grad"},
    "defaults": {},
    "local-sgd": {"exchange.algorithm": "local-sgd", "data.exchange": "none"},
}
BASELINES = ("none", "allreduce", "torch-none")  # which do not depend on the link
TRAINED = ("none", "allreduce", "auto", "auto-gossip")  # the others are timed over a few steps
PERIOD = 8  # steps between two averages of local-sgd and torch-periodic


def links(text: str) -> list[tuple[int, int]]:
    """(Mbit/s, ms of round trip)"""
    found = [re.fullmatch(r"([1-9]\d*)(?:\+(\d+))?", word) for word in text.split(",")]
    if not all(found):
        raise argparse.ArgumentTypeError("write Mbit/s, or Mbit/s+ms of round trip, as in 100,500+50")
    return [(int(match[1]), int(match[2] or 0)) for match in found if match]


def parse() -> argparse.Namespace:
    parser: argparse.ArgumentParser = results.parser_for("tuning", __doc__, ("links",))
    add, positive = parser.add_argument, results.positive
    add("--models", type=results.some_of(MODELS), default=list(MODELS), help=f"some of {','.join(MODELS)}")
    add("--links", type=links, default="100,200,500,500+50", help="Mbit/s[+ms of round trip]; default: %(default)s")
    add("--methods", type=results.some_of(report.METHODS), help=f"some of {','.join(report.METHODS)}")
    add("--peer-python", metavar="PY", help="a Python with torch; without it, the torch methods are skipped")
    for name in ("epochs", "samples", "test_samples"):
        defaults = ", ".join(f"{sizes[name]} for {model}" for model, sizes in MODELS.items())
        add(f"--{name.replace('_', '-')}", type=positive, help=f"default: {defaults}")
    add("--steps", type=positive, default=24, help="timed steps of defaults and local-sgd; default: 24")
    add("--peer-steps", type=positive, default=8, help="timed steps of the torch methods; default: 8")
    options = parser.parse_args()
    if options.steps % PERIOD or options.peer_steps % PERIOD:
        parser.error(f"--steps and --peer-steps must be multiples of {PERIOD}, the period of the averages")
    if not 2 <= min(options.workers) <= max(options.workers) <= 200:
        parser.error("--workers must be from 2 to 200")
    if (options.samples or 0) > 60000 or (options.test_samples or 0) > 10000:
        parser.error("Fashion-MNIST has 60000 training and 10000 test samples")
    options.methods = options.methods or list(report.METHODS if options.peer_python else OURS)
    if set(options.methods) - set(OURS) and (why := ddp.problem(options.peer_python or "python3")):
        parser.error(f"the torch methods need --peer-python with torch: {why}")
    return options


def job_of(options: argparse.Namespace, model: str, workers: int, seed: int) -> Run:
    sizes = {name: getattr(options, name, None) or value for name, value in MODELS[model].items()}
    return {"model": model, "workers": workers, **sizes, "seed": seed}


def settings_of(case: Run) -> Run:
    return {
        "model.name": case["model"],
        "workers.min": case["workers"],
        "workers.max": case["workers"],
        "train.batch_size": case["batch"],
        "train.epochs": case["epochs"],
        "train.seed": case["seed"],
        "data.limit_train": case["samples"],
        "data.limit_test": case["test_samples"],
        **OURS[case["method"]],
    }


def endless(case: Run) -> Run:
    return {**settings_of(case), "train.epochs": 100000}


def moment(text: str) -> float:
    return datetime.datetime.fromisoformat(text).timestamp()


def chosen(status: Run) -> str:
    if not (tuning := status.get("tuning")):
        return "no change"
    words = [tuning["mode"], tuning["encoding"], f"overlap {tuning['overlap']}"]
    if tuning.get("algorithm") == "sign-mean":
        words[1:] = ["sign-mean"]
    words += [f"{name} {tuning[name]}" for name in ("partners", "fragments", "period") if tuning[name] > 1]
    return ", ".join(words + ["ring paused"] * tuning["ring_paused"])


def train(running: Any, case: Run) -> Run:
    status, reason = running.run(JOB, settings_of(case), TIMEOUT_SECONDS)
    if status is None:
        return {"failed": reason}
    began = next(moment(event["time"]) for event in status["events"] if event["reason"] == "Running")
    tuned = [event for event in status["events"] if event["reason"] in ("ExchangeTuned", "NoWait", "LockStep")]
    return {
        "seconds": status["result"]["train_seconds"],
        "job_seconds": moment(status["finished"]) - began,
        "accuracy": 100 * status["result"]["test_accuracy"],
        "chosen": chosen(status) if case["method"].startswith("auto") else "",
        "events": [f"{moment(event['time']) - began:.1f} s: {event['message']}" for event in tuned],
    }


def scaled(case: Run, step_seconds: float) -> Run:
    steps = case["epochs"] * math.ceil(case["samples"] / case["workers"] / case["batch"])
    return {"seconds": steps * step_seconds, "scaled": True}


def time_ours(options: argparse.Namespace, running: Any, case: Run) -> Run:
    timing, reason = equal_load.time_jobs(running, JOB, endless(case), 1, options.steps)
    return scaled(case, timing["step_seconds"]) if timing else {"failed": reason}


def time_torch(options: argparse.Namespace, star: Any, cases: list[Run]) -> Iterator[Run]:
    """In one start of PyTorch, which takes longer than the steps."""
    methods = [case["method"].removeprefix("torch-") for case in cases]
    work = cases[0]["model"], cases[0]["batch"], options.peer_steps, methods
    seconds, reason = ddp.run(star, options.peer_python, options.bin / "gg-bench-engine", *work, TIMEOUT_SECONDS)
    for case, method in zip(cases, methods, strict=True):
        yield scaled(case, seconds[method]) if seconds else {"failed": reason}


@contextlib.contextmanager
def network(options: argparse.Namespace, workers: int, mbit: int, round_trip_ms: int) -> Iterator[Any]:
    with net.ShapedNetwork(workers + 1, round_trip_ms, options.bin / "gg-bench-delay") as star:
        if mbit:
            star.shape_all(mbit)
        yield star


def measure_links(options: argparse.Namespace, saved: Any, job: Run) -> None:
    for mbit, round_trip_ms in [(0, 0), *options.links]:
        common = {"part": "links", **job, "mbit": mbit, "round_trip_ms": round_trip_ms}
        cases = [{**common, "method": method} for method in options.methods if (method in BASELINES) == (mbit == 0)]
        cases = list(filter(saved.lacks, cases))
        if not cases:
            continue
        with network(options, job["workers"], mbit, round_trip_ms) as star:
            if ours := [case for case in cases if case["method"] in OURS]:
                with testbed.Testbed(star, options.bin) as running:
                    for case in ours:
                        whole = case["method"] in TRAINED
                        saved.add(case, train(running, case) if whole else time_ours(options, running, case))
            if theirs := [case for case in cases if case not in ours]:
                for case, figures in zip(theirs, time_torch(options, star, theirs), strict=True):
                    saved.add(case, figures)


def measure(options: argparse.Namespace, saved: Any) -> None:
    net.check()
    for seed in range(1, options.seeds + 1):
        for model, workers in itertools.product(options.models, options.workers):
            measure_links(options, saved, job_of(options, model, workers, seed))


def main() -> int:
    options = parse()
    saved = results.Results("tuning", options, report.tables, page_name="shaped")
    try:
        return int(saved.main(lambda: measure(options, saved)))
    except (net.Unavailable, cluster.Broken, equal_load.Failed) as error:
        print(f"error: {error}", file=sys.stderr)
        return 3 if isinstance(error, net.Unavailable) else 1


if __name__ == "__main__":
    sys.exit(main())
