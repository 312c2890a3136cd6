# SPDX-License-Identifier: Apache-2.0
"""Two workers fine-tune a pretrained language model on a slow link, as a job and under DDP.

docs/benchmarks/pytorch.md has the method. Needs root and iproute2.
"""

import argparse
import itertools
import signal
import statistics
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import runs
from main import PAGE, STOPPING, peer_python, stop
from recipe import Recipe

# isort: split
import page  # type: ignore[import-not-found]  # main.py has put these on the path
import provenance  # type: ignore[import-not-found]
from harness import net

PRETRAINED, FINETUNE_STEPS, FINETUNE_MBIT = "distilbert/distilgpt2", 30, 200
FINETUNINGS: dict[str, tuple[str, dict[str, str]]] = {
    "one worker alone": ("none", {}),
    "DDP": ("ddp", {}),
    "ours": ("gossipgrad", {}),
    "ours, sign-mean": ("gossipgrad", {"algorithm": "sign-mean"}),
}
Rows = Iterator[list[str]]


def finetune(options: argparse.Namespace) -> Rows:
    if not any(options.text.rglob("*.txt")):
        raise net.Unavailable(f"{options.text} has no .txt file: install Debian's python3.11-doc, or give --text")
    # The namespaces cannot reach the hub.
    files = ["*.json", "*.txt", "*.safetensors"]
    download = f"import huggingface_hub as h; print(h.snapshot_download({PRETRAINED!r}, allow_patterns={files}))"
    try:
        model = subprocess.check_output([options.python, "-c", download], text=True, timeout=1800).strip()
    except subprocess.SubprocessError:
        raise net.Unavailable(f"could not download {PRETRAINED}") from None
    programs = runs.Programs(options.bin.resolve(), options.python, ("large_train.py", model))
    yield ["method", "s in all", "s a step, median", "validation loss", "tuned to"]
    for name, (library, exchange) in FINETUNINGS.items():
        recipe = Recipe(library, str(options.text.resolve()), FINETUNE_STEPS, workers=2)
        with runs.started(programs, recipe, exchange, FINETUNE_MBIT) as run:
            run.wait_for_steps(FINETUNE_STEPS // 2)
            result = run.result("0.done")
            step = statistics.median(b["at"] - a["at"] for a, b in itertools.pairwise(run.events(0)))
            tuned = run.tuning() if library == "gossipgrad" else ""
        yield [name, f"{result['seconds']:.0f}", f"{step:.1f}", f"{result['loss']:.3f}", tuned]


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench large", description=__doc__)
    add = parser.add_argument
    add("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    add(
        "--text",
        type=Path,
        default=Path("/usr/share/doc/python3.11/html/_sources"),
        help="a directory of .txt files",
    )
    add("--peer-python", metavar="PY", help="a Python with bench/pytorch/requirements.txt; default: install one")
    add("--record", action="store_true", help="replace the table in docs/benchmarks/pytorch.md")
    options = parser.parse_args()
    for number in STOPPING:
        signal.signal(number, stop)
    try:
        net.check()
        options.python, _ = peer_python(options.peer_python)
        entry = provenance.Source(options.bin, runs.ROOT).entry(provenance.command_line("large"))
        headings, *rows = finetune(options)
        table = "\n".join(f"| {' | '.join(row)} |" for row in (headings, ["---"] * len(headings), *rows))
        text = f"{table}\n\n{provenance.in_words([entry])}"
        print(text, end="\n\n", flush=True)
        if options.record:
            page.update(PAGE, "large", {"large-finetune": text})
    except (net.Unavailable, runs.Failed) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1 if isinstance(error, runs.Failed) else 3
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
