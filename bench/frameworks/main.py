# SPDX-License-Identifier: Apache-2.0
"""Four workers beside DDP: the time of a framework's evaluation, and the loss under other optimizers than Adam."""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bench"))
import page  # type: ignore[import-not-found]  # noqa: E402
import provenance  # type: ignore[import-not-found]  # noqa: E402

TORCHRUN = "-m torch.distributed.run --rdzv-backend c10d --rdzv-endpoint 127.0.0.1:0 --local-addr 127.0.0.1"


def run(launcher: list[str], script: str, *arguments: str) -> str:
    variables = {"PYTHONPATH": str(ROOT / "python"), "GLOO_SOCKET_IFNAME": "lo", "OMP_NUM_THREADS": "1"}
    with tempfile.TemporaryDirectory() as directory:
        command = [*launcher, str(Path(__file__).resolve().with_name(script)), "result", *arguments]
        subprocess.run(command, cwd=directory, env=os.environ | variables, stdout=sys.stderr, check=True, timeout=900)
        return Path(directory, "result").read_text()


def evaluation(python: str, job: list[str]) -> Iterator[list[str]]:
    yield ["framework", "DDP, s", "job, s", "ratio"]
    for name in ("transformers", "lightning", "accelerate"):
        sides = {"ddp": [python, *TORCHRUN.split(), "--nproc-per-node", "4"], "job": job}
        ddp, ours = (statistics.median(map(float, run(sides[s], "evaluate.py", s, name).split())) for s in sides)
        yield [name, f"{ddp:.2f}", f"{ours:.2f}", f"{ours / ddp:.2f}"]


def optimizers(python: str, job: list[str]) -> Iterator[list[str]]:
    yield ["optimizer", "mean gradient", "job", "job with `adam_correction=False`"]
    sides = {"ddp": [python], "job": job, "uncorrected": job}
    losses = [json.loads(run(launcher, "optimize.py", side)) for side, launcher in sides.items()]
    yield from ([name, *(f"{side[name]:.3f}" for side in losses)] for name in losses[0])


def main() -> None:
    parts = {"evaluation": evaluation, "optimizers": optimizers}
    parser = argparse.ArgumentParser(prog="scripts/bench frameworks", description=__doc__)
    parser.add_argument("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--peer-python", required=True, metavar="PY", help="with the frameworks and schedulefree")
    parser.add_argument("--only", choices=parts)
    parser.add_argument("--record", action="store_true", help="replace the tables in docs/benchmarks/frameworks.md")
    options = parser.parse_args()
    ggctl, python = options.bin.resolve() / "ggctl", os.path.abspath(options.peer_python)
    job = [str(ggctl), "local", "run", "--workers", "4", "--", python]
    for name in [options.only] if options.only else parts:
        head, *rows = parts[name](python, job)
        print(table := "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---"] * len(head), *rows]))
        if options.record:
            source = f"Measured at `{provenance.version(ggctl, ROOT)}` on {provenance.machine()}."
            page.update(ROOT / "docs/benchmarks/frameworks.md", "frameworks", {name: f"{table}\n{source}"})


if __name__ == "__main__":
    main()
