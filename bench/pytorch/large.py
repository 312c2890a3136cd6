# SPDX-License-Identifier: Apache-2.0
"""Two workers with a large model: the time of a step beside DDP and torchft, memory, a fine-tuning, and groups.

docs/benchmarks/pytorch.md has the method. Needs root and iproute2.
"""

import argparse
import contextlib
import itertools
import signal
import statistics
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import runs
from groups import groups
from main import PAGE, STOPPING, peer_python, stop
from recipe import Recipe

# isort: split
import page  # type: ignore[import-not-found]  # main.py has put these on the path
import provenance  # type: ignore[import-not-found]
from harness import net

LINKS = {"loopback": 0, "1 Gbit/s": 1000}
WARM_UP = 4
STEPS = {"none": 10, "ddp": 9, "ddp-bf16": 9, "torchft": 24, "gossipgrad": 24}  # DiLoCo's period is 20
FRUGAL: dict[str, object] = {"encoding": "int8", "fragments": 8}
PRETRAINED, FINETUNE_STEPS, FINETUNE_MBIT = "distilbert/distilgpt2", 30, 200
FINETUNINGS: dict[str, tuple[str, dict[str, str]]] = {
    "one worker alone": ("none", {}),
    "DDP": ("ddp", {}),
    "ours": ("gossipgrad", {}),
    "ours, sign-mean": ("gossipgrad", {"algorithm": "sign-mean"}),
}
CHECKPOINT_STEPS = 6
Rows = Iterator[list[str]]


def programs(options: argparse.Namespace, model: object) -> runs.Programs:
    return runs.Programs(options.bin.resolve(), options.python, ("large_train.py", str(model)))


def step_seconds(options: argparse.Namespace, library: str, dtype: str, mbit: int) -> list[float]:
    recipe = Recipe(library, "", STEPS[library], workers=2)
    with runs.started(programs(options, options.millions), recipe, {}, mbit, dtype) as run:
        run.wait_for_end(2)
        seconds = [b["at"] - a["at"] for a, b in itertools.pairwise(run.events(0))]
    print(f"{library}, {dtype}, {mbit} Mbit/s:", *(f"{each:.2f}" for each in seconds), file=sys.stderr)
    return seconds[WARM_UP - 1 :]


def steps(options: argparse.Namespace) -> Rows:
    yield ["type", "link", "s alone", "DDP", "DDP, bf16 hook", "torchft DiLoCo", "ours"]
    for dtype in ("float32", "bfloat16"):
        alone = statistics.median(step_seconds(options, "none", dtype, 0))
        for link, mbit in LINKS.items():
            measured = (step_seconds(options, library, dtype, mbit) for library in list(STEPS)[1:])
            cells = [
                f"{statistics.median(each) / alone:.2f} ({statistics.mean(each) / alone:.2f})" for each in measured
            ]
            yield [dtype, link, f"{alone:.2f}", *cells]


