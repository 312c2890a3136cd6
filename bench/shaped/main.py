# SPDX-License-Identifier: Apache-2.0
"""Methods over links of a limited rate: every worker in a network namespace of its own, joined by veth pairs to a bridge.

  scripts/bench shaped [--quick] [--rates 100,200,500] [--workers 2,4,8] [--algorithms a,b] [--peer-python PY|none] [--record] [-o table|json]
  scripts/bench shaped --equal-load [--quick] [--rates 100,200,500] [--workers 2,4,8] [--algorithms a,b] [--record] [-o table|json]

tbf limits each worker's link to the rate in both directions; the coordinator's link is not limited. The daemons are the real ones,
with one compute thread each, and the job is handed in by ggctl. PyTorch DistributedDataParallel (gloo, CPU, the same model and
batch, one thread each) runs over the same links in the same rounds. `none` is the floor: the same steps without exchange.
The sample ring is off, because PyTorch has none.

More workers share the same cores, so that the floor grows with them. With --equal-load the largest number of workers runs all the time,
divided into jobs of each size (4 jobs of 2, 2 of 4, 1 of 8): computing takes the same for all, and the rest is the exchange's.

Needs root and iproute2; nothing is left behind. Exit codes: 0 all measured, 1 some were not, 2 the command line is wrong, 3 this
machine cannot do it, 130 interrupted.
"""
import argparse
import functools
import json
import pathlib
import signal
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "bench"), str(ROOT / "tests/support")]
import ddp  # noqa: E402
import equal_load  # noqa: E402
import page  # noqa: E402
import provenance  # noqa: E402
import tables  # noqa: E402
import testbed  # noqa: E402
import turns  # noqa: E402
from harness import cluster, net  # noqa: E402

FLOOR = "none"
PEER = tables.PEER
RECORD = ROOT / "docs/benchmarks/shaped.json"
PAGE = ROOT / "docs/benchmarks/scale.md"
METHODS = ["allreduce", "allreduce-layerwise", "reduce-scatter", "cocod", "gosgd", "gossip-grad"]
EQUAL_LOAD_METHODS = ["gossip-grad", "allreduce", "allreduce-layerwise"]
STEPS = 100
EQUAL_LOAD_STEPS = 30  # with the other defaults about ten minutes on two cores
STOPPING = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)
LONGEST_TIMING = 600  # seconds


def numbers(text):
    values = [int(value) for value in text.split(",")]
    if not all(value > 0 for value in values):
        raise argparse.ArgumentTypeError("must be above zero")
    return values


def parse(words=None):
    parser = argparse.ArgumentParser(prog="scripts/bench shaped", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--job", type=pathlib.Path, default=ROOT / "examples/fashion-lenet.yaml")
    parser.add_argument("--rates", type=numbers, default=[100, 200, 500], help="Mbit/s")
    parser.add_argument("--workers", type=numbers, default=[2, 4, 8])
    parser.add_argument("--equal-load", action="store_true",
                        help="measure nothing but steps, with as many jobs side by side as the largest number of workers has room for")
    parser.add_argument("--algorithms", type=lambda text: text.split(","),
                        help="default: allreduce,allreduce-layerwise,reduce-scatter,cocod,gosgd,gossip-grad; with --equal-load "
                             "gossip-grad,allreduce,allreduce-layerwise")
    parser.add_argument("--steps", type=int, help=f"steps of one timing; default {STEPS}, with --equal-load {EQUAL_LOAD_STEPS}")
    parser.add_argument("--rounds", type=int, default=3, help="timings of each method, interleaved; medians count")
    parser.add_argument("--peer-python", help="a Python with torch and numpy; none = no peer; default /usr/bin/python3, with --equal-load none")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help="folder of the binaries")
    parser.add_argument("--quick", action="store_true", help="one rate, two workers, one round, few steps")
    parser.add_argument("--record", action="store_true",
                        help="replace the results of the same kind in docs/benchmarks/shaped.json, and write the tables")
    parser.add_argument("--tables-only", action="store_true",
                        help="write the tables of docs/benchmarks/scale.md from the JSON file beside it; measure nothing")
    parser.add_argument("-o", dest="output", choices=["json", "table"], default="table")
    args = parser.parse_args(words)
    args.room = max(args.workers)
    if args.equal_load:
        if args.peer_python not in (None, "none"):
            parser.error("--equal-load has no peer: PyTorch does not tell what it did while all jobs ran")
        if any(args.room % workers for workers in args.workers):
            parser.error(f"--equal-load: {args.room} workers cannot be divided into jobs of each of --workers")
        args.peer_python = "none"
    args.peer_python = args.peer_python or "/usr/bin/python3"
    args.steps = (EQUAL_LOAD_STEPS if args.equal_load else STEPS) if args.steps is None else args.steps
    args.algorithms = args.algorithms or (EQUAL_LOAD_METHODS if args.equal_load else METHODS)
    if args.quick:
        args.rates, args.workers, args.rounds, args.steps = args.rates[:1], args.workers[:1], 1, 30
    if min(args.steps, args.rounds) < 1:
        parser.error("--steps and --rounds must be above zero")
    if max(args.workers) > 200:
        parser.error("at most 200 workers")
    if args.peer_python != "none" and not args.tables_only:
        why = ddp.problem(args.peer_python)
        if why:
            parser.error(f"--peer-python {args.peer_python}: {why}; install python3-torch (Debian), or torch and numpy into a virtual "
                         "environment outside the tree, or give `none`")
    return args


