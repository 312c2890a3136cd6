# SPDX-License-Identifier: Apache-2.0
# mypy: disable-error-code="import-not-found,import-untyped"
"""PyTorch's side of scripts/bench cifar: one process at the job's global batch, with torchvision's loader.

Reads {"spec", "network", "workers"} from stdin, the network as `gg-bench-engine describe` has it, and prints JSON.
"""

import importlib
import json
import pathlib
import sys
import time
from typing import Any

import torch
from torch.utils.data import DataLoader
from torchvision import datasets, transforms

BENCH = pathlib.Path(__file__).resolve().parents[1]
sys.path[1:1] = [str(BENCH), str(BENCH / "engine")]
network = importlib.import_module("network")
torch_job = importlib.import_module("torch_job")


def train(spec: dict[str, Any], description: dict[str, Any], workers: int) -> dict[str, Any]:
    recipe, root = spec["train"], pathlib.Path(spec["data"]["path"])
    torch.manual_seed(recipe["seed"])
    plain = [transforms.ToTensor(), transforms.Normalize((0.4914, 0.4822, 0.4465), (0.2470, 0.2435, 0.2616))]
    augmented = [transforms.RandomCrop(32, padding=4), transforms.RandomHorizontalFlip(), *plain]
    batches = DataLoader(
        datasets.ImageFolder(root / "train", transforms.Compose(augmented)),
        recipe["batch_size"] * workers,
        shuffle=True,
    )
    test = datasets.ImageFolder(root / "test", transforms.Compose(plain))
    model = network.Network(description).to(memory_format=torch.channels_last).train()
    optimizer = torch.optim.SGD(
        model.parameters(), lr=0, momentum=spec["optimizer"]["momentum"], weight_decay=spec["optimizer"]["weight_decay"]
    )
    begin, step, total = time.monotonic(), 0, len(batches) * recipe["epochs"]
    for epoch in range(recipe["epochs"]):
        for images, labels in batches:
            optimizer.param_groups[0]["lr"] = torch_job.rate_at(
                spec["learning_rate"], step, len(batches), total, workers
            )
            optimizer.zero_grad()
            model(images.contiguous(memory_format=torch.channels_last), labels).backward()
            optimizer.step()
            step += 1
        print(f"PyTorch: epoch {epoch + 1} after {time.monotonic() - begin:.0f} s", file=sys.stderr, flush=True)
    model.eval()
    with torch.no_grad():
        correct = sum(int((model.scores(images).argmax(1) == labels).sum()) for images, labels in DataLoader(test, 500))
    return {"test_accuracy": correct / len(test), "steps": step, "torch": torch.__version__.split("+")[0]}


if __name__ == "__main__":
    torch.set_num_threads(1)
    asked = json.load(sys.stdin)
    print(json.dumps(train(asked["spec"], asked["network"], asked["workers"])))
