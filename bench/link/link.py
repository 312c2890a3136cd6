#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs gg-bench-link for every transport and size, interleaved, and prints medians. Called by scripts/bench link."""
import argparse
import json
import os
import pathlib
import platform
import shutil
import statistics
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(1, str(ROOT / "bench"))
import page  # noqa: E402
import perftest  # noqa: E402
import provenance  # noqa: E402

RECORD = ROOT / "docs/benchmarks/link.json"
PAGE = RECORD.with_name("network.md")
OWN = ["grpc-shm", "grpc-unix", "grpc-tcp", "grpc-tls", "raw-tcp"]
# By the byte transfer layer that each is limited to; vader is shared memory.
MPI = {"openmpi-shm": "vader", "openmpi-tcp": "tcp"}
# Our transport, writes alone through the same code, and perftest: our messages up to 16 KiB go by SEND, larger ones by WRITE.
VERBS, RAW_VERBS = "verbs", "raw-verbs"
PERFTESTS = {"ib-write": "write", "ib-send": "send"}
FIGURES = ["gb_per_second", "messages_per_second", "cpu_seconds_per_gb", "latency_us"]


def command(args, transport, size, seconds):
    if transport not in MPI:
        own = [os.path.join(args.bin, "gg-bench-link"), "--transport", transport, "--bytes", str(size), "--seconds", str(seconds)]
        return own + (["--device", args.device] if transport in [VERBS, RAW_VERBS] else []) + (["--stream-only"] if args.stream_only else [])
    return ["mpirun", "--allow-run-as-root", "--oversubscribe", "-n", "2", "-mca", "pml", "ob1", "-mca", "btl", f"{MPI[transport]},self",
            "-mca", "btl_tcp_if_include", "lo", "-mca", "btl_base_warn_component_unused", "0",
            os.path.join(args.bin, "gg-bench-link-mpi"), str(size), str(seconds)]


def measure(args, transport, size, seconds):
    try:
        done = subprocess.run(command(args, transport, size, seconds), capture_output=True, text=True, timeout=120)
    except subprocess.TimeoutExpired:
        sys.exit(f"bench link: {transport} with {size} bytes did not end within 120 s")
    lines = [line for line in done.stdout.splitlines() if line.startswith("{")]
    if done.returncode != 0 or not lines:
        sys.exit(f"bench link: {transport} with {size} bytes failed ({done.returncode}):\n{done.stderr.strip()}")
    return json.loads(lines[-1])


def measure_round(args, sizes, transports, seconds, runs):
    for size in sizes:
        for transport in transports:
            print(f"{transport} {size}", file=sys.stderr)
            if transport in PERFTESTS:
                row = perftest.measure(PERFTESTS[transport], args.device, size, seconds, like=runs[VERBS, size][-1], latency=not args.stream_only)
            else:
                row = measure(args, transport, size, seconds)
            row["messages_per_second"] = row["gb_per_second"] * 1e9 / size
            runs.setdefault((transport, size), []).append(row)


def find_transports(args):
    """What can be measured here; what cannot is told."""
    found = list(OWN)
    if shutil.which("mpirun") and os.path.exists(os.path.join(args.bin, "gg-bench-link-mpi")):
        found += MPI
    else:
        print("bench link: OpenMPI is not installed, measured without it", file=sys.stderr)
    if args.device is None:
        print("bench link: no RDMA device with an active port, measured without verbs", file=sys.stderr)
    else:
        found += [VERBS, RAW_VERBS]
        if perftest.installed():
            found += PERFTESTS
        else:
            print("bench link: perftest is not installed, verbs are measured without a yardstick", file=sys.stderr)
    if args.transports is None:
        return found
    wanted = args.transports.split(",")
    if missing := [name for name in wanted if name not in found]:
        sys.exit(f"bench link: {', '.join(missing)} cannot be measured here; {', '.join(found)} can")
    if set(PERFTESTS) & set(wanted) and VERBS not in wanted:
        sys.exit(f"bench link: {' and '.join(PERFTESTS)} are measured beside {VERBS} only")
    return [name for name in found if name in wanted]


