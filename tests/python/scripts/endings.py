# SPDX-License-Identifier: Apache-2.0
"""Trains for 4 x 13 steps on three workers, ends as its arguments say, and writes down its final model."""

import json
import os
import sys
import time
from pathlib import Path

import torch

import gossipgrad

out = Path(sys.argv[1])
loop, ending = sys.argv[2:]
STOP_STEP = 18  # It is inside the second pass, and ends no algorithm's period.

torch.manual_seed(0)
x = torch.randn(3 * 13 * 8, 64)
y = x[:, :4].argmax(1)
model = torch.nn.Sequential(torch.nn.Linear(64, 300), torch.nn.Tanh(), torch.nn.Linear(300, 4))
optimizer = torch.optim.SGD(model.parameters(), lr=0.3)
job = gossipgrad.join(model, optimizer)
loader = job.loader(range(len(x)), batch_size=8, epochs=4)
steps: list[int] = []


def loss_of(ids: torch.Tensor | slice) -> torch.Tensor:
    return torch.nn.functional.cross_entropy(model(x[ids]), y[ids])


def train() -> None:
    for number in job.rounds() if loop == "rounds" else job.epochs():
        for ids in loader:
            optimizer.zero_grad()
            loss_of(ids).backward()
            optimizer.step()
            steps.append(job.step)
            if job.step > STOP_STEP and (out / "slow").exists():
                time.sleep(0.05)
            if job.step == STOP_STEP:
                (out / "training").touch()
                while (out / "hold").exists():
                    time.sleep(0.02)
                if ending == "break" or (ending == "one-breaks" and job.rank == 1):
                    return
        if ending == "early-stop" and job.agree(number == 1):
            return


train()
job.finish()
digest = sum(weight.double().square().sum().item() for weight in model.parameters())
final = {"digest": digest, "loss": loss_of(slice(None)).item(), "steps": steps}
(out / f"final-{os.getpid()}").write_text(json.dumps(final))
