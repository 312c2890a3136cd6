# SPDX-License-Identifier: Apache-2.0
"""`ggctl simulate` beside the step times of real daemons on shaped links. Needs root and iproute2.

  scripts/bench simulate [--record] [--recorded] [-o table|json]

Three settings calibrate one field of `network` each, and one worker alone gives each model's compute time. The other
settings are predicted. Exit code 1: a prediction is more than 15 % off; 3: this machine cannot shape links.
"""

import argparse
import dataclasses
import itertools
import json
import os
import pathlib
import signal
import subprocess
import sys
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "bench"), str(ROOT / "bench/shaped"), str(ROOT / "tests/support")]
import equal_load  # type: ignore[import-not-found]  # noqa: E402
import page  # type: ignore[import-not-found]  # noqa: E402
import provenance  # type: ignore[import-not-found]  # noqa: E402
import testbed  # type: ignore[import-not-found]  # noqa: E402
from harness import cluster, net  # noqa: E402

JOB = pathlib.Path(__file__).with_name("job.yaml")
RECORD = ROOT / "docs/benchmarks/simulate.json"
PAGE = ROOT / "docs/benchmarks/scale.md"
DETAILS = ROOT / "bench/simulate/README.md"
GOAL = 0.15
# The MLP computes little, so that links bound it on shared cores too. LeNet computes about as long as it sends.
BATCHES = {"mlp": 16, "lenet": 256}
LOCAL_LATENCY_MS = 0.1  # of gRPC between two namespaces; assumed

Row = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Setting:
    workers: int
    algorithm: str
    mbit: int
    encoding: str = "fp32"
    model: str = "mlp"
    round_trip_ms: int = 0
    steps: int = 12
    partners: int = 0  # the default


# By the field that each setting calibrates, in this order.
CALIBRATION = {
    "goodput": Setting(4, "allreduce", 100),
    "switch_cost": Setting(8, "gossip-grad", 60, "bf16", steps=30),
    "collision_cost": Setting(8, "allreduce-layerwise", 80, "bf16"),
}
ALONE = [Setting(1, "none", 1000, model=model, steps=40) for model in BATCHES]
VALIDATION = [
    Setting(2, "gossip-grad", 60, "bf16"),
    Setting(2, "allreduce", 120),
    Setting(2, "gossip-grad", 150, model="lenet"),
    Setting(2, "allreduce", 300, model="lenet"),
    Setting(2, "allreduce-layerwise", 250, model="lenet"),
    Setting(2, "cocod", 40, model="lenet", steps=30),
    Setting(2, "cocod", 300, model="lenet", steps=30),
    Setting(4, "gossip-grad", 120, steps=20),
    Setting(4, "gossip-grad", 70, "bf16", steps=20),
    Setting(4, "allreduce", 100, "bf16"),
    Setting(4, "reduce-scatter", 150),
    Setting(4, "d-psgd", 120, "bf16"),
    Setting(4, "local-sgd", 40, steps=48),
    Setting(4, "gossip-grad", 150, round_trip_ms=10, steps=20),
    Setting(4, "allreduce", 150, round_trip_ms=10),
    Setting(5, "gossip-grad", 40, "int8", steps=20),
    Setting(5, "allreduce-layerwise", 160),
    Setting(8, "gossip-grad", 130, steps=20),
    Setting(8, "allreduce", 150),
    Setting(8, "allreduce", 60, "int8"),
    Setting(8, "sgp", 100, "bf16", steps=20),
    Setting(8, "periodic-average", 200, steps=21),
    Setting(16, "gossip-grad", 100, steps=24),
    Setting(16, "gossip-grad", 50, "bf16", steps=24),
    Setting(16, "gossip-grad", 100, "bf16", steps=24, partners=3),
    Setting(16, "allreduce", 140),
    Setting(16, "allreduce", 45, "int8"),
    Setting(16, "cocod", 140, steps=40),
]


def time_setting(running: Any, setting: Setting) -> float:
    changes = {
        "model.name": setting.model,
        "train.batch_size": BATCHES[setting.model],
        "workers.min": setting.workers,
        "workers.max": setting.workers,
        "exchange.algorithm": setting.algorithm,
        "exchange.encoding": setting.encoding,
        "exchange.partners": setting.partners,
    }
    timing, reason = equal_load.time_jobs(running, JOB, changes, 1, setting.steps)
    if timing is None:
        sys.exit(f"error: {setting}: {reason}")
    print(f"{setting}: {1e3 * timing['step_seconds']:.1f} ms", file=sys.stderr)
    return float(timing["step_seconds"])


def measure(binaries: pathlib.Path) -> list[Row]:
    def network_of(setting: Setting) -> tuple[int, int]:
        return setting.workers, setting.round_trip_ms

    rows = []
    # Rates only rise: tbf stalls on a queued packet that is larger than its new burst.
    settings = sorted([*ALONE, *CALIBRATION.values(), *VALIDATION], key=lambda one: (network_of(one), one.mbit))
    for (workers, round_trip_ms), group in itertools.groupby(settings, network_of):
        with net.ShapedNetwork(workers + 1, round_trip_ms, binaries / "gg-bench-delay") as links:
            links.set_congestion_control("cubic")
            with testbed.Testbed(links, binaries) as running:
                for setting in group:
                    links.shape_all(setting.mbit)
                    rows.append({"setting": dataclasses.asdict(setting), "seconds": time_setting(running, setting)})
    return rows


