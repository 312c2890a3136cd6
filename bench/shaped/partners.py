# SPDX-License-Identifier: Apache-2.0
"""The step of a script job by number of workers, with padded layers, TLS and a limited link.

Needs root and iproute2. Exit code 1: a gossip step takes more than 1.1 times that of the smallest job, or a job has
failed; 3: this machine cannot shape links.
"""

import argparse
import json
import pathlib
import signal
import statistics
import sys
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "bench"), str(ROOT / "tests/support")]
import page  # type: ignore[import-not-found]  # noqa: E402
import provenance  # type: ignore[import-not-found]  # noqa: E402
import testbed  # noqa: E402
from harness import cluster, net  # noqa: E402

SCRIPT = ROOT / "bench/distance/padded.py"
PAGE = ROOT / "docs/benchmarks/scale.md"
GOAL = 1.1
GOSSIP = "gossip-grad"
ALLREDUCE = "allreduce"
JOB_TIMEOUT_SECONDS = 900
# The model of 2 MB is small enough for shared cores. It has as many buckets as a large one.
WIDTH = 128
BUCKET_BYTES = 128 << 10

Row = dict[str, Any]


def time_job(args: argparse.Namespace, running: testbed.Testbed, method: str, workers: int) -> Row:
    """Runs one job, and returns its step over that of one machine, and the settings that it ended with."""
    result = running.directory / "result"
    script = {
        "command": [sys.executable, str(SCRIPT), str(result), str(args.step_seconds), str(WIDTH)],
        "env": {"PYTHONPATH": str(ROOT / "python")},
    }
    spec = {"workers": {"min": workers, "max": workers}, "script": script}
    job = running.directory / "job.yaml"
    head = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "partners"}}
    job.write_text(json.dumps({**head, "spec": spec}))
    gossip = {"exchange.bucket_bytes": BUCKET_BYTES, "exchange.deadline_seconds": 5 * args.step_seconds}
    settings = gossip if method == GOSSIP else {"exchange.algorithm": method}
    status, reason = running.run(job, settings, JOB_TIMEOUT_SECONDS)
    if status is None or status["result"]["skipped_exchanges"]:
        sys.exit(f"error: {method} on {workers} workers: {reason or 'exchanges were skipped'}")
    row = {"slowdown": float(result.read_text()), "tuning": status.get("tuning", {})}
    print(f"{method} on {workers} workers: {row}", file=sys.stderr)
    return row


def measure(args: argparse.Namespace) -> list[Row]:
    sizes = sorted(set(args.workers))
    timings: dict[tuple[str, int], list[Row]] = {}
    with net.ShapedNetwork(sizes[-1] + 1) as star:
        star.set_mtu(args.mtu)
        star.set_congestion_control(args.tcp)
        star.shape_all(args.mbit)
        with testbed.Testbed(star, args.bin, tls=True, runs_scripts=True) as running:
            for method in [GOSSIP, ALLREDUCE] * args.rounds:
                for workers in sizes:
                    timings.setdefault((method, workers), []).append(time_job(args, running, method, workers))
    medians = {job: statistics.median(timing["slowdown"] for timing in taken) for job, taken in timings.items()}
    return [
        {
            "method": method,
            "workers": workers,
            "slowdown": slowdown,
            "ratio": slowdown / medians[method, sizes[0]],
            "tuning": timings[method, workers][-1]["tuning"],
        }
        for (method, workers), slowdown in medians.items()
    ]


def table(rows: list[Row]) -> str:
    lines = ["| method | workers | slowdown | ratio |", "| --- " * 4 + "|"]
    lines += [f"| {row['method']} | {row['workers']} | {row['slowdown']:.2f} | {row['ratio']:.2f} |" for row in rows]
    return "\n".join(lines)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/bench partners", description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    parser.add_argument("--workers", type=int, nargs="+", default=[4, 32], help="sizes of the jobs")
    parser.add_argument("--mbit", type=int, default=4, help="rate of each link")
    parser.add_argument("--step-seconds", type=int, default=12, help="long steps keep shared cores from counting")
    parser.add_argument("--mtu", type=int, default=1500, help="of each link")
    parser.add_argument("--tcp", default="cubic", help="congestion control")
    parser.add_argument("--rounds", type=int, default=1, help="interleaved timings; medians count")
    parser.add_argument("--record", action="store_true", help="write the table to docs/benchmarks/scale.md")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not all(2 <= workers <= 200 for workers in args.workers):
        parser.error("--workers must be from 2 to 200")
    if min(args.mbit, args.step_seconds, args.mtu, args.rounds) <= 0:
        parser.error("--mbit, --step-seconds, --mtu and --rounds must be above zero")
    return args


def main() -> int:
    args = parse()
    for stopping in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(stopping, signal.default_int_handler)  # so that namespaces and daemons are removed
    source = provenance.Source(args.bin, ROOT).entry(provenance.command_line("partners"))
    try:
        net.check()
        rows = measure(args)
    except (net.Unavailable, cluster.Broken) as error:
        print(f"error: {error}", file=sys.stderr)
        return 3 if isinstance(error, net.Unavailable) else 1
    text = f"{table(rows)}\n\n{provenance.in_words([source])}"
    print(json.dumps({"sources": [source], "results": rows}, indent=1) if args.output == "json" else text)
    if args.record:
        page.update(PAGE, "partners", {"partners": text})
    return int(any(row["ratio"] > GOAL for row in rows if row["method"] == GOSSIP))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
