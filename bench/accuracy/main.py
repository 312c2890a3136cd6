# SPDX-License-Identifier: Apache-2.0
"""Whether a network trained here ends as accurate as one trained by PyTorch.

  scripts/bench accuracy [--model NAME] [--epochs N] [--seeds N] [--peer-python PY] [--quick] [--record] [-o table|json]

One worker (`ggctl local run`) and PyTorch train the same network on Fashion-MNIST with the recipe of examples/fashion-lenet.yaml:
first values from the same distributions, batches of the same size, rates, momentum, weight decay and pixels; one compute thread
each, in turns. Seeds draw other values and orders on both sides, so that means are compared and not runs.

Exit codes: 0 the means are close, 1 they are not or a run failed, 2 the command line is wrong, 130 interrupted.
"""
import argparse
import json
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(1, str(ROOT / "bench"))
import page  # noqa: E402
import provenance  # noqa: E402
import tables  # noqa: E402

JOB = ROOT / "examples/fashion-lenet.yaml"
RECORD = ROOT / "docs/benchmarks/accuracy.json"
PAGE = ROOT / "docs/benchmarks/engine.md"
PEER = pathlib.Path(__file__).with_name("peer.py")
QUICK_STEPS = 20


def parse(words=None):
    parser = argparse.ArgumentParser(prog="scripts/bench accuracy", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--model", default="cifarnet", help="of the zoo; default cifarnet")
    parser.add_argument("--epochs", type=int, default=5)
    parser.add_argument("--seeds", type=int, default=3, help="runs of each side")
    parser.add_argument("--peer-python", default="/usr/bin/python3", help="a Python with torch and numpy; default /usr/bin/python3")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help="folder of the binaries")
    parser.add_argument("--quick", action="store_true", help=f"one seed, {QUICK_STEPS} steps: whether it runs at all")
    parser.add_argument("--record", action="store_true", help="write docs/benchmarks/accuracy.json, and its table in engine.md")
    parser.add_argument("--tables-only", action="store_true", help="write that table from the JSON file, and measure nothing")
    parser.add_argument("-o", dest="output", choices=["json", "table"], default="table")
    args = parser.parse_args(words)
    args.steps = 0
    if args.quick:
        args.epochs, args.seeds, args.steps = 1, 1, QUICK_STEPS
    if min(args.epochs, args.seeds) < 1:
        parser.error("--epochs and --seeds must be above zero")
    if args.quick and args.record:
        parser.error("--quick says nothing that is worth a --record")
    return args


def say(text):
    print(text, file=sys.stderr, flush=True)


def settings(args, seed):
    """What is different from the job file: one worker on one thread, no exchange, PyTorch's form of momentum."""
    chosen = {"model.name": args.model, "workers.min": 1, "workers.max": 1, "workers.threads": 1, "exchange.algorithm": "none",
              "data.exchange": "none", "optimizer.name": "sgd-pytorch", "train.epochs": args.epochs, "train.max_steps": args.steps,
              "train.evaluate_every_epochs": 0, "train.seed": seed}
    return [word for name, value in chosen.items() for word in ("--set", f"{name}={value}")]


def run(command, text=None):
    """(What it prints as JSON, ""), or (None, why not)."""
    done = subprocess.run([str(word) for word in command], input=text, text=True, capture_output=True)
    if done.returncode != 0:
        return None, (done.stderr.strip().splitlines() or [f"exit code {done.returncode}"])[-1]
    return json.loads(done.stdout), ""


def must(command):
    """What cannot fail unless the command line is wrong."""
    result, why = run(command)
    if result is None:
        say(f"error: {why}")
        sys.exit(2)
    return result


def train_ours(args, seed):
    result, why = run([args.bin / "ggctl", "local", "run", "-f", JOB, *settings(args, seed), "-o", "json"])
    if result is None:
        return {"accuracy": None, "reason": why}
    return {"accuracy": result["test_accuracy"], "train_loss": result["train_loss"][-1], "steps": result["steps"],
            "train_seconds": result["train_seconds"], "reason": ""}


def train_peer(args, seed):
    spec = must([args.bin / "ggctl", "validate", "-f", JOB, *settings(args, seed), "-o", "json"])["spec"]
    shape = ",".join(map(str, spec["data"]["shape"]))
    description = must([args.bin / "gg-bench-engine", "describe", "--model", args.model, "--input", shape])
    result, why = run([args.peer_python, PEER], json.dumps({"spec": spec, "network": description}))
    return {"accuracy": None, "reason": why} if result is None else {**result, "reason": ""}


def measure(args, source):
    rows = []
    for seed in range(1, args.seeds + 1):
        for side, train in ((tables.OURS, train_ours), (tables.PEER, train_peer)):
            row = {"side": side, "seed": seed, **train(args, seed)}
            say(f"{side}, seed {seed}: " + (row["reason"] or f"{tables.points(row['accuracy'])} % in {row['train_seconds']:.0f} s"))
            rows.append(row)
    steps = {row["steps"] for row in rows if row["accuracy"] is not None}
    if len(steps) > 1:
        raise ValueError(f"the sides made different numbers of steps: {sorted(steps)}")
    return {"sources": [source.entry(provenance.command_line("accuracy"))],
            "model": args.model, "epochs": args.epochs, "steps": max(steps, default=0), "rows": rows}


def write_table():
    if not RECORD.exists():  # the page says so
        return
    page.update(PAGE, "accuracy", {"accuracy": tables.table(json.loads(RECORD.read_text()))})


def main():
    args = parse()
    if args.tables_only:
        write_table()
        return 0
    source = provenance.Source(args.bin, ROOT)
    try:
        report = measure(args, source)
    except KeyboardInterrupt:
        return 130
    if source.rebuilt():
        say(f"error: the binaries in {args.bin} changed while they were measured: start again, from a checkout that stays as it is")
        return 1
    print(json.dumps(report, indent=1) if args.output == "json" else tables.table(report))
    if args.record:
        page.replace_file(RECORD, json.dumps(report, indent=1) + "\n")
        write_table()
    if any(row["reason"] for row in report["rows"]):
        return 1
    return 0 if args.quick or abs(tables.summary(report["rows"])["above"]) <= tables.MOST_APART else 1


if __name__ == "__main__":
    sys.exit(main())
