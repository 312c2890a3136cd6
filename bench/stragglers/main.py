# SPDX-License-Identifier: Apache-2.0
"""What slow, frozen or unequal workers cost a job in pace and accuracy.

docs/benchmarks/faults.md has the method. Exit codes: 0 all measured, 1 some were not, 2 the command line is wrong,
130 interrupted.
"""

import argparse
import contextlib
import dataclasses
import http.client
import importlib
import itertools
import json
import re
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / directory) for directory in ("tests/chaos", "bench", "tests/support")]
audit, ledger, logs, results, target = map(importlib.import_module, ("audit", "ledger", "logs", "results", "target"))

Run = dict[str, Any]
FAULTS = {"slow": (0.08, 0.02), "freeze": (2.0, 3.0)}  # seconds stopped, then running
MODES = {"defaults": {}, "equal-batches": {"exchange.adaptive_deadline": "false"}}
# Seconds. The two under the fault are whole cycles of either fault.
WARM_UP, BEFORE, SETTLING, DURING, AFTER = 2, 5, 5, 10, 8
TIMEOUT_SECONDS = 1800
PACE_JOB = {
    "model.name": "lenet",
    "data.format": "synthetic",
    "data.train_samples": 32768,
    "data.test_samples": 256,
    "train.epochs": 100000,
    "train.batch_size": 16,
}
EXAMPLE = ROOT / "examples/fashion-lenet.yaml"
SAMPLES, BATCH = 60000, 64  # of the example
SPEEDS = (1, 1, 0.7, 0.5)
SLEEP_MS = 60  # for a full batch at speed 1, so that two cores are mostly idle


@dataclasses.dataclass(frozen=True)
class Reading:
    at: float
    samples: list[float]  # by worker; the last one is the victim


def pace(begin: Reading, end: Reading, workers: slice = slice(-1)) -> float:
    """Samples per second; by default of all but the victim."""
    return (sum(end.samples[workers]) - sum(begin.samples[workers])) / (end.at - begin.at)


def read(cluster: Any) -> Reading:
    samples = []
    for name in cluster.workers:
        address = json.loads((cluster.folder / f"{name}.json").read_text())["http"]
        with contextlib.closing(http.client.HTTPConnection(address, timeout=10)) as connection:
            connection.request("GET", "/metrics")
            text = connection.getresponse().read().decode()
        samples.append(sum(map(float, re.findall(r"^gossipgrad_samples_total\S* (\S+)", text, re.MULTILINE))))
    return Reading(time.monotonic(), samples)


def disturb(cluster: Any, fault: str, seconds: float) -> None:
    """Whole cycles, at least one. The victim runs afterwards."""
    if fault == "none":
        time.sleep(seconds)
        return
    victim = list(cluster.workers.values())[-1].process
    stopped, running = FAULTS[fault]
    for _ in range(max(1, round(seconds / (stopped + running)))):
        victim.send_signal(signal.SIGSTOP)
        time.sleep(stopped)
        victim.send_signal(signal.SIGCONT)
        time.sleep(running)


def await_state(cluster: Any, state: str, pause: Callable[[], None]) -> Run:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while (status := cluster.job() or {}).get("state") != state:
        gone = cluster.gone() or not cluster.coordinator.runs()
        if gone or status.get("state") in ("Succeeded", "Failed", "Cancelled") or time.monotonic() > deadline:
            raise target.Broken(f"the job is {status.get('state')}, not {state}: {status.get('reason')}")
        pause()
    return dict(status)


@contextlib.contextmanager
def training(
    options: argparse.Namespace,
    directory: Path,
    case: Run,
    settings: Run,
    file: Path | None,
    sleeps_ms: Sequence[int] = (),
) -> Iterator[Any]:
    """A cluster with default timeouts, whose job is running. `sleeps_ms`: for a full batch, by worker."""
    programs = target.Programs(options.bin.resolve(), options.bin.resolve())
    with target.Target(directory, programs, directory / "cache") as cluster:
        cluster.start_coordinator(timeouts=())
        for worker in range(case["workers"]):
            cluster.add_worker(f"sample=sleep({sleeps_ms[worker] / BATCH})" if sleeps_ms else "")
        size = {"workers.min": case["workers"], "workers.max": case["workers"], "workers.threads": 1}
        cluster.submit({**settings, **size, "train.seed": case["seed"]}, file)
        await_state(cluster, "Running", lambda: time.sleep(0.1))
        yield cluster


