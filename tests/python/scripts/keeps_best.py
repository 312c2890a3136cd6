# SPDX-License-Identifier: Apache-2.0
"""Keeps its best weights as docs/pytorch.md does, and in a file. The first epoch is the best: SLOW_WHILE_EXISTS."""

import copy
import math
import sys
import time
from pathlib import Path

import torch

import gossipgrad


class Best:
    def __init__(self):
        self.state = {"score": -math.inf}

    def state_dict(self):
        return self.state

    def load_state_dict(self, state):
        self.state = state


torch.manual_seed(0)
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
job = gossipgrad.join(model, optimizer)
loader = job.loader(torch.utils.data.TensorDataset(torch.randn(32, 4)), batch_size=4, epochs=200)
best = Best()
job.track(best)
Path("out").mkdir(exist_ok=True)
for epoch in job.epochs():
    for (inputs,) in loader:
        optimizer.zero_grad()
        (model(inputs) - 1).square().mean().backward()
        optimizer.step()
        time.sleep(0.3 if Path(sys.argv[1]).exists() else 0)
    with job.averaged():
        score = job.agree(-epoch)
        if score > best.state["score"]:
            best.state = {"score": score, "weights": copy.deepcopy(model.state_dict())}
            if job.is_writer:
                torch.save(model.state_dict(), "out/best.pt")
                Path("out/latest").symlink_to("best.pt")
                Path("on-the-worker").symlink_to(sys.executable)
                print("the best bias is", model.bias.item())
        if job.is_writer:
            torch.save(model.state_dict(), "out/last.pt")
            print("epoch", epoch, "ends")
model.load_state_dict(best.state["weights"])
job.finish()
