# SPDX-License-Identifier: Apache-2.0
"""Four workers beside DDP: the loss under other optimizers than Adam."""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bench"))
import page  # type: ignore[import-not-found]  # noqa: E402
import provenance  # type: ignore[import-not-found]  # noqa: E402


def run(launcher: list[str], script: str, *arguments: str) -> str:
    variables = {"PYTHONPATH": str(ROOT / "python"), "GLOO_SOCKET_IFNAME": "lo", "OMP_NUM_THREADS": "1"}
    with tempfile.TemporaryDirectory() as directory:
        command = [*launcher, str(Path(__file__).resolve().with_name(script)), "result", *arguments]
        subprocess.run(command, cwd=directory, env=os.environ | variables, stdout=sys.stderr, check=True, timeout=900)
        return Path(directory, "result").read_text()


def optimizers(python: str, job: list[str]) -> Iterator[list[str]]:
    yield ["optimizer", "mean gradient", "job", "job with `adam_correction=False`"]
    sides = {"ddp": [python], "job": job, "uncorrected": job}
    losses = [json.loads(run(launcher, "optimize.py", side)) for side, launcher in sides.items()]
    yield from ([name, *(f"{side[name]:.3f}" for side in losses)] for name in losses[0])


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench frameworks", description=__doc__)
    parser.add_argument("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--peer-python", required=True, metavar="PY", help="with torch and schedulefree")
    parser.add_argument("--record", action="store_true", help="replace the table in docs/benchmarks/quality.md")
    options = parser.parse_args()
    ggctl, python = options.bin.resolve() / "ggctl", os.path.abspath(options.peer_python)
    job = [str(ggctl), "local", "run", "--workers", "4", "--", python]
    source = provenance.Source(options.bin, ROOT).entry(provenance.command_line("frameworks"))
    head, *rows = optimizers(python, job)
    table = "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---"] * len(head), *rows])
    text = f"{table}\n{provenance.in_words([source])}"
    print(text)
    if options.record:
        page.update(ROOT / "docs/benchmarks/quality.md", "frameworks", {"optimizers": text})


if __name__ == "__main__":
    main()