def measure_pace(options: argparse.Namespace, directory: Path, case: Run) -> Run:
    with training(options, directory, case, {**PACE_JOB, **MODES[case["mode"]]}, None) as cluster:

        def after(fault: str, seconds: float) -> Reading:
            disturb(cluster, fault, seconds)
            return read(cluster)

        before = after("none", WARM_UP), after("none", BEFORE)
        began = time.time()
        during = after(case["fault"], SETTLING), after(case["fault"], DURING)
        recovery = [during[1], *(after("none", 1) for _ in range(AFTER))]
        events = await_state(cluster, "Running", lambda: time.sleep(0.1))["events"]
    if not pace(*before):
        raise target.Broken("the job took no step before the fault")
    named = [
        (event["worker"], logs.moment(event["time"]) - began)
        for event in events
        if event["reason"] in ("Straggler", "SetAside")
    ]
    victim = list(cluster.workers)[-1]
    wrong = sorted({worker for worker, _ in named} - {victim})
    return {
        "samples_per_second": pace(*before),
        "others": pace(*during) / pace(*before),
        "all": pace(*during, slice(None)) / pace(*before, slice(None)),
        "lowest_after": min(map(pace, recovery, recovery[2:])) / pace(*before),
        "named_seconds": next((seconds for worker, seconds in named if worker == victim and seconds >= 0), None),
        "remark": f"also named: {', '.join(wrong)}" if wrong else "",
        "events": [f"{logs.moment(event['time']) - began:.1f} {event['reason']}" for event in events],
    }


def measure_accuracy(options: argparse.Namespace, directory: Path, case: Run, sleeps_ms: Sequence[int] = ()) -> Run:
    settings = {"train.epochs": case["epochs"], "train.batch_size": BATCH, "data.exchange": "ring"}
    with training(
        options, directory, case, {**settings, "train.evaluate_every_epochs": 0}, EXAMPLE, sleeps_ms
    ) as cluster:
        status = await_state(cluster, "Succeeded", lambda: disturb(cluster, case["fault"], 2))
    result = status["result"]
    first = {event["reason"]: logs.moment(event["time"]) for event in reversed(status["events"])}
    found = audit.judge(directory, ledger.Job(SAMPLES, case["epochs"], BATCH, True))
    if found.problems:
        raise target.Broken(f"the ledger has {len(found.problems)} problems, first: {found.problems[0]}")
    return {
        "accuracy": 100 * result["test_accuracy"],
        "seconds": result["train_seconds"],
        "job_seconds": first["Succeeded"] - first["Running"],
        "shares_seconds": results.difference(first.get("Shares"), first["Running"]),
        "read": found.totals[ledger.ONCE],
        "again": sum(count for cause, count in found.totals.items() if cause.startswith("again")),
        "unread": sum(len(samples) for _, _, samples in found.unread),
    }


def measure_unequal(options: argparse.Namespace, directory: Path, case: Run) -> Run:
    for name in ("alone", "unequal", "equal"):
        (directory / name).mkdir()
    with training(options, directory / "alone", {**case, "workers": 1}, {}, EXAMPLE, [SLEEP_MS]) as cluster:
        time.sleep(WARM_UP)
        begin = read(cluster)
        time.sleep(DURING)
        alone = pace(begin, read(cluster), slice(None))
    sleeps_ms = [round(SLEEP_MS + 1000 * BATCH / alone * (1 / speed - 1)) for speed in SPEEDS]
    unequal = measure_accuracy(options, directory / "unequal", case, sleeps_ms)
    equal = measure_accuracy(options, directory / "equal", case)
    return {
        **unequal,
        "sleeps_ms": sleeps_ms,
        "of_sum": SAMPLES * case["epochs"] / unequal["job_seconds"] / (alone * sum(SPEEDS)),
        "change": unequal["accuracy"] - equal["accuracy"],
        "remark": "" if equal["shares_seconds"] is None else "equal workers got shares",
    }


