# SPDX-License-Identifier: Apache-2.0
"""Trains in rounds until OUT/stop exists. The machine box1 waits for OUT/go between two calls at a round's end."""

import os
import sys
import time
from pathlib import Path

import torch

import gossipgrad

out = Path(sys.argv[1])
model = torch.nn.Linear(1, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
job = gossipgrad.join(model, optimizer)
loader = job.loader(torch.ones(64, 1), batch_size=1, steps=100_000, round_steps=100)
for _ in job.rounds():
    for batch in loader:
        optimizer.zero_grad()
        model(batch).square().mean().backward()
        optimizer.step()
        time.sleep(0.02)
    job.gather(None)
    while os.environ["MACHINE"] == "box1" and not (out / "go").exists():
        (out / "waiting").touch()
        time.sleep(0.02)
    if job.agree((out / "stop").exists()):
        break
job.finish()
