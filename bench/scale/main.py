# SPDX-License-Identifier: Apache-2.0
"""A worker's descriptors, threads and memory as the job grows: one small job per size under `ggctl local run`."""
import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench"))
import page  # type: ignore[import-not-found]  # noqa: E402
import provenance  # type: ignore[import-not-found]  # noqa: E402

PAGE = ROOT / "docs/benchmarks/scale.md"
SAMPLE_SECONDS = 0.25
TIMEOUT_SECONDS = 600
# Key in the JSON, heading in the table, and unit of the table.
FIGURES = (("descriptors", "descriptors", 1), ("threads", "threads", 1), ("rss_bytes", "resident MiB", 1 << 20),
           ("private_bytes", "of that private", 1 << 20))
# Small enough for many workers per core, with messages that are large enough for shared memory and pacing.
JOB = """\
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: scale}
spec:
  model: {name: mlp, hidden: [128]}
  data: {format: synthetic, shape: [1, 8, 8], train_samples: 65536, test_samples: 256}
  train: {batch_size: 4, epochs: 1000}
"""

Usage = dict[str, int]
Row = dict[str, Any]


def usage_of(pid: str) -> Usage | None:
    """None: the process is no worker, or has ended."""
    process = pathlib.Path("/proc", pid)
    try:
        status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
        if status["Name"].strip() != "gg-worker":
            return None
        return {"descriptors": sum(1 for _ in (process / "fd").iterdir()), "threads": int(status["Threads"]),
                "rss_bytes": int(status["VmHWM"].split()[0]) << 10,
                "private_bytes": int(status["RssAnon"].split()[0]) << 10}
    except (OSError, KeyError):
        return None


def sample(parent: int, peaks: dict[str, Usage]) -> None:
    """Raises the peaks, by process ID, of the workers that `parent` has started."""
    try:
        children = pathlib.Path(f"/proc/{parent}/task/{parent}/children").read_text().split()
    except OSError:
        return
    for pid in children:
        if now := usage_of(pid):
            peaks[pid] = {key: max(value, peaks.get(pid, now)[key]) for key, value in now.items()}


def measure(programs: pathlib.Path, workers: int, steps: int) -> Row:
    """RuntimeError: the job did not succeed."""
    peaks: dict[str, Usage] = {}
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        (directory / "job.yaml").write_text(JOB)
        command = [str(programs / "ggctl"), "local", "run", "-f", str(directory / "job.yaml"),
                   "--workers", str(workers), "--set", f"train.max_steps={steps}"]
        begun = time.monotonic()
        with (directory / "output").open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as run:
            try:
                while run.poll() is None and time.monotonic() < begun + TIMEOUT_SECONDS:
                    sample(run.pid, peaks)
                    time.sleep(SAMPLE_SECONDS)
            finally:
                run.terminate()
        if run.returncode != 0:
            raise RuntimeError(f"the job of {workers} workers failed, or took more than {TIMEOUT_SECONDS} s:\n"
                               + (directory / "output").read_text()[-4000:])
    if len(peaks) != workers:
        raise RuntimeError(f"only {len(peaks)} of {workers} workers were seen in /proc; try more --steps")
    row: Row = {"workers": workers, "steps": steps, "seconds": round(time.monotonic() - begun, 1)}
    for key, _, _ in FIGURES:
        values = [peak[key] for peak in peaks.values()]
        row[key] = {"median": statistics.median(values), "max": max(values)}
    return row


def ratios(rows: list[Row]) -> dict[str, dict[str, float]]:
    """Of the last job to the first."""
    return {key: {kind: round(rows[-1][key][kind] / rows[0][key][kind], 2) for kind in ("median", "max")}
            for key, _, _ in FIGURES}


def table(rows: list[Row]) -> str:
    lines = [["workers", "seconds", *(heading for _, heading, _ in FIGURES)], ["---"] * (2 + len(FIGURES))]
    for row in rows:
        cells = (f"{row[key]['median'] / unit:.0f} ({row[key]['max'] / unit:.0f})" for key, _, unit in FIGURES)
        lines.append([str(row["workers"]), f"{row['seconds']:.0f}", *cells])
    lines.append([f"{rows[-1]['workers']} / {rows[0]['workers']}", "",
                  *(f"{ratio['median']:.2f} ({ratio['max']:.2f})" for ratio in ratios(rows).values())])
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def positive(text: str) -> int:
    if not text.isdigit() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"'{text}' is not a positive whole number")
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench scale", description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--workers", type=lambda text: [positive(size) for size in text.split(",")], default=[16, 128],
                        help="sizes of the jobs; default: 16,128")
    parser.add_argument("--steps", type=positive, default=200, help="of each job; default: 200")
    parser.add_argument("--record", action="store_true", help="write the table into docs/benchmarks/scale.md")
    parser.add_argument("-o", "--output", choices=("table", "json"), default="table")
    args = parser.parse_args()
    source = provenance.Source(args.bin, ROOT).entry(provenance.command_line("scale"))
    try:
        rows = [measure(args.bin, workers, args.steps) for workers in args.workers]
    except RuntimeError as error:
        sys.exit(f"scripts/bench scale: {error}")
    if args.record:
        page.update(PAGE, "scale", {"workers": f"{table(rows)}\n\n{provenance.in_words([source])}"})
    document = {"results": rows, "ratios": ratios(rows), "sources": [source]}
    print(json.dumps(document, indent=2) if args.output == "json" else table(rows))


if __name__ == "__main__":
    main()
