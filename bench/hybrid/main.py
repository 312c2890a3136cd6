# SPDX-License-Identifier: Apache-2.0
"""Hybrid parallelism against data parallelism for CD-DNN on links of a limited rate, beside what the formula predicts.

Real daemons run in network namespaces, as in `scripts/bench shaped`. Each job trains two epochs of --steps steps, and
the second is measured. Predicted bytes are those that the job announces. The predicted step is that of a job without
exchange, plus those bytes at the link's rate. Needs root and iproute2; nothing is left behind. Exit codes: 0 measured,
1 a job failed, 2 the command line is wrong, 3 this machine cannot do it, 130 interrupted.
"""
import argparse
import importlib
import json
import re
import signal
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "bench"), str(ROOT / "bench/shaped"), str(ROOT / "tests/support")]
from harness import cluster, net  # noqa: E402

provenance = importlib.import_module("provenance")
testbed = importlib.import_module("testbed")

JOB = ROOT / "examples/speech-cd-dnn.yaml"
JOB_SECONDS = 900
ANNOUNCED = re.compile(r"(?:groups? of (\d+) workers.*)?a worker sends (\d+) bytes")

Row = dict[str, Any]


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be above zero")
    return int(text)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/bench hybrid", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--workers", type=positive, default=4)
    parser.add_argument("--mbit", type=positive, default=500, help="rate of each worker's link")
    parser.add_argument("--batch", type=positive, default=32, help="of a worker")
    parser.add_argument("--steps", type=positive, default=3, help="that are measured")
    parser.add_argument("--bin", type=Path, default=ROOT / "build/release/bin", help="directory of the programs")
    parser.add_argument("-o", dest="output", choices=["table", "json"], default="table")
    args = parser.parse_args()
    if args.workers < 2:
        parser.error("--workers must be at least 2")
    return args


def run(args: argparse.Namespace, daemons: Any, exchange: dict[str, object]) -> Row:
    """What a step of the second epoch took and sent, and what the job announced."""
    print(f"measuring {exchange}", file=sys.stderr, flush=True)
    settings = {"workers.min": args.workers, "workers.max": args.workers, "workers.threads": 1, "data.exchange": "none",
                "data.train_samples": args.workers * args.batch * args.steps, "data.test_samples": args.batch,
                "train.batch_size": args.batch, "train.epochs": 2, "train.evaluate_every_epochs": 0,
                "exchange.final_average": "false", **exchange}
    status, reason = daemons.run(JOB, settings, JOB_SECONDS)
    if status is None:
        raise cluster.Broken(f"{exchange}: {reason}")
    first, second = status["progress"]["curve"]
    row: Row = {"step_seconds": (second["seconds"] - first["seconds"]) / args.steps,
                "bytes_per_step": (second["sent_bytes"] - first["sent_bytes"]) / args.steps}
    for event in status["events"]:
        if announced := ANNOUNCED.search(event["message"]):
            row.update(group_size=int(announced[1] or 1), predicted_bytes_per_step=int(announced[2]))
    return row


def measure(args: argparse.Namespace) -> Row:
    with net.ShapedNetwork(args.workers + 1) as star, testbed.Testbed(star, args.bin) as daemons:
        star.shape_all(args.mbit)
        compute = run(args, daemons, {"exchange.algorithm": "none"})["step_seconds"]
        chosen = run(args, daemons, {"exchange.group_size": 0})
        rows = [chosen if size == chosen["group_size"] else run(args, daemons, {"exchange.group_size": size})
                for size in range(1, args.workers + 1) if args.workers % size == 0]
    for row in rows:
        on_the_wire = row["predicted_bytes_per_step"] * 8 / (args.mbit * 1e6)
        row.update(chosen=row is chosen, predicted_step_seconds=compute + on_the_wire)
    return {"workers": args.workers, "mbit": args.mbit, "batch": args.batch, "compute_seconds": compute,
            "results": rows}


def table(report: Row) -> str:
    lines = ["| group size | MB per step | predicted | step, s | predicted | speed-up |",
             "| --- | ---: | ---: | ---: | ---: | ---: |"]
    for row in report["results"]:
        note = ", data parallel" * (row["group_size"] == 1) + ", the formula's choice" * row["chosen"]
        lines.append(f"| {row['group_size']}{note} | {row['bytes_per_step'] / 1e6:.2f} "
                     f"| {row['predicted_bytes_per_step'] / 1e6:.2f} "
                     f"| {row['step_seconds']:.2f} | {row['predicted_step_seconds']:.2f} "
                     f"| {report['results'][0]['step_seconds'] / row['step_seconds']:.1f} |")
    lines += ["", f"A step without exchange takes {report['compute_seconds']:.2f} s.", "",
              provenance.in_words(report["sources"])]
    return "\n".join(lines)


def main() -> int:
    args = parse()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)  # so that the namespaces are removed
    try:
        net.check()
        source = provenance.Source(args.bin, ROOT)
        report = {**measure(args), "sources": [source.entry(provenance.command_line("hybrid"))]}
    except (net.Unavailable, cluster.Broken) as error:
        print(f"error: {error}", file=sys.stderr)
        return 3 if isinstance(error, net.Unavailable) else 1
    except KeyboardInterrupt:
        return 130
    print(json.dumps(report, indent=1) if args.output == "json" else table(report))
    return 0


if __name__ == "__main__":
    sys.exit(main())
