# SPDX-License-Identifier: Apache-2.0
"""Agrees on values before its loop, and takes long to hand its state to a checkpoint."""

import json
import os
import sys
import time
from pathlib import Path

import torch

import gossipgrad

out, copy_seconds = Path(sys.argv[1]), float(sys.argv[2])


class SlowState(torch.nn.Linear):
    def get_extra_state(self):
        if time.monotonic() > slow_from:
            time.sleep(copy_seconds)

    def set_extra_state(self, _):
        pass


slow_from = float("inf")
model = SlowState(4, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
job = gossipgrad.join(model, optimizer)
results = [job.agree(os.getpid()), job.gather(os.getpid()), job.agree(torch.arange(100_000)).sum().item()]
(out / f"results-{os.getpid()}").write_text(json.dumps(results))
for step in job.steps(100_000):
    if step == 5:
        slow_from = time.monotonic()
    optimizer.zero_grad()
    model(torch.randn(2, 4)).square().mean().backward()
    optimizer.step()
    time.sleep(0.02)
