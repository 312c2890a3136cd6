#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Training steps per second of the zoo's networks and some of timm's, here and in PyTorch, in turns. Called by scripts/bench engine.

For each setting every configuration of PyTorch is tried for a moment; the fastest two then take turns with ours, and the better
of them is the peer. Ratios are medians over the turns."""
import argparse
import contextlib
import json
import os
import pathlib
import signal
import statistics
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(1, str(ROOT / "bench"))  # what benchmarks share

import page  # noqa: E402
import provenance  # noqa: E402
import settings  # noqa: E402
import tables  # noqa: E402
from sides import Failed, Ours, Peer, Skipped  # noqa: E402

RECORD = ROOT / "docs/benchmarks/engine.json"
PAGE = RECORD.with_suffix(".md")

# Rates are pairs: by the clock, by CPU seconds.
WALL, CPU = 0, 1
# A peer this much slower than the best at first sight is not asked again.
HOPELESS = 0.7


def say(text):
    print(text, file=sys.stderr, flush=True)


def figure_of(threads):
    """Which rate decides. One thread does its work in its own CPU time, whoever else is on the machine; several wait for each
    other, and waiting costs CPU time or does not."""
    return CPU if threads == 1 else WALL


def try_peers(args, description, batch, threads, precision, stack):
    """The two fastest sides, running, and what each configuration did at first sight."""
    kept, seen = [], {}
    by = figure_of(threads)
    for peer in args.timm_peers if "timm" in description else args.peers:
        for configuration in peer.configurations(len(description["shape"]) == 3, args.compile):
            try:
                side = stack.enter_context(peer.start(configuration, description, batch, threads, precision))
                seen[side.name] = side.rates(args.seconds)
            except Failed as failure:
                say(f"  {failure}")
                continue
            rate = seen[side.name][by]
            say(f"  {side.name}: {rate:.3f} steps/s")
            kept.append((rate, side))
            kept.sort(key=lambda pair: -pair[0])
            for loser in [pair for i, pair in enumerate(kept) if i > 1 or pair[0] < HOPELESS * kept[0][0]]:
                loser[1].stop()
                kept.remove(loser)
    return [side for _, side in kept], seen


def prepare(args, network, stack):
    """Our name of the model, the peers' description of it, and the batch."""
    if not settings.is_timm(network):
        return network, args.ours.ask("describe", "--model", network), settings.NETWORKS[network]["batch"]
    description = {"timm": network.removeprefix(settings.TIMM_PREFIX), "shape": settings.TIMM_SHAPE, "classes": settings.TIMM_CLASSES}
    path = os.path.join(stack.enter_context(tempfile.TemporaryDirectory()), "model.onnx")
    args.timm_peers[0].export(description, path)
    return path, {**description, **args.ours.ask("work", "--model", path)}, settings.TIMM_BATCH


def compare(args, network, threads, precision, ceiling):
    with contextlib.ExitStack() as stack:
        model, description, batch = prepare(args, network, stack)
        say(f"{network}, batch {batch}, {threads} threads, {precision}")
        peers, seen = try_peers(args, description, batch, threads, precision, stack)
        ours = stack.enter_context(args.ours.start(model, batch, threads, precision))
        rates = {side.name: [] for side in [ours, *peers]}
        for _ in range(args.rounds):
            for side in [ours, *peers]:
                rates[side.name].append(side.rates(args.seconds))
        faults = ours.run(args.seconds)["page_faults"]
    by = figure_of(threads)

    def middle(name, figure=by):
        return statistics.median(rate[figure] for rate in rates[name])

    mine = middle(ours.name)
    work = 2e-9 * description["multiply_adds"] * batch
    row = {"network": network, "batch": batch, "threads": threads, "precision": precision, "ours": mine, "peer": None, "ratio": None,
           "share_of_ceiling": mine * work / max(ceiling.values()),
           "page_faults": faults, "tried": seen, "rates": rates}
    if peers:
        best = max((side.name for side in peers), key=middle)
        row["peer"] = middle(best)
        for figure, name in enumerate(["wall_ratio", "cpu_ratio"]):
            row[name] = statistics.median(a[figure] / b[figure] for a, b in zip(rates[ours.name], rates[best]))
        row["ratio"] = row[["wall_ratio", "cpu_ratio"][by]]
        row["configuration"] = best
        defaults = [rate[by] for name, rate in seen.items() if name.endswith(" default")]
        row["over_default"] = mine / max(defaults) if defaults else None
    say(f"  ours {mine:.3f} steps/s, ratio {row['ratio'] or float('nan'):.2f}")
    return row


def memory(args, precision):
    """Peak of resident memory beyond that of the start, of three training steps."""
    network = settings.MEMORY_NETWORK
    batch = settings.NETWORKS[network]["batch"]
    description = args.ours.ask("describe", "--model", network)

    def peak(side):
        with side:
            for _ in range(3):
                turn = side.run(0)
            say(f"memory of {network}, {precision}: {side.name} {turn['peak_bytes'] / 1e9:.2f} GB")
            return turn["peak_bytes"]

    row = {"network": network, "batch": batch, "precision": precision, "ours": peak(args.ours.start(network, batch, 1, precision)),
           "peer": None}
    for peer in args.peers:
        for name, options, _ in peer.configurations(images=True, compile_too=False):
            try:
                bytes_ = peak(peer.start((name, options, False), description, batch, 1, precision))
            except Failed as failure:
                say(f"  {failure}")
                continue
            if row["peer"] is None or bytes_ < row["peer"]:
                row["peer"], row["configuration"] = bytes_, name
    return row


