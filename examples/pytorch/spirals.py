# SPDX-License-Identifier: Apache-2.0
"""Learns to tell three spirals apart. This is the script of docs/tutorial.md.

ggctl local run --workers 2 -- python spirals.py
"""

import argparse
import time

import torch
from torch import nn
from torch.utils.data import TensorDataset

import gossipgrad


def points(count: int, seed: int) -> tuple[torch.Tensor, torch.Tensor]:
    """Noisy points in the plane, and the spiral of each."""
    generator = torch.Generator().manual_seed(seed)
    spiral = torch.arange(count) % 3
    radius = 0.2 + 2 * torch.rand(count, generator=generator)
    angle = 3 * radius + 2 * torch.pi / 3 * spiral + 0.4 * torch.randn(count, generator=generator)
    return torch.stack([radius * angle.cos(), radius * angle.sin()], dim=1), spiral


def make_model() -> nn.Module:
    return nn.Sequential(nn.Linear(2, 64), nn.ReLU(), nn.Linear(64, 64), nn.ReLU(), nn.Linear(64, 3))


@torch.no_grad()
def accuracy(model: nn.Module) -> float:
    x, y = points(1000, seed=2)
    predicted = model(x.to(next(model.parameters()).device)).argmax(1).cpu()
    return int((predicted == y).sum()) / len(y)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sleep", type=float, default=0, help="seconds in each step, as if the model were large")
    args = parser.parse_args()

    device = gossipgrad.select_device()
    torch.manual_seed(1)
    model = make_model().to(device)
    optimizer = torch.optim.AdamW(model.parameters(), lr=3e-3)
    dataset = TensorDataset(*points(24_000, seed=1))

    job = gossipgrad.join(model, optimizer)
    loader = job.loader(dataset, batch_size=32, steps=1500, round_steps=20)
    for _ in job.rounds():
        for x, y in loader:
            optimizer.zero_grad()
            loss = nn.functional.cross_entropy(model(x.to(device)), y.to(device))
            loss.backward()  # type: ignore[no-untyped-call]
            time.sleep(args.sleep)
            optimizer.step()
            job.log(loss=loss)
        if job.is_writer:
            print(f"step {job.step}: accuracy {accuracy(model):.1%} on {job.size} workers")
    job.finish()
    if job.is_writer:
        torch.save(model.state_dict(), "spirals.pt")


if __name__ == "__main__":
    main()
