# SPDX-License-Identifier: Apache-2.0
"""Calls job.gather(), job.averaged() and job.agree(), and writes their results into the directory --out.

The worker --held stops once before --before, until the file `go` exists. The others wait for it in their call.
Without --before, all stop early once the file `stop` exists.
"""

import argparse
import json
import os
import time
from pathlib import Path

import torch

import gossipgrad

STEPS_PER_EPOCH = 5  # With three workers.
HELD_STEP = 7

parser = argparse.ArgumentParser()
parser.add_argument("--out", type=Path, required=True)
parser.add_argument("--place", choices=["epoch", "step", "bare-step", "end"], required=True)
parser.add_argument("--before", choices=["gather", "averaged", "agree", "arrival"])
parser.add_argument("--held", type=int)
parser.add_argument("--epochs", type=int, default=4)
args = parser.parse_args()

torch.manual_seed(0)
model = torch.nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
job = gossipgrad.join(model, optimizer)
pid = os.getpid()
is_held = job.rank == args.held


def pass_by(name):
    if name != args.before or (args.out / "go").exists():
        return
    (args.out / f"{'held' if is_held else 'waiting'}-{pid}").touch()
    deadline = time.monotonic() + 120
    while is_held and not (args.out / "go").exists():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def total():
    return model.weight.sum().item() + model.bias.item()


def make_calls(label, holds):
    before = pass_by if holds else lambda _: None
    before("gather")
    gathered = job.gather(pid)
    own = total()
    before("averaged")
    with job.averaged():
        mean = total()
        before("agree")
        agreed = job.agree(pid)
        assert total() == mean, "the block holds one model"
        is_writer = job.is_writer
    results = {"label": label, "gathered": gathered, "agreed": agreed, "own": own, "mean": mean, "writes": is_writer}
    with open(args.out / f"calls-{pid}", "a") as file:
        print(json.dumps(results), file=file)


def train(inputs, epoch):
    """Returns whether to continue."""
    is_first_view = job.size == 3 and not (args.out / "go").exists()
    if args.place.endswith("step"):
        make_calls(f"epoch {epoch}, step {job.step}, of {job.size}", is_first_view and job.step == HELD_STEP)
    optimizer.zero_grad()
    (model(inputs) - 1).square().mean().backward()
    optimizer.step()
    if is_first_view and job.step == HELD_STEP - 1:
        pass_by("arrival")
    return args.before is not None or not job.agree((args.out / "stop").exists())


if args.place == "bare-step":
    for _ in job.steps(args.epochs * STEPS_PER_EPOCH):
        train(torch.randn(2, 4), 0)
else:
    loader = job.loader(torch.randn(3 * 2 * STEPS_PER_EPOCH, 4), batch_size=2, epochs=args.epochs)
    for epoch in job.epochs():
        if not all(train(batch, epoch) for batch in loader):
            break
        if args.place != "step":
            make_calls(f"epoch {epoch}", epoch == (1 if args.place == "epoch" else args.epochs - 1))
job.finish()
(args.out / f"final-{pid}").write_text(json.dumps(total()))
