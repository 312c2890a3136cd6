# SPDX-License-Identifier: Apache-2.0
"""kept_rank.py OUT LOOP: as timm's train.py, it reads its rank once, prefetches, and asks for the loader's length."""

import os
import sys
from pathlib import Path

import torch

import gossipgrad


def prefetched(batches):
    held = next(batches)
    for batch in batches:
        yield held
        held = batch
    yield held


class Schedule:
    """It notes the worker's own loss, and makes no use of it."""

    def __init__(self):
        self.optimizer, self.metric = optimizer, None

    def state_dict(self):
        return {"metric": self.metric}

    def load_state_dict(self, state):
        self.metric = state["metric"]


model = torch.nn.Linear(8, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.01)
job = gossipgrad.join(model, optimizer)
saves = Path(sys.argv[1], "saves") if job.rank == 0 else None
loader = job.loader(torch.randn(80, 8, generator=torch.Generator().manual_seed(0)), 4, epochs=4)
job.track(schedule := Schedule())
for epoch in getattr(job, sys.argv[2])():
    length = len(loader)
    for index, batch in enumerate(prefetched(iter(loader))):
        assert index < length
        if gossipgrad.local_rank() == 0 and (epoch, index) == (1, 4):
            os.kill(os.getpid(), 9)
        optimizer.zero_grad()
        model(batch).square().mean().backward()
        optimizer.step()
    schedule.metric = model(batch).sum().item()
    if saves:
        with saves.open("a") as file:
            print(epoch, file=file)
