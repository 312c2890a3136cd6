# SPDX-License-Identifier: Apache-2.0
"""Measures the accuracy and communication cost of a job, by running ggctl on this machine.

  scripts/bench convergence methods    every spec.exchange.algorithm and its named variants with 4, 8 and 16 workers,
                                       on LeNet with and without batch normalisation; a variant that fails with
                                       linear learning-rate scaling also runs with sqrt scaling
  scripts/bench convergence ablations  one change to the job at a time, with 8 workers
  scripts/bench convergence workers    1, 2, 3, 4, 5, 8 and 16 workers, exchanging weights with and without momentum
  scripts/bench convergence payloads   each payload and overlap with 2, 4 and 8 workers
  scripts/bench convergence            all of these

These commands update docs/benchmarks/quality.md and the JSON files beside it after every run. They resume an
interrupted measurement and repeat runs that failed without diverging. All rows of a table come from one version of the
program: --stale replaces a table from another version.

The options under "custom table", and --algorithms with settings, print a table and leave the docs alone unless you add
--record. Options that you omit keep their standard values.
"""
import argparse
import dataclasses
import json
import pathlib
import signal
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(1, str(ROOT / "bench"))
import page  # noqa: E402
import plans  # noqa: E402
import provenance  # noqa: E402
import rows  # noqa: E402
import runs  # noqa: E402
import tables  # noqa: E402

RECORDS = ROOT / "docs/benchmarks"
PAGE = RECORDS / "quality.md"
NOT_RECORDABLE = ("job", "target", "set", "quick", "out")  # the page describes the example job
OWN = ("epochs", "seeds", "workers", "overlaps", "variants", *NOT_RECORDABLE)  # options of a custom table
TARGET = 0.88


def parse(words=None):
    parser = argparse.ArgumentParser(prog="scripts/bench convergence", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", nargs="?", choices=sorted(plans.PLANS))
    parser.add_argument("--algorithms", type=lambda text: text.split(","),
                        help="methods: only these; items with settings, as in `ggctl compare --algorithms`, make a custom table")
    parser.add_argument("--stale", nargs="?", const="", metavar="SINCE",
                        help="replace tables from another version of the program; with SINCE, only those from before that commit")
    parser.add_argument("--dry-run", action="store_true", help="list the pending runs and exit")
    parser.add_argument("--tables-only", action="store_true", help="write the tables from the recorded results; measure nothing")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin",
                        help="directory of the binaries, built from this tree")
    parser.add_argument("-o", dest="output", choices=["json", "table"], default="table")
    own = parser.add_argument_group("custom table")
    own.add_argument("--job", type=pathlib.Path)
    own.add_argument("--epochs", type=int)
    own.add_argument("--seeds", type=int)
    own.add_argument("--workers", type=lambda text: tuple(int(p) for p in text.split(",")))
    own.add_argument("--overlaps", type=lambda text: tuple(text.split(",")), help="payloads: only these, e.g. layerwise,step,none")
    own.add_argument("--variants", type=lambda text: text.split(","), help=f"ablations: only these of {', '.join(plans.ABLATIONS)}")
    own.add_argument("--target", type=float, help=f"accuracy for the column 'epochs to' (default: {TARGET})")
    own.add_argument("--set", action="append")
    own.add_argument("--quick", action="store_true", help="one epoch, one seed, a tenth of the data")
    own.add_argument("--out", type=pathlib.Path, help="JSON file for the results")
    own.add_argument("--record", action="store_true", help="add the results to docs/benchmarks")
    args = parser.parse_args(words)
    args.own = any(getattr(args, name) for name in OWN) or any(":" in method for method in args.algorithms or [])
    if args.own and not args.what:
        parser.error(f"a custom table needs one of {', '.join(sorted(plans.PLANS))}")
    if args.variants and (args.what != "ablations" or not set(args.variants) <= set(plans.ABLATIONS)):
        parser.error(f"--variants selects from the ablations: {', '.join(plans.ABLATIONS)}")
    if args.record and any(getattr(args, name) for name in NOT_RECORDABLE):
        parser.error(f"--record cannot be combined with --{', --'.join(NOT_RECORDABLE)}")
    args.record = args.record or not args.own
    args.command = provenance.command_line("convergence", words)
    args.job = args.job or ROOT / "examples/fashion-lenet.yaml"
    args.target = args.target or TARGET
    return args


def scopes_of(args, what):
    """{table: scope}: the recorded ones, or one that is changed as the command says."""
    recorded = plans.RECORDED[what]
    if not args.own:
        return recorded
    first = next(iter(recorded.values()))
    changes = {key: getattr(args, key) for key in ("epochs", "seeds", "workers", "overlaps") if getattr(args, key)}
    changes["set"] = tuple(args.set or ())
    if args.quick:
        changes.update(epochs=1, seeds=1, set=changes["set"] + ("data.limit_train=6000", "data.limit_test=1000"))
    return {what: dataclasses.replace(first, **changes)}


