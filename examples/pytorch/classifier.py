# SPDX-License-Identifier: Apache-2.0
"""Trains a torchvision model on DIR/train/CLASS/* and evaluates it on DIR/test/CLASS/*.

python classifier.py DIR
ggctl local run --workers 4 -- python classifier.py DIR
"""

import argparse
from pathlib import Path
from typing import Any

import torch
from torch import nn
from torch.utils.data import DataLoader
from torchvision import datasets, models, transforms

import gossipgrad


@torch.no_grad()
def accuracy(model: nn.Module, dataset: Any, device: torch.device) -> float:
    model.eval()
    correct = sum(int((model(x.to(device)).argmax(1).cpu() == y).sum()) for x, y in DataLoader(dataset, 128))
    return correct / len(dataset)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("dir", type=Path)
    parser.add_argument("--model", default="resnet18", help="a name in torchvision.models")
    parser.add_argument("--size", type=int, default=64, help="of the images, in pixels")
    parser.add_argument("--epochs", type=int, default=5)
    parser.add_argument("--global-batch", type=int, default=128, help="the samples of a step, on all workers together")
    parser.add_argument("--batch-size", type=int, default=32, help="the most that this machine takes at once")
    parser.add_argument("--lr", type=float, default=0.02)
    parser.add_argument("--loader-workers", type=int, default=2)
    args = parser.parse_args()

    augment = [transforms.RandomResizedCrop(args.size, scale=(0.5, 1.0)), transforms.RandomHorizontalFlip()]
    crop = [transforms.Resize(args.size), transforms.CenterCrop(args.size)]
    train = datasets.ImageFolder(args.dir / "train", transforms.Compose([*augment, transforms.ToTensor()]))
    test = datasets.ImageFolder(args.dir / "test", transforms.Compose([*crop, transforms.ToTensor()]))
    if train.classes != test.classes:
        parser.error(f"{args.dir}/train and {args.dir}/test have different classes")

    device = gossipgrad.select_device()
    torch.manual_seed(1)
    model = models.get_model(args.model, num_classes=len(train.classes)).to(device)
    optimizer = torch.optim.SGD(model.parameters(), lr=args.lr, momentum=0.9, weight_decay=5e-4)

    job = gossipgrad.join(model, optimizer)
    loader = job.loader(
        train,
        args.batch_size,
        global_batch=args.global_batch,
        epochs=args.epochs,
        drop_last=True,  # batch norm cannot train on a batch of one image
        num_workers=args.loader_workers,
    )
    for _ in job.rounds():
        for x, y in loader:
            loss = nn.functional.cross_entropy(model(x.to(device)), y.to(device))
            (loss / loader.batches_in_step).backward()  # type: ignore[no-untyped-call]
            job.log(loss=loss)
            if loader.is_last_of_step:
                optimizer.param_groups[0]["lr"] = args.lr * (1 - job.progress)
                optimizer.step()
                optimizer.zero_grad()
    job.finish()

    test_accuracy = accuracy(model, test, device)
    job.log(test_accuracy=test_accuracy)
    print(f"test_accuracy {test_accuracy:.3f}")


if __name__ == "__main__":
    main()
