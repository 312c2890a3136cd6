# SPDX-License-Identifier: Apache-2.0
"""ResNet-20 on CIFAR-10's JPEGs with augmentation: four gossiping workers beside PyTorch at the same global batch.

  scripts/bench cifar DIR --peer-python PY [--epochs N] [--seed N]

DIR holds train/CLASS and test/CLASS. The recipe is that of examples/cifar10-resnet20.yaml, shortened to one epoch
of warm-up and a cosine decay. Prints JSON. Exit code 1: the accuracies are more than 0.7 point apart.
"""

import argparse
import json
import pathlib
import subprocess
import sys
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORKERS = 4
MAX_GAP = 0.007


def run(*command: object, text: str | None = None) -> Any:
    done = subprocess.run([str(word) for word in command], input=text, text=True, stdout=subprocess.PIPE, check=False)
    if done.returncode != 0:
        sys.exit(f"error: {command[0]} exited with code {done.returncode}")
    return json.loads(done.stdout)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="scripts/bench cifar", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("data", type=pathlib.Path)
    parser.add_argument("--peer-python", required=True, help="a Python with torch and torchvision")
    parser.add_argument("--epochs", type=int, default=15)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument(
        "--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help="directory of the binaries"
    )
    args = parser.parse_args()
    changes = {
        "data.path": args.data.resolve(),
        "train.epochs": args.epochs,
        "train.seed": args.seed,
        "train.evaluate_every_epochs": 0,
        "learning_rate.policy": "cosine",
        "learning_rate.warmup_epochs": 1,
    }
    job = ["-f", str(ROOT / "examples/cifar10-resnet20.yaml"), "-o", "json"]
    job += [word for name, value in changes.items() for word in ("--set", f"{name}={value}")]
    ours = run(args.bin / "ggctl", "local", "run", "--workers", WORKERS, *job)
    asked = {
        "spec": run(args.bin / "ggctl", "validate", *job)["spec"],
        "workers": WORKERS,
        "network": run(args.bin / "gg-bench-engine", "describe", "--model", "resnet20", "--input", "3,32,32"),
    }
    peer = run(args.peer_python, pathlib.Path(__file__).with_name("peer.py"), text=json.dumps(asked))
    phases = ours["phase_seconds"]
    print(
        json.dumps(
            {
                "gossip": {
                    "test_accuracy": ours["test_accuracy"],
                    "steps": ours["steps"],
                    "data_wait_share": phases["data"] / sum(phases.values()),
                },
                "pytorch": peer,
            },
            indent=1,
        )
    )
    return int(abs(ours["test_accuracy"] - peer["test_accuracy"]) > MAX_GAP)


if __name__ == "__main__":
    sys.exit(main())