def resident_bytes(pid: int) -> int:
    """With its children. Without files, such as torch's libraries, which the kernel can drop."""
    with contextlib.suppress(OSError, KeyError):  # it has ended
        fields = dict(line.split()[:2] for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines())
        children = " ".join(path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/children")).split()
        own = 1024 * (int(fields["Pss_Anon:"]) + int(fields["Pss_Shmem:"]))
        return own + sum(resident_bytes(int(child)) for child in children)
    return 0


def peak_bytes(
    options: argparse.Namespace, library: str, millions: int, dtype: str, exchange: dict[str, object]
) -> int:
    """Of one worker. Ours goes through checkpoints, a kill, a join and the final average."""
    recipe = Recipe(library, "", 22 if library == "gossipgrad" else 3, workers=2, job_checkpoint_steps=CHECKPOINT_STEPS)
    peak, before = 0, dict[str, int]()
    with runs.started(programs(options, millions), recipe, exchange, 0, dtype) as run:

        def sampled(done: bool) -> bool:
            nonlocal peak, before
            now = {name: resident_bytes(child.pid) for name, child in run.children.items() if "worker" in name}
            # Pages that become shared between the readings of two processes count twice, in one sample.
            peak, before = max(peak, *(min(size, before.get(name, 0)) for name, size in now.items())), now
            return done

        if library == "gossipgrad":
            run.wait("a checkpoint", lambda: sampled(len(list(run.directory.glob("checkpoints/*/*/*.json"))) > 1))
            run.kill_and_replace()
        run.wait("the end", lambda: sampled(len(list(run.directory.glob("*.done"))) == 2))
        joined = len({event["pid"] for event in run.events(1)}) == 2
        if library == "gossipgrad" and not (joined and run.result("0.done") == run.result("1.done")):
            raise runs.Failed("the new worker took no step, or the final models differ")
    return peak


def memory(options: argparse.Namespace) -> Rows:
    yield ["type", "DDP", "ours", "ours, int8 and 8 fragments"]
    for dtype in ("float32", "bfloat16"):
        cases = zip(("none", "ddp", "gossipgrad", "gossipgrad"), [{}, {}, {}, FRUGAL], strict=True)
        alone, *peaks = (peak_bytes(options, library, options.millions, dtype, exchange) for library, exchange in cases)
        yield [dtype, *(f"{(peak - alone) / options.millions / 1e6:.1f}" for peak in peaks)]


def billion(options: argparse.Namespace) -> Rows:
    yield ["parameters", "GB alone", "GB with its worker", "more bytes a parameter"]
    alone, ours = (peak_bytes(options, library, 1200, "bfloat16", {}) / 1e9 for library in ("none", "gossipgrad"))
    yield ["1.2 billion, bfloat16", f"{alone:.1f}", f"{ours:.1f}", f"{(ours - alone) / 1.2:.1f}"]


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
    yield ["method", "s in all", "s a step, median", "validation loss", "tuned to"]
    for name, (library, exchange) in FINETUNINGS.items():
        recipe = Recipe(library, str(options.text.resolve()), FINETUNE_STEPS, workers=2)
        with runs.started(programs(options, model), recipe, exchange, FINETUNE_MBIT, "finetune") as run:
            run.wait_for_steps(FINETUNE_STEPS // 2)
            result = run.result("0.done")
            step = statistics.median(b["at"] - a["at"] for a, b in itertools.pairwise(run.events(0)))
            tuned = run.tuning() if library == "gossipgrad" else ""
        yield [name, f"{result['seconds']:.0f}", f"{step:.1f}", f"{result['loss']:.3f}", tuned]


PARTS = {part.__name__: part for part in (steps, memory, billion, finetune, groups)}


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench large", description=__doc__)
    add = parser.add_argument
    add("--bin", type=Path, required=True, help=argparse.SUPPRESS)
    add("--only", nargs="+", choices=PARTS, default=["steps", "memory"], help="default: steps memory")
    add("--millions", type=int, default=124, help="of parameters, for steps and memory")
    add(
        "--text",
        type=Path,
        default=Path("/usr/share/doc/python3.11/html/_sources"),
        help="a directory, for finetune and groups",
    )
    add("--peer-python", metavar="PY", help="a Python with bench/pytorch/requirements.txt; default: install one")
    add("--record", action="store_true", help="replace the table of each finished part in docs/benchmarks/pytorch.md")
    options = parser.parse_args()
    if options.millions < 1:
        parser.error("--millions must be at least 1")
    for number in STOPPING:
        signal.signal(number, stop)
    try:
        net.check()
        options.python, _ = peer_python(options.peer_python)
        for name in options.only:
            size = f" --millions {options.millions}" if name in ("steps", "memory") else ""
            entry = provenance.Source(options.bin, runs.ROOT).entry(f"scripts/bench large --only {name}{size}")
            headings, *rows = PARTS[name](options)
            table = "\n".join(f"| {' | '.join(row)} |" for row in (headings, ["---"] * len(headings), *rows))
            text = f"{table}\n\n{provenance.in_words([entry])}"
            print(text, end="\n\n", flush=True)
            if options.record:
                page.update(PAGE, "large", {f"large-{name}": text})
    except (net.Unavailable, runs.Failed) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1 if isinstance(error, runs.Failed) else 3
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
