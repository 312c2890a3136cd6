# SPDX-License-Identifier: Apache-2.0
"""A training with batch norm, clipping and AdamW that runs as a job, and in the simulation of bench/quality."""

import sys

import job_gpu
import torch
from torch import nn

import gossipgrad

RATES = [0.05 * (1 - step / 30) for step in range(30)]


class Model(nn.Module):
    def __init__(self, wide=False):
        """Only a `wide` one has a tensor that sign-mean sends as signs."""
        super().__init__()
        torch.manual_seed(0)
        head = [nn.Linear(8, 600), nn.Tanh(), nn.Linear(600, 1)] if wide else [nn.Linear(8, 1)]
        self.layers = nn.Sequential(nn.Linear(4, 8, bias=False), nn.BatchNorm1d(8), nn.Tanh(), *head)

    def forward(self, x):
        return (self.layers(x) - x.prod(1, keepdim=True)).square().mean()


def adam(weights):
    return torch.optim.AdamW(weights, betas=(0.9, 0.95), weight_decay=0.1)


def batch(step):
    return (torch.randn(96, 4, generator=torch.Generator().manual_seed(step)),)


if __name__ == "__main__":
    device = job_gpu.select() if "--cuda" in sys.argv else "cpu"
    model = Model("--wide" in sys.argv).to(device)
    optimizer = adam(model.parameters())
    job = gossipgrad.join(model, optimizer)
    for step in job.steps(len(RATES), epochs=1):
        optimizer.param_groups[0]["lr"] = RATES[step]
        optimizer.zero_grad()
        model(batch(step)[0][job.rank :: job.size].to(device)).backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1)
        optimizer.step()
    job.finish()
