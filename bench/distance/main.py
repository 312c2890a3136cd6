# SPDX-License-Identifier: Apache-2.0
"""Measures two workers with TLS on long links, for docs/benchmarks/network.md. It needs root."""

import argparse
import importlib
import json
import sys
from pathlib import Path
from typing import Any, NamedTuple

from harness import net

testbed = importlib.import_module("testbed")

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
MAX_MESSAGE_BYTES = 128_000_000
GOSSIP: dict[str, object] = {"algorithm": "gossip-grad", "tune": "none", "adaptive_deadline": False}
CODED: dict[str, object] = {"algorithm": "allreduce", "tune": "none", "encoding": "coded4"}


class Case(NamedTuple):
    mbit: int  # 0: not limited
    round_trip_ms: int
    loss_percent: float = 0
    allows_bbr: bool = True
    exchange: dict[str, object] | None = None  # of a job that trains
    flow_mbit: int = 0  # the cap on each connection; 0: none


CASES = {
    "local": Case(0, 0),
    "capped": Case(500, 0, flow_mbit=100),
    "capped-far": Case(200, 20, flow_mbit=40),
    "regions": Case(1000, 150),
    "lossy": Case(200, 60, 0.1),
    "lossy-no-bbr": Case(200, 60, 0.1, allows_bbr=False),
    "gossip": Case(200, 60, 0.1, exchange=GOSSIP),
    "gossip-no-bbr": Case(200, 60, 0.1, allows_bbr=False, exchange=GOSSIP),
    "coded-near": Case(200, 0, exchange=CODED),
    "coded-far": Case(200, 150, exchange=CODED),
}


def spec_of(case: Case, python: str, result: Path) -> dict[str, Any]:
    script: dict[str, Any] = {"env": {"PYTHONPATH": f"{ROOT / 'tests/support'}:{ROOT / 'python'}"}}
    spec = {"workers": {"min": 2, "max": 2}, "script": script}
    if case.exchange:
        script["command"] = [python, str(HERE / "padded.py"), str(result)]
        spec["exchange"] = case.exchange
    else:
        size = min(case.mbit * 250_000 or MAX_MESSAGE_BYTES, MAX_MESSAGE_BYTES)  # Two seconds of the link.
        script["command"] = [sys.executable, str(HERE / "transfer.py"), str(size), "4", str(result)]
        script["ddp"] = True
    return spec


def measure(case: Case, options: argparse.Namespace) -> str:
    """Runs the case, and returns its figure and what the job's events say about the link."""
    with net.ShapedNetwork(
        3, case.round_trip_ms, options.bin / "gg-bench-delay", loss_percent=case.loss_percent
    ) as links:
        if case.flow_mbit:
            links.cap_flows(case.mbit, case.flow_mbit)
        elif case.mbit:
            links.shape_all(case.mbit)
        links.set_congestion_control("cubic", locked=not case.allows_bbr)
        with testbed.Testbed(links, options.daemons or options.bin, tls=True, runs_scripts=True) as cluster:
            result = cluster.directory / "result"
            job = cluster.directory / "job.yaml"
            head = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "distance"}}
            job.write_text(json.dumps({**head, "spec": spec_of(case, options.python, result)}))
            status, reason = cluster.run(job, {}, timeout=600)
            if status is None:
                raise SystemExit(f"the job has failed: {reason}")
            figure = float(result.read_text())
    skipped = status["result"]["skipped_exchanges"]
    lines = [
        f"{figure:.2f} of one machine's step, {skipped} skipped exchanges" if case.exchange else f"{figure:.0f} Mbit/s"
    ]
    lines += [event["message"] for event in status["events"] if event["reason"] == "LinkMeasured"]
    return "\n    ".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=Path, required=True, help="the directory of the programs")
    parser.add_argument("--daemons", type=Path, help="take the daemons and ggctl from here, as of another release")
    parser.add_argument("--python", default=sys.executable, help="a Python with torch, for the cases that train")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    options = parser.parse_args()
    net.check()
    for name in options.cases:
        print(f"{name}: {measure(CASES[name], options)}", flush=True)


if __name__ == "__main__":
    main()