def say(text):
    print(text, file=sys.stderr, flush=True)


def spec_of(args):
    done = subprocess.run([str(args.bin / "ggctl"), "validate", "-f", str(args.job), "-o", "json"], text=True, stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit(2)
    return json.loads(done.stdout)["spec"]


def common(workers):
    return {"workers.min": workers, "workers.max": workers, "workers.threads": 1, "data.exchange": "none"}


def steps_alone(workers, method):
    """Settings of a job that is there for its steps."""
    return {**common(workers), "exchange.algorithm": method, "exchange.tune": "none", "train.evaluate_every_epochs": 0, "exchange.final_average": "false",
            "data.limit_test": 1000}


def time_ours(args, running, workers, method):
    status, reason = running.run(args.job, {**steps_alone(workers, method), "train.max_steps": args.steps}, LONGEST_TIMING)
    if status is None:
        return None, reason
    result = status["result"]
    return {"step_seconds": result["train_seconds"] / result["steps"], "exposed": result["comm_wait_ratio"],
            "samples_per_second": result["samples_per_second"], "sent_bytes_per_step": result["sent_bytes_per_step"]}, ""


def time_peer(args, spec, star, workers):
    batch = spec["train"]["batch_size"]
    seconds, reason = ddp.run(star, args.peer_python, args.bin / "gg-bench-engine", spec["model"]["name"], batch, args.steps, ["none", "ddp"],
                              LONGEST_TIMING)
    if seconds is None:
        return None, reason
    floor, step = seconds["none"], seconds["ddp"]
    return {"step_seconds": step, "floor_seconds": floor, "exposed": max(0.0, 1 - floor / step), "samples_per_second": batch * workers / step}, ""


def methods_of(args):
    return [FLOOR] + [method for method in args.algorithms if method != FLOOR]


def time_at(args, spec, star, running, workers, mbit):
    """One row for each method: medians over the rounds, in which all methods take turns."""
    timers = {(workers, mbit, method): functools.partial(time_ours, args, running, workers, method) for method in methods_of(args)}
    if args.peer_python != "none":
        timers[workers, mbit, PEER] = functools.partial(time_peer, args, spec, star, workers)
    taken = turns.take(args.rounds, timers, say)
    floor = turns.median(taken[workers, mbit, FLOOR][0], "step_seconds")
    return [{"workers": workers, "mbit": mbit, "method": method, "step_seconds": turns.median(timings, "step_seconds"),
             # PyTorch's floor is its own.
             "floor_seconds": turns.median(timings, "floor_seconds") if method == PEER else floor,
             **{name: turns.median(timings, name) for name in ("exposed", "samples_per_second", "sent_bytes_per_step")},
             "rounds": len(timings), "reason": reason} for (_, _, method), (timings, reason) in taken.items()]


def measure_steps(args, spec):
    rows = []
    for workers in args.workers:
        with net.ShapedNetwork(workers + 1) as star, testbed.Testbed(star, args.bin) as running:
            for mbit in args.rates:
                star.shape_all(mbit)
                rows += time_at(args, spec, star, running, workers, mbit)
    return rows


def measure_equal_load(args):
    rows = []
    with net.ShapedNetwork(args.room + 1) as star, testbed.Testbed(star, args.bin) as running:
        for mbit in args.rates:
            star.shape_all(mbit)
            rows += equal_load.rows_at(args, running, methods_of(args), steps_alone, mbit, say)
    return rows


def sections():
    """{table: Markdown} of the recorded results; empty for a kind that has none."""
    return {**dict.fromkeys(tables.NAMES, ""), **tables.sections(json.loads(RECORD.read_text()))}


def write_tables():
    page.update(PAGE, "shaped", sections())


def record(report):
    """What was not measured stays."""
    with page.locked(RECORD):
        recorded = json.loads(RECORD.read_text())
        sources = {**recorded["sources"], **report["sources"]}
        page.replace_file(RECORD, json.dumps({**recorded, **report, "sources": sources}, indent=1) + "\n")
    write_tables()


def measure(args, source):
    """{kind: results}, and the provenance of each kind under "sources"."""
    spec = spec_of(args)
    kind, rows = ("equal_load", measure_equal_load(args)) if args.equal_load else ("steps", measure_steps(args, spec))
    return {"sources": {kind: source.entry(provenance.command_line("shaped"))}, kind: rows}


def stop(number, _):
    for each in STOPPING:
        signal.signal(each, lambda *_: None)  # a second one would leave namespaces behind; children do not inherit it
    raise KeyboardInterrupt(number)


def main():
    args = parse()
    if args.tables_only:
        write_tables()
        return 0
    for number in STOPPING:
        signal.signal(number, stop)
    try:
        net.check()
        source = provenance.Source(args.bin, ROOT)
        report = measure(args, source)
    except net.Unavailable as error:
        say(f"error: {error}")
        return 3
    except cluster.Broken as error:
        say(f"error: {error}")
        return 1
    except KeyboardInterrupt:
        say("interrupted: all processes and namespaces are gone")
        return 130
    if source.rebuilt():
        say(f"error: the binaries in {args.bin} changed while they were measured: start again, from a checkout that stays as it is")
        return 1
    print(json.dumps(report, indent=1) if args.output == "json" else "\n\n".join(tables.sections(report).values()))
    if args.record:
        record(report)
    rows = [*report.get("steps", []), *report.get("equal_load", [])]
    return 1 if any(row["reason"] for row in rows) else 0


if __name__ == "__main__":
    sys.exit(main())