def names(known, timm_too=False):
    def parse(text):
        chosen = text.split(",")
        unknown = [name for name in chosen if name not in known and not (timm_too and settings.is_timm(name))]
        if unknown:
            raise argparse.ArgumentTypeError(f"unknown {', '.join(unknown)}: known are {', '.join(known)}")
        return chosen
    return parse


def parse_arguments():
    parser = argparse.ArgumentParser(prog="scripts/bench engine", description="Training steps per second, here and in PyTorch.")
    parser.add_argument("--bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--quick", action="store_true", help=f"{', '.join(settings.QUICK)}; fewer and shorter turns; no memory")
    parser.add_argument("--networks", type=names([*settings.NETWORKS, "timm"], timm_too=True),
                        help="of the zoo, timm/NAME, or timm for our five of those; default: the zoo, and timm if a peer has it")
    parser.add_argument("--threads", type=lambda text: [int(n) for n in text.split(",")], default=[1, 2])
    parser.add_argument("--precisions", type=names(["fp32", "bf16"]), default=["fp32", "bf16"])
    parser.add_argument("--peer-python", action="append", help="a Python that has torch; may be repeated; none: ours alone")
    parser.add_argument("--compile", action="store_true", help="torch.compile as well: minutes for each setting")
    parser.add_argument("--rounds", type=int)
    parser.add_argument("--seconds", type=float, help="of a turn")
    parser.add_argument("--out", type=pathlib.Path, help="keep what is measured here; rows that stand there are not measured again")
    parser.add_argument("--record", action="store_true", help="--out docs/benchmarks/engine.json, and its tables into the page beside it")
    parser.add_argument("--again", action="store_true", help="measure the rows that stand there too")
    parser.add_argument("--tables-only", action="store_true", help="measure nothing: the tables of what is recorded into the page")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    args = parser.parse_args()
    args.rounds = args.rounds or (3 if args.quick else 5)
    args.seconds = args.seconds or (0.5 if args.quick else 1.5)
    args.out = RECORD if args.record else args.out
    if args.tables_only:
        return args
    args.ours = Ours(os.path.join(args.bin, "gg-bench-engine"))
    args.peers = [Peer(python) for python in (args.peer_python or [sys.executable]) if python != "none"]
    args.timm_peers = [peer for peer in args.peers if peer.has_timm]
    usual = settings.QUICK if args.quick else [*settings.NETWORKS, *(["timm"] if args.timm_peers else [])]
    args.networks = [network for name in args.networks or usual for network in (settings.TIMM if name == "timm" else [name])]
    if any(map(settings.is_timm, args.networks)) and not args.timm_peers:
        parser.error("timm's models need a --peer-python with the packages timm and onnx")
    return args


def measured(row, network, threads, precision):
    return [row["network"], row["threads"], row["precision"]] == [network, threads, precision]


def measure(args, source):
    """The report; kept after each row, so that a run can be taken up again."""
    report = {"benchmark": "engine", "sources": [], "ceilings": [], "results": [], "skipped": [], "memory": [], "timm": [], "timm_sources": []}
    if args.out and args.out.exists():
        report.update(json.loads(args.out.read_text()))

    def keep():
        if args.out:
            page.replace_file(args.out, json.dumps(report, indent=1) + "\n")

    def put(part, row, **named):
        """In the place of the row with these names."""
        report[part] = [old for old in report[part] if any(old.get(name) != value for name, value in named.items())]
        report[part].append({**named, **row})
        if part in ("results", "memory", "timm"):
            sources = "timm_sources" if part == "timm" else "sources"
            report[sources] = provenance.with_entry(report[sources], source.entry(provenance.command_line("engine")))
        keep()

    # The tables of peak FLOP/s and memory belong to the zoo's rows, which may be of another machine than timm's.
    zoo = not all(map(settings.is_timm, args.networks))
    for precision in args.precisions:
        report["skipped"] = [row for row in report["skipped"] if row["precision"] != precision]
        for threads in args.threads:
            try:
                ceiling = args.ours.ask("ceiling", "--threads", str(threads), "--precision", precision, threads=threads)
            except Skipped as reason:
                say(f"{precision}: {reason}")
                put("skipped", {"reason": str(reason)}, precision=precision)
                break
            if zoo:
                put("ceilings", ceiling, threads=threads, precision=precision)
            for network in args.networks:
                part = "timm" if settings.is_timm(network) else "results"
                if not args.again and any(measured(row, network, threads, precision) for row in report[part]):
                    continue
                row = compare(args, network, threads, precision, ceiling)
                put(part, {**row, "ceiling": ceiling, "rounds": args.rounds, "seconds": args.seconds, "load": os.getloadavg()[0]},
                    network=network, threads=threads, precision=precision)
        if zoo and not args.quick and not any(row["precision"] == precision for row in report["skipped"]):
            if args.again or not any(row["precision"] == precision for row in report["memory"]):
                put("memory", memory(args, precision), precision=precision)
    return report


def write_tables():
    sections = tables.sections(json.loads(RECORD.read_text()))
    page.update(PAGE, "engine", {name: sections[name] for name in ("timm", "steps", "memory")})


def main():
    # The sides end with this process, however it is told to.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("bench engine: told to end"))
    args = parse_arguments()
    if args.tables_only:
        write_tables()
        return
    source = provenance.Source(pathlib.Path(args.bin), ROOT, ["gg-bench-engine"])
    try:
        report = measure(args, source)
    except Failed as failure:
        sys.exit(f"bench engine: {failure}")
    if source.rebuilt():
        sys.exit(f"bench engine: the program in {args.bin} changed while it was measured: start again, from a checkout that stays as it is")
    if args.record:
        write_tables()
    print(json.dumps(report, indent=1) if args.output == "json" else tables.text(report))


if __name__ == "__main__":
    main()