class Predictor:
    """Knows the timings of ALONE and CALIBRATION, and no others."""

    def __init__(self, ggctl: pathlib.Path, cores: int, alone: dict[str, float], timings: dict[str, float]) -> None:
        self.ggctl, self.cores, self.alone = ggctl, cores, alone
        self.network: dict[str, float] = {}
        for field, setting in CALIBRATION.items():
            fast, slow = (1.0, 0.1) if field == "goodput" else (0.0, 4.0)
            for _ in range(12):
                middle = self.network[field] = (fast + slow) / 2
                fast, slow = (fast, middle) if self.seconds(setting) > timings[field] else (middle, slow)

    def seconds(self, setting: Setting) -> float:
        sharing = max(1.0, setting.workers / self.cores)
        description = {
            "model": {"name": setting.model, "batch_size": BATCHES[setting.model]},
            "compute": {"step_time": f"{self.alone[setting.model] * sharing} s"},
            "network": {
                "bandwidth": f"{setting.mbit} Mbit/s",
                "latency": f"{LOCAL_LATENCY_MS + setting.round_trip_ms / 2} ms",
                **self.network,
            },
            "exchange": {"encoding": setting.encoding, "partners": setting.partners},
        }
        command = [str(self.ggctl), "simulate", "-f", "-", "-o", "json"]
        command += ["--workers", str(setting.workers), "--algorithms", setting.algorithm]
        done = subprocess.run(command, input=json.dumps(description), text=True, stdout=subprocess.PIPE, check=True)
        return float(json.loads(done.stdout)["results"][0]["step_seconds"])


def compare(ggctl: pathlib.Path, record: Row) -> Row:
    measured = {Setting(**row["setting"]): row["seconds"] for row in record["timings"]}
    alone = {setting.model: measured[setting] for setting in ALONE}
    calibration = {field: measured[setting] for field, setting in CALIBRATION.items()}
    predictor = Predictor(ggctl, record["cores"], alone, calibration)
    rows = []
    for setting in VALIDATION:
        predicted = predictor.seconds(setting)
        rows.append(
            dataclasses.asdict(setting)
            | {"measured_seconds": measured[setting], "predicted_seconds": predicted}
            | {"error": predicted / measured[setting] - 1}
        )
    return {"network": predictor.network, "compute_seconds": alone, "results": rows}


def table(comparison: Row) -> str:
    lines = [
        "| workers | algorithm | model | encoding | Mbit/s | round trip, ms | measured, ms | predicted, ms | error |",
        "| --- " * 9 + "|",
    ]
    for row in comparison["results"]:
        cells = [row[key] for key in ("workers", "algorithm", "model", "encoding", "mbit", "round_trip_ms")]
        cells[1] += f", {row['partners']} partners" if row["partners"] else ""
        cells += [f"{1e3 * row[key]:.1f}" for key in ("measured_seconds", "predicted_seconds")]
        cells.append(f"{row['error']:+.1%}" + (" (miss)" if abs(row["error"]) > GOAL else ""))
        lines.append("| " + " | ".join(map(str, cells)) + " |")
    return "\n".join(lines)


def summary(comparison: Row, sources: list[Row]) -> str:
    errors = sorted(abs(row["error"]) for row in comparison["results"])
    alone = " and ".join(f"{1e3 * time:.1f} ms ({model})" for model, time in comparison["compute_seconds"].items())
    fitted = ", ".join(f"`{field}` {value:.0%}" for field, value in comparison["network"].items())
    text = (
        f"{sum(error <= GOAL for error in errors)} of {len(errors)} predictions are within {GOAL:.0%}. The median "
        f"error is {errors[len(errors) // 2]:.1%} and the largest {errors[-1]:.1%}. Calibration gave {fitted}, "
        f"and compute times of {alone}."
    )
    return f"{provenance.paragraph(text)}\n\n{provenance.in_words(sources)}"


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="scripts/bench simulate", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--record", action="store_true", help="write the timings to docs/benchmarks, with their tables")
    parser.add_argument("--recorded", action="store_true", help="measure nothing: predict the recorded timings")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    parser.add_argument(
        "--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help="directory of the binaries"
    )
    args = parser.parse_args()
    if args.recorded:
        record = json.loads(RECORD.read_text())
    else:
        for stopping in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(stopping, signal.default_int_handler)  # so that namespaces and daemons are removed
        source = provenance.Source(args.bin, ROOT).entry(provenance.command_line("simulate"))
        try:
            net.check()
            timings = measure(args.bin)
        except (net.Unavailable, cluster.Broken) as error:
            print(f"error: {error}", file=sys.stderr)
            return 3 if isinstance(error, net.Unavailable) else 1
        record = {"sources": [source], "cores": len(os.sched_getaffinity(0)), "timings": timings}
        if args.record:
            page.replace_file(RECORD, json.dumps(record, indent=1) + "\n")
    comparison = compare(args.bin / "ggctl", record)
    rows = table(comparison)
    text = summary(comparison, record["sources"])
    if args.record:
        page.update(DETAILS, "simulate", {"predictions": rows})
        page.update(PAGE, "simulate", {"validation": text})
    print(json.dumps(comparison, indent=1) if args.output == "json" else f"{rows}\n\n{text}")
    return int(any(abs(row["error"]) > GOAL for row in comparison["results"]))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