def tables_of(args):
    result = []
    for what in [args.what] if args.what else plans.RECORDED:
        variants = args.variants
        if what == "methods":
            variants = args.algorithms if args.own and args.algorithms else plans.known_methods(args.bin / "ggctl")
        for name, scope in scopes_of(args, what).items():
            job = runs.job_of(args, scope.set)
            args.algorithm = job["exchange"]["algorithm"]  # for settings that name none
            result.append(rows.Rows(name, plans.PLANS[what](scope, variants), scope.set,
                                    RECORDS / f"{name}.json" if args.record else args.out,
                                    linear=what == "methods" and job["learning_rate"]["scaling"] == "linear"))
    return result


def chosen(args):
    """Whether settings are of a method that --algorithms names."""
    if args.own or not args.algorithms:
        return lambda settings: True
    return lambda settings: settings.get("exchange.algorithm") in args.algorithms


def sections():
    """{table: Markdown} of all recorded results."""
    recorded = [rows.Rows(name, [], (), RECORDS / f"{name}.json") for name in tables.TABLES]
    return {table.name: tables.section(table.name, table.rows, table.sources, TARGET) for table in recorded}


def write_page(args):
    if args.record:
        page.update(PAGE, "convergence", sections())


def forget_stale(args, all_tables, version):
    if args.stale is None:
        return
    current = provenance.is_current(version, ROOT, provenance.commit_of(ROOT, args.stale) if args.stale else None)
    for table in all_tables:
        if not current(table.version()):
            table.forget()


def measure_all(args, all_tables):
    """Exit code: 0, 1 when a run failed without diverging, 130 when interrupted."""
    source = provenance.Source(args.bin, ROOT)
    forget_stale(args, all_tables, source.version)
    for table, _ in rows.due(all_tables, chosen(args)):
        if table.rows and table.version() != source.version:
            raise ValueError(f"{table.path} has results of version {table.version() or 'unknown'}, and the programs are "
                             f"{source.version}: --stale replaces them")
    given_up = []  # failed in this call without diverging: the next call tries again
    while True:
        left = [(table, settings) for table, settings in rows.due(all_tables, chosen(args))
                if (table.name, settings) not in given_up]
        if not left:
            return 1 if given_up else 0
        table, settings = left[0]
        row = runs.measure(args, table.extra, settings)
        if row is None:
            return runs.INTERRUPTED
        if source.rebuilt():
            raise ValueError(f"the binaries in {args.bin} changed while they were measured: start again, from a checkout that stays as it is")
        print(json.dumps({"table": table.name, "settings": settings, "test_accuracy": row["test_accuracy"],
                          "exit_code": row["exit_code"], "left": len(left) - 1}), file=sys.stderr, flush=True)
        failed = row["exit_code"] != 0 and not rows.diverged(row)
        if failed:
            given_up.append((table.name, settings))
            print(f"  {row['reason']}", file=sys.stderr, flush=True)
        # A failure never replaces results, not even stale ones.
        if not failed or table.rows and table.row_of(settings) is None:
            table.put(row, source.entry(args.command))
            write_page(args)


def main():
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    args = parse()
    if args.tables_only and not args.own:
        write_page(args)
        if not args.what and args.output == "table":  # needs no programs
            print("\n\n".join(f"{name}:\n\n{text}" for name, text in sections().items() if text))
            return 0
    needed = ("ggctl",) if args.tables_only else provenance.BINARIES
    missing = [name for name in needed if not (args.bin / name).exists()]
    if missing:
        raise ValueError(f"{args.bin} has no {', '.join(missing)}; scripts/bench builds them")
    all_tables = tables_of(args)
    if args.dry_run:
        forget_stale(args, all_tables, provenance.version(args.bin / "ggctl", ROOT))
        due = rows.due(all_tables, chosen(args))
        for table, settings in due:
            print(table.name, json.dumps(settings))
        print(f"{len(due)} runs" + (", plus runs with sqrt scaling for variants that fail" if args.what in ("methods", None) else ""),
              file=sys.stderr)
        return 0
    write_page(args)  # at first, so that a place that is missing is known before anything runs
    code = 0 if args.tables_only else measure_all(args, all_tables)
    if args.output == "json":
        print(json.dumps({"results": [row for table in all_tables for row in table.shown()]}, indent=1))
    else:
        print("\n\n".join(f"{table.name}:\n\n{tables.section(table.name, table.shown(), table.sources, args.target)}"
                          for table in all_tables))
    return code


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(runs.INTERRUPTED)
    except subprocess.CalledProcessError as error:  # ggctl has said why
        sys.exit(f"scripts/bench convergence: {' '.join(error.cmd)}: exit code {error.returncode}")
    except ValueError as error:
        sys.exit(f"scripts/bench convergence: {error}")