def section(record):
    """The recorded run as Markdown; empty if there is none."""
    if not record["results"]:
        return ""
    rows = {(row["transport"], row["bytes"]): row for row in record["results"]}
    sizes = sorted({size for _, size in rows})
    table = [["transport", *(f"{size:,} bytes" for size in sizes), "latency, us"], ["---"] * (len(sizes) + 2)]
    for transport in dict.fromkeys(transport for transport, _ in rows):
        own = [rows[transport, size] for size in sizes]
        cells = [f"{row['gb_per_second']:.2f} ({row['cpu_seconds_per_gb']:.2f})" for row in own]
        table.append([transport, *cells, f"{own[0]['latency_us']:.1f}"])
    lines = [f"| {' | '.join(line)} |" for line in table]
    return "\n".join([*lines, "", provenance.in_words(record["sources"])])


def write_table():
    page.update(PAGE, "link", {"loopback": section(json.loads(RECORD.read_text()))})


def record(source, results):
    """Keeps the results of the emulated RDMA device, which come from other commands."""
    if source.rebuilt():
        sys.exit("bench link: gg-bench-link changed during the run; nothing is recorded")
    recorded = {**json.loads(RECORD.read_text()), "sources": [source.entry(provenance.command_line("link"))], "results": results}
    page.replace_file(RECORD, json.dumps(recorded, indent=1) + "\n")
    write_table()


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench link", description="Links between two processes: throughput, CPU time, latency.")
    parser.add_argument("--bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--quick", action="store_true", help="fewer sizes and rounds (about 20 s)")
    parser.add_argument("--rounds", type=int, help="runs of each")
    parser.add_argument("--sizes", help="of the messages, in bytes: 1024,1000000")
    parser.add_argument("--seconds", type=float, help="time for each figure; an emulated machine takes some")
    parser.add_argument("--stream-only", action="store_true", help="no latency, which is then 0")
    parser.add_argument("--transports", help="some only: verbs,ib-write")
    parser.add_argument("--device", default=perftest.device(), help="RDMA device (the first with an active port)")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    parser.add_argument("--record", action="store_true", help="write docs/benchmarks/link.json and its table in network.md; needs ggctl")
    parser.add_argument("--tables-only", action="store_true", help="write that table from the JSON file; measure nothing")
    args = parser.parse_args()
    if args.tables_only:
        write_table()
        return
    if args.record and not os.path.exists(os.path.join(args.bin, "ggctl")):
        parser.error(f"--record needs ggctl in {args.bin}, for the version")
    source = provenance.Source(pathlib.Path(args.bin), ROOT, ["gg-bench-link"]) if args.record else None
    rounds, seconds = (3, args.seconds or 0.3) if args.quick else (7, args.seconds or 0.5)
    rounds = args.rounds or rounds
    sizes = [1024, 1_000_000, 25_000_000] if args.quick else [1024, 64_000, 1_000_000, 25_000_000, 100_000_000]
    if args.sizes is not None:
        sizes = [int(size) for size in args.sizes.split(",")]
    transports = find_transports(args)
    runs = {}
    for number in range(rounds):
        print(f"round {number + 1}/{rounds}", file=sys.stderr)
        measure_round(args, sizes, transports, seconds, runs)
    results = []
    for size in sizes:
        for transport in transports:
            row = {"transport": transport, "bytes": size}
            for figure in FIGURES:
                row[figure] = round(statistics.median(run[figure] for run in runs[transport, size]), 4)
            results.append(row)
    if args.record:
        record(source, results)
    if args.output == "json":
        host = {"cpus": os.cpu_count(), "machine": platform.machine(), "kernel": platform.release(), "load": os.getloadavg()[0]}
        print(json.dumps({"benchmark": "link", "rounds": rounds, "seconds": seconds, "host": host, "results": results}, indent=1))
        return
    print(f"{'transport':<12} {'bytes':>10} {'GB/s':>8} {'messages/s':>11} {'CPU s/GB':>9} {'one way us':>11}")
    for row in results:
        print(f"{row['transport']:<12} {row['bytes']:>10} {row['gb_per_second']:>8.3f} {row['messages_per_second']:>11.1f} "
              f"{row['cpu_seconds_per_gb']:>9.3f} {row['latency_us']:>11.1f}")


if __name__ == "__main__":
    main()
