# SPDX-License-Identifier: Apache-2.0
"""Images per CPU second that one thread reads, decodes and transforms by the ImageNet recipes, here and in torchvision.

The sides take turns on the same files. Rates are medians over the rounds, and `ratio` is ours over the peer's.
"""
import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
from typing import Any

from side import Side

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bench"))
import provenance  # type: ignore[import-not-found]  # noqa: E402

PEERS = {"pil": "PIL + transforms", "tensor": "decode_image + transforms.v2"}
MAX_FILES = 500
FILES_PER_TURN = 20  # short turns give both sides the same share of a busy machine's noise


def peer_python(given: str | None) -> str:
    python = given or sys.executable
    if subprocess.run([python, "-c", "import torchvision"], capture_output=True, timeout=300).returncode == 0:
        return python
    if given:
        raise RuntimeError(f"--peer-python {given} cannot import torchvision")
    install = ". scripts/lib.sh && python_tools build/data-tools tests/data/requirements.txt"
    print("bench data: using torchvision in build/data-tools; the first run installs it", file=sys.stderr)
    if subprocess.run(["bash", "-c", install], cwd=ROOT, stdout=sys.stderr, timeout=3600).returncode != 0:
        raise RuntimeError("could not install tests/data/requirements.txt; give --peer-python")
    return str(ROOT / "build/data-tools/bin/python")


def image_files(directory: pathlib.Path) -> list[str]:
    """At most MAX_FILES, evenly spread."""
    files = sorted(str(file) for file in directory.rglob("*")
                   if file.suffix.lower() in (".jpg", ".jpeg", ".png", ".webp") and not file.name.startswith("."))
    if not files:
        raise RuntimeError(f"--images {directory}: no JPEG, PNG or WebP files")
    return files[::-(-len(files) // MAX_FILES)]


def measure(ours: Side, peer: Side, files: list[str], train: bool, rounds: int) -> list[dict[str, Any]]:
    def turn(name: str, part: list[str], epoch: int) -> float:
        side = ours if name == "ours" else peer
        answer = side.ask(op="time", loader=name, data={"preset": "imagenet"}, train=train, epoch=epoch, files=part)
        if "error" in answer:
            raise RuntimeError(answer["error"])
        return float(answer["seconds"])

    seconds = {name: [0.0] * rounds for name in ("ours", *PEERS)}
    for name in seconds:
        turn(name, files[:FILES_PER_TURN], 0)  # warm-up
    for index in range(rounds):
        for first in range(0, len(files), FILES_PER_TURN):
            for name in seconds:
                seconds[name][index] += turn(name, files[first:first + FILES_PER_TURN], index * len(files) + first)
    rates = {name: len(files) / statistics.median(values) for name, values in seconds.items()}
    return [{"recipe": "train" if train else "test", "peer": title, "images_per_second": round(rates["ours"], 1),
             "peer_images_per_second": round(rates[name], 1), "ratio": round(rates["ours"] / rates[name], 2)}
            for name, title in PEERS.items()]


def run(options: argparse.Namespace) -> dict[str, Any]:
    with (Side(peer_python(options.peer_python), str(ROOT / "bench/data/peer.py")) as peer,
          Side(str(options.bin / "gg-bench-data")) as ours, tempfile.TemporaryDirectory() as generated):
        if not options.images:
            peer.ask(op="generate", directory=generated, count=40 if options.quick else 200)
        files = image_files(options.images or pathlib.Path(generated))
        rounds = 3 if options.quick else 9
        return {"machine": provenance.machine(),
                "versions": peer.ask(op="versions"), "images": len(files), "generated": not options.images,
                "mean_bytes": sum(pathlib.Path(file).stat().st_size for file in files) // len(files), "rounds": rounds,
                "results": [row for train in (True, False) for row in measure(ours, peer, files, train, rounds)]}


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench data", description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--quick", action="store_true", help="fewer rounds and generated images")
    parser.add_argument("--images", type=pathlib.Path, metavar="DIR",
                        help=f"use up to {MAX_FILES} images under DIR instead of generated JPEGs")
    parser.add_argument("--peer-python", metavar="PY", help="a Python that has torchvision")
    parser.add_argument("-o", "--output", choices=("table", "json"), default="table")
    try:
        options = parser.parse_args()
        report = run(options)
    except (OSError, RuntimeError, subprocess.TimeoutExpired) as error:
        sys.exit(f"bench data: {error}")
    if options.output == "json":
        print(json.dumps(report, indent=2))
        return
    print(f"{report['images']} images of {report['mean_bytes'] / 1000:.0f} kB on average; images per CPU second on "
          f"{report['machine']}; torchvision {report['versions']['torchvision']}\n")
    print(f"{'recipe':8}{'peer':30}{'ours':>8}{'theirs':>8}{'ratio':>7}")
    for row in report["results"]:
        print(f"{row['recipe']:8}{row['peer']:30}{row['images_per_second']:8.0f}{row['peer_images_per_second']:8.0f}"
              f"{row['ratio']:7.2f}")


if __name__ == "__main__":
    main()
