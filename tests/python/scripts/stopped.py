# SPDX-License-Identifier: Apache-2.0
"""Trains until it is stopped. As a DDP program, it waits at one moment of its saves until the file `go` exists."""

import argparse
import signal
import time
from pathlib import Path

import torch
import torch.distributed as dist

parser = argparse.ArgumentParser()
parser.add_argument("signs", type=Path, help="a directory that it shares with the test")
parser.add_argument("--saves", type=Path)
parser.add_argument("--moment", choices=("before", "during", "after"))
args = parser.parse_args()
model = torch.nn.Linear(2, 2)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
SAVED_STEPS = (3, 20)


def train(network):
    optimizer.zero_grad()
    network(torch.ones(2)).square().sum().backward()
    optimizer.step()
    time.sleep(0.1)


def fail_if_asked(rank):
    if rank == 1 and (args.signs / "fail").exists():
        (args.signs / "fail").unlink()
        raise OSError("rank 1 cannot read its data")


def wait_at(moment):
    if moment != args.moment or (args.signs / "go").exists():
        return
    (args.signs / f"ready-{dist.get_rank()}").touch()
    while not (args.signs / "go").exists():
        time.sleep(0.05)
    if dist.get_rank() == 0:
        time.sleep(2)  # The stop arrives meanwhile.
    fail_if_asked(dist.get_rank())


def on_any_rank(condition):
    count = torch.tensor(int(condition))
    dist.all_reduce(count)
    return bool(count)


def save(step):
    """Each rank overwrites its shard, and then rank 0 the index."""
    args.saves.mkdir(exist_ok=True)
    (args.saves / f"shard-{dist.get_rank()}").write_text(str(step))
    if step == SAVED_STEPS[1]:
        wait_at("during")
    if dist.get_rank() == 0:
        (args.saves / "index").write_text(str(step))
        print("saved", step)


def train_as_ddp():
    dist.init_process_group("gloo")
    network = torch.nn.parallel.DistributedDataParallel(model)
    if saved := [int(file.read_text()) for file in args.saves.glob("*")]:
        print("resumes at", saved)
        time.sleep(100)
    notices = []
    if args.moment == "before":  # At the other moments, SIGTERM kills the program.
        signal.signal(signal.SIGTERM, lambda *_: notices.append(1))
    for step in range(1, 10**6):
        train(network)
        has_notice = on_any_rank(bool(notices))
        if step in SAVED_STEPS or has_notice:
            save(step)
        if has_notice:
            break
        # A worker keeps a save only when a step follows its look at the files, and a busy one looks late.
        while step == 8 and not on_any_rank((args.signs / "kept").exists()):
            train(network)
        if step in (10, SAVED_STEPS[1]):
            wait_at("before" if step == 10 else "after")
    dist.destroy_process_group()


if args.moment:
    train_as_ddp()
else:
    import gossipgrad

    job = gossipgrad.join(model, optimizer)
    for _ in job.steps(10**5):
        train(model)
        fail_if_asked(job.rank)
