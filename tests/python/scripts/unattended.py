# SPDX-License-Identifier: Apache-2.0
"""Trains as a job or as a plain DDP program, and has the faults that its arguments ask for."""

import argparse
import os
import time
from pathlib import Path

import torch

parser = argparse.ArgumentParser()
parser.add_argument("--steps", type=int, default=20)
parser.add_argument("--width", type=int, default=4)
parser.add_argument("--slow-while", type=Path, default=Path("missing"))
parser.add_argument("--fails-on", default="", help="the machines that raise in step 5")
parser.add_argument("--stalls-if", type=Path, default=Path("missing"), help="between the two files of a save")
args = parser.parse_args()
torch.manual_seed(0)
model = torch.nn.Linear(args.width, args.width)
optimizer = torch.optim.AdamW(model.parameters())
print("the key is", os.environ.get("KEY"))


def train(network, step):
    if step == 5 and os.environ.get("MACHINE", "none") in args.fails_on:
        raise ConnectionError(f"cannot read record {os.getpid()} with {os.environ.get('KEY')}")
    optimizer.zero_grad()
    network(torch.ones(args.width)).square().sum().backward()
    optimizer.step()
    time.sleep(0.1 * args.slow_while.exists())


def train_as_ddp():
    torch.distributed.init_process_group("gloo")
    network = torch.nn.parallel.DistributedDataParallel(model)
    saved = [int(file.read_text()) for file in Path("saved").glob("*")]
    print("resumes at", saved)
    for step in range(min(saved, default=-1) + 1, args.steps):
        train(network, step)
        if step % 10 == 9 and torch.distributed.get_rank() == 0:
            Path("saved").mkdir(exist_ok=True)
            Path("saved/model").write_text(str(step))
            if args.stalls_if.exists():
                time.sleep(6)
                print("stalled in", step)
                time.sleep(100)
            Path("saved/optimizer").write_text(str(step))
    torch.distributed.destroy_process_group()


if "GOSSIPGRAD_DDP_JOB" in os.environ:
    train_as_ddp()
else:
    import gossipgrad

    for number in gossipgrad.join(model, optimizer).steps(args.steps):
        train(model, number)
Path("out").mkdir(exist_ok=True)
Path("out/config.json").write_text("{}")
