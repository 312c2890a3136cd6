# SPDX-License-Identifier: Apache-2.0
"""Hurts real clusters at random moments: each job has a cluster of its own on loopback, whose workers and coordinator are killed, frozen,
cut off and started again. The job must end well nevertheless. With --network they are on machines of their own, whose network is hurt too.

Job by job the seed grows by one, and everything random comes from it. Progress goes to stderr, the report to stdout. What went wrong, or was
excused, keeps its folder with all logs. Exit codes: 0 all is well, 1 something went wrong, 2 the command line is wrong, 130 interrupted.
"""
import argparse
import pathlib
import secrets
import shutil
import signal
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/support"))
import absences  # noqa: E402
import faults  # noqa: E402
import plan  # noqa: E402
import report  # noqa: E402
import straggler  # noqa: E402
import target  # noqa: E402
import trial  # noqa: E402
from harness import net  # noqa: E402

DEFAULT_MINUTES = 5
TSAN_SLOWS = 8  # times
KINDS = [*faults.FAULTS, *faults.FLAWS_OF_WORKERS, *faults.FLAWS_OF_COORDINATORS]


def kinds(text):
    found = text.split(",")
    if unknown := set(found) - set(KINDS):
        raise argparse.ArgumentTypeError(f"there is no {', '.join(sorted(unknown))}")
    return found


def setting(text):
    name, value = text.split("=", 1)
    return name, value


def parse():
    parser = argparse.ArgumentParser(prog="scripts/chaos", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, help="of the first job (default: any)")
    parser.add_argument("--minutes", type=float, help=f"no job begins later (default: {DEFAULT_MINUTES}, or no limit with --jobs)")
    parser.add_argument("--jobs", type=int, help="how many at most")
    parser.add_argument("--method", choices=plan.ALGORITHMS, help="this exchange algorithm only")
    parser.add_argument("--accuracy", action="store_true", help="eight workers learn Fashion-MNIST; every fourth job is left alone, and the "
                        f"others must be as accurate, within {report.TOLERANCE * 100} points")
    parser.add_argument("--strikes", type=int, default=20, metavar="N", help="with --accuracy: faults for each job, one in a second or two; "
                        "slow machines need more to be hurt to a job's end (default: %(default)s)")
    parser.add_argument("--faults", type=kinds, metavar="A,B", help=f"these kinds only: {', '.join(KINDS)}")
    parser.add_argument("--network", action="store_true", help="each daemon in a network namespace; packets between them are lost, late and "
                        "damaged, in one direction or both; needs root")
    parser.add_argument("--tsan", action="store_true", help="daemons are built with ThreadSanitizer, and what it finds is a fault of theirs")
    parser.add_argument("--tls", action="store_true", help="every connection with mutual TLS, from an authority that is made for the job")
    parser.add_argument("--absences", type=int, metavar="N", help="instead of all that: kills the coordinator of one job N times for some "
                        "seconds, and says what that does to the duration of a step")
    parser.add_argument("--straggler", type=setting, nargs="*", metavar="FIELD=VALUE", help="instead of all that: checks a job with one "
                        "worker of eight five times slower, and with these fields; FOLDER in a value is a temporary one")
    parser.add_argument("--keep", action="store_true", help="the logs of all jobs, also of those without a finding")
    parser.add_argument("--bin-dir", type=pathlib.Path, default=ROOT / "build/release/bin", help="programs to use; given, nothing is built")
    parser.add_argument("-o", dest="output", choices=["table", "json"], default="table")
    args = parser.parse_args()
    daemon_dir = ROOT / "build/tsan-daemons/bin" if args.tsan else args.bin_dir
    args.programs = target.Programs(args.bin_dir.resolve(), daemon_dir.resolve(), TSAN_SLOWS if args.tsan else 1, args.tls)
    missing = [str(path) for path in (daemon_dir / "gg-coordinator", daemon_dir / "gg-worker", args.bin_dir / "ggctl") if not path.is_file()]
    if missing:
        parser.error(f"there is no {', '.join(missing)}")
    if args.accuracy and (args.network or args.tsan or args.faults):
        parser.error("--accuracy has faults and programs of its own: no --network, --tsan or --faults")
    if args.network:
        try:
            net.check()
        except net.Unavailable as problem:
            parser.error(f"--network: {problem}")
    elif elsewhere := [kind for kind in args.faults or () if kind in faults.FAULTS and faults.FAULTS[kind].needs == "machines"]:
        parser.error(f"{', '.join(elsewhere)}: only with --network")
    if args.seed is None:
        args.seed = secrets.randbelow(10**6)
        args.seed -= args.seed % 4  # with --accuracy one that is left alone
    if args.minutes is None:
        args.minutes = float("inf") if args.jobs else DEFAULT_MINUTES
    return args


def say(text):
    print(text, file=sys.stderr, flush=True)


def run_jobs(args, folder, outcomes):
    """Adds to `outcomes`, so that an interrupted run has a report too."""
    deadline = time.monotonic() + args.minutes * 60
    seed = args.seed
    while time.monotonic() < deadline and (args.jobs is None or len(outcomes) < args.jobs):
        place = folder / str(seed)
        place.mkdir()
        undisturbed = args.accuracy and seed % 4 == 0
        what = (plan.TrainingPlan(seed, 0 if undisturbed else args.strikes) if args.accuracy
                else plan.Plan(seed, args.method, args.network, args.faults, args.programs.slow))
        if args.tls:  # such a daemon does not start, and says why: its certificate is not valid yet
            what.flaws = {name: kind for name, kind in what.flaws.items() if not kind.endswith("clock-behind")}
        outcome = trial.Trial(what, place, args.programs, folder / "cache").run()
        outcomes.append(outcome)
        if args.accuracy and not undisturbed:
            outcome.problems += report.accuracy_lost(outcome, outcomes)
        say(report.line(outcome))
        for excused in outcome.excused:
            say(f"    excused: {excused}")
        if outcome.problems:
            for problem in outcome.problems:
                say(f"    {problem}")
            options = [f"--{name}" for name in ("accuracy", "network", "tsan", "tls") if getattr(args, name)]
            options += ["--strikes", str(args.strikes)] if args.accuracy else []
            say(" ".join([f"    logs: {place}\n    again: scripts/chaos --seed {seed} --jobs 1",
                          *(["--method", args.method] if args.method else []), *(["--faults", ",".join(args.faults)] if args.faults else []),
                          *options]))
        elif outcome.excused or args.keep:
            say(f"    logs: {place}")
        else:
            shutil.rmtree(place)
        seed += 1


def interrupt(*_):
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)  # the processes are being ended
    raise KeyboardInterrupt


def main():
    args = parse()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, interrupt)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="gg-chaos-"))
    if args.absences:
        return absences.run(args, folder)
    if args.straggler is not None:
        return straggler.run(args, folder)
    outcomes, interrupted = [], False
    say(f"seed {args.seed}")
    try:
        run_jobs(args, folder, outcomes)
    except KeyboardInterrupt:
        interrupted = True
    bad = any(outcome.problems for outcome in outcomes)
    if not (bad or args.keep or any(outcome.excused for outcome in outcomes)):
        shutil.rmtree(folder)
    print(report.as_json(outcomes) if args.output == "json" else report.as_table(outcomes))
    return 130 if interrupted else int(bad)


if __name__ == "__main__":
    sys.exit(main())