PARTS: dict[str, Callable[[argparse.Namespace, Path, Run], Run]] = {
    "pace": measure_pace,
    "accuracy": measure_accuracy,
    "unequal": measure_unequal,
}


def cases(options: argparse.Namespace) -> Iterator[Run]:
    for seed, part, workers in itertools.product(range(1, options.seeds + 1), options.only, options.workers):
        case = {"part": part, "workers": workers, "seed": seed}
        if part == "pace":
            yield from ({**case, "fault": fault, "mode": mode} for fault in options.faults for mode in options.modes)
        elif part == "accuracy":
            yield from ({**case, "epochs": options.epochs, "fault": fault} for fault in ("none", *options.faults))
        elif workers == len(SPEEDS):
            yield {**case, "epochs": options.epochs, "fault": "none"}


def tables(runs: list[Run]) -> dict[str, str]:
    median, cell = results.median, results.cell
    paces = results.groups((run for run in runs if run["part"] == "pace"), "workers", "fault", "mode")
    columns = {"others": ".0%", "all": ".0%", "lowest_after": ".0%", "named_seconds": ".1f"}
    pace_rows = [
        [
            *key,
            len(own),
            *(cell(median(own, name), style) for name, style in columns.items()),
            results.remarks(own, "remark"),
        ]
        for key, own in sorted(paces.items())
    ]
    trainings = results.groups((run for run in runs if run["part"] == "accuracy"), "workers", "epochs", "fault")
    accuracy_rows = []
    for key, own in sorted(trainings.items()):
        accuracy, undisturbed = median(own, "accuracy"), median(trainings.get((*key[:2], "none"), []), "accuracy")
        figures = [cell(accuracy, ".2f"), cell(results.difference(accuracy, undisturbed), "+.2f")]
        counts = [cell(median(own, name), ",.0f") for name in ("read", "again")]
        unread = max((run["unread"] for run in own if "unread" in run), default="")
        accuracy_rows.append([*key, len(own), *figures, *counts, unread, results.remarks(own, "remark")])
    columns = {"job_seconds": ".0f", "shares_seconds": ".1f", "of_sum": ".1%", "accuracy": ".2f", "change": "+.2f"}
    unequal_rows = [
        [
            run["seed"],
            *(cell(run.get(name), style) for name, style in columns.items()),
            results.remarks([run], "remark"),
        ]
        for run in runs
        if run["part"] == "unequal"
    ]
    return {
        "unequal": results.table(
            ("seed", "job, s", "shares after, s", "of the sum", "accuracy, %", "change", "notes"), unequal_rows
        ),
        "pace": results.table(
            (
                "workers",
                "fault",
                "mode",
                "runs",
                "others' pace",
                "total pace",
                "lowest after",
                "named after, s",
                "notes",
            ),
            pace_rows,
        ),
        "accuracy": results.table(
            ("workers", "epochs", "fault", "runs", "accuracy, %", "change", "read", "again", "most unread", "notes"),
            accuracy_rows,
        ),
    }


def main() -> int:
    parser = results.parser_for("stragglers", __doc__, tuple(PARTS))
    parser.add_argument("--faults", type=results.some_of(FAULTS), default=FAULTS, help=f"some of {','.join(FAULTS)}")
    parser.add_argument("--modes", type=results.some_of(MODES), default=MODES, help=f"of pace: {','.join(MODES)}")
    parser.add_argument("--epochs", type=results.positive, default=5, help="of accuracy and unequal; default: 5")
    options = parser.parse_args()
    if min(options.workers) < 2:
        parser.error("--workers must be at least 2")
    saved = results.Results("stragglers", "faults.md", options, tables)

    def measure() -> None:
        for case in filter(saved.lacks, cases(options)):
            directory = Path(tempfile.mkdtemp(prefix="gg-stragglers-"))
            try:
                figures = PARTS[case["part"]](options, directory, case)
            except (target.Broken, OSError) as error:
                saved.add(case, {"failed": f"{error}; logs: {directory}"})
            else:
                shutil.rmtree(directory)
                saved.add(case, figures)

    return int(saved.main(measure))


if __name__ == "__main__":
    sys.exit(main())
