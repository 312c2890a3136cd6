# SPDX-License-Identifier: Apache-2.0
"""The cost of changing partners: link-bound steps by number of workers, with TLS and a round trip of 20 ms.

Needs root and iproute2. Exit code 1: a gossip step takes more than 1.2 times that of the smallest job, or a job has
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

JOB = ROOT / "bench/simulate/job.yaml"
PAGE = ROOT / "docs/benchmarks/shaped.md"
GOAL = 1.2
ROUND_TRIP_MS = 20
GOSSIP, ALLREDUCE = "gossip-grad", "allreduce"
MORE_PARTNERS = "gossip-grad, 3 partners"  # as a tuned job starts beyond eight workers
ALLREDUCE_STEPS = 4  # its partners are fixed, so all steps are alike
JOB_TIMEOUT_SECONDS = 600

Row = dict[str, Any]


def time_job(args: argparse.Namespace, running: testbed.Testbed, method: str, workers: int) -> Row:
    """Over the whole training loop of the slowest worker, with its first connections."""

    def dials() -> int:
        return sum(running.network.opened_connections(host) for host in running.worker_hosts())

    steps = ALLREDUCE_STEPS if method == ALLREDUCE else args.steps
    settings = {
        "model.name": "mlp",
        "model.hidden": [args.hidden],
        "data.train_samples": 4096,
        "data.test_samples": 256,
        "train.batch_size": 1,
        "train.max_steps": steps,
        "workers.min": workers,
        "workers.max": workers,
        "exchange.algorithm": ALLREDUCE if method == ALLREDUCE else GOSSIP,
        "exchange.final_average": "false",
    }
    if method == MORE_PARTNERS and workers > 8:
        settings["exchange.partners"] = 3
    if method != ALLREDUCE:
        settings["exchange.adaptive_deadline"] = "false"
    before = dials()
    status, reason = running.run(JOB, settings, JOB_TIMEOUT_SECONDS)
    if status is None or status["result"]["skipped_exchanges"]:
        sys.exit(f"error: {method} on {workers} workers: {reason or 'exchanges were skipped'}")
    seconds = status["result"]["train_seconds"] / steps
    print(f"{method} on {workers} workers: {1e3 * seconds:.0f} ms", file=sys.stderr)
    # A TLS link dials twice: first to see whether the peer listens.
    return {"step_seconds": seconds, "links_opened": (dials() - before) / 2 / workers}


def measure(args: argparse.Namespace) -> list[Row]:
    sizes = sorted(set(args.workers))
    timings: dict[tuple[str, int], list[Row]] = {}
    with net.ShapedNetwork(sizes[-1] + 1, ROUND_TRIP_MS, args.bin / "gg-bench-delay") as star:
        star.set_mtu(args.mtu)
        star.set_congestion_control(args.tcp)
        star.shape_all(args.mbit)
        with testbed.Testbed(star, args.bin, tls=True) as running:
            for method in [GOSSIP] * args.rounds + [MORE_PARTNERS, ALLREDUCE]:
                for workers in sizes:
                    timings.setdefault((method, workers), []).append(time_job(args, running, method, workers))
    medians = {
        job: {key: statistics.median(timing[key] for timing in taken) for key in taken[0]}
        for job, taken in timings.items()
    }
    return [
        {"method": method, "workers": workers, **median}
        | {"ratio": median["step_seconds"] / medians[method, sizes[0]]["step_seconds"]}
        for (method, workers), median in medians.items()
    ]


def table(rows: list[Row]) -> str:
    lines = ["| method | workers | step, ms | ratio | links opened per worker |", "| --- " * 5 + "|"]
    lines += [
        f"| {row['method']} | {row['workers']} | {1e3 * row['step_seconds']:.0f} | {row['ratio']:.2f} "
        f"| {row['links_opened']:.0f} |"
        for row in rows
    ]
    return "\n".join(lines)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/bench partners", description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    parser.add_argument("--workers", type=int, nargs="+", default=[2, 16, 32], help="sizes of the jobs")
    parser.add_argument("--mbit", type=int, default=6, help="rate of each link")
    parser.add_argument("--hidden", type=int, default=160, help="width of the MLP; a unit is 3.2 kB")
    parser.add_argument("--mtu", type=int, default=9000, help="smaller packets need more CPU time")
    parser.add_argument("--tcp", default="cubic", help="congestion control")
    parser.add_argument("--steps", type=int, default=24, help="of a gossip job")
    parser.add_argument("--rounds", type=int, default=3, help="interleaved timings of gossip; medians count")
    parser.add_argument("--record", action="store_true", help="write the table to docs/benchmarks/shaped.md")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not all(2 <= workers <= 200 for workers in args.workers):
        parser.error("--workers must be from 2 to 200")
    if min(args.mbit, args.hidden, args.mtu, args.steps, args.rounds) < 1:
        parser.error("--mbit, --hidden, --mtu, --steps and --rounds must be above zero")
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
